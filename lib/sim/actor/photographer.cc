#include "sim/actor/photographer.h"

#include <algorithm>
#include <functional>
#include <set>

#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "platform/io/random.h"
#include "sim/actor/actions.h"
#include "sim/workload/sealed_blocks.h"

namespace sp::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr auto look_again = milliseconds(20), try_again = milliseconds(200);
constexpr auto unknown_kept = seconds(5);  // a command of unknown outcome may still be applied
constexpr uint8_t instance_first = 30, instances_per_lane = 8;
constexpr uint32_t clone_steps = 12, blocks_looked_at_max = 96, range_max = 40;

uint64_t crc_of(Bytes block) { return crc64(block); }
uint64_t crc_of_zeros() {
  static const uint64_t crc = crc64(std::vector<std::byte>(limits::block_bytes));
  return crc;
}

// One after the other: a picture is taken, looked at, perhaps cloned, and thrown away.
class Photographer final : public Actor {
 public:
  Photographer(Cluster& cluster, const PhotographerOptions& options, uint32_t number)
      : cluster_(cluster),
        options_(options),
        random_(mix64(options.seed ^ (0x9707ull + number))),
        number_(number),
        node_(client_node(cluster)),
        host_(cluster.world.add_host("camera." + std::to_string(number), cluster.node(node_).ip)) {}

  void start() override { task_ = run(); }
  void clear() override {
    clearing_ = true;
    if (std::exchange(resting_, false)) task_ = clean_up();
  }
  bool cleared() const override { return member_ == nullptr || cleared_; }
  std::string waits_for() const override {
    if (attempt_ != nullptr) return doing_ + " (" + attempt_->waits_for() + ")";
    return doing_;
  }
  std::string check() override { return failure_; }

 private:
  struct Picture {
    VolumeId source = 0, snapshot = 0;
    std::string name;
    std::vector<uint64_t> blocks{};
    std::map<uint64_t, uint64_t> content{};  // block -> checksum
  };
  using Pictures = std::vector<Picture>;
  using Expected = std::map<uint64_t, std::set<uint64_t>>;  // by block; one of these checksums

  static NodeId client_node(const Cluster& cluster) { return cluster.clients.front().node; }

  member::Options member_options(uint8_t instance) {
    member::Options options;
    client::StandaloneOptions standalone = cluster_.standalone_options(node_);
    options.key = standalone.key;
    options.self.cluster = standalone.cluster;
    options.self.service = {ServiceKind::client, node_,
                            static_cast<uint8_t>(first_instance() + instance)};
    options.self.start_id = host_.host().random.number() | 1;
    options.self.versions = standalone.versions;
    options.beacons = standalone.beacons;
    options.registration.id = options.self.service;
    options.registration.start_id = options.self.start_id;
    return options;
  }
  uint8_t first_instance() const {
    return static_cast<uint8_t>(instance_first + number_ * instances_per_lane);
  }

  void join() {
    member::Member::Events events;
    versions_ = cluster_.standalone_options(node_).versions;
    member_ = member::Member::start(host_.host(), member_options(0), std::move(events));
  }
  // It was upgraded with its node: the process is started anew.
  bool is_older() const { return versions_ != cluster_.standalone_options(node_).versions; }
  // The level was raised while it had no beacon. The cluster refuses it, so its map stands still.
  bool is_locked_out() const {
    const map::Map* const newest = cluster_.newest_map();
    return newest != nullptr && newest->cluster.feature_level > versions_.feature_level_newest;
  }
  Task<> join_again() {
    const uint64_t index = map().index;
    join();
    while (map().index < index) SP_AWAIT_DONE(delay(try_again));
  }

  void fail(const std::string& why) {
    if (failure_.empty()) failure_ = why;
  }
  Task<> delay(io::Duration time) { return io::delay(host_.host().reactor, time); }
  const map::Map& map() const { return member_->map(); }
  std::string name_of(VolumeId volume) const { return map().volumes.at(volume).name; }
  std::string name_prefix() const { return "p." + std::to_string(number_) + "."; }
  std::string new_name() { return name_prefix() + std::to_string(++names_); }

