#include "sim/workload/family.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "cluster/map/striping.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "sim/fault/rebirth.h"

namespace sp::sim {

namespace {

constexpr std::array family_templates = {"family-a", "family-b"};
constexpr uint32_t family_objects_max = 8, family_members_max = 10;
constexpr uint32_t steps_before_loss = 14, steps_after_loss = 40;
constexpr auto family_move_limit = std::chrono::seconds(20);

// Only a discard of the whole object reaches its last block. So that one stands for all the others.
constexpr std::array<uint64_t, 3> places_in_object = {0, 1, limits::blocks_per_object - 1};

uint64_t blocks_of(uint64_t bytes) { return bytes / limits::block_bytes; }
uint32_t object_of_block(uint64_t block) {
  return static_cast<uint32_t>(block / limits::blocks_per_object);
}

}  // namespace

bool Family::Image::is_intact() const {
  return std::ranges::none_of(blocks, [this](const auto& entry) {
    return entry.first < blocks_of(size) && entry.second.may_be_damaged;
  });
}

Family::Family(Cluster& cluster, uint64_t seed, Advance advance)
    : cluster_(cluster),
      draws_(mix64(seed ^ 0xfa3117ull)),
      advance_(std::move(advance)),
      caller_(cluster, "family", advance_),
      visitor_(cluster, 2, advance_) {}

// The course

Status Family::prepare() {
  const map::Template first = map().templates.begin()->second;
  for (const char* const name : family_templates) {
    // With one copy enough, they can be written whichever disks are left.
    const std::string json = fmt::format(R"({{"name":"{}","placeAll":"{}","replication":{},)"
                                         R"("minCopies":1,"diskSets":4}})",
                                         name, first.place_all, first.copies);
    Status made = caller_.post("VolumeTemplateCreate", json);
    // A fault of a beacon's log waits for the next entry, which may be this first change.
    if (!made.ok() && made.error().code() == Code::timed_out && name == family_templates.front()) {
      SP_CHECK(caller_.wait(std::chrono::seconds(10)));
      made = map().templates.contains(name) ? Status() : caller_.post("VolumeTemplateCreate", json);
    }
    SP_CHECK(made);
    SP_CHECK(make_volume(name));
  }
  for (uint32_t i = 0; i < steps_before_loss; ++i) SP_CHECK(step());
  if (!advance_([this] { return cluster_.unsettled().empty(); }, Caller::patience))
    return Error(Code::timed_out, "new disk sets do not settle: " + cluster_.unsettled());
  if (draws_.below(2) == 0) SP_CHECK(remove(draw_name(true)));
  if (draws_.below(2) == 0) SP_CHECK(move(draw_name(false)));
  return caller_.wait(std::chrono::milliseconds(draws_.below(1000)));
}

SetId Family::some_set() {
  return map::set_of(map(), map().volumes.at(images_.at(draw_name(false)).id), 0);
}

// The cluster knows only the size of the largest relative (sp-disk(8)).
void Family::lose(const std::set<SetId>& sets) {
  for (Images* const images : {&images_, &deleted_}) {
    for (auto& [name, image] : *images) {
      const auto row = map().volumes.find(image.id);
      if (row == map().volumes.end()) continue;
      for (auto& [number, block] : image.blocks) {
        const uint32_t object = object_of_block(number);
        block.may_be_damaged |= uint64_t{object} * limits::object_bytes < size_largest_ &&
                                sets.contains(map::set_of(map(), row->second, object));
      }
      image.move_may_wait |= !image.is_intact();
    }
  }
}

Status Family::go_on_after_loss() {
  for (uint32_t i = 0; i < steps_after_loss; ++i) {
    SP_CHECK(draws_.below(8) == 0 ? disturb() : step());
    if (draws_.below(2) == 0) SP_CHECK(check(draw_name(draws_.below(2) == 0)));
  }
  SP_CHECK(end_moves());
  // Servers merge and trim what was deleted.
  SP_CHECK(caller_.wait(std::chrono::seconds(3)));
  for (const auto& [name, image] : images_) SP_CHECK(check(name));
  return {};
}

Status Family::step() {
  const std::string volume = draw_name(false), either = draw_name(draws_.below(2) == 0);
  switch (draws_.below(14)) {
    case 0:
    case 1:
    case 2: return write(volume);
    case 3:
    case 4: return derive(volume);
    case 5: return derive(draw_name(true));
    case 6: return discard_damage(volume);
    case 7: return resize(volume);
    case 8: return revert(volume);
    case 9: return move(volume);
    case 10:
    case 11: return remove(either);
    case 12: return draws_.below(3) == 0 ? freeze(volume) : undelete();
    default: return end_moves();
  }
}

Status Family::disturb() {
  const uint64_t kind = draws_.below(4);
  if (kind == 0) {
    const map::Volume& row = map().volumes.at(images_.at(draw_name(false)).id);
    const map::AllocationGroup& group = map().groups.at(row.group);
    return unless_refused(caller_.post("SpTemplateSplit/" + group.template_name,
                                       fmt::format(R"({{"diskSets":{}}})", 2 * group.set_count)));
  }
  if (kind == 1 && !std::exchange(has_rebuilt_, true)) {
    SP_CHECK(end_moves());
    SP_CHECK(caller_.wait(state_on_disks_within));
    if (const auto wrong = rebuild_from_disks(cluster_, draws_.number()); !wrong.empty())
      return Error(Code::invalid, "rebuild: " + wrong);
    return caller_.wait(std::chrono::seconds(8));
  }
  // The servers of all nodes, or of one.
  const uint64_t chosen = draws_.below(cluster_.setup.storage_nodes + 1);
  for (Cluster::Node& node : cluster_.nodes)
    if (chosen == 0 || node.id == chosen) cluster_.end_server(node, Cluster::Death::power);
  SP_CHECK(caller_.wait(std::chrono::milliseconds(draws_.below(1500))));
  for (Cluster::Node& node : cluster_.nodes) cluster_.start_server(node);
  return caller_.wait(std::chrono::seconds(3));
}

// Changes. Each one does nothing if the name is empty, or if the cluster refuses it.

Status Family::make_volume(const std::string& in_template) {
  const std::string name = new_name();
  Image image;
  image.size = (3 + draws_.below(3)) * limits::object_bytes;
  for (uint64_t object = 0; object < family_objects_max; ++object)
    for (const uint64_t place : places_in_object)
      image.blocks[object * limits::blocks_per_object + place] = {};
  SP_CHECK(caller_.post("VolumeCreate", fmt::format(R"({{"name":"{}","template":"{}","size":{}}})",
                                                    name, in_template, image.size)));
  SP_CHECK(add(name, std::move(image)));
  SP_CHECK(write(name));
  return write(name);
}

Status Family::add(const std::string& name, Image image) {
  if (!advance_([&] { return map().find_volume(name) != nullptr; }, Caller::patience))
    return Error(Code::not_found, name + " was made, and is not there");
  image.id = map().find_volume(name)->id;
  size_largest_ = std::max(size_largest_, image.size);
  images_[name] = std::move(image);
  return {};
}

Status Family::derive(const std::string& source) {
  if (source.empty() || images_.size() >= family_members_max) return {};
  const std::string name = new_name();
  Image image = images_.at(source);
  image.is_snapshot = !image.is_snapshot;
  const Status made =
      image.is_snapshot
          ? caller_.post("VolumeSnapshot/" + source, fmt::format(R"({{"name":"{}"}})", name))
          : caller_.post("VolumeCreate",
                         fmt::format(R"({{"name":"{}","parent":"{}"}})", name, source));
  return made.ok() ? add(name, std::move(image)) : unless_refused(made);
}

Status Family::write(const std::string& name) {
  Image& image = images_.at(name);
  SP_CHECK(visitor_.attach(name, map::Rights::read_write));
  for (auto& [number, block] : image.blocks) {
    const bool is_last = number % limits::blocks_per_object == places_in_object.back();
    if (number >= blocks_of(image.size) || is_last || draws_.below(3) != 0) continue;
    block = {draws_.below(4) == 0 ? 0 : ++stamp_last_, false};
    cluster_.note(fmt::format("family: {} block {} gets stamp {}", name, number, block.stamp));
    SP_CHECK(block.stamp == 0 ? visitor_.discard(number, 1) : visitor_.write(number, block.stamp));
  }
  return visitor_.detach();
}

// Whole objects, as an administrator does it with the list of what was lost.
Status Family::discard_damage(const std::string& name) {
  Image& image = images_.at(name);
  std::set<uint32_t> objects;
  for (const auto& [number, block] : image.blocks)
    if (number < blocks_of(image.size) && block.may_be_damaged)
      objects.insert(object_of_block(number));
  if (objects.empty()) return {};
  SP_CHECK(visitor_.attach(name, map::Rights::read_write));
  for (const uint32_t object : objects) {
    const uint64_t first = uint64_t{object} * limits::blocks_per_object;
    const uint64_t end = std::min(first + limits::blocks_per_object, blocks_of(image.size));
    cluster_.note(fmt::format("family: {} object {} is discarded", name, object));
    SP_CHECK(visitor_.discard(first, end - first));
    for (auto& [number, block] : image.blocks)
      if (number >= first && number < end) block = {};
  }
  return visitor_.detach();
}

Status Family::resize(const std::string& name) {
  const uint64_t last_object = draws_.below(3) == 0 ? limits::block_bytes : limits::object_bytes;
  const uint64_t size = draws_.below(family_objects_max) * limits::object_bytes + last_object;
  const Status resized =
      caller_.post("VolumeUpdate/" + name, fmt::format(R"({{"size":{},"shrinkOk":true}})", size));
  if (!resized.ok()) return unless_refused(resized);
  Image& image = images_.at(name);
  for (auto& [number, block] : image.blocks)
    if (number >= blocks_of(size) && number < blocks_of(image.size)) block = {};
  image.size = size;
  image.move_may_wait |= !image.is_intact();
  size_largest_ = std::max(size_largest_, size);
  return {};
}

Status Family::revert(const std::string& name) {
  const std::string to = draw_name(true);
  if (to.empty()) return {};
  const Status reverted = caller_.post(
      "VolumeRevert/" + name, fmt::format(R"({{"toSnapshot":"{}","revertSize":true}})", to));
  if (!reverted.ok()) return unless_refused(reverted);
  Image& image = images_.at(name);
  image.size = images_.at(to).size;
  image.blocks = images_.at(to).blocks;
  // From a snapshot of the other template, the volume moves back to its own.
  image.move_may_wait = !image.is_intact();
  return {};
}

Status Family::freeze(const std::string& name) {
  const auto is_volume = [](const auto& entry) { return !entry.second.is_snapshot; };
  if (std::ranges::count_if(images_, is_volume) == 1) return {};
  const Status frozen = caller_.post("VolumeFreeze/" + name);
  images_.at(name).is_snapshot = frozen.ok();
  return unless_refused(frozen);
}

// To a template or onto a snapshot, at once or slowly. No content changes.
Status Family::move(const std::string& name) {
  const std::string pace = draws_.below(2) == 0 ? "" : R"(,"iops":4)";
  const std::string parent = draws_.below(2) == 0 ? "" : draw_name(true);
  const char* const to = family_templates.at(draws_.below(family_templates.size()));
  const Status begun =
      parent.empty()
          ? caller_.post("SpVolumeMove/" + name, fmt::format(R"({{"template":"{}"{}}})", to, pace))
          : caller_.post("VolumeRebase/" + name,
                         fmt::format(R"({{"parentName":"{}"{}}})", parent, pace));
  if (begun.ok()) images_.at(name).move_may_wait = !images_.at(name).is_intact();
  return unless_refused(begun);
}

Status Family::remove(const std::string& name) {
  if (name.empty()) return {};
  const auto is_other_volume = [&name](const auto& entry) {
    return !entry.second.is_snapshot && entry.first != name;
  };
  if (std::ranges::none_of(images_, is_other_volume)) return {};
  const Status removed =
      caller_.post((images_.at(name).is_snapshot ? "SnapshotDelete/" : "VolumeDelete/") + name);
  if (removed.ok()) deleted_.insert(images_.extract(name));
  return unless_refused(removed);
}

Status Family::undelete() {
  if (deleted_.empty()) return {};
  const std::string name = deleted_.rbegin()->first;
  const Status restored = caller_.post("SpVolumeUndelete/" + name);
  if (restored.ok()) images_.insert(deleted_.extract(name));
  return unless_refused(restored);
}

// Checks

Status Family::end_moves() {
  const auto is_moving = [this](const auto& entry) {
    return map().moves.contains(entry.second.id);
  };
  const auto has_to_end = [&](const auto& entry) {
    return is_moving(entry) && !entry.second.move_may_wait;
  };
  SP_CHECK(caller_.wait(std::chrono::milliseconds(draws_.below(2000))));
  if (!advance_([&] { return std::ranges::none_of(images_, has_to_end); }, family_move_limit)) {
    const auto stuck = std::ranges::find_if(images_, has_to_end);
    if (stuck != images_.end())
      return Error(Code::timed_out, "the move of " + stuck->first +
                                        " does not end, and nothing of that volume is lost");
  }
  for (const auto& entry : images_)
    if (is_moving(entry))
      SP_CHECK(unless_refused(caller_.post("SpVolumeMoveCancel/" + entry.first)));
  if (advance_([&] { return std::ranges::none_of(images_, is_moving); }, family_move_limit))
    return {};
  return Error(Code::timed_out, "a move does not end, although it is cancelled");
}

Status Family::check(const std::string& name) {
  if (name.empty()) return {};
  Image& image = images_.at(name);
  if (map().volumes.at(image.id).size_bytes != image.size)
    return Error(Code::invalid, name + " has another size than it was given");
  SP_CHECK(
      visitor_.attach(name, image.is_snapshot ? map::Rights::read_only : map::Rights::read_write));
  for (auto& [number, block] : image.blocks)
    if (number < blocks_of(image.size)) SP_CHECK(check_block(name, number, block));
  SP_CHECK(check_changes(name));
  return visitor_.detach();
}

Status Family::check_block(const std::string& name, uint64_t number, Block& block) {
  const Result<uint64_t> stamp = visitor_.read(number);
  if (!stamp.ok() && stamp.error().code() == Code::damaged && block.may_be_damaged) return {};
  if (stamp.ok() && *stamp == block.stamp) {
    block.may_be_damaged = false;
    return {};
  }
  return Error(Code::invalid,
               fmt::format("{} block {} has stamp {}{}, and reads as: {}", name, number,
                           block.stamp, block.may_be_damaged ? " or is lost" : "",
                           stamp.ok() ? std::to_string(*stamp) : stamp.error().message()));
}

// What backups and moves rely on.
Status Family::check_changes(const std::string& name) {
  const std::string since = draw_name(true);
  if (since.empty()) return {};
  const Image &image = images_.at(name), &base = images_.at(since);
  for (const auto& [number, block] : image.blocks) {
    const bool differs =
        number < blocks_of(base.size) && base.blocks.at(number).stamp != block.stamp;
    if (number >= blocks_of(image.size) || (!differs && block.stamp == 0)) continue;
    const Result<client::ObjectBlocks> found = visitor_.look_up(object_of_block(number), base.id);
    if (!found.ok() && found.error().code() == Code::invalid) return {};  // they are no relatives
    if (!found.ok() && found.error().code() == Code::damaged) continue;
    if (!found.ok()) return found.error();
    const uint64_t place = number % limits::blocks_per_object;
    if (block.stamp != 0 && !found->content.test(place))
      return Error(Code::invalid, fmt::format("{} block {} is said to be zeros", name, number));
    if (differs && !found->changed.test(place))
      return Error(Code::invalid,
                   fmt::format("{} block {} is said to be as in {}", name, number, since));
  }
  return {};
}

std::string Family::draw_name(bool of_snapshot) {
  std::vector<std::string> names;
  for (const auto& [name, image] : images_)
    if (image.is_snapshot == of_snapshot) names.push_back(name);
  return names.empty() ? "" : names[draws_.below(names.size())];
}

std::string Family::new_name() { return fmt::format("family.{:02}", ++names_); }

}  // namespace sp::sim
