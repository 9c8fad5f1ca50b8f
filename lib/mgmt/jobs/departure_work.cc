#include "mgmt/jobs/departure_work.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/replica_rules.h"
#include "mgmt/in_use.h"
#include "mgmt/jobs/outdated_source.h"
#include "mgmt/system/arrival_space.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/machine.h"
#include "mgmt/system/peers.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::replicate {

namespace {

using namespace std::chrono_literals;

// Writes are held for this long at first. The limit doubles while that is not enough.
constexpr uint32_t hold_first_ms = 600, hold_last_ms = 3000;
constexpr uint64_t short_pass_bytes = 1u << 20;
constexpr uint32_t passes_per_hold_limit = 5;
constexpr io::Duration departure_pause_min = 100ms, departure_pause_max = 10s;
constexpr uint32_t troubles_when_stuck = 6, slow_rounds_when_stuck = 3;
constexpr auto attachments_within = 5s;
constexpr auto room_every = 3s;
constexpr uint64_t room_asked_bytes = 1u << 20;

std::string keys_text_of(const map::Manifest& manifest) {
  std::vector<map::DirectoryKey> keys;
  for (const map::MovedRow& row : manifest.rows) {
    if (!row.name.empty()) keys.push_back(map::directory_key(row.name));
    keys.push_back(map::directory_key("~" + api::global_id(row.born_in, row.born_as)));
  }
  return api::packed(keys);
}

std::set<GroupId> groups_of(const map::Map& map, const map::Departure& departure) {
  std::vector<VolumeId> ids = departure.volumes;
  ids.push_back(departure.snapshot);
  std::set<GroupId> groups;
  for (const VolumeId id : ids) {
    if (const auto row = map.volumes.find(id); row != map.volumes.end())
      groups.insert(row->second.group);
  }
  return groups;
}

// With those of the snapshots that go along, or would have. They may be in other templates.
std::set<GroupId> groups_copied(const map::Map& map, map::Departure departure) {
  std::set<GroupId> groups = groups_of(map, departure);
  if (departure.snapshot != 0 && !map.volumes.contains(departure.snapshot)) return groups;
  departure.phase = map::DeparturePhase::copying;
  std::erase_if(departure.volumes, [&map](VolumeId id) { return !map.volumes.contains(id); });
  for (const VolumeId id : map::snapshots_along(map, departure))
    groups.insert(map.volumes.at(id).group);
  return groups;
}

// The source was restored from a backup, and the copy has writes that exist nowhere else.
bool has_lost_writes(const map::Map& map, const map::Arrival& arrival) {
  return map::kinship(map, arrival.source_state) != map::Kinship::past &&
         !SP_PLANTED_BUG(departure_ignores_restore);
}

Status check_sources(const map::Map& map, const map::Departure& departure) {
  if (map.losses.empty()) return {};
  for (const GroupId group : groups_of(map, departure))
    SP_CHECK(check_source_is_current(map, group, departure.started_ms));
  return {};
}

// sp-system(7) lists the steps. Those before the hand-over repeat for as long as a move waits.
void log_departure_step(api::Core& core, map::MoveId id, int step, std::string_view event) {
  const map::Map& map = core.member.map();
  const auto found = map.departures.find(id);
  if (found == map.departures.end()) return;
  const map::Departure& row = found->second;
  const auto first = map.volumes.find(row.volumes.empty() ? row.snapshot : row.volumes.front());
  const Log::Fields fields{
      {"step", step},
      {"move", api::hex_text(id)},
      {"to", api::member_name(map, row.to)},
      {"volume", first == map.volumes.end() ? "" : api::shown_name(map, first->second)}};
  row.is_open() ? core.host.log.debug(event, fields) : core.host.log.info(event, fields);
}

}  // namespace

DepartureWork::DepartureWork(api::Core& core, map::MoveId id, Links links, Progress progress)
    : core_(core),
      id_(id),
      links_(std::move(links)),
      pause_(core.host.reactor),
      room_watch_(core.host.reactor),
      patience_(core.host.reactor),
      positions_(std::move(progress.positions)),
      is_ready_(progress.is_ready),
      hold_ms_(hold_first_ms) {}

