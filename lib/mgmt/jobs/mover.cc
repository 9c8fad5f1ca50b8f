#include "mgmt/jobs/mover.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "backup/stream/fill.h"
#include "backup/stream/scan.h"
#include "cluster/map/loss_rules.h"
#include "mgmt/jobs/outdated_source.h"
#include "mgmt/jobs/pass_trend.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::replicate {

namespace {

constexpr size_t volumes_at_once_max = 2;
constexpr size_t read_ahead_bytes = 8u << 20;  // little, beside what people do
constexpr io::Duration pause_min = std::chrono::milliseconds(500);
constexpr io::Duration pause_max = std::chrono::seconds(10);
constexpr uint32_t tries_before_giving_way = 3;
constexpr auto note_interval = std::chrono::seconds(2);
// When a pass has copied no more than this, or was over as soon, the next one is copied while
// writes wait. Each time that this was in vain half of it has to do.
constexpr uint64_t little_bytes = 16u << 20;
constexpr io::Duration little_time = std::chrono::seconds(1);
constexpr uint32_t halves_max = 4;
constexpr uint32_t passes_before_saying = 5;
constexpr io::Duration room_interval_min = std::chrono::seconds(3);
constexpr int copying_per_asking = 10;  // in time: a count of a large cluster takes seconds
constexpr auto reported_within = std::chrono::seconds(1);  // what was written, by the servers

}  // namespace

// One volume. There is one step at a time; when it is over, the map says what the next one is.
class Mover::Work {
 public:
  Work(Mover& mover, VolumeId volume, VolumeId copy, const Instances& instances)
      : mover_(mover),
        host_(mover.host_),
        member_(mover.member_),
        attach_(mover.attach_),
        volume_(volume),
        copy_(copy),
        instances_(instances),
        pause_(mover.host_.reactor),
        room_watch_(mover.host_.reactor) {}

  VolumeId copy() const { return copy_; }
  const Instances& instances() const { return instances_; }
  void look();

 private:
  const map::Move* move() const {
    const auto found = member_.map().moves.find(volume_);
    return found == member_.map().moves.end() || found->second.copy != copy_ ? nullptr
                                                                             : &found->second;
  }
  Status check_source() const;
  bool knows_attachment();
  bool has_to_ask_for_room() const;
  void ask_for_room(void (Work::*then)());
  void watch_room(io::Duration after);
  void attach(VolumeId volume, Device as);
  void begin_pass();
  void pass_begun();
  void copy_changes(const map::Move& move);
  void copy_next();
  void note_position();
  void end_pass();
  void pass_ended();
  bool may_be_last() const;
  void forget_pass() { pass_bytes_ = UINT64_MAX, pass_time_ = io::Duration::max(); }
  void say(const map::Command& command, void (Work::*then)());
  void step_over();
  void give_way();
  void pause(const Error& why);
  void trouble(const Error& why);

