// Replicas of images. A row type like those in map/map.h, and its command.
//
// An *image* is a snapshot that a volume stands on, and that stays behind when the volume moves to
// another member (map/departure.h). The destination keeps one copy of it for each template, a
// *replica*, on which all clones that arrive stand. A replica is a snapshot without a name, and
// goes with its last clone. The content of a snapshot never changes, so the global id of the image
// is enough to find its replica.
#pragma once
#include <concepts>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "cluster/map/departure.h"

namespace sp::map {

// The tag that tells people of what a snapshot is a replica. Anybody can set a tag, so only the row
// below decides what a clone stands on.
inline constexpr std::string_view replica_tag = "sp-replica-of";

struct Replica {
  VolumeId snapshot = 0;
  ClusterId born_in = 0;  // the global id of the image
  VolumeId born_as = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Replica>
void fields(V& v, R& row) {
  v("snapshot", row.snapshot);
  v("born_in", row.born_in);
  v("born_as", row.born_as);
}

struct MovedImage {
  VolumeId serial = 0;  // at the source
  ClusterId born_in = 0;
  VolumeId born_as = 0;
  std::string template_name;  // at the destination
  int64_t created_ms = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, MovedImage>
void fields(V& v, R& row) {
  v("serial", row.serial);
  v("born_in", row.born_in);
  v("born_as", row.born_as);
  v("template_name", row.template_name);
  v("created_ms", row.created_ms);
}

// Command of the destination. An image that the mover has copied becomes a replica. Then
// Arrival::images lists those images that this cluster has, as a replica or as the image itself.
struct FindImages {
  MoveId id = 0;
  std::vector<MovedImage> images;
};

}  // namespace sp::map