DepartureWork::~DepartureWork() = default;

bool DepartureWork::is_stuck() const {
  return troubles_ >= troubles_when_stuck || slow_rounds_ >= slow_rounds_when_stuck;
}

DepartureWork::Progress DepartureWork::progress() const {
  Progress now{positions_, is_ready_};
  for (const Copying& one : copying_) {
    if (one.work) now.positions[one.key] = one.work->position();
  }
  return now;
}

const map::Departure* DepartureWork::row() const {
  const auto found = map().departures.find(id_);
  return found == map().departures.end() ? nullptr : &found->second;
}

map::Manifest DepartureWork::manifest() const {
  return map::manifest_of(map(), *row(), map::snapshots_along(map(), *row()));
}

map::FindImages DepartureWork::find_images() const {
  if (row() == nullptr || !row()->is_open()) return {id_};
  return {id_, map::moved_images(map(), *row())};
}

void DepartureWork::look() {
  const map::Departure* const now = row();
  if (now == nullptr) return;
  if (!copying_.empty() && !now->is_open()) return trouble(Error(Code::stale, "it was cancelled"));
  if (!copying_.empty()) {
    if (const Status current = check_sources(map(), *now); !current.ok())
      return trouble(current.error());
  }
  if (awaits_attachments_) return open_copies();
  if (busy_ || !core_.active()) return;
  if (now->is_in_doubt || now->phase == map::DeparturePhase::cancelled) return give_up(*now);
  if (now->phase == map::DeparturePhase::handed_over) return announce();
  if (now->phase != map::DeparturePhase::settling) step(*now);
}

void DepartureWork::step(const map::Departure& now) {
  auto source = links_(map().cluster.id);
  if (!source.ok()) return trouble(source.error());
  source_ = std::move(source).value();
  if (!arrival_) return expect(now);
  // The destination has given the move up, after a rebuild of its state or a loss of data.
  if (arrival_->phase != map::ArrivalPhase::expected)
    return say(map::CancelDeparture{id_}, [this] { step_over(); });
  if (map::moves_remains(now) && map::remains_of(map(), now).empty()) return cancel_undeleted();
  if (has_lost_writes(map(), *arrival_))
    return tell({map::EndArrival{id_, map().cluster.id, true}}, [this] { step_over(); });
  if (const Status current = check_sources(map(), now); !current.ok())
    return trouble(current.error());
  auto destination = links_(now.to);
  if (!destination.ok()) return trouble(destination.error());
  destination_ = std::move(destination).value();
  if (now.reader != source_->client())
    return say(map::ReadForDeparture{id_, source_->client(), {}}, [this] { step_over(); });

  if (const auto steps = next_steps(map(), now, *arrival_); !steps.empty())
    return begin_copies(now, steps);
  if (now.volumes.empty()) return when_ready_to_hold(now, [this] { hand_over(*row(), {}); });
  if (now.phase == map::DeparturePhase::held) return hand_over(now, {});
  now.pass.empty() ? begin_pass(now) : end_pass(now);
}

void DepartureWork::cancel_undeleted() {
  core_.host.log.warning(
      "a move of snapshots is cancelled, because a volume or a snapshot was undeleted",
      {{"snapshot", api::shown_name(map(), map().volumes.at(row()->snapshot))}});
  say(map::CancelDeparture{id_}, [this] { step_over(); });
}

void DepartureWork::expect(const map::Departure& now) {
  map::ExpectArrival command{id_, map().cluster.id, {{map().cluster.id, source_->client()}}};
  for (const map::MovedAttachment& moved : manifest().attachments)
    command.clients.push_back(moved.client);
  check(now, true, [this, command](const api::Value&) {
    tell({command, find_images()}, [this] { step_over(); });
  });
}