  Task<> run() {
    join();
    const auto mean_ms = std::chrono::duration_cast<milliseconds>(options_.pause_mean).count();
    while (true) {
      doing_ = "nothing";
      resting_ = true;
      SP_AWAIT_DONE(delay(milliseconds(1 + random_.below(2 * mean_ms))));
      resting_ = false;
      if (is_older())
        join();
      else if (clearing_)
        break;
      else if (map().index != 0)
        SP_AWAIT_DONE(run_round());
    }
    SP_AWAIT_DONE(clean_up());
  }

  Task<> run_round() {
    Pictures pictures;
    const bool all = random_.below(3) == 0;
    for (const VolumeId volume : cluster_.volumes)
      if (all || random_.below(2) == 0) pictures.push_back(new_picture(volume));
    if (pictures.empty()) pictures.push_back(new_picture(cluster_.volumes.front()));
    const uint64_t asked_at = cluster_.history.next();
    SP_AWAIT_VALUE(const bool is_taken, take(pictures));
    if (!is_taken) co_return;
    const uint64_t taken_at = cluster_.history.next();

    for (Picture& picture : pictures) picture.blocks = cluster_.history.blocks(picture.source);
    for (Picture& picture : pictures) SP_AWAIT_DONE(look_at(picture));
    if (cluster_.setup.leases_hold) {
      const std::string wrong = cluster_.history.judge_cut(stamps_, asked_at, taken_at);
      if (!wrong.empty()) co_return fail("snapshots: " + wrong);
    }
    stamps_.clear();

    if (const uint64_t choice = random_.below(4); choice != 0) {
      SP_AWAIT_DONE(delay(milliseconds(random_.below(1500))));
      for (Picture& picture : pictures) SP_AWAIT_DONE(look_at(picture));
      if (choice != 1) SP_AWAIT_DONE(use_clone(pictures));
    }
    SP_AWAIT_DONE(options_.kept > 0 ? rotate(pictures) : remove_all(pictures));
  }

  // Taking

  Picture new_picture(VolumeId source) {
    return {.source = source, .name = new_name() + "@" + std::to_string(source)};
  }

  Task<bool> take(Pictures& pictures) {
    std::vector<api::VolumesGroupSnapshot::Item> items;
    for (const Picture& picture : pictures)
      items.push_back({name_of(picture.source), picture.name});
    doing_ = "a snapshot of volume " + std::to_string(pictures.front().source);
    const api::VolumesGroupSnapshot request{items};
    SP_AWAIT_VALUE(const auto answer, call_api(cluster_, call_of(request)));
    // Refused: perhaps somebody else takes one. Else it may come yet.
    const bool is_refused = answer.kind == Management::Answer::Kind::refused;
    const io::Instant deadline = host_.host().clock.now() + io::Duration(unknown_kept);
    while (failure_.empty()) {
      size_t there = 0, open = 0;
      for (Picture& picture : pictures) {
        const map::Volume* const row = map().find_volume(picture.name);
        if (row == nullptr) continue;
        picture.snapshot = row->id;
        ++there;
        open += map::in_open_cut(map(), row->id) ? 1 : 0;
      }
      if (there != 0 && there != pictures.size())
        fail("snapshots: only " + std::to_string(there) + " of a group are there");
      else if (there != 0 && open == 0)
        co_return true;
      else if (answer.ok() && map().index >= answer.generation)
        fail("snapshots: " + doing_ + " was said to be taken, and is not");
      else if (!answer.ok() && there == 0 && (is_refused || host_.host().clock.now() >= deadline))
        break;
      SP_AWAIT_DONE(delay(look_again));
    }
    co_return false;
  }

  // Looking

  Task<Status> read(uint64_t first, uint64_t count) {
    const MutableBytes into = buffer_.mutable_bytes().first(count * limits::block_bytes);
    return Task<Status>::from_callback(
        [&](auto done) { attached_->volume().read(first * limits::block_bytes, into, done); });
  }

