#include "cluster/map/replica_rules.h"

#include <algorithm>
#include <set>

#include "cluster/map/departure_rules.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

GlobalId origin_of_image(const Map& map, VolumeId snapshot) {
  const auto replica = map.replicas.find(snapshot);
  if (replica == map.replicas.end()) return born_of(map, snapshot);
  return {replica->second.born_in, replica->second.born_as};
}

// Of each volume, the row whose content is copied first.
std::map<VolumeId, VolumeId> oldest_rows(const Map& map, const Departure& departure,
                                         const std::vector<VolumeId>& along) {
  std::map<VolumeId, VolumeId> oldest;
  for (const VolumeId id : along) {
    const VolumeId family = family_of(map, id);
    if (std::ranges::binary_search(departure.volumes, family)) oldest.try_emplace(family, id);
  }
  for (const VolumeId id : departure.volumes) oldest.try_emplace(id, id);
  return oldest;
}

}  // namespace

bool can_carry_clones(const Map& map, VolumeId snapshot) {
  return is_snapshot(map, snapshot) && !in_open_cut(map, snapshot) && !is_in_trash(map, snapshot) &&
         !is_in_transit(map, snapshot) && move_that_needs(map, snapshot) == nullptr &&
         !map.moves.contains(snapshot);
}

std::map<VolumeId, VolumeId> images_of(const Map& map, const Departure& departure,
                                       const std::vector<VolumeId>& along) {
  // Blocks of an image may be lost that its clone has written over.
  if (!map.losses.empty()) return {};
  std::map<VolumeId, std::vector<VolumeId>> chains;
  std::map<VolumeId, VolumeId> holders;  // by layer
  for (const auto& [volume, first] : oldest_rows(map, departure, along)) {
    const VolumeId parent = parent_of(map, layer_of(map, first));
    if (parent == 0) continue;
    chains[volume] = chain_of(map, parent);
    for (const VolumeId layer : chains[volume]) holders[layer] = 0;
  }
  if (holders.empty()) return {};
  std::set<VolumeId> families;
  for (const VolumeId id : along) families.insert(family_of(map, id));
  for (const auto& [id, lineage] : map.lineages) {
    const auto holder = lineage.frozen ? holders.find(lineage.layer) : holders.end();
    if (holder != holders.end() && can_carry_clones(map, id) && !families.contains(id) &&
        !std::ranges::binary_search(along, id) && departure_of(map, id) == nullptr)
      holder->second = id;
  }
  std::map<VolumeId, VolumeId> images;
  std::map<VolumeId, std::string> templates;  // by image
  for (const auto& [volume, chain] : chains) {
    const auto nearest =
        std::ranges::find_if(chain, [&](VolumeId layer) { return holders.at(layer) != 0; });
    if (nearest == chain.end()) continue;
    const VolumeId image = holders.at(*nearest);
    const std::string wanted = template_at_destination(map, departure, volume);
    if (templates.try_emplace(image, wanted).first->second == wanted) images[volume] = image;
  }
  return images;
}

std::vector<MovedImage> moved_images(const Map& map, const Departure& departure) {
  std::vector<MovedImage> images;
  for (const auto& [volume, image] : images_of(map, departure, snapshots_along(map, departure))) {
    if (std::ranges::count(images, image, &MovedImage::serial) != 0) continue;
    const GlobalId origin = origin_of_image(map, image);
    images.push_back({image, origin.cluster, origin.serial,
                      template_at_destination(map, departure, volume),
                      map.volumes.at(image).created_ms});
  }
  return images;
}

VolumeId find_image(const Map& map, const MovedImage& image) {
  const auto wanted = map.templates.find(image.template_name);
  if (wanted == map.templates.end() || !map.losses.empty()) return 0;
  const GlobalId origin{image.born_in, image.born_as};
  const auto fits = [&](VolumeId id) {
    if (!can_carry_clones(map, id) || map.volumes.at(id).group != wanted->second.group)
      return false;
    // A cluster that was restored from a backup gives out serials again.
    return (origin_of_image(map, id) == origin &&
            map.volumes.at(id).created_ms == image.created_ms) ||
           (map.replicas.contains(id) && SP_PLANTED_BUG(replica_of_another_image));
  };
  if (origin.cluster == map.cluster.id && fits(origin.serial)) return origin.serial;
  for (const auto& [id, row] : map.replicas) {
    if (fits(id)) return id;
  }
  for (const auto& [id, row] : map.volumes) {
    if (row.born_as == origin.serial && fits(id)) return id;
  }
  return 0;
}

}  // namespace sp::map
