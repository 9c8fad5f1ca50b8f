#include "storage/upkeep/trimmer.h"

#include <algorithm>

#include "cluster/map/loss_rules.h"
#include "cluster/map/striping.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::upkeep {

namespace {
constexpr uint32_t looks_max = 4;  // into the store, with one tick
constexpr uint32_t objects_looked_at = 64;
constexpr size_t layers_looked_at = 1024;  // of all objects together, with one tick
constexpr uint32_t tries_max = 50;         // of one object, one each tick
constexpr io::Duration rest = std::chrono::milliseconds(500);
}  // namespace

void Trimmer::tick() {
  const map::Map& map = primary_.context().map();
  if (map.trims.empty()) {
    over_.clear();
    resting_.clear();
    at_ = {};
    return;
  }
  const auto known = map.trims.find(at_.volume);
  if (known == map.trims.end() || known->second.id != at_.id) at_ = {};
  // A layer that has been merged is out of its chain.
  if (at_.id != 0 && primary_.context().volume(at_.volume).stand.below != stand_.below)
    begin_pass();
  if (at_.id == 0 && !choose()) return;
  if (primary_.decided_to() >= ordered_to_) look();
}

bool Trimmer::choose() {
  const map::Map& map = primary_.context().map();
  for (const auto& [volume, trim] : map.trims) {
    if (SP_PLANTED_BUG(serve_trims_nothing)) over_.insert(trim.id);
    const map::Volume& row = map.volumes.at(volume);
    if (row.group != primary_.set().group || over_.count(trim.id) != 0) continue;
    const auto resting = resting_.find(trim.id);
    if (resting != resting_.end() && primary_.context().now() < resting->second) continue;
    at_ = trim;
    end_ = row.end() / limits::block_bytes;
    begin_pass();
    return true;
  }
  return false;
}

// What was ordered before the map said where the end is, is to be seen.
void Trimmer::begin_pass() {
  stand_ = primary_.context().volume(at_.volume).stand;
  layers_ = stand_.below;
  layers_.push_back(stand_.layer);
  std::sort(layers_.begin(), layers_.end());
  ordered_to_ = orders_.ordered_to();
  layer_ = 0;
  cursor_ = {};
  batch_.clear();
  tries_ = 0;
  found_ = failed_ = false;
  lowered_ = merger_.lowered(layers_);
}

void Trimmer::end_pass() {
  // Lower layers come first: what a merge has moved into them meanwhile was perhaps not seen.
  if (lowered_ != merger_.lowered(layers_)) found_ = true;
  if (!found_) {
    SP_PROBE(serve_trim_over);
    over_.insert(at_.id);
    at_ = {};
  } else if (failed_) {
    resting_[at_.id] = primary_.context().now() + rest;
    at_ = {};
  } else {
    begin_pass();
  }
}

void Trimmer::look() {
  // Each object is looked for in all of the layers.
  size_t objects = std::max<size_t>(layers_looked_at / layers_.size(), 1);
  for (uint32_t looks = 0; looks < looks_max; ++looks) {
    if (batch_.empty() && !find_next()) return end_pass();
    for (; !batch_.empty(); --objects) {
      if (objects == 0) return;
      const ObjectId object = batch_.back();
      const Step step = orders_.room() == 0 ? Step::later : trim(object.index);
      if (step == Step::later && tries_ == 0 && orders_.room() > 0) fetch_ahead(objects);
      if (step == Step::later && (orders_.room() == 0 || ++tries_ < tries_max)) return;
      if (step != Step::done) found_ = failed_ = true;
      tries_ = 0;
      cursor_ = object;
      batch_.pop_back();
    }
  }
}

// One object with each tick would make a pass longer than the time between two snapshots, and each
// of those begins it again.
void Trimmer::fetch_ahead(size_t objects) {
  for (size_t i = 1; i <= std::min(objects, batch_.size()); ++i)
    primary_.layers().ready(stand_, batch_[batch_.size() - i].index);
}

