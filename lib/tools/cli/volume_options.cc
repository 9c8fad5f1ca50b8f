#include "tools/cli/volume_options.h"

#include "cluster/map/template.h"

namespace sp::cli {

void LimitOptions::add(Options& verb, const char* of) {
  verb.number("--iops", 0, UINT32_MAX, iops,
              std::string("Limit the operations per second ") + of + " (0: no limit).");
  verb.size("--bandwidth", bandwidth,
            std::string("Limit the bytes per second ") + of + " (0: no limit).");
}

void LimitOptions::add_kinds(Options& verb) {
  verb.choice(
      "--limits", {"total", "per-gib"}, type,
      "Apply the limits to the whole volume (total), or to each GiB of its size (per-gib).");
  verb.check([this]() -> Status {
    if (type.empty() || iops || bandwidth) return {};
    return Error(Code::invalid,
                 "--limits: give --iops or --bandwidth as well, those that hold are of one kind");
  });
  verb.number(
      "--guaranteed-iops", 0, map::guaranteed_iops_max, guaranteed,
      "Operations per second of a volume that servers handle without waiting for other volumes.");
}

api::LimitsWish LimitOptions::wish() const {
  api::LimitsWish wish{.guaranteed_iops = guaranteed};
  if (iops) wish.iops = api::Fields::Limit{*iops};
  if (bandwidth) wish.bandwidth = api::Fields::Limit{*bandwidth};
  if (!type.empty()) wish.type = type == "total" ? "total" : "perGiB";
  return wish;
}

void VolumeOptions::add(Options& verb) {
  limits.add(verb, "of the volume");
  limits.add_kinds(verb);
  verb.list("--tag", "NAME=VALUE", tags,
            "Set a tag. An empty value removes the tag. May be repeated.");
  verb.check([this] { return checked(parse_tags(tags)); });
}

}  // namespace sp::cli
