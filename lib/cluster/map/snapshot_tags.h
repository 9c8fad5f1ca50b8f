// The tags of snapshots that both the agreed state and its clients read. Pure.
#pragma once
#include <array>
#include <string_view>

namespace sp::map {

inline constexpr char template_tag[] = "clone-template";  // the template of its clones (sp-api(7))
inline constexpr char home_tag[] = "sp-home";  // on a lower tier: the template of its volume
// They name a template of this cluster, so a copy in another cluster does not get them unchanged.
inline constexpr std::array<const char*, 2> tags_with_template{template_tag, home_tag};

// The values of both are "GLOBALID.SECONDS" of the original.
inline constexpr char origin_tag[] = "sp-origin";   // of a received snapshot
inline constexpr char tier_copy_tag[] = "sp-copy";  // of a copy on a lower tier

// The cluster that took a snapshot, as the part of a global id up to its last dot.
// `original` is the value of one of the two tags above, or empty.
inline std::string_view cluster_that_took(std::string_view global_id, std::string_view original) {
  if (!original.empty()) global_id = original.substr(0, original.rfind('.'));
  return global_id.substr(0, global_id.rfind('.') + 1);
}

}  // namespace sp::map
