#include "cluster/map/cluster_row.h"

#include "cluster/map/field_codec.h"

namespace sp::map {

bool has_same_settings(const Cluster& a, const Cluster& b) {
  Cluster counted = a;
  counted.volume_last = b.volume_last;
  counted.generation_last = b.generation_last;
  return encode_value(counted) == encode_value(b);
}

}  // namespace sp::map
