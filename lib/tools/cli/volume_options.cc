#include "tools/cli/volume_options.h"

#include <fmt/format.h>

namespace sp::cli {

void LimitOptions::add(Options& verb, const char* of) {
  verb.number("--iops", 0, UINT32_MAX, rates[map::limit::iops],
              std::string("Limit the operations per second ") + of + " (0: no limit).");
  verb.size("--bandwidth", rates[map::limit::bytes],
            std::string("Limit the bytes per second ") + of + " (0: no limit).");
}

Status check_seconds(const char* option, std::chrono::milliseconds length, uint32_t max_s) {
  if (length.count() < 0 || (length.count() % 1000 == 0 && length.count() / 1000 <= max_s))
    return {};
  return Error(Code::invalid,
               fmt::format("{}: give whole seconds, up to {}d", option, max_s / 86'400));
}

void LimitOptions::add_fine(Options& verb) {
  namespace limit = map::limit;
  verb.number("--read-iops", 0, UINT32_MAX, rates[limit::read_iops],
              "Limit the reads per second (0: no limit).");
  verb.number("--write-iops", 0, UINT32_MAX, rates[limit::write_iops],
              "Limit the writes per second (0: no limit).");
  verb.size("--read-bandwidth", rates[limit::read_bytes],
            "Limit the bytes read per second (0: no limit).");
  verb.size("--write-bandwidth", rates[limit::write_bytes],
            "Limit the bytes written per second (0: no limit).");
  verb.number("--burst-iops", 0, UINT32_MAX, rates[limit::burst_iops],
              "Operations per second during a burst (0: no burst).");
  verb.size("--burst-bandwidth", rates[limit::burst_bytes],
            "Bytes per second during a burst (0: no burst).");
  verb.duration("--burst-time", burst_time, "How long a burst lasts, up to 1d.");
  verb.check([this] { return check_seconds("--burst-time", burst_time, map::burst_s_max); });
}

void LimitOptions::add_kinds(Options& verb) {
  verb.choice(
      "--limits", {"total", "per-gib"}, type,
      "Apply the limits to the whole volume (total), or to each GiB of its size (per-gib).");
  verb.check([this]() -> Status {
    if (type.empty() || wish().has_rates()) return {};
    return Error(Code::invalid,
                 "--limits: give --iops or --bandwidth as well, those that hold are of one kind");
  });
  verb.number(
      "--guaranteed-iops", 0, map::guaranteed_iops_max, guaranteed,
      "Operations per second of a volume that servers handle without waiting for other volumes.");
}

api::LimitsWish LimitOptions::wish() const {
  api::LimitsWish wish{.guaranteed_iops = guaranteed};
  for (size_t which = 0; which < rates.size(); ++which)
    if (rates[which]) wish[which] = api::Fields::Limit{*rates[which]};
  if (burst_time.count() >= 0)
    wish[map::limit::burst_s] =
        api::Fields::Limit{static_cast<uint64_t>(burst_time.count() / 1000)};
  if (!type.empty()) wish.type = type == "total" ? "total" : "perGiB";
  return wish;
}

void VolumeOptions::add(Options& verb) {
  limits.add(verb, "of the volume");
  limits.add_fine(verb);
  limits.add_kinds(verb);
  verb.list("--tag", "NAME=VALUE", tags,
            "Set a tag. An empty value removes the tag. May be repeated.");
  verb.check([this] { return checked(parse_tags(tags)); });
}

}  // namespace sp::cli
