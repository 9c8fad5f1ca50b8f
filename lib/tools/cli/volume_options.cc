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

void LimitOptions::put(api::Json& json) const {
  put_limit(json, "iops", iops);
  put_limit(json, "bw", bandwidth);
  if (guaranteed) json.put_number("guaranteedIops", *guaranteed);
  if (!type.empty()) json.put("limitType", type == "total" ? "total" : "perGiB");
}

void VolumeOptions::add(Options& verb) {
  limits.add(verb, "of the volume");
  limits.add_kinds(verb);
  verb.list("--tag", "NAME=VALUE", tags,
            "Set a tag. An empty value removes the tag. May be repeated.");
  verb.check([this] { return check_tags(tags); });
}

void VolumeOptions::put(api::Json& json) const {
  limits.put(json);
  if (!tags.empty()) (void)put_tags(json.key("tags"), tags);  // checked above
}

}  // namespace sp::cli