  Task<> look_at(Picture& picture) {
    SP_AWAIT_DONE(attach(picture.snapshot, map::Rights::read_only));
    for (const uint64_t block : picture.blocks) {
      doing_ = "block " + std::to_string(block) + " of snapshot " +
               std::to_string(picture.snapshot) + " of volume " + std::to_string(picture.source);
      SP_AWAIT_VALUE(const Status status, read(block, 1));
      // One that every copy has damaged is told of, and excused by others.
      if (status.ok()) have_read(picture, block);
    }
    SP_AWAIT_DONE(detach());
  }

  void have_read(Picture& picture, uint64_t block) {
    const Bytes bytes = buffer_.bytes().first(limits::block_bytes);
    const BlockKey key{picture.source, block};
    const uint64_t crc = crc_of(bytes);
    const auto [known, first] = picture.content.emplace(block, crc);
    if (!first) {
      if (known->second != crc)
        fail("snapshots: " + doing_ + " is not what it was when it was looked at first");
      return;
    }
    const auto stamp = cluster_.load_of(picture.source) == LoadChoice::stamps
                           ? decode_stamp(bytes, key)
                           : seal_of(bytes, key);
    if (!stamp) return fail("snapshots: " + doing_ + " is something that nobody wrote there");
    stamps_[key] = *stamp;
  }

  // In rotation: one that goes is as it was, whatever was deleted below and above it.
  Task<> rotate(Pictures& pictures) {
    album_.insert(album_.end(), pictures.begin(), pictures.end());
    while (album_.size() > options_.kept) {
      const size_t at = random_.below(4) == 0 ? random_.below(album_.size()) : 0;
      SP_AWAIT_DONE(look_at(album_[at]));
      SP_AWAIT_DONE(remove(album_[at].snapshot));
      album_.erase(album_.begin() + static_cast<std::ptrdiff_t>(at));
    }
  }

  // Repeats the call until the map shows its effect.
  Task<> change(Management::Call call, std::function<bool()> is_done) {
    doing_ = call.path;
    while (!is_done()) {
      SP_AWAIT_VALUE(const auto answer, call_api(cluster_, call));
      if (!answer.ok()) doing_ = call.path + ": " + answer.text;
      SP_AWAIT_DONE(delay(answer.ok() ? look_again : try_again));
      if (is_locked_out()) SP_AWAIT_DONE(join_again());
    }
  }
  Task<> remove(VolumeId volume) {
    if (is_gone(volume)) return Nothing();
    return change(map::is_snapshot(map(), volume) ? call_of(api::SnapshotDelete{name_of(volume)})
                                                  : call_of(api::VolumeDelete{name_of(volume)}),
                  [this, volume] { return is_gone(volume) || map::is_in_trash(map(), volume); });
  }
  Task<> remove_all(Pictures& pictures) {
    for (const Picture& picture : pictures) SP_AWAIT_DONE(remove(picture.snapshot));
    pictures.clear();
  }
  bool is_gone(VolumeId volume) const { return map().volumes.count(volume) == 0; }

  // Attachments

  Task<> attach(VolumeId volume, map::Rights rights) {
    while (true) {
      doing_ = "volume " + std::to_string(volume) + " is attached";
      client::StandaloneOptions options = cluster_.standalone_options(node_);
      options.volume = "~" + std::to_string(volume);
      options.rights = rights;
      options.instance =
          static_cast<uint8_t>(first_instance() + 1 + ++attached_count_ % (instances_per_lane - 1));
      auto attached = Task<Result<std::unique_ptr<client::Standalone>>>::from_callback(
          [&](auto done) { attempt_ = client::Standalone::attach(host_.host(), options, done); });
      co_await attached;
      if (attached.value().ok()) {
        attached_ = attached.take().value();
        co_return;
      }
      doing_ = attached.value().error().message();
      SP_AWAIT_DONE(delay(try_again));
      attempt_.reset();
    }
  }
  Task<> detach() {
    doing_ = "a volume is detached";
    auto detached = Task<Status>::from_callback([this](auto done) { attached_->detach(done); });
    co_await detached;  // lost or not: with its process the attachment goes as well
    SP_AWAIT_DONE(delay(milliseconds(1)));
    attempt_.reset();
    attached_.reset();
  }

