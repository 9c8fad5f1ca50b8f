#include "mgmt/moves/departure_plan.h"

#include <algorithm>
#include <set>

#include "cluster/map/departure_rules.h"
#include "cluster/map/replica_rules.h"

namespace sp::mgmt {

namespace {

constexpr size_t copies_at_once_max = 16;

using Originals = std::set<VolumeId>;
using Images = std::map<VolumeId, VolumeId>;  // by family

Originals originals_of(const map::Arrival& arrival) {
  Originals originals;
  for (size_t i = 0; i < arrival.originals.size(); ++i) {
    if (arrival.snapshots[i] != 0) originals.insert(arrival.originals[i]);
  }
  return originals;
}

bool can_compare_with(const map::Map& map, const map::Volume& target, VolumeId since) {
  const auto row = map.volumes.find(since);
  return row != map.volumes.end() && row->second.root == target.root &&
         row->second.group == target.group;
}

// Empty: it is of no recovery point.
std::string point_of_snapshot(const map::Volume& row) {
  const auto entity = row.tags.find("vc-entity"), slot = row.tags.find("vc-slot");
  return entity == row.tags.end() || slot == row.tags.end() ? ""
                                                            : entity->second + ' ' + slot->second;
}

bool has_image(const map::Arrival& arrival, VolumeId image) {
  return std::ranges::count(arrival.images, image) != 0;
}

// An image is copied as a family of its own, before its clone is begun.
std::optional<CopyStep> step_to_image(const map::Map& map, const map::Departure& departure,
                                      const map::Arrival& arrival, const Images& images) {
  for (const auto& [volume, image] : images) {
    if (has_image(arrival, image) || place_of_family(arrival, volume) < arrival.families.size())
      continue;
    const size_t at = place_of_family(arrival, image);
    return CopyStep{{image, image, 0, map.volumes.at(image).size_bytes,
                     map::template_at_destination(map, departure, volume)},
                    true,
                    at < arrival.families.size() && arrival.contents[at] == image,
                    true};
  }
  return std::nullopt;
}

// Nothing if the copy is beyond this snapshot.
std::optional<CopyStep> step_to(const map::Map& map, const map::Departure& departure,
                                const map::Arrival& arrival, const Originals& originals,
                                const Images& images, VolumeId target) {
  const map::Volume& row = map.volumes.at(target);
  const VolumeId family = map::family_of(map, target);
  const size_t at = place_of_family(arrival, family);
  const bool is_known = at < arrival.families.size();
  const VolumeId begun = is_known ? arrival.targets[at] : 0;
  const VolumeId content = is_known ? arrival.contents[at] : 0;
  if (target < begun) return std::nullopt;
  CopyStep step{
      {family, target, 0, row.size_bytes, map::template_at_destination(map, departure, target)},
      row.transit == 0,
      content == target};
  if (content == 0 ? begun == target
                   : (begun == content || begun == target) && can_compare_with(map, row, content)) {
    step.item.since = content;
    return step;
  }
  if (const auto image = images.find(family); image != images.end() &&
                                              has_image(arrival, image->second) &&
                                              can_compare_with(map, row, image->second))
    step.item.since = image->second;
  for (const VolumeId original : originals) {
    if (original < target && can_compare_with(map, row, original) &&
        map::family_of(map, original) == family)
      step.item.since = original;
  }
  return step;
}

}  // namespace

size_t place_of_family(const map::Arrival& arrival, VolumeId family) {
  return static_cast<size_t>(std::ranges::find(arrival.families, family) -
                             arrival.families.begin());
}

std::vector<CopyStep> next_steps(const map::Map& map, const map::Departure& departure,
                                 const map::Arrival& arrival) {
  const Originals originals = originals_of(arrival);
  const std::vector<VolumeId> along = map::snapshots_along(map, departure);
  const Images images = map::images_of(map, departure, along);
  if (const auto step = step_to_image(map, departure, arrival, images)) return {*step};
  for (const VolumeId id : along) {
    if (!departure.pass.empty() && id > departure.pass.front()) break;
    if (originals.contains(id)) continue;
    if (const auto step = step_to(map, departure, arrival, originals, images, id)) return {*step};
  }
  std::vector<CopyStep> steps;
  for (const VolumeId id : departure.pass) {
    const auto step = step_to(map, departure, arrival, originals, images, id);
    if (step && !step->is_complete && steps.size() < copies_at_once_max) steps.push_back(*step);
  }
  return steps;
}

std::vector<VolumeId> copied_snapshots(const map::Map& map, const map::Departure& departure,
                                       const map::Arrival& arrival) {
  const Originals originals = originals_of(arrival);
  std::vector<VolumeId> snapshots = map::snapshots_along(map, departure);
  // A recovery point may begin to go along when its first snapshots cannot be copied any more.
  std::set<std::string> torn;
  for (const VolumeId id : snapshots) {
    if (!originals.contains(id)) torn.insert(point_of_snapshot(map.volumes.at(id)));
  }
  torn.erase("");
  std::erase_if(snapshots, [&](VolumeId id) {
    return !originals.contains(id) || torn.contains(point_of_snapshot(map.volumes.at(id)));
  });
  return snapshots;
}

}  // namespace sp::mgmt