void DepartureWork::check(const map::Departure& now, bool with_room,
                          std::function<void(const api::Value&)> then) {
  busy_ = true;
  const map::Manifest all = manifest();
  api::BytesToMove bytes{.under_way = api::bytes_under_way(core_, now.to)};
  for (const map::MovedRow& moved : all.rows) bytes.all[moved.template_name] = room_asked_bytes;
  api::ask_peer(core_, now.to, "check",
                api::check_request(map(), now, all, core_.time_ms(), with_room ? &bytes : nullptr),
                step_->guard([this, then = std::move(then)](const Result<api::Value>& answer) {
                  if (row() == nullptr) return;
                  answer.ok() ? then(*answer) : trouble(answer.error());
                }));
}

// The copying stops when the destination has no space, or does not answer.
void DepartureWork::watch_room() {
  if (room_watch_.armed()) return;
  room_watch_.arm(room_every, [this] {
    const map::Departure* const now = row();
    if (now == nullptr || !now->is_open()) return;
    watch_progress();
    if (now->phase != map::DeparturePhase::copying) return watch_room();
    const bool was_busy = busy_;
    check(*now, true, [this](const api::Value&) { watch_room(); });
    busy_ = was_busy;
  });
}

void DepartureWork::note_progress() {
  api::Core::Departing& news = core_.departures[id_];
  for (Copying& one : copying_) {
    if (!one.work) continue;
    news.positions[one.step.item.family] = one.work->position();
    const uint64_t more = one.work->data_bytes() - one.noted_bytes;
    one.noted_bytes += more;
    const auto left = news.bytes_left.find(one.step.item.template_name);
    if (left != news.bytes_left.end() && !one.step.is_image)
      left->second -= std::min(left->second, more);
  }
}

// A move that waits also copies a short pass or a new snapshot now and then. That is no progress.
void DepartureWork::watch_progress() {
  note_progress();
  uint64_t position = 0;
  for (const Copying& one : copying_) position += one.work ? one.work->position() : 0;
  const auto before = std::exchange(watched_position_, position);
  if (copying_.empty()) return watched_position_.reset();
  if (!before) return;
  api::Core::Departing& news = core_.departures[id_];
  if (position != *before) {
    troubles_ = 0;
    if (is_ready_) news.stuck_since.reset();
    return news.waits_for.clear();
  }
  if (!news.stuck_since) news.stuck_since = core_.host.clock.now();
  news.waits_for = "a read or a write of the copy waits; see sp-status in both members";
}

// copying

void DepartureWork::begin_copies(const map::Departure& now, const std::vector<CopyStep>& steps) {
  if (const CopyStep& first = steps.front(); first.is_complete)
    return tell(
        {map::EndCopy{id_, {{first.item.family, first.item.target, 0, first.item.size_bytes}}},
         find_images()},
        [this] { step_over(); });
  const bool is_held = now.phase == map::DeparturePhase::held;
  map::BeginCopy begin{
      id_, source_->client(), is_held ? map::Limits() : now.pace, {}, map::mark_of(map())};
  map::ReadForDeparture read{id_, source_->client()};
  bool lacks_attachment = false;
  for (const CopyStep& step : steps) {
    begin.items.push_back(step.item);
    read.snapshots.push_back(step.item.target);
    lacks_attachment |= map().attachment(step.item.target, source_->client()) == nullptr ||
                        (step.is_image && now.image != step.item.target);
  }
  if (lacks_attachment) return say(read, [this] { step_over(); });
  tell({begin}, [this, steps] {
    for (const CopyStep& step : steps) {
      const size_t at = place_of_family(*arrival_, step.item.family);
      if (at >= generations_.size() || arrival_->targets[at] != step.item.target)
        return trouble(Error(Code::stale, "another management service has taken the copy"));
      copying_.push_back({step, arrival_->copies[at], generations_[at]});
    }
    awaits_attachments_ = true;
    patience_.arm(attachments_within, [this] {
      trouble(Error(Code::transient, "the mover has not got its attachments"));
    });
    watch_room();
    look();
  });
}