// The next objects of a layer in which the volume had something behind its end, the last one first;
// perhaps none yet. False: there are no more.
bool Trimmer::find_next() {
  if (layer_ == layers_.size()) return false;
  const VolumeId layer = layers_[layer_];
  if (layer == map::layer_of_lost) return find_lost();
  const auto first = static_cast<uint32_t>(end_ / limits::blocks_per_object);
  const ObjectId before = first == 0 ? ObjectId{layer - 1, UINT32_MAX} : ObjectId{layer, first - 1};
  const auto objects =
      orders_.content().changed_objects({}, std::max(cursor_, before), objects_looked_at);
  for (const ObjectId object : objects)
    if (object.volume == layer) batch_.push_back(object);
  std::reverse(batch_.begin(), batch_.end());
  if (!batch_.empty()) return true;
  // What the store has behind that tells which layer is the next one with anything.
  const VolumeId stored = objects.empty() ? map::layer_of_lost : objects.front().volume;
  const auto next =
      std::lower_bound(layers_.begin(), layers_.end(), std::min(stored, map::layer_of_lost));
  layer_ = static_cast<size_t>(next - layers_.begin());
  cursor_ = {};
  return true;
}

// The same for what was given up (map/loss.h). No store has it, and it would read as errors again
// when the volume grows. Beyond the largest relative, the growth itself notes that nothing was.
bool Trimmer::find_lost() {
  const map::Map& map = primary_.context().map();
  const map::Volume& row = map.volumes.at(at_.volume);
  const bool begins = cursor_.volume != map::layer_of_lost;
  if (begins) {
    lost_end_ = map::lost_objects(map, primary_.set(), map::origin_of(map, row.id));
    if (lost_end_ == UINT32_MAX) lost_end_ = map::objects_of_relatives(map, row);
  }
  // Each hole takes an object, however thin the volume was. Read errors are better than full disks.
  const store::Space space = orders_.disk().store->space();
  DiskId disk = 0;
  if (space.objects_used > space.objects_total / 2 ||
      primary_.room_for(objects_looked_at, disk, Use::growth) == Space::Answer::full)
    return false;
  const map::Striping striping = map::striping_of(map, row);
  auto index = begins ? static_cast<uint32_t>(end_ / limits::blocks_per_object) : cursor_.index + 1;
  for (; index < lost_end_ && batch_.size() < objects_looked_at; ++index)
    if (striping.set_of(index) == primary_.set()) batch_.push_back({map::layer_of_lost, index});
  std::reverse(batch_.begin(), batch_.end());
  return !batch_.empty();
}

Trimmer::Step Trimmer::trim(uint32_t index) {
  Layers& layers = primary_.layers();
  const uint64_t start = uint64_t{index} * limits::blocks_per_object;
  const auto first = static_cast<uint16_t>(end_ > start ? end_ - start : 0);
  const auto count = static_cast<uint16_t>(limits::blocks_per_object - first);
  if (count == 0) return Step::done;
  // A state that is rebuilt from the disks must have the new size.
  StateKeeper* const keeper = orders_.disk().keeper.get();
  if (keeper != nullptr && keeper->holds_back(at_.volume, stand_.layer)) return Step::later;
  const ObjectId top{stand_.layer, index};
  // Nobody can read there: its own content may go before the holes are written.
  Content& content = orders_.content();
  if (!content.ready(top)) return Step::later;
  if (content.unreadable(top) != nullptr || content.present(top, first, count).any()) {
    found_ = true;
    const Space::Answer room = orders_.uncode(top, run_of(first, count));
    if (room != Space::Answer::enough)
      return room == Space::Answer::full ? Step::failed : Step::later;
    primary_.send_upkeep(primary_.new_write(true, top, first, count));
    ordered_to_ = primary_.last_version();
  }
  if (stand_.below.empty()) return Step::done;
  if (!layers.ready(stand_, index)) return Step::later;
  // Holes that no copy has whole: where all of the object goes they need not be known.
  const bool knows = layers.readable(stand_, index);
  if (!knows && first > 0) return Step::failed;
  const store::BlockSet uncovered =
      knows ? layers.uncovered(stand_, index, first, count) : ~store::BlockSet();
  if (uncovered.none()) return Step::done;
  found_ = true;
  DiskId disk = 0;
  if (primary_.room_for(1, disk, Use::hole) != Space::Answer::enough) return Step::failed;
  if (orders_.room() == 0) return Step::later;
  primary_.order_holes(top, uncovered);
  ordered_to_ = primary_.last_version();
  return Step::done;
}

}  // namespace sp::upkeep
