// The mover: the job that runs all moves (move_engine.h).
//
// A few moves have a *place* and copy, the oldest first. One that is stuck gives its place to the
// next. Moves to other members have their own places, so that a member that hangs stops no move
// within this cluster. A move that copies nothing more needs no place.
#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "mgmt/moves/move_engine.h"
#include "mgmt/system/departure_needs.h"
#include "platform/base/probe.h"

namespace sp::mgmt {

namespace {

constexpr size_t places_max = 2;  // Forecast::allowance() relies on it
constexpr auto mover_tick = std::chrono::milliseconds(500);

class MoveQueue {
 public:
  template <class Row>
  void add_if_new(MoverShared& shared, uint64_t id, const Row& row, uint64_t order) {
    if (!moves_.contains(id)) moves_[id] = {make_move(shared, row), {0, order}};
  }

  void drop_ended() {
    std::erase_if(moves_, [](const auto& move) {
      return move.second.engine->stage() == MoveEngine::Stage::over;
    });
  }

  void stop_moves_to(ClusterId cluster) {
    for (auto& [id, move] : moves_)
      if (move.engine->to() == cluster) stop(move);
  }

  void fill_places() {
    std::vector<Entry*> waiting;
    size_t taken = 0;
    for (auto& [id, move] : moves_) {
      if (move.task.is_done()) {
        SP_PROBE(mover_gives_way);
        stop(move);
        move.rank.first = ++turns_;
      }
      const bool needs_place = move.engine->stage() != MoveEngine::Stage::ending;
      if (move.task.is_pending())
        taken += needs_place ? 1 : 0;
      else
        needs_place ? waiting.push_back(&move) : start(move);
    }
    std::ranges::stable_sort(waiting, {}, &Entry::rank);
    for (Entry* const move : waiting) {
      if (taken++ < places_max)
        start(*move);
      else if (std::string& why = move->engine->status().waits_for; why.empty())
        why = "other moves come first";
    }
    is_crowded_ = taken > places_max;
  }

  bool is_running(uint64_t id) const {
    return moves_.contains(id) && moves_.at(id).task.is_pending();
  }
  bool has_failure() const {
    return std::ranges::any_of(moves_,
                               [](const auto& move) { return move.second.engine->is_failing(); });
  }

 private:
  struct Entry {
    std::unique_ptr<MoveEngine> engine;
    std::pair<uint64_t, uint64_t>
        rank;  // the turn in which it gave way, and the order of its start
    Task<> task{};
  };

  void start(Entry& move) {
    move.task = move.engine->run([this] { return is_crowded_; });
  }
  static void stop(Entry& move) {
    move.task.cancel();
    move.engine->interrupt();
  }

  uint64_t turns_ = 0;
  bool is_crowded_ = false;
  std::map<uint64_t, Entry> moves_;
};

// A move that has lost its place leaves its attachments, and so does a killed process that had the
// number of this client. They would count as in use while the mover runs. The commands of a
// departure end its attachments by themselves.
Task<> release_unused_attachments(MoverShared& shared, MoveQueue& local) {
  while (true) {
    SP_AWAIT_DONE(shared.job.core().delay(mover_tick));
    MoverLink* const link = shared.links.own();
    if (link == nullptr || !link->is_registered()) continue;
    std::vector<Task<Result<uint64_t>>> releases;
    for (const auto& [key, row] : link->map().attachments) {
      if (row.client != link->client() || row.device == map::mover_device ||
          shared.job.map().attachment(row.volume, row.client) == nullptr)
        continue;
      const map::Move* const move = map::move_that_needs(shared.job.map(), row.volume);
      if (move == nullptr || !local.is_running(move->volume))
        releases.push_back(
            link->propose(map::AttachmentGone{row.volume, row.client, row.generation}));
    }
    for (auto& release : releases) {
      co_await release;
      if (!release.value().ok()) shared.job.report(release.value().error());
    }
  }
}

Task<Status> run_mover(Job& job) {
  Core& core = job.core();
  MoverShared shared{job};
  MoveQueue local, departing;
  const Task<> releasing = release_unused_attachments(shared, local);
  const io::AtExit following = core.follow([&](const std::vector<map::Change>&) {
    local.drop_ended();
    departing.drop_ended();
    std::erase_if(core.shared<MoveProgress>().departures,
                  [&](const auto& entry) { return !core.map().departures.contains(entry.first); });
    shared.changed.signal();
  });
  while (shared.links.own() == nullptr || !shared.links.own()->is_lost() || !core.active()) {
    note_unknown_needs(core);
    for (const auto& [id, row] : core.map().moves) local.add_if_new(shared, id, row, row.copy);
    for (const auto& [id, row] : core.map().departures)
      departing.add_if_new(shared, id, row, row.begun_index);
    shared.links.drop_outdated_guests([&](ClusterId to) { departing.stop_moves_to(to); });
    local.fill_places();
    departing.fill_places();
    shared.conditions.check();
    if (!local.has_failure() && !departing.has_failure()) job.report({});
    SP_AWAIT_DONE(shared.changed.wait(mover_tick));
  }
  co_return Error(Code::unreachable, "the beacons give the client of the mover no lease");
}

bool has_moves(Core& core) {
  return core.options.claim_instance &&
         !(core.map().moves.empty() && core.map().departures.empty());
}

}  // namespace

JobSpec mover_job() { return {.name = "mover", .run = run_mover, .has_work = has_moves}; }

}  // namespace sp::mgmt
