// A move to another member (map/departure.h). Its next step follows from the map and from the
// destination's row, which it reads again after each failure. Only the position within a snapshot
// is in memory.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/replica_rules.h"
#include "mgmt/moves/departure_plan.h"
#include "mgmt/moves/move_engine.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/safeguard_log.h"
#include "mgmt/system/arrival_space.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/move_guards.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;
using DirectoryKeys = std::vector<map::DirectoryKey>;

constexpr uint64_t space_asked_bytes = 1U << 20;

DirectoryKeys directory_keys_of(const map::Manifest& manifest) {
  DirectoryKeys keys;
  for (const map::MovedRow& row : manifest.rows) {
    if (!row.name.empty()) keys.push_back(map::directory_key(row.name));
    keys.push_back(map::directory_key("~" + global_id(row.born_in, row.born_as)));
  }
  return keys;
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

class MemberMove final : public MoveEngine {
 public:
  MemberMove(MoverShared& shared, DepartureProgress& progress, const map::Departure& row)
      : MoveEngine(shared, progress, row.to), id_(row.id), progress_(progress) {}
  // Another service may change the copies from now on.
  ~MemberMove() override { progress_.needed.reset(); }

 private:
  // The target, `since`, the copy, and the era of the destination. A destination that is restored
  // from a backup has lost a part of the copy, and only its new era shows that.
  using PositionKey = std::array<uint64_t, 4>;
  struct Copying {
    CopyStep step;
    VolumeId copy = 0;
    uint32_t generation = 0;
    PositionKey key{};
    uint64_t counted_bytes = 0;
  };

  const map::Departure& row() const {
    static const map::Departure ended{.phase = map::DeparturePhase::cancelled};
    return map().departures.contains(id_) ? map().departures.at(id_) : ended;
  }
  MoverLink& source() const { return *shared_.links.own(); }
  // With all snapshots that are to go along.
  map::Manifest manifest() const {
    return map::manifest_of(map(), row(), map::snapshots_along(map(), row()));
  }
  map::FindImages find_images() const {
    if (!row().is_open()) return {id_};
    return {id_, map::moved_images(map(), row())};
  }

  Stage stage() const override {
    if (!map().departures.contains(id_)) return Stage::over;
    if (!row().is_open() || row().is_in_doubt) return Stage::ending;
    if (row().phase == map::DeparturePhase::settling) return Stage::waiting;
    if (row().phase == map::DeparturePhase::held) return Stage::held;
    // Snapshots that move alone are one pass, which needs no hold.
    return row().pass.empty() && !row().volumes.empty() ? Stage::between_passes : Stage::in_pass;
  }

  bool is_urgent() const override {
    return row().phase == map::DeparturePhase::handed_over || row().is_in_doubt;
  }

  // The destination proposes the commands, and answers with its row.
  Task<Status> send(std::vector<map::Command> commands, std::optional<DirectoryKeys> keys = {}) {
    MoveStep step;
    step.move.value = id_;
    for (map::Command& command : commands) step.commands.push_back({std::move(command)});
    if (keys) step.keys.emplace().value = std::move(*keys);
    SP_AWAIT(answer_, ask_peer(core_, to(), std::move(step)));
    auto& needed = progress_.needed.emplace();
    needed.insert(arrival().targets.begin(), arrival().targets.end());
    needed.insert(arrival().contents.begin(), arrival().contents.end());
    co_return {};
  }
  const map::Arrival& arrival() const { return answer_.value().arrival.value; }
  void forget_destination() override { answer_.reset(); }

  NextStep check_destination() override {
    if (row().is_in_doubt || row().phase == map::DeparturePhase::cancelled) return give_up();
    if (row().phase == map::DeparturePhase::handed_over) return announce();
    if (!shared_.links.to(map().cluster.id).ok()) return await_link(map().cluster.id);
    if (!answer_) return expect();
    // The destination has given the move up, after a rebuild of its state or a loss of data.
    if (arrival().phase != map::ArrivalPhase::expected) return propose(map::CancelDeparture{id_});
    if (map::moves_remains(row()) && map::remains_of(map(), row()).empty())
      return cancel_undeleted();
    if (has_lost_writes(map(), arrival()))
      return send({map::EndArrival{id_, map().cluster.id, true}});
    return {};
  }

  Task<Status> expect() {
    map::ExpectArrival command{id_, map().cluster.id, {{map().cluster.id, source().client()}}};
    for (const map::MovedAttachment& moved : manifest().attachments)
      command.clients.push_back(moved.client);
    SP_AWAIT_CHECK(check_space());
    SP_AWAIT_RETURN(send({command, find_images()}));
  }

  Task<Status> cancel_undeleted() {
    core_.host.log.warning(
        "a move of snapshots is cancelled, because a volume or a snapshot was undeleted",
        {{"snapshot", api::shown_name(map(), map().volumes.at(row().snapshot))}});
    return propose(map::CancelDeparture{id_});
  }

  Status check_source() const override {
    if (!row().is_open()) return Error(Code::stale, "it was cancelled");
    if (map().losses.empty()) return {};
    for (const GroupId group : groups_of(map(), row()))
      SP_CHECK(check_current(group, row().started_ms));
    return {};
  }

  // The copying also stops when the destination does not answer.
  Task<Result<uint64_t>> space_allowed() override {
    const map::Manifest all = manifest();
    BytesToMove bytes{.under_way = bytes_under_way(core_, to())};
    for (const map::MovedRow& moved : all.rows) bytes.all[moved.template_name] = space_asked_bytes;
    SP_AWAIT_CHECK(
        ask_peer(core_, to(), check_request(map(), row(), all, core_.time_ms(), &bytes)));
    co_return UINT64_MAX;
  }

  NextStep connect() override {
    if (!shared_.links.to(to()).ok()) return await_link(to());
    if (row().reader == source().client()) return {};
    return propose(map::ReadForDeparture{id_, source().client(), {}});
  }

  NextStep copy_missing() override {
    const std::vector<CopyStep> steps = next_steps(map(), row(), arrival());
    if (steps.empty()) return {};
    if (const map::BeginCopy::Item& first = steps.front().item; steps.front().is_complete)
      return send(
          {map::EndCopy{id_, {{first.family, first.target, 0, first.size_bytes}}}, find_images()});
    map::ReadForDeparture read{id_, source().client()};
    bool lacks_attachment = false;
    for (const CopyStep& step : steps) {
      read.snapshots.push_back(step.item.target);
      lacks_attachment |= map().attachment(step.item.target, read.client) == nullptr ||
                          (step.is_image && row().image != step.item.target);
    }
    return lacks_attachment ? propose(read) : copy(steps);
  }

  // BeginCopy fences each earlier writer, and EndCopy is refused if this one was fenced.
  Task<Status> copy(std::vector<CopyStep> steps) {
    SP_CO_TRY(MoverLink* const destination, shared_.links.to(to()));
    const map::Limits pace = stage() == Stage::held ? map::Limits() : row().pace;
    map::BeginCopy begin{id_, source().client(), pace, {}, map::mark_of(map())};
    for (const CopyStep& step : steps) begin.items.push_back(step.item);
    SP_AWAIT_CHECK(send({begin}));
    copying_.clear();
    for (const CopyStep& step : steps) {
      const size_t at = place_of_family(arrival(), step.item.family);
      if (at >= arrival().copies.size() || arrival().targets[at] != step.item.target)
        co_return Error(Code::stale, "another management service has taken the copy");
      copying_.push_back({step, arrival().copies[at], answer_.value().generations.value[at]});
    }
    SP_AWAIT_CHECK(await_attachments([&] { return links_are_current(*destination); }));
    SP_CO_CHECK(open_copies(*destination));
    if (stage() == Stage::held) log_step(4, "a move holds the writes, and copies its last pass");
    SP_AWAIT_CHECK(run_copies());
    SP_AWAIT_RETURN(end_copies());
  }

  bool links_are_current(const MoverLink& destination) const {
    return std::ranges::all_of(copying_, [&](const Copying& one) {
      const map::Attachment* const read = map().attachment(one.step.item.target, source().client());
      return read == nullptr || (source().has_attachment(read->volume, read->generation) &&
                                 destination.has_attachment(one.copy, one.generation));
    });
  }

  Status open_copies(MoverLink& destination) {
    for (Copying& one : copying_) {
      const map::BeginCopy::Item& item = one.step.item;
      if (map().attachment(item.target, source().client()) == nullptr)
        return Error(Code::stale, "a snapshot was deleted");
      const auto since = map().volumes.find(item.since);
      const uint64_t since_bytes = since == map().volumes.end() ? 0 : since->second.size_bytes;
      one.key = {item.target, item.since, one.copy, map::mark_of(destination.map()).era_id};
      copies_.emplace_back(core_.host, source().open(item.target), destination.open(one.copy),
                           SnapshotCopy::Plan{item.since, since_bytes, positions_[one.key]});
    }
    return {};
  }

  void save_positions() override {
    for (size_t i = 0; i < copies_.size(); ++i) {
      Copying& one = copying_[i];
      positions_[one.key] = progress_.positions[one.step.item.family] = copies_[i].position();
      const uint64_t more = copies_[i].data_bytes() - one.counted_bytes;
      one.counted_bytes += more;
      const auto left = progress_.bytes_left.find(one.step.item.template_name);
      if (left != progress_.bytes_left.end() && !one.step.is_image)
        left->second -= std::min(left->second, more);
    }
  }

  Task<Status> end_copies() {
    save_positions();
    copies_.clear();
    positions_.clear();
    if (copying_.front().step.is_kept && is_ready_) progress_.stuck_since.reset();
    map::EndCopy end{id_};
    map::Arrival after = arrival();
    for (const Copying& one : copying_) {
      log_step(2, "a move has copied a snapshot");
      const map::BeginCopy::Item& item = one.step.item;
      end.items.push_back(
          {item.family, item.target, one.generation, one.step.is_kept ? item.size_bytes : 0});
      after.contents[place_of_family(after, item.family)] = item.target;
      progress_.positions[item.family] = item.size_bytes;
    }
    if (copying_.front().step.is_image) return send({end, find_images()});
    // One request less while writes wait.
    if (stage() == Stage::held && next_steps(map(), row(), after).empty()) return hand_over({end});
    return send({end});
  }

  Status check_no_obstacle(const map::Manifest& all) const {
    SP_CHECK(check_in_no_plan(map(), row()));
    SP_CHECK(check_not_offered(map(), all));
    for (const map::MovedRow& moved : all.rows) {
      if (const std::string why = map::obstacle_of(map(), moved.serial); !why.empty())
        return Error(Code::refused, fmt::format("'{}' {}", shown_name(moved), why));
    }
    return {};
  }

  Task<Status> check_ready_to_hold() override {
    const bool was_ready = std::exchange(is_ready_, false);
    const map::Manifest all = manifest();
    SP_CO_CHECK(check_no_obstacle(all));
    log_step(3, "a move checks that the hosts and the disks are ready");
    SP_AWAIT(const auto answer,
             ask_peer(core_, to(), check_request(map(), row(), all, core_.time_ms(), nullptr)));
    // The destination may have changed since the move began.
    SP_AWAIT_DONE(
        record_safeguard(core_, SafeguardEvent::warned, guards_text(map(), row(), answer)));
    // A host that cannot reach the destination would hang after the move.
    for (size_t i = 0; i < all.attachments.size(); ++i) {
      const map::SystemClient& client = all.attachments[i].client;
      if (is_up(map(), map::number_of(map(), client)) && !answer.is_up(i))
        co_return Error(
            Code::transient,
            fmt::format("client {} of '{}' has not connected to '{}' yet", client.client,
                        member_name(map(), client.home), member_name(map(), to())));
    }
    // A state that is rebuilt from the disks must know that the volumes may have left.
    SP_AWAIT_VALUE(const bool is_kept, ask_state_copies(core_, row().begun_index));
    SP_CO_CHECK(check_source());
    if (!is_kept)
      co_return retry_after(100ms, "the disks have no copy of the state with this move yet");
    is_ready_ = was_ready;
    co_return {};
  }

  map::Command pass_command(uint32_t hold_ms) const override {
    return map::BeginDeparturePass{id_, hold_ms, core_.time_ms()};
  }

  Task<Status> complete_pass() override {
    if (row().volumes.empty()) {
      SP_AWAIT_CHECK(check_ready_to_hold());
    } else if (stage() != Stage::held) {
      SP_AWAIT_RETURN(propose(map::EndDeparturePass{id_, row().pass.front()}));
    }
    SP_AWAIT_RETURN(hand_over({}));
  }

  // `commands` go to the destination first.
  Task<Status> hand_over(std::vector<map::Command> commands) {
    const std::vector<VolumeId> snapshots = copied_snapshots(map(), row(), arrival());
    if (map::moves_remains(row()) && !std::ranges::binary_search(snapshots, row().snapshot))
      SP_AWAIT_RETURN(cancel_undeleted());
    const map::Manifest all = map::manifest_of(map(), row(), snapshots);
    const map::HandOver decision{id_, row().cut, snapshots, map::checksum_of(all)};
    commands.emplace_back(map::PrepareArrival{id_, all});
    SP_AWAIT_VALUE(Status outcome, send(std::move(commands)));
    if (outcome.ok()) outcome = check_not_offered(map(), all);
    if (outcome.ok()) {
      log_step(6, "a move proposes its hand-over");
      SP_AWAIT_VALUE(outcome, propose(decision));
      // The map says whether the hold still holds, and what has changed.
      if (outcome.ok() || outcome.error().code() == Code::stale) co_return {};
    }
    const Code code = outcome.error().code();
    if (code == Code::refused || code == Code::exists || code == Code::no_space) {
      // A refusal lasts, so writes go on at once.
      back_off();
      if (decision.hold != 0)
        SP_AWAIT_DONE(shared_.job.propose_or_report(map::EndDeparturePass{id_, decision.hold}));
    }
    co_return outcome;
  }

  Task<Status> announce() {
    if (!is_confirmed_ && !SP_PLANTED_BUG(departure_arrives_unconfirmed)) {
      log_step(7, "a move is handed over, and waits for the servers");
      SP_AWAIT_CHECK(core_.confirm(map().index, limits::api_confirm_timeout));
      is_confirmed_ = true;
      co_return {};
    }
    if (SP_PLANTED_BUG(departure_frees_early))
      SP_AWAIT_RETURN(propose(map::EndDeparture{id_, true}));
    if (answer_ && arrival().phase == map::ArrivalPhase::arrived) SP_AWAIT_RETURN(free_source());
    const map::Arrive arrive{id_, manifest(), map().cluster.generation_last};
    SP_AWAIT_VALUE(const Status outcome, send({arrive}));
    if (outcome.ok()) {
      progress_.refused_since.reset();
      co_return {};
    }
    if (!progress_.refused_since) progress_.refused_since = core_.now();
    // The state of the destination was rebuilt, and lacks the copy.
    if (outcome.error().code() == Code::not_found) SP_AWAIT_RETURN(revoke(true));
    co_return outcome;
  }

  Task<Status> free_source() {
    SP_AWAIT_CHECK(send({}, directory_keys_of(manifest())));
    if (arrival().phase != map::ArrivalPhase::arrived) co_return {};
    if (!answer_.value().is_settled)
      co_return retry_after(
          200ms,
          "it has arrived; its old data are freed when the directory and the disks know that");
    log_step(9, "a move frees its old data");
    SP_AWAIT_RETURN(propose(map::EndDeparture{id_, true}));
  }

  // The copy at the destination may have blocks that exist nowhere else. Volumes in doubt cannot
  // wait until that is known.
  Task<Status> give_up() {
    if (!answer_ && !row().is_in_doubt) return send({});
    bool has_lost = answer_ && has_lost_writes(map(), arrival()), can_read = true;
    for (const GroupId group : groups_copied(map(), row())) {
      has_lost = has_lost || map::has_lost_since(map(), group, row().started_ms);
      can_read = can_read && map::can_read_all(map(), group);
    }
    if (can_read || has_lost || row().is_in_doubt) return revoke(has_lost || !can_read);
    return retry_after(1s, "its copy is kept until all disk sets here can be read");
  }

  // To ask is not enough, because an Arrive may be on its way.
  Task<Status> revoke(bool keeps_data) {
    SP_PROBE(departure_revokes_arrival);
    std::vector<map::Command> commands;
    if (!SP_PLANTED_BUG(departure_asks_without_revoking))
      commands.emplace_back(map::EndArrival{id_, map().cluster.id, keeps_data});
    SP_AWAIT_CHECK(send(commands));
    if (arrival().phase == map::ArrivalPhase::expected &&
        !SP_PLANTED_BUG(departure_asks_without_revoking))
      co_return malformed_step();
    const bool has_arrived = arrival().phase == map::ArrivalPhase::arrived;
    if (has_arrived && row().is_open()) SP_AWAIT_RETURN(end_doubt());
    SP_AWAIT_RETURN(propose(map::EndDeparture{id_, has_arrived}));
  }

  // A snapshot that the destination does not have stays here.
  Task<Status> end_doubt() {
    const std::vector<VolumeId> snapshots = map::snapshots_along(map(), row());
    HasStep question;
    for (const VolumeId id : snapshots) question.names.push_back("~" + global_id(map(), id));
    SP_AWAIT(const auto found, ask_has(core_, to(), std::move(question)));
    map::HandOver again{id_};
    for (size_t i = 0; i < snapshots.size(); ++i) {
      if (found.answers[i].state != "none" || found.answers[i].is_deleted ||
          snapshots[i] == row().snapshot)
        again.snapshots.push_back(snapshots[i]);
    }
    SP_AWAIT_RETURN(propose(again));
  }

  // sp-system(7) lists the steps. Those before the hand-over repeat for as long as a move waits.
  void log_step(int step, std::string_view event) const {
    const auto first =
        map().volumes.find(row().volumes.empty() ? row().snapshot : row().volumes[0]);
    const Log::Fields fields{
        {"step", step},
        {"move", hex_text(id_)},
        {"to", member_name(map(), to())},
        {"volume", first == map().volumes.end() ? "" : api::shown_name(map(), first->second)}};
    row().is_open() ? core_.host.log.debug(event, fields) : core_.host.log.info(event, fields);
  }

  void log_failure(const Error& why) const override {
    core_.host.log.info("a move to another member has to wait", {{"why", why.message()}});
  }

  const map::MoveId id_;
  DepartureProgress& progress_;
  std::optional<MoveStep::Answer> answer_;  // the last one
  std::vector<Copying> copying_;            // in the order of copies_
  std::map<PositionKey, uint64_t> positions_;
  bool is_confirmed_ = false;  // no server serves the volumes any more
};

}  // namespace

std::unique_ptr<MoveEngine> make_move(MoverShared& shared, const map::Departure& row) {
  DepartureProgress& progress = shared.job.core().shared<MoveProgress>().departures[row.id];
  return std::make_unique<MemberMove>(shared, progress, row);
}

}  // namespace sp::mgmt