void DepartureWork::open_copies() {
  for (const Copying& one : copying_) {
    const map::Attachment* const to = destination_->attachment(one.copy);
    const map::Attachment* const from = source_->attachment(one.step.item.target);
    const map::Attachment* const agreed = map().attachment(one.step.item.target, source_->client());
    if (agreed == nullptr) return trouble(Error(Code::stale, "a snapshot was deleted"));
    if (to == nullptr || to->generation != one.generation || from == nullptr ||
        from->generation != agreed->generation)
      return;
  }
  awaits_attachments_ = false;
  patience_.cancel();
  copies_open_ = copying_.size();
  for (Copying& one : copying_) {
    const map::BeginCopy::Item& item = one.step.item;
    const auto since = map().volumes.find(item.since);
    one.key = {item.target, item.since, one.copy, destination_->era_id()};
    const SnapshotCopy::Plan plan{item.since,
                                  since == map().volumes.end() ? 0 : since->second.size_bytes,
                                  positions_[one.key]};
    one.work = std::make_unique<SnapshotCopy>(
        core_.host, source_->open(*source_->attachment(item.target)),
        destination_->open(*destination_->attachment(one.copy)), plan,
        [this](const Status& status) {
          // In a turn of its own, because both destroy the copy that is calling.
          core_.host.reactor.post(step_->guard([this, outcome = std::make_shared<Status>(status)] {
            if (!outcome->ok()) return trouble(outcome->error());
            log_departure_step(core_, id_, 2, "a move has copied a snapshot");
            if (--copies_open_ == 0) end_copies();
          }));
        });
  }
  if (row()->phase == map::DeparturePhase::held)
    log_departure_step(core_, id_, 4, "a move holds the writes, and copies its last pass");
}

void DepartureWork::end_copies() {
  troubles_ = 0;
  note_progress();
  watched_position_.reset();
  if (copying_.front().step.is_kept && is_ready_) core_.departures[id_].stuck_since.reset();
  map::EndCopy end{id_};
  map::Arrival after = *arrival_;
  for (const Copying& one : copying_) {
    const map::BeginCopy::Item& item = one.step.item;
    end.items.push_back(
        {item.family, item.target, one.generation, one.step.is_kept ? item.size_bytes : 0});
    after.contents[place_of_family(after, item.family)] = item.target;
    pass_bytes_ += one.work->data_bytes();
    core_.departures[id_].positions[item.family] = item.size_bytes;
  }
  const bool was_image = copying_.front().step.is_image;
  copying_.clear();
  positions_.clear();
  if (was_image) return tell({end, find_images()}, [this] { step_over(); });
  const map::Departure* const now = row();
  // One request less while writes wait.
  if (now != nullptr && now->phase == map::DeparturePhase::held &&
      next_steps(map(), *now, after).empty())
    return hand_over(*now, {end});
  tell({end}, [this] { step_over(); });
}

// passes

void DepartureWork::begin_pass(const map::Departure& now) {
  const auto begin = [this](uint32_t hold_ms) {
    pass_begun_ = core_.host.clock.now();
    pass_bytes_ = 0;
    was_held_ = hold_ms != 0;
    may_hold_ = false;
    say(map::BeginDeparturePass{id_, hold_ms, core_.time_ms()}, [this] { step_over(); });
  };
  if (!may_hold_) return begin(0);
  when_ready_to_hold(now, [this, begin] {
    // Much may have been written while the move waited.
    begin(std::exchange(is_ready_, true) ? hold_ms_ : 0);
  });
}