  // A clone, of which the whole history is known: nobody else works on it.

  Task<> use_clone(Pictures& pictures) {
    const Picture& picture = pictures[random_.below(pictures.size())];
    const api::VolumeCreate create{.name = new_name(), .parent = picture.name};
    blocks_ = picture.blocks;
    expected_.clear();
    for (const auto& [block, crc] : picture.content) expected_[block] = {crc};
    // Those that could not be read: anything.
    std::erase_if(blocks_, [&](uint64_t block) { return expected_.count(block) == 0; });
    if (blocks_.size() > blocks_looked_at_max) blocks_.resize(blocks_looked_at_max);
    if (blocks_.empty()) co_return;
    SP_AWAIT_DONE(
        change(call_of(create), [&] { return map().find_volume(create.name) != nullptr; }));
    clone_ = map().find_volume(create.name)->id;
    for (bool goes_on = true; goes_on;) {
      SP_AWAIT_DONE(attach(clone_, map::Rights::read_write));
      for (uint32_t i = 0; i < clone_steps && !has_to_make_room(); ++i) SP_AWAIT_DONE(clone_step());
      SP_AWAIT_DONE(verify());
      if (saved_ != 0) SP_AWAIT_DONE(check_changes());
      SP_AWAIT_DONE(detach());
      SP_AWAIT_VALUE(goes_on, change_clone(pictures));
    }
    SP_AWAIT_DONE(remove(clone_));
    if (saved_ != 0) SP_AWAIT_DONE(remove(std::exchange(saved_, 0)));
  }

  // The cluster needs the space: nothing more is written, and the clone goes.
  bool has_to_make_room() const { return cluster_.empties_volumes; }

  Task<> clone_step() {
    const uint64_t first = blocks_[random_.below(blocks_.size())];
    const uint64_t end = attached_->volume().size_bytes() / limits::block_bytes;
    const uint64_t count = std::min<uint64_t>(
        1 + random_.below(random_.below(4) == 0 ? range_max : 3), end - std::min(end, first));
    if (count == 0) return Nothing();
    doing_ = "block " + std::to_string(first) + " of clone " + std::to_string(clone_);
    const auto kind = random_.below(3);
    return kind == 2 ? read_and_compare(first, count) : overwrite(first, count, kind == 1);
  }

  Task<> overwrite(uint64_t first, uint64_t count, bool discards) {
    const MutableBytes bytes = buffer_.mutable_bytes().first(count * limits::block_bytes);
    std::vector<uint64_t> made(count, crc_of_zeros());
    if (!discards) {
      for (uint64_t i = 0; i < count; ++i) {
        const MutableBytes block = bytes.subspan(i * limits::block_bytes, limits::block_bytes);
        encode_stamp(block, {clone_, first + i}, ++cluster_.last_stamp);
        made[i] = crc_of(block);
      }
    }
    auto written = Task<Status>::from_callback([&](auto done) {
      const uint64_t offset = first * limits::block_bytes;
      discards ? attached_->volume().discard(offset, bytes.size(), done)
               : attached_->volume().write(offset, bytes, done);
    });
    co_await written;
    for (uint64_t i = 0; i < count; ++i) {
      auto& one_of = expected_.try_emplace(first + i, std::set{crc_of_zeros()}).first->second;
      if (written.value().ok()) one_of.clear();
      one_of.insert(made[i]);
    }
  }

  Task<> read_and_compare(uint64_t first, uint64_t count) {
    SP_AWAIT_VALUE(const Status status, read(first, count));
    if (!status.ok()) co_return;
    for (uint64_t i = 0; i < count; ++i) {
      const auto known = expected_.find(first + i);
      // Nobody knows what blocks hold that were written after the list was made.
      if (known == expected_.end()) continue;
      const uint64_t crc =
          crc_of(buffer_.bytes().subspan(i * limits::block_bytes, limits::block_bytes));
      if (known->second.count(crc) == 0)
        fail("snapshots: volume " + std::to_string(clone_) + " block " + std::to_string(first + i) +
             ": in a clone, is not what was written there");
      known->second = {crc};
    }
  }