  Mover& mover_;
  io::Host& host_;
  member::Member& member_;
  client::StandaloneOptions attach_;
  VolumeId volume_, copy_;
  Instances instances_;
  io::Timer pause_, room_watch_;
  bool busy_ = false;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> devices_[device_count];
  std::optional<Scan> scan_;  // after the devices: it goes before them
  std::optional<Fill> fill_;
  VolumeId source_ = 0;  // whose device of_snapshot is
  VolumeId copied_ = 0;  // the snapshot that the copy is now, if nobody knows it yet
  uint64_t given_ = 0;   // how far the pass has come
  std::optional<io::Instant> pass_begun_;  // unless it was taken up
  uint64_t pass_bytes_ = UINT64_MAX;  // that the last one has copied; UINT64_MAX: there was none
  io::Duration pass_time_ = io::Duration::max();  // that it took
  uint32_t passes_ = 0;                           // since writes were held, or the work began
  PassTrend trend_;                               // of those passes
  bool last_ = false;    // the volume was to be held for the pass that runs
  bool asked_ = false;   // for a pass of which nothing was seen yet
  uint32_t pauses_ = 0;  // one after the other, with nothing done in between
  uint32_t held_in_vain_ = 0;
  io::Instant noted_;
  bool noting_ = false;
  std::optional<io::Instant> room_until_;  // when it is asked again at the latest
  bool waits_for_room_ = false;
  uint64_t room_bytes_ = 0;  // that may be copied before it is asked again
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

void Mover::Work::look() {
  const map::Move* const now = move();
  if (busy_ || pause_.armed() || now == nullptr) return;
  if (now->phase == map::MovePhase::settling || now->phase == map::MovePhase::switched) return;
  // Later passes would not bring again what the copy has lost.
  if (now->parent == 0 && map::may_have_lost_data(member_.map(), member_.map().volumes.at(copy_)))
    return say(map::CancelMove{volume_}, &Work::step_over);
  if (const Status current = check_source(); !current.ok()) return pause(current.error());
  if (has_to_ask_for_room()) return ask_for_room(&Work::step_over);
  if (!devices_[of_copy]) return attach(copy_, of_copy);
  if (!knows_attachment()) return;
  if (now->next == 0 && std::exchange(asked_, false))
    return pause(Error(Code::transient, "not every disk set could finish its writes in time"));
  if (now->next == 0) return begin_pass();
  if (now->next == copied_) return end_pass();
  // Another management service may have ended the pass that it was opened for.
  if (source_ != now->next) devices_[of_snapshot].reset();
  devices_[of_snapshot] ? copy_changes(*now) : attach(now->next, of_snapshot);
}

// A rebase has its copy in the same disk sets.
Status Mover::Work::check_source() const {
  const map::Move* const now = move();
  if (now == nullptr || now->parent != 0) return {};
  const map::Map& map = member_.map();
  return check_source_is_current(map, map.volumes.at(volume_).group, now->started_ms);
}

// The copy was taken from whoever had it, who may have ended passes of which this map does not tell
// yet: their content would be written over with what is older.
bool Mover::Work::knows_attachment() {
  const map::Map& map = member_.map();
  const uint32_t generation = devices_[of_copy]->generation();
  if (map.cluster.generation_last < generation) return false;  // looks again when the map changes
  const map::Attachment* const row =
      map.attachment(copy_, client_of(attach_.node, instances_[of_copy]));
  if (row != nullptr && row->generation == generation) return true;
  trouble(Error(Code::transient, "another management service has taken the copy"));
  return false;
}

// Not while writes wait for the last pass, which is short.
bool Mover::Work::has_to_ask_for_room() const {
  const map::Move* const now = move();
  if (now == nullptr || now->phase == map::MovePhase::held) return false;
  return !room_until_ || room_bytes_ == 0 || host_.clock.now() >= *room_until_;
}

void Mover::Work::ask_for_room(void (Work::*then)()) {
  busy_ = true;
  if (room_until_ && room_bytes_ == 0) {
    room_until_.reset();
    return pause_.arm(reported_within, [this, then] { ask_for_room(then); });
  }
  mover_.service_.ask_room_for_move(
      volume_, [this, then, asked = host_.clock.now(),
                alive = std::weak_ptr<char>(alive_)](const Result<uint64_t>& room) {
        if (!alive.lock()) return;
        if (!room.ok()) {
          room_until_.reset();
          room_watch_.cancel();
          waits_for_room_ = true;
          if (room.error().code() == Code::no_space) mover_.begin_anew(volume_, copy_);
          return trouble(room.error());
        }
        if (std::exchange(waits_for_room_, false)) mover_.service_.api().move_waits(volume_, "");
        const io::Instant now = host_.clock.now();
        room_until_ = now + std::max(room_interval_min, (now - asked) * copying_per_asking);
        room_bytes_ = *room;
        watch_room(*room_until_ - now + reported_within);
        (this->*then)();
      });
}

// On a disk that clients have filled the writes of the copy wait, too: then the copying never
// comes to ask.
void Mover::Work::watch_room(io::Duration after) {
  room_watch_.arm(after, [this, after] {
    mover_.service_.ask_room_for_move(
        volume_, [this, after, alive = std::weak_ptr<char>(alive_)](const Result<uint64_t>& room) {
          if (!alive.lock()) return;
          if (!room.ok() && room.error().code() == Code::no_space)
            mover_.begin_anew(volume_, copy_);
          watch_room(after);
        });
  });
}

void Mover::Work::attach(VolumeId volume, Device as) {
  busy_ = true;
  if (as == of_snapshot) source_ = volume;
  client::StandaloneOptions options = attach_;
  options.volume = "~" + std::to_string(volume);
  options.instance = instances_[as];
  options.force = as == of_copy;
  options.rights = as == of_copy ? map::Rights::read_write : map::Rights::read_only;
  attempt_ = client::Standalone::attach(
      host_, std::move(options), [this, as](Result<std::unique_ptr<client::Standalone>> result) {
        attempt_.reset();
        if (!result.ok()) return trouble(result.error());
        devices_[as] = std::move(result).value();
        step_over();
      });
}

bool Mover::Work::may_be_last() const {
  const uint32_t halves = std::min(held_in_vain_, halves_max);
  return pass_bytes_ <= little_bytes >> halves || pass_time_ <= little_time / (1 << halves);
}

void Mover::Work::begin_pass() {
  last_ = may_be_last();
  if (last_) SP_PROBE(mover_asks_for_hold);
  say(map::BeginPass{volume_, copy_, last_, host_.clock.wall_ms()}, &Work::pass_begun);
}

void Mover::Work::pass_begun() {
  asked_ = true;
  step_over();
}

void Mover::Work::copy_changes(const map::Move& move) {
  busy_ = true;
  asked_ = false;
  ScanOptions options;
  options.since = move.snapshot;
  options.start = given_ = move.position;
  options.with_zeros = move.snapshot != 0;
  options.bytes_max = read_ahead_bytes;
  client::Volume& source = devices_[of_snapshot]->volume();
  scan_.emplace(host_, source, source, options);
  fill_.emplace(host_, devices_[of_copy]->volume(), read_ahead_bytes);
  pass_bytes_ = options.start;  // of a pass that is taken up nobody knows what it has copied
  noted_ = host_.clock.now();
  pass_begun_ = options.start == 0 ? std::optional(noted_) : std::nullopt;
  copy_next();
}

void Mover::Work::copy_next() {
  scan_->next([this](Result<std::optional<Range>> range) {
    if (!range.ok()) return trouble(range.error());
    if (const Status current = check_source(); !current.ok()) return trouble(current.error());
    if (!*range || (last_ && SP_PLANTED_BUG(mover_forgets_last_pass))) {
      return fill_->when_done([this](const Status& done) {
        if (!done.ok()) return trouble(done.error());
        pass_time_ = pass_begun_ ? host_.clock.now() - *pass_begun_ : io::Duration::max();
        end_pass();
      });
    }
    const Range& found = **range;
    given_ = found.offset + found.size;
    if (found.is_data) {
      fill_->write(found.offset, found.buffer, found.at, found.size);
      pass_bytes_ += found.size;
      room_bytes_ -= std::min<uint64_t>(room_bytes_, found.size);
    } else {
      fill_->zero(found.offset, found.size);
    }
    note_position();
    fill_->when_ready([this](const Status& ready) {
      if (!ready.ok()) return trouble(ready.error());
      has_to_ask_for_room() ? ask_for_room(&Work::copy_next) : copy_next();
    });
  });
}

// For people, and for who takes the pass up after us.
void Mover::Work::note_position() {
  const io::Instant time = host_.clock.now();
  const map::Move* const now = move();
  if (noting_ || time - noted_ < note_interval || now == nullptr || now->next != source_) return;
  noted_ = time;
  noting_ = true;
  member_.command(map::NotePass{volume_, copy_, now->next, fill_->complete_to(given_), false},
                  [this, alive = std::weak_ptr<char>(alive_)](const Result<uint64_t>&) {
                    if (alive.lock()) noting_ = false;
                  });
}

void Mover::Work::end_pass() {
  scan_.reset();
  fill_.reset();
  devices_[of_snapshot].reset();
  const map::Move* const now = move();
  if (now == nullptr) return step_over();
  copied_ = source_;
  say(map::NotePass{volume_, copy_, copied_, 0, true}, &Work::pass_ended);
}

void Mover::Work::pass_ended() {
  copied_ = 0;
  const map::Move* const now = move();
  const bool in_vain = last_ && now != nullptr && now->phase == map::MovePhase::copying;
  if (!in_vain) {
    pauses_ = 0;
    const bool keeps_up = ++passes_ >= passes_before_saying && !may_be_last();
    if (keeps_up && held_in_vain_ > 0) --held_in_vain_;  // perhaps it was a failure, not the writes
    mover_.service_.api().move_waits(
        volume_,
        keeps_up ? "it is written to as fast as it is copied: limit its writes for a while" : "");
    // While a move waits for its next turn, the writes undo what its passes have gained.
    trend_.add_pass(pass_bytes_);
    return keeps_up && trend_.has_stalled() ? give_way() : step_over();
  }
  SP_PROBE(mover_held_in_vain);
  forget_pass();  // another one first, without holding anything
  passes_ = 0;
  trend_ = {};
  pauses_ = held_in_vain_++;
  pause(Error(Code::transient, "what was written last could not be copied soon enough"));
}

void Mover::Work::say(const map::Command& command, void (Work::*then)()) {
  busy_ = true;
  member_.command(command,
                  [this, alive = std::weak_ptr<char>(alive_), then](const Result<uint64_t>& index) {
                    if (!alive.lock()) return;
                    index.ok() ? (this->*then)() : pause(index.error());
                  });
}

void Mover::Work::step_over() {
  busy_ = false;
  host_.reactor.post([this, alive = std::weak_ptr<char>(alive_)] {
    if (alive.lock()) look();
  });
}

// The map says what is next, after a pause that grows.
void Mover::Work::pause(const Error& why) {
  host_.log.info("moving a volume has to wait", {{"volume", volume_}, {"why", why.message()}});
  mover_.service_.api().move_waits(volume_, why.message());
  const io::Duration length = std::min(pause_min * (1 << std::min(pauses_, 8u)), pause_max);
  ++pauses_;
  pause_.arm(length, [this] {
    busy_ = false;
    pauses_ < tries_before_giving_way ? look() : give_way();
  });
}

// To a move that waits for a place, if there is one.
void Mover::Work::give_way() {
  busy_ = false;
  host_.reactor.post([this, alive = std::weak_ptr<char>(alive_)] {
    if (alive.lock()) mover_.cannot_go_on(volume_);  // may end this
  });
}

// Everything begins anew by what the map says.
void Mover::Work::trouble(const Error& why) {
  SP_PROBE(mover_begins_anew);
  pause(why);
  host_.reactor.post([this, alive = std::weak_ptr<char>(alive_)] {
    if (!alive.lock()) return;
    attempt_.reset();
    scan_.reset();
    fill_.reset();
    for (auto& device : devices_) device.reset();
    forget_pass();
  });
}

Mover::Mover(io::Host& host, api::MgmtService& service, const member::Options& options,
             ClaimInstance claim)
    : host_(host),
      service_(service),
      member_(service.member()),
      self_(options.self),
      claim_(std::move(claim)),
      departures_(service.api().core(), options, [this] { return claim_(); }) {
  attach_.key = options.key;
  attach_.cluster = options.self.cluster;
  attach_.node = options.self.service.node;
  attach_.beacons = options.beacons;
  attach_.versions = options.self.versions;
  service.on_map_changed = [this] { map_changed(); };
}
Mover::~Mover() = default;

bool Mover::active() const {
  const map::Map& map = member_.map();
  const auto row = map.services.find(self_.service);
  return map.cluster.active_mgmt == self_.service && row != map.services.end() &&
         row->second.start_id == self_.start_id;
}

std::optional<Mover::Instances> Mover::claim_instances() {
  while (free_.size() < device_count) {
    const auto one = claim_();
    if (!one.ok()) {
      host_.log.warning("a volume that is to move has to wait", {{"why", one.error().message()}});
      return std::nullopt;
    }
    free_.push_back(*one);
  }
  Instances taken;
  for (uint8_t& instance : taken) {
    instance = free_.back();
    free_.pop_back();
  }
  return taken;
}

void Mover::end(VolumeId volume) {
  const auto found = works_.find(volume);
  const Instances instances = found->second->instances();
  works_.erase(found);
  free_.insert(free_.end(), instances.begin(), instances.end());
}

void Mover::map_changed() {
  departures_.map_changed();
  const auto& moves = member_.map().moves;
  if (moves.empty() && works_.empty()) return;
  std::vector<VolumeId> over;
  for (const auto& [volume, work] : works_) {
    const auto move = moves.find(volume);
    if (!active() || move == moves.end() || move->second.copy != work->copy())
      over.push_back(volume);
  }
  for (const VolumeId volume : over) {
    end(volume);
    service_.api().move_waits(volume, "");
  }
  std::erase_if(waits_since_, [&](const auto& entry) { return !moves.contains(entry.first); });
  if (!active()) return;
  fill_places();
  for (auto& [volume, work] : works_) work->look();
}

// Those that have given up their place come last, in that order.
void Mover::fill_places() {
  std::vector<std::pair<uint64_t, VolumeId>> waiting;
  for (const auto& [volume, move] : member_.map().moves) {
    const auto since = waits_since_.find(volume);
    if (!works_.contains(volume))
      waiting.emplace_back(since == waits_since_.end() ? 0 : since->second, volume);
  }
  std::sort(waiting.begin(), waiting.end());
  for (const auto& [since, volume] : waiting) {
    if (works_.size() >= volumes_at_once_max) break;
    const auto instances = claim_instances();
    if (!instances) break;
    works_[volume] =
        std::make_unique<Work>(*this, volume, member_.map().moves.at(volume).copy, *instances);
  }
}

// Only the copying is lost. The new move waits, without a block, until all of it fits.
void Mover::begin_anew(VolumeId volume, VolumeId copy) {
  const map::Map& map = member_.map();
  const auto move = map.moves.find(volume);
  if (move == map.moves.end() || move->second.copy != copy || !map.volumes.contains(copy)) return;
  // The copy may have blocks that the volume has lost, so only an administrator gives it up.
  const GroupId group = map.volumes.at(volume).group;
  if (map::has_lost_since(map, group, move->second.started_ms) || !map::can_read_all(map, group))
    return;
  const auto again = std::make_shared<map::MoveVolume>(
      map::MoveVolume{volume, map.volumes.at(copy).template_name, move->second.parent,
                      move->second.pace, move->second.started_ms});
  host_.log.warning("a move gives back its room: the disks are nearly full", {{"volume", volume}});
  member_.command(map::CancelMove{volume},
                  [&member = member_, &log = host_.log, again](const Result<uint64_t>& cancelled) {
                    if (!cancelled.ok()) return;
                    member.command(*again, [&log, again](const Result<uint64_t>& begun) {
                      if (!begun.ok())
                        log.warning("the move is cancelled, and has to be asked for again",
                                    {{"volume", again->volume}, {"why", begun.error().message()}});
                    });
                  });
}

void Mover::cannot_go_on(VolumeId volume) {
  if (member_.map().moves.size() > works_.size()) {
    SP_PROBE(mover_gives_way);
    waits_since_[volume] = ++given_up_;
    end(volume);
    fill_places();
  }
  for (auto& [other, work] : works_) work->look();
}

}  // namespace sp::replicate