// A host that cannot reach the destination would hang after the move.
void DepartureWork::when_ready_to_hold(const map::Departure& now, const Then& then) {
  const map::Manifest all = manifest();
  Status status = api::check_in_no_plan(map(), now);
  if (status.ok()) status = api::check_not_offered(map(), all);
  if (!status.ok()) {
    is_ready_ = false;
    return trouble(status.error());
  }
  for (const map::MovedRow& moved : all.rows) {
    if (const std::string why = map::obstacle_of(map(), moved.serial); !why.empty()) {
      is_ready_ = false;
      return trouble(Error(Code::refused, fmt::format("'{}' {}", api::shown_name(moved), why)));
    }
  }
  log_departure_step(core_, id_, 3, "a move checks that the hosts and the disks are ready");
  check(now, false, [this, all, then](const api::Value& answer) {
    const auto& up = answer["up"].elements();
    for (size_t i = 0; i < all.attachments.size(); ++i) {
      const map::SystemClient& client = all.attachments[i].client;
      const ClientId number = map::number_of(map(), client);
      if (!api::is_up(map(), number) || (i < up.size() && up[i].boolean_or_false())) continue;
      is_ready_ = false;
      return trouble(Error(
          Code::transient,
          fmt::format("client {} of '{}' has not connected to '{}' yet", client.client,
                      api::member_name(map(), client.home), api::member_name(map(), row()->to))));
    }
    // A state that is rebuilt from the disks must know that the volumes may have left.
    api::ask_state_copies(core_, row()->begun_index, step_->guard([this, then](bool is_kept) {
      if (row() == nullptr || !row()->is_open()) return step_over();
      if (is_kept) return then();
      is_ready_ = false;
      wait("the disks have no copy of the state with this move yet", departure_pause_min);
    }));
  });
}

void DepartureWork::end_pass(const map::Departure& now) {
  const auto half_a_hold = std::chrono::milliseconds(hold_ms_ / 2);
  const bool was_quick = pass_begun_ && core_.host.clock.now() - *pass_begun_ <= half_a_hold;
  const bool was_in_vain = std::exchange(was_held_, false);
  may_hold_ = !was_in_vain && pass_begun_ && (was_quick || pass_bytes_ <= short_pass_bytes);
  ++passes_;
  const bool is_slow = !may_hold_ && passes_ % passes_per_hold_limit == 0;
  const bool is_at_limit = hold_ms_ == hold_last_ms;
  if ((was_in_vain || is_slow) && is_at_limit) ++slow_rounds_;
  if (was_in_vain || is_slow) hold_ms_ = std::min(hold_ms_ * 2, hold_last_ms);
  say(map::EndDeparturePass{id_, now.pass.front()}, [this, was_in_vain, is_slow, is_at_limit] {
    if (was_in_vain)
      return wait("what was written last could not be copied soon enough",
                  is_at_limit ? departure_pause_max : departure_pause_min);
    if (is_slow && is_at_limit)
      return wait("it is written to as fast as it is copied: limit its writes for a while", {});
    step_over();
  });
}

// the hand-over

void DepartureWork::hand_over(const map::Departure& now, std::vector<map::Command> before) {
  const std::vector<VolumeId> snapshots = copied_snapshots(map(), now, *arrival_);
  if (map::moves_remains(now) && !std::ranges::binary_search(snapshots, now.snapshot))
    return cancel_undeleted();
  const map::Manifest all = map::manifest_of(map(), now, snapshots);
  const map::HandOver decision{id_, now.cut, snapshots, map::checksum_of(all)};
  before.emplace_back(map::PrepareArrival{id_, all});
  tell(before, "", [this, decision, all](const Result<api::Value>& prepared) {
    if (!prepared.ok()) return not_handed_over(decision.hold, prepared.error());
    if (const Status status = api::check_not_offered(map(), all); !status.ok())
      return not_handed_over(decision.hold, status.error());
    log_departure_step(core_, id_, 6, "a move proposes its hand-over");
    core_.member.command(decision,
                         step_->guard([this, hold = decision.hold](const Result<uint64_t>& index) {
                           // The map says whether the hold still holds, and what has changed.
                           if (index.ok() || index.error().code() == Code::stale)
                             return step_over();
                           not_handed_over(hold, index.error());
                         }));
  });
}

// A refusal lasts, so writes go on at once, and are not held again soon.
void DepartureWork::not_handed_over(VolumeId hold, const Error& why) {
  if (why.code() == Code::refused || why.code() == Code::exists || why.code() == Code::no_space) {
    core_.member.command(map::EndDeparturePass{id_, hold}, [](const Result<uint64_t>&) {});
    troubles_ = std::max(troubles_, troubles_when_stuck + 1);
    ++slow_rounds_;
    was_held_ = false;
  }
  trouble(why);
}