  Task<> verify() {
    for (const uint64_t block : blocks_) {
      doing_ = "block " + std::to_string(block) + " of clone " + std::to_string(clone_);
      SP_AWAIT_DONE(read_and_compare(block, 1));
    }
  }

  // What is not as in the snapshot of the clone has to be among what is said to have changed.
  Task<> check_changes() {
    const auto object =
        static_cast<uint32_t>(blocks_[random_.below(blocks_.size())] / limits::blocks_per_object);
    doing_ = "changes of object " + std::to_string(object) + " of clone " + std::to_string(clone_);
    client::Volume& volume = attached_->volume();
    const auto look_up = [&](auto done) { volume.look_up(object, saved_, changes_, done); };
    SP_AWAIT_VALUE(const Status looked_up, Task<Status>::from_callback(look_up));
    // Holes may be damaged.
    if (looked_up.ok()) compare_changes(object);
    const auto list = [&](auto done) { volume.list(object, saved_, list_, done); };
    SP_AWAIT_VALUE(const Status listed, Task<Status>::from_callback(list));
    if (listed.ok()) compare_list(object);
  }
  bool has_changed(uint64_t block, const std::set<uint64_t>& now) const {
    const auto then = saved_expected_.find(block);
    return then != saved_expected_.end() && now.size() == 1 && then->second.size() == 1 &&
           now != then->second;
  }
  void compare_changes(uint32_t object) {
    for (const auto& [block, now] : expected_) {
      if (block / limits::blocks_per_object != object) continue;
      const uint64_t place = block % limits::blocks_per_object;
      const bool hidden =
          !changes_.content.test(place) && now.size() == 1 && *now.begin() != crc_of_zeros();
      if ((has_changed(block, now) && !changes_.changed.test(place)) || hidden) fail_change(block);
    }
  }
  void compare_list(uint32_t from) {
    const std::vector<uint32_t>& found = list_.objects;
    for (const auto& [block, now] : expected_) {
      const auto object = static_cast<uint32_t>(block / limits::blocks_per_object);
      if (object < from || (object - from) % list_.stride != 0 || object >= list_.next) continue;
      const bool listed = std::find(found.begin(), found.end(), object) != found.end();
      if (has_changed(block, now) && !listed) fail_change(block);
    }
  }
  void fail_change(uint64_t block) {
    fail("snapshots: volume " + std::to_string(clone_) + " block " + std::to_string(block) +
         ": has changed since snapshot " + std::to_string(saved_) + ", and is not said to");
  }

  // What it stands on may go; a snapshot of it is taken, and taken back to.
  // This task and those that it chooses from yield whether the work on the clone goes on.
  Task<bool> change_clone(Pictures& pictures) {
    if (has_to_make_room()) return false;
    if (!pictures.empty() && random_.below(2) == 0) return drop_pictures(pictures);
    if (saved_ == 0 && random_.below(2) == 0) return save_clone();
    if (saved_ != 0 && random_.below(3) != 0) return revert_clone();
    if (random_.below(3) == 0) return shrink_clone();
    if (cluster_.setup.keep_deleted.count() > 0 && random_.below(3) == 0) return lose_clone();
    if (random_.below(3) == 0) return true;
    if (random_.below(2) == 0) return freeze_clone();
    return false;
  }

  // It is deleted by mistake, and restored with all that it held, unless its space was needed, or
  // its time was over.
  Task<bool> lose_clone() {
    const api::SpVolumeUndelete undelete{name_of(clone_)};
    SP_AWAIT_DONE(remove(clone_));
    SP_AWAIT_DONE(delay(milliseconds(random_.below(4000))));
    SP_AWAIT_DONE(change(call_of(undelete),
                         [this] { return is_gone(clone_) || !map::is_in_trash(map(), clone_); }));
    co_return !is_gone(clone_);
  }

