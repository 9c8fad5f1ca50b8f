#include "sim/fault/last_second.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "storage/store/store.h"

namespace sp::sim {

namespace {

// One volume stays attached and is written. The other one is changed in ways that need it detached.
constexpr const char* written_volume = "last.written";
constexpr const char* idle_volume = "last.idle";
constexpr const char* second_template = "last";

constexpr uint64_t last_size = 16 << 20, last_size_step = 4 << 20;
constexpr uint32_t last_changes_max = 6;

// Two at the start of each object.
std::vector<uint64_t> blocks_within(uint64_t size) {
  std::vector<uint64_t> blocks;
  for (uint64_t offset = 0; offset < size; offset += last_size_step) {
    blocks.push_back(offset / limits::block_bytes);
    blocks.push_back(offset / limits::block_bytes + 1);
  }
  return blocks;
}

std::string nth_snapshot(const std::string& volume, uint32_t number) {
  return fmt::format("{}.{}", volume, number);
}

const map::Volume* listed_row(const map::Map& map, const std::string& name) {
  const map::Volume* const row = map.find_volume(name);
  return row != nullptr && !map::is_in_trash(map, row->id) ? row : nullptr;
}

}  // namespace

LastSecond::LastSecond(Cluster& cluster, uint64_t seed, Advance advance)
    : cluster_(cluster),
      draws_(mix64(seed ^ 0x1a575ecull)),
      advance_(std::move(advance)),
      caller_(cluster, "last second", advance_),
      visitors_{Visitor(cluster, 0, advance_), Visitor(cluster, 1, advance_)},
      versions_(1) {}

// Before the last second

Status LastSecond::prepare() {
  const map::Template& first = cluster_.newest_map()->templates.begin()->second;
  SP_CHECK(
      caller_.post("VolumeTemplateCreate",
                   fmt::format(R"({{"name":"{}","placeAll":"{}","replication":{},"minCopies":{},)"
                               R"("diskSets":2}})",
                               second_template, first.place_all, first.copies, first.min_copies)));
  SP_CHECK(make_volume(idle_volume));
  SP_CHECK(visitors_.at(writer_).detach());
  return make_volume(written_volume);
}

// With two snapshots. Each of the three has blocks of its own, and shares others.
Status LastSecond::make_volume(const std::string& name) {
  // The template of a volume that others work on may be coded. Its limit may be a few bytes.
  const std::string usual =
      cluster_.newest_map()->volumes.at(cluster_.volumes.front()).template_name;
  SP_CHECK(caller_.post("VolumeTemplateUpdate/" + usual, R"({"bw":1073741824})"));
  SP_CHECK(caller_.post("VolumeCreate", fmt::format(R"({{"name":"{}","template":"{}","size":{}}})",
                                                    name, usual, last_size)));
  next_version(name)[name].size = last_size;
  SP_CHECK(visitors_.at(writer_).attach(name, map::Rights::read_write));
  for (uint32_t layer = 0; layer < 3; ++layer) {
    if (layer != 0) SP_CHECK(snapshot(name, nth_snapshot(name, layer)));
    written_changed_ = versions_.size() - 1;
    for (int i = 0; i < 6; ++i) SP_CHECK(write(name));
  }
  return {};
}

// The last second

Status LastSecond::change_and_fail() {
  // Its later steps fall into the last second.
  if (draws_.below(2) == 0) {
    SP_CHECK(unless_refused(change_cluster()));
    SP_CHECK(caller_.wait(std::chrono::milliseconds(draws_.below(1500))));
  }
  // The disks write this change at once, and later ones only after a pause.
  SP_CHECK(
      caller_.post(std::string("VolumeUpdate/") + idle_volume, R"({"tags":{"last":"second"}})"));
  SP_CHECK(caller_.wait(2 * limits::server_tick));
  for (uint64_t left = 1 + draws_.below(last_changes_max); left > 0; --left) {
    const uint64_t kind = draws_.below(9);
    SP_CHECK(kind == 0 ? take_over() : unless_refused(kind == 1 ? change_cluster() : change()));
    if (draws_.below(3) == 0) SP_CHECK(write(written_volume));
  }
  SP_CHECK(caller_.wait(std::chrono::milliseconds(draws_.below(draws_.below(4) == 0 ? 20 : 700))));
  if (draws_.below(3) == 0) begin_failover();
  stop_cluster();
  return {};
}

// Some disks then know an epoch that no copy of the state has. That lasts for about one write.
void LastSecond::begin_failover() {
  const map::Map& map = *cluster_.newest_map();
  const map::DiskSet set =
      std::next(map.sets.begin(), static_cast<std::ptrdiff_t>(draws_.below(map.sets.size())))
          ->second;
  if (set.acting.size() < 2) return;
  Cluster::Node& node = cluster_.node(map.disks.at(set.acting.front()).server.node);
  cluster_.note(fmt::format("last second: the server of node {} dies", node.id));
  cluster_.end_server(node, Cluster::Death::process);
  const auto has_new_epoch = [&set](const Cluster::Node& other) {
    if (!other.server || !other.server->server) return false;
    return std::ranges::any_of(set.acting, [&](DiskId disk) {
      const store::Store* const store = other.server->server->store(disk);
      return store != nullptr &&
             store->set_record(set.id).value_or(store::SetRecord()).epoch > set.epoch;
    });
  };
  cluster_.world.run_until([&] { return std::ranges::any_of(cluster_.nodes, has_new_epoch); },
                           std::chrono::seconds(3));
  cluster_.world.run_for(std::chrono::microseconds(draws_.below(uint64_t{50} << draws_.below(5))));
}

Status LastSecond::change() {
  const Images& now = versions_.back();
  const std::string either = draws_.below(2) == 0 ? written_volume : idle_volume;
  const auto old = static_cast<uint32_t>(1 + draws_.below(2));
  const uint64_t kind = 1 + draws_.below(8);
  if (kind == 1) return resize(written_volume, now.at(written_volume).size + last_size_step);
  if (kind == 2 || kind == 3) return remove(nth_snapshot(either, old), true);
  if (!now.contains(either)) return {};
  if (kind == 4) return snapshot(either, nth_snapshot(either, 3 + snapshots_++));
  if (kind == 5) return move(either);
  if (!now.contains(idle_volume)) return {};
  if (kind == 6) return resize(idle_volume, last_size_step * (1 + draws_.below(4)));
  return kind == 7 ? revert(idle_volume, nth_snapshot(idle_volume, old))
                   : remove(idle_volume, false);
}

// No content changes by these. Servers move, convert and free data because of them.
Status LastSecond::change_cluster() {
  const map::Map& map = *cluster_.newest_map();
  const map::AllocationGroup& group = map.groups.at(map.find_volume(written_volume)->group);
  const ClusterSetup& setup = cluster_.setup;
  const uint64_t kind = draws_.below(3);
  if (kind == 0)
    return caller_.post("SpTemplateSplit/" + group.template_name,
                        fmt::format(R"({{"diskSets":{}}})", 2 * group.set_count));
  if (kind == 1 && setup.coding != 0) {
    const map::Coding* const coding = map::coding_of(map, group.id);
    return caller_.post("SpTemplateErasure/" + group.template_name,
                        coding != nullptr && !coding->thawed
                            ? R"({"scheme":"none"})"
                            : fmt::format(R"({{"scheme":"{}+2","afterMs":50}})", setup.coding));
  }
  if (std::exchange(has_removed_disk_, true)) return {};
  const auto disk =
      std::next(map.disks.begin(), static_cast<std::ptrdiff_t>(draws_.below(map.disks.size())));
  return caller_.post("PlacementGroupUpdate/all",
                      fmt::format(R"({{"rmDisks":[{}]}})", disk->first));
}

LastSecond::Images& LastSecond::next_version(const std::string& changed) {
  versions_.push_back(versions_.back());
  if (changed == written_volume) written_changed_ = versions_.size() - 1;
  return versions_.back();
}

// The write has waited for a copy of the state with the last change of its volume.
Status LastSecond::write(const std::string& name) {
  const std::vector<uint64_t> blocks = blocks_within(versions_.back().at(name).size);
  const uint64_t block = blocks[draws_.below(blocks.size())];
  Visitor& writer = visitors_.at(writer_);
  SP_CHECK(writer.write(block, ++stamp_last_));
  cluster_.note(fmt::format("last second: {} block {} has stamp {}", name, block, stamp_last_));
  generation_written_ = writer.generation();
  const auto outdated = static_cast<std::ptrdiff_t>(std::exchange(written_changed_, 0));
  versions_.erase(versions_.begin(), versions_.begin() + outdated);
  for (Images& version : versions_) version.at(name).stamps[block] = stamp_last_;
  return {};
}

Status LastSecond::take_over() {
  cluster_.note("last second: another host takes the volume by force");
  writer_ = 1 - writer_;
  visitors_.at(writer_).end();
  SP_CHECK(visitors_.at(writer_).attach(written_volume, map::Rights::read_write));
  next_version(written_volume);
  return write(written_volume);
}

Status LastSecond::snapshot(const std::string& source, const std::string& name) {
  SP_CHECK(caller_.post("VolumeSnapshot/" + source, fmt::format(R"({{"name":"{}"}})", name)));
  Images& version = next_version(source);
  version[name] = version.at(source);
  return {};
}

Status LastSecond::resize(const std::string& name, uint64_t size) {
  SP_CHECK(
      caller_.post("VolumeUpdate/" + name, fmt::format(R"({{"size":{},"shrinkOk":true}})", size)));
  Image& image = next_version(name).at(name);
  image.size = size;
  image.stamps.erase(image.stamps.lower_bound(size / limits::block_bytes), image.stamps.end());
  return {};
}

Status LastSecond::remove(const std::string& name, bool is_snapshot) {
  SP_CHECK(caller_.post((is_snapshot ? "SnapshotDelete/" : "VolumeDelete/") + name, ""));
  next_version(name).erase(name);
  return {};
}

Status LastSecond::revert(const std::string& name, const std::string& to) {
  SP_CHECK(caller_.post("VolumeRevert/" + name,
                        fmt::format(R"({{"toSnapshot":"{}","revertSize":true}})", to)));
  Images& version = next_version(name);
  version.at(name) = version.at(to);
  return {};
}

// No content changes, wherever the rebuilt state finds the move.
Status LastSecond::move(const std::string& name) {
  return caller_.post("SpVolumeMove/" + name,
                      fmt::format(R"({{"template":"{}"}})", second_template));
}

void LastSecond::stop_cluster() {
  const bool others_go_on = draws_.below(2) == 0;
  cluster_.note(others_go_on ? "last second: beacons and servers lose power"
                             : "last second: all lose power");
  for (Visitor& visitor : visitors_) visitor.end();
  for (Cluster::Node& node : cluster_.nodes) {
    if (!others_go_on) cluster_.end_node(node, Cluster::Death::power);
    cluster_.end_server(node, Cluster::Death::power);
    cluster_.end_beacon(node, Cluster::Death::power);
  }
}

// After the rebuild

Status LastSecond::check_fence() {
  const auto has_state = [this] {
    const map::Map* const map = cluster_.newest_map();
    return map != nullptr && !map->volumes.empty();
  };
  if (!advance_(has_state, Caller::patience))
    return Error(Code::timed_out, "no beacon has the rebuilt state");
  const map::Map& map = *cluster_.newest_map();
  const map::Volume* const volume = map.find_volume(written_volume);
  if (volume == nullptr) return Error(Code::not_found, "a volume that was written is missing");
  for (const auto& [key, row] : map.attachments) {
    if (row.volume == volume->id && row.rights == map::Rights::read_write &&
        row.generation < generation_written_)
      return Error(Code::invalid,
                   fmt::format("generation {} may write again, although generation {} has written",
                               row.generation, generation_written_));
  }
  return {};
}

Status LastSecond::check_contents() {
  const auto is_quiet = [this] {
    const map::Map* const map = cluster_.newest_map();
    return map != nullptr && map->moves.empty() && map->cuts.empty() &&
           std::ranges::all_of(map->groups, [map](const auto& group) {
             return group.second.set_count >= map::set_count_goal(*map, group.second);
           });
  };
  if (!advance_(is_quiet, Caller::patience))
    return Error(Code::timed_out,
                 "a move, a snapshot or a split does not end" + cluster_.waiting());
  std::set<std::string> names;
  for (const Images& version : versions_)
    for (const auto& [name, image] : version) names.insert(name);
  Images found;
  for (const std::string& name : names) {
    if (listed_row(*cluster_.newest_map(), name) == nullptr) continue;
    SP_TRY(found[name], read_image(name));
  }
  if (std::ranges::count(versions_, found) != 0) return {};
  return Error(Code::invalid, "the cluster never was like this:" + differences(found));
}

Result<LastSecond::Image> LastSecond::read_image(const std::string& name) {
  const map::Map& map = *cluster_.newest_map();
  const map::Volume& row = *listed_row(map, name);
  Image image{row.size_bytes, {}};
  Visitor& reader = visitors_.front();
  SP_CHECK(reader.attach(
      name, map::is_snapshot(map, row.id) ? map::Rights::read_only : map::Rights::read_write));
  for (const uint64_t block : blocks_within(image.size)) {
    const Result<uint64_t> stamp = reader.read(block);
    if (!stamp.ok()) return Error(Code::invalid, name + ": " + stamp.error().message());
    if (*stamp != 0) image.stamps[block] = *stamp;
  }
  SP_CHECK(reader.detach());
  return image;
}

// The first one from each version.
std::string LastSecond::differences(const Images& found) const {
  const auto describe = [](const Images& images, Images::const_iterator at) {
    if (at == images.end()) return std::string("no more");
    std::string text = fmt::format("{} of {} MiB with", at->first, at->second.size >> 20);
    for (const auto& [block, stamp] : at->second.stamps)
      text += fmt::format(" {}={}", block, stamp);
    return text;
  };
  std::string text;
  for (const Images& version : versions_) {
    const auto [is, was] = std::ranges::mismatch(found, version);
    text += fmt::format(" [it has {}, and had {}]", describe(found, is), describe(version, was));
  }
  return text;
}

}  // namespace sp::sim