void DepartureWork::announce() {
  busy_ = true;
  if (!is_confirmed_ && !SP_PLANTED_BUG(departure_arrives_unconfirmed)) {
    log_departure_step(core_, id_, 7, "a move is handed over, and waits for the servers");
    return core_.member.confirm(map().index, limits::api_confirm_timeout,
                                step_->guard([this](const Status& status) {
                                  is_confirmed_ = status.ok();
                                  status.ok() ? step_over() : trouble(status.error());
                                }));
  }
  if (SP_PLANTED_BUG(departure_frees_early))
    return say(map::EndDeparture{id_, true}, [this] { step_over(); });
  if (arrival_ && arrival_->phase == map::ArrivalPhase::arrived) return settle();
  tell({map::Arrive{id_, manifest(), map().cluster.generation_last}}, "",
       [this](const Result<api::Value>& answer) {
         auto& refused_since = core_.departures[id_].refused_since;
         if (answer.ok()) {
           refused_since.reset();
           return step_over();
         }
         if (!refused_since) refused_since = core_.host.clock.now();
         // The state of the destination was rebuilt, and lacks the copy.
         if (answer.error().code() == Code::not_found) return revoke(true);
         trouble(answer.error());
       });
}

void DepartureWork::settle() {
  tell({}, keys_text_of(manifest()), [this](const Result<api::Value>& answer) {
    if (!answer.ok()) return trouble(answer.error());
    if (arrival_->phase != map::ArrivalPhase::arrived) return step_over();
    if (!(*answer)["settled"].boolean_or_false())
      return wait(
          "it has arrived; its old data are freed when the directory and the disks know that",
          2 * departure_pause_min);
    log_departure_step(core_, id_, 9, "a move frees its old data");
    say(map::EndDeparture{id_, true}, [this] { step_over(); });
  });
}

// The copy at the destination may have blocks that exist nowhere else. Volumes in doubt cannot wait
// until that is known.
void DepartureWork::give_up(const map::Departure& now) {
  if (!arrival_ && !now.is_in_doubt) return tell({}, [this] { step_over(); });
  bool has_lost = arrival_ && has_lost_writes(map(), *arrival_), can_read = true;
  for (const GroupId group : groups_copied(map(), now)) {
    has_lost = has_lost || map::has_lost_since(map(), group, now.started_ms);
    can_read = can_read && map::can_read_all(map(), group);
  }
  if (can_read || has_lost || now.is_in_doubt) return revoke(has_lost || !can_read);
  wait("its copy is kept until all disk sets here can be read", 1s);
}

// To ask is not enough, because an Arrive may be on its way.
void DepartureWork::revoke(bool keeps_data) {
  SP_PROBE(departure_revokes_arrival);
  std::vector<map::Command> commands{map::EndArrival{id_, map().cluster.id, keeps_data}};
  if (SP_PLANTED_BUG(departure_asks_without_revoking)) commands.clear();
  tell(commands, [this] {
    if (arrival_->phase == map::ArrivalPhase::expected &&
        !SP_PLANTED_BUG(departure_asks_without_revoking))
      return trouble(api::malformed_step());
    if (arrival_->phase == map::ArrivalPhase::arrived && row()->is_open()) return end_doubt();
    say(map::EndDeparture{id_, arrival_->phase == map::ArrivalPhase::arrived},
        [this] { step_over(); });
  });
}