  Task<bool> drop_pictures(Pictures& pictures) {
    SP_AWAIT_DONE(remove_all(pictures));
    // The servers give back what the clone hides, while it is worked on.
    SP_AWAIT_DONE(delay(milliseconds(random_.below(4000))));
    co_return true;
  }

  Task<bool> save_clone() {
    Pictures own(1, new_picture(clone_));
    SP_AWAIT_VALUE(const bool is_taken, take(own));
    saved_ = is_taken ? own.front().snapshot : 0;
    saved_expected_ = expected_;
    co_return true;
  }

  Task<bool> revert_clone() {
    const VolumeId before = map::layer_of(map(), clone_);
    const api::VolumeRevert revert{name_of(clone_), name_of(saved_)};
    SP_AWAIT_DONE(change(call_of(revert), [&] { return map::layer_of(map(), clone_) != before; }));
    expected_ = saved_expected_;
    SP_AWAIT_DONE(remove(std::exchange(saved_, 0)));
    co_return true;
  }

  // And as large as before again, with nothing behind where its end was.
  Task<bool> shrink_clone() {
    const uint64_t size = map().volumes.at(clone_).size_bytes;
    const uint64_t end = std::max<uint64_t>(blocks_[random_.below(blocks_.size())], 1);
    SP_AWAIT_DONE(resize_clone(end * limits::block_bytes));
    for (auto block = expected_.lower_bound(end); block != expected_.end(); ++block)
      block->second = {crc_of_zeros()};
    SP_AWAIT_DONE(resize_clone(size));
    co_return !has_to_make_room();
  }
  Task<> resize_clone(uint64_t size) {
    const api::VolumeUpdate resize{.volume = name_of(clone_), .size = size, .shrink_ok = true};
    return change(call_of(resize), [this, size] {
      return has_to_make_room() || map().volumes.at(clone_).size_bytes == size;
    });
  }

  // It is a snapshot then, and stays as it is: also where the end of a write was never known.
  Task<bool> freeze_clone() {
    SP_AWAIT_DONE(change(call_of(api::VolumeFreeze{name_of(clone_)}), [this] {
      return map::is_snapshot(map(), clone_) && !map::in_open_cut(map(), clone_);
    }));
    SP_AWAIT_DONE(attach(clone_, map::Rights::read_only));
    SP_AWAIT_DONE(verify());
    SP_AWAIT_DONE(verify());
    SP_AWAIT_DONE(detach());
    co_return false;
  }

  VolumeId first_left() const {
    for (const auto& [id, row] : map().volumes)
      if (row.name.starts_with(name_prefix())) return id;
    return 0;
  }

  // At the end: what commands of unknown outcome have left, too.
  Task<> clean_up() {
    for (VolumeId id = first_left(); id != 0; id = first_left()) {
      doing_ = "what is left is deleted";
      SP_AWAIT_DONE(map::in_open_cut(map(), id) ? delay(try_again) : remove(id));
    }
    cleared_ = true;
    SP_AWAIT_DONE(delay(try_again));
    // With the process gone nothing of it is older than the cluster is to be.
    member_.reset();
  }

  Cluster& cluster_;
  PhotographerOptions options_;
  io::SeededRandom random_;
  uint32_t number_;
  NodeId node_;
  io::SimHost& host_;
  std::unique_ptr<member::Member> member_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  Buffer buffer_ = Buffer::allocate(size_t{range_max} * limits::block_bytes);
  Pictures album_;
  std::map<BlockKey, uint64_t> stamps_;
  std::vector<uint64_t> blocks_;
  Expected expected_, saved_expected_;
  client::ObjectBlocks changes_;
  client::ObjectList list_;
  VolumeId clone_ = 0, saved_ = 0;
  uint32_t names_ = 0, attached_count_ = 0;
  Versions versions_;
  bool resting_ = false, clearing_ = false, cleared_ = false;
  std::string doing_, failure_;
  Task<> task_;
};

}  // namespace

std::unique_ptr<Actor> make_photographer(Cluster& cluster, const PhotographerOptions& options,
                                         uint32_t number) {
  return std::make_unique<Photographer>(cluster, options, number);
}

}  // namespace sp::sim