// A snapshot that the destination does not have stays here.
void DepartureWork::end_doubt() {
  const std::vector<VolumeId> snapshots = map::snapshots_along(map(), *row());
  api::Json json;
  json.begin_object().key("names").begin_array();
  for (const VolumeId id : snapshots) json.text("~" + api::global_id(map(), id));
  const auto answered = [this, snapshots](const Result<api::Value>& answer) {
    if (!answer.ok()) return trouble(answer.error());
    const auto& answers = (*answer)["answers"].elements();
    if (row() == nullptr || answers.size() != snapshots.size())
      return trouble(api::malformed_step());
    map::HandOver again{id_};
    for (size_t i = 0; i < answers.size(); ++i) {
      if (answers[i]["state"].text_or_empty() != "none" ||
          answers[i]["deleted"].boolean_or_false() || snapshots[i] == row()->snapshot)
        again.snapshots.push_back(snapshots[i]);
    }
    say(again, [this] { step_over(); });
  };
  api::ask_peer(core_, row()->to, "has", json.end_array().end_object().take(),
                step_->guard(answered));
}

// steps

void DepartureWork::say(const map::Command& command, const Then& then) {
  busy_ = true;
  core_.member.command(
      command,
      step_->guard([this, kept = std::make_shared<Then>(then)](const Result<uint64_t>& index) {
        index.ok() ? (*kept)() : trouble(index.error());
      }));
}

void DepartureWork::tell(const std::vector<map::Command>& commands, const std::string& keys,
                         std::function<void(const Result<api::Value>&)> then) {
  busy_ = true;
  api::Json json;
  json.begin_object().put("move", api::packed(id_)).key("commands").begin_array();
  for (const map::Command& command : commands) json.text(to_hex(map::encode(command)));
  json.end_array();
  if (!keys.empty()) json.put("keys", keys);
  const auto answered = [this, then = std::move(then)](const Result<api::Value>& answer) {
    if (row() == nullptr) return;
    if (!answer.ok()) return then(answer);
    arrival_ = api::unpacked<map::Arrival>((*answer)["arrival"]);
    generations_ = api::unpacked<std::vector<uint32_t>>((*answer)["generations"])
                       .value_or(std::vector<uint32_t>());
    if (!arrival_ || !map::is_sound(*arrival_) || generations_.size() != arrival_->copies.size())
      return trouble(api::malformed_step());
    auto& needed = core_.departures[id_].needed.emplace();
    needed.insert(arrival_->targets.begin(), arrival_->targets.end());
    needed.insert(arrival_->contents.begin(), arrival_->contents.end());
    then(answer);
  };
  api::ask_peer(core_, row()->to, "move", json.end_object().take(), step_->guard(answered));
}

void DepartureWork::tell(const std::vector<map::Command>& commands, const Then& then) {
  if (row() == nullptr) return;
  tell(commands, "", [this, then](const Result<api::Value>& answer) {
    answer.ok() ? then() : trouble(answer.error());
  });
}

void DepartureWork::step_over() {
  busy_ = false;
  if (row() != nullptr) core_.departures[id_].waits_for.clear();
  core_.host.reactor.post(step_->guard([this] { look(); }));
}

void DepartureWork::wait(const std::string& why, io::Duration length) {
  busy_ = true;
  if (row() != nullptr) {
    api::Core::Departing& news = core_.departures[id_];
    news.waits_for = why;
    if (is_stuck() && !news.stuck_since) news.stuck_since = core_.host.clock.now();
  }
  pause_.arm(length, [this] {
    busy_ = false;
    look();
  });
}

// Answers to what is open are dropped.
void DepartureWork::trouble(const Error& why) {
  step_ = std::make_unique<Lifetime>();
  positions_ = progress().positions;
  copying_.clear();
  watched_position_.reset();
  awaits_attachments_ = false;
  patience_.cancel();
  room_watch_.cancel();
  arrival_.reset();
  pass_begun_.reset();
  const map::Departure* const now = row();
  if (now == nullptr) return;
  SP_PROBE(departure_waits);
  if (core_.departures[id_].waits_for != why.message())
    core_.host.log.info("a move to another member has to wait", {{"why", why.message()}});
  // Volumes wait while they are handed over, or in doubt.
  const bool is_urgent = now->phase == map::DeparturePhase::handed_over || now->is_in_doubt;
  const uint32_t doublings = std::min(troubles_++, is_urgent ? 2u : 8u);
  wait(why.message(), std::min(departure_pause_min * (1 << doublings), departure_pause_max));
}

}  // namespace sp::replicate
