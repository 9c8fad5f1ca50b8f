#include "sim/cluster_run.h"

#include <algorithm>

#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "sim/actor/administrators.h"
#include "sim/actor/calendar.h"
#include "sim/actor/caretakers.h"
#include "sim/actor/coding_admin.h"
#include "sim/actor/copies_admin.h"
#include "sim/actor/healing_admin.h"
#include "sim/actor/key_admin.h"
#include "sim/actor/photographer.h"
#include "sim/actor/relocator.h"
#include "sim/actor/room_admin.h"
#include "sim/actor/room_maker.h"
#include "sim/actor/sharers.h"
#include "sim/actor/split_admin.h"
#include "sim/check/healing_check.h"
#include "sim/check/liveness.h"
#include "sim/check/spread_check.h"
#include "sim/check/status_check.h"
#include "sim/check/stripe_watch.h"
#include "sim/check/stripes.h"
#include "sim/cluster/cluster.h"
#include "sim/drill/drill.h"
#include "sim/drill/room_drill.h"
#include "sim/fault/beyond.h"
#include "sim/fault/cluster_faults.h"
#include "sim/fault/damage_knobs.h"
#include "sim/fault/last_second.h"
#include "sim/fault/left_out.h"
#include "sim/fault/network_faults.h"
#include "sim/fault/rebirth.h"
#include "sim/run_setup.h"
#include "sim/workload/read_back.h"
#include "sim/workload/targets.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr auto look_interval = milliseconds(2);
constexpr auto tend_interval = milliseconds(100);
constexpr auto heal_limit = seconds(60);
constexpr auto networks_alone_for = seconds(3);
constexpr auto room_made_after = seconds(15);
constexpr auto idle_limit = seconds(30);
constexpr auto status_limit = seconds(120);  // some findings stay for a minute after their cause
constexpr auto noted_lazily_within = seconds(2);  // by stores, such as decisions: on the media then
constexpr int64_t rebuild_suddenly = 2, rebuild_partly = 3;  // the knob

using Actors = std::vector<std::pair<std::string, std::unique_ptr<Actor>>>;

Actors actors_of(Cluster& cluster, const Knobs& knobs, const RunOptions& options) {
  const auto beside = [&](Knob knob) { return works_beside(knobs) ? knobs.number(knob) : 0; };
  const auto pause = [&](Knob knob) { return milliseconds(knobs[knob]); };
  const PhotographerOptions cameras{pause(Knob::camera_ms), knobs.number(Knob::album),
                                    options.seed};
  const CodingAdmin::Options coding{knobs.number(Knob::coding), knobs.number(Knob::coding_after_ms),
                                    knobs.number(Knob::coding_ms),
                                    knobs[Knob::beyond] == beyond_copies};
  using std::make_unique;
  Actors all;
  all.emplace_back("an administrator",
                   make_administrators(cluster, knobs.number(Knob::admins), pause(Knob::admin_ms)));
  for (uint32_t number = 0; number < beside(Knob::cameras); ++number)
    all.emplace_back("a photographer", make_photographer(cluster, cameras, number));
  all.emplace_back("a move", make_relocator(cluster, beside(Knob::movers), pause(Knob::mover_ms)));
  all.emplace_back("a shared volume",
                   make_sharers(cluster, has_room(knobs) ? knobs.number(Knob::sharers) : 0));
  all.emplace_back("a calendar",
                   make_calendar(cluster, beside(Knob::dated), beside(Knob::reprieves)));
  all.emplace_back("VolumeCare", make_unique<Caretakers>(cluster, beside(Knob::care) != 0));
  all.emplace_back("the run", make_unique<HealingAdmin>(cluster, beside(Knob::heal_s),
                                                        knobs.number(Knob::move_mib)));
  all.emplace_back("the copies", make_unique<CopiesAdmin>(cluster, pause(Knob::copies_ms),
                                                          !damages_copies(knobs)));
  all.emplace_back("the coding", make_unique<CodingAdmin>(cluster, coding));
  all.emplace_back(
      "a split", make_unique<SplitAdmin>(cluster, knobs.number(Knob::splits), options.faults_for));
  all.emplace_back("a conversion", make_unique<RoomAdmin>(cluster, options.faults_for));
  all.emplace_back("a change of keys", make_unique<KeyAdmin>(cluster, knobs[Knob::node_keys] == 2));
  return all;
}

// The world goes on in small steps, with everything that must always hold looked at in between.
class Run {
 public:
  explicit Run(const RunOptions& options)
      : options_(options),
        knobs_(options.seed, options.pins),
        cluster_(options.seed, setup_of(options, knobs_)),
        plan_(plan_of(options, knobs_)),
        faults_(cluster_, plan_),
        actors_(actors_of(cluster_, knobs_, options)),
        targets_(cluster_, knobs_, plan_) {}

  ClusterRunResult execute() {
    ClusterRunResult result;
    result.failure = all();
    if (is_excused(result.failure)) {
      cluster_.note("the run ends here: a block has no valid copy any more");
      result.failure = find_bare_blocks_again();
      excuse(Excuse::bare_block);
    }
    result.excuses = excuses_;
    result.operations = cluster_.operations() + targets_.operations();
    if (options_.details && !result.failure.empty()) result.details = last_lines();
    if (cluster_.timeline) result.details += cluster_.timeline->text();
    result.faults = static_cast<uint32_t>(plan_.size());
    result.events = cluster_.world.event_count();
    result.events_by_kind = cluster_.world.events_by_kind();
    result.trace_hash = cluster_.world.trace_hash();
    result.simulated_seconds = static_cast<double>(cluster_.world.now().ns) * 1e-9;
    if (result.operations == 0 && result.failure.empty())
      result.failure = "liveness: nothing was done";
    return result;
  }

 private:
  // Reported as it has to be; work that relies on the block cannot go on.
  bool is_excused(const std::string& failure) {
    return failure.find("is damaged on every copy") != std::string::npos && !has_healed_ &&
           faults_.some_block_is_bare();
  }
  void excuse(Excuse why) { excuses_.set(static_cast<size_t>(why)); }

  // The work has failed, so only this is checked: the disks that return repair the blocks.
  std::string find_bare_blocks_again() {
    cluster_.world.set_buggify(false);
    cluster_.management.set_lossy(false);
    faults_.heal();
    network_faults_.heal();
    const io::Instant until = cluster_.world.now() + heal_limit;
    while (cluster_.world.now() < until) {
      cluster_.world.run_for(tend_interval);
      faults_.tend();
      cluster_.tend();
    }
    const std::string lost = cluster_.unmended();
    return lost.empty() ? "" : "content: although all disks are back, " + lost;
  }

  std::string drill() {
    if (knobs_[Knob::drill] == 0) return "";
    const auto on_loss = [this](DiskId disk) { faults_.note_partial_loss(disk); };
    const Status status = Drill(cluster_, options_.seed, checked_advance(), on_loss)
                              .execute(knobs_.number(Knob::drill));
    if (!wrong_.empty()) return wrong_;
    return status.ok() ? heal_after("a drill") : "drill: " + status.error().message();
  }

  std::string all() {
    cluster_.history.judge_reads(cluster_.setup.leases_hold);
    cluster_.management.set_patient(knobs_[Knob::patient] != 0);
    if (auto wrong = cluster_.start(); !wrong.empty()) return "liveness: start: " + wrong;
    if (auto wrong = break_networks_alone(); !wrong.empty()) return wrong;
    if (auto wrong = strike_rooms_alone(); !wrong.empty()) return wrong;
    if (auto wrong = targets_.start(); !wrong.empty()) return "liveness: start: " + wrong;
    for (const auto& [name, actor] : actors_) actor->start();
    if (advance([] { return false; }, milliseconds(300)); !wrong_.empty()) return wrong_;
    cluster_.world.set_buggify(knobs_[Knob::buggify] != 0);
    cluster_.management.set_lossy(true);
    if (breaks_networks()) network_faults_.start(false);
    if (auto wrong = faults(); !wrong.empty()) return wrong;
    cluster_.note("the faults are over");
    cluster_.world.set_buggify(false);
    cluster_.management.set_lossy(false);
    targets_.heal();
    faults_.heal();
    network_faults_.heal();
    for (const auto& [name, actor] : actors_) actor->clear();
    // A patient caller whose request was lost waits so long before it begins to clear up.
    const seconds patience = knobs_[Knob::patient] != 0 ? Management::answer_limit : seconds(0);
    const auto healed = [this] {
      return busy_actors().empty() && faults_.unsettled().empty() && cluster_.unsettled().empty() &&
             cluster_.unmended().empty() && targets_.unsettled().empty();
    };
    make_room_unless(healed);
    const bool settled = wrong_.empty() && advance(healed, heal_limit + patience);
    if (!wrong_.empty()) return wrong_;
    if (!settled)
      return "liveness: not healed after " + std::to_string((heal_limit + patience).count()) +
             " s: " + faults_.unsettled() + cluster_.unsettled() + cluster_.unmended() +
             targets_.unsettled() + busy_actors();
    cluster_.note("all has healed");
    has_healed_ = true;
    if (auto wrong = drill(); !wrong.empty()) return wrong;
    if (knobs_[Knob::rebuild] != 0 && !is_beyond(knobs_)) {
      if (auto wrong = rebuild(); !wrong.empty()) return wrong;
    }
    if (knobs_[Knob::beyond] == beyond_copies) {
      if (auto wrong = beyond(); !wrong.empty() || destroyed_) return wrong;
    }
    return at_rest();
  }

  std::string busy_actors() const {
    std::string text;
    for (const auto& [name, actor] : actors_)
      if (!actor->cleared()) text += "; " + name + " waits: " + actor->waits_for();
    return text;
  }

  // What does not fit waits until somebody frees space. Then it has to go on.
  void make_room_unless(const std::function<bool()>& reached) {
    if (cluster_.setup.disk_slots == 0 || room_maker_.has_started()) return;
    if (advance(reached, room_made_after) || !wrong_.empty()) return;
    excuse(Excuse::room_made);
    room_maker_.start();
  }

  bool breaks_networks() const {
    return knobs_[Knob::network_faults] != 0 && network_faults_.is_possible();
  }

  std::string break_networks_alone() {
    // Full disks and wrong clocks change epochs and leases by themselves.
    if (!breaks_networks() || !has_room(knobs_)) return "";
    const io::Instant connected = cluster_.world.now() + milliseconds(300);
    advance([&] { return cluster_.world.now() >= connected && cluster_.unsettled().empty(); },
            heal_limit);
    if (!wrong_.empty()) return wrong_;
    const Steadiness steadiness(cluster_);
    network_faults_.start(true);
    const bool is_noticed =
        advance([&] { return !steadiness.check().empty(); }, networks_alone_for);
    network_faults_.heal();
    return is_noticed ? "networks: although one network works, " + steadiness.check() : wrong_;
  }

  // With a min_copies of 3 no room goes on alone.
  std::string strike_rooms_alone() {
    if (knobs_[Knob::rooms] != 1 || cluster_.setup.min_copies > 2) return "";
    const Status status = RoomDrill(cluster_, options_.seed, checked_advance()).execute();
    if (!wrong_.empty() || status.ok()) return wrong_;
    return "rooms: " + status.error().message();
  }

  // Work goes on over the loss of all that the beacons keep.
  std::string rebuild() {
    targets_.keep_reservations(true);
    const bool kept = advance([this] { return !targets_.is_reserving(); }, heal_limit);
    if (!wrong_.empty()) return wrong_;
    if (!kept) return "liveness: a reservation is not answered" + targets_.waiting();
    if (knobs_[Knob::rebuild] == rebuild_suddenly && has_room(knobs_)) {
      const Status status = rebuild_in_last_second();
      if (!wrong_.empty() || status.ok()) return wrong_;
      return "rebuild: " + status.error().message();
    }
    if (advance([] { return false; }, state_on_disks_within); !wrong_.empty()) return wrong_;
    const bool lacks_nodes = knobs_[Knob::rebuild] == rebuild_partly;
    const std::string wrong = lacks_nodes ? rebuild_with_nodes_away(cluster_, options_.seed)
                                          : rebuild_from_disks(cluster_, options_.seed);
    return wrong.empty() ? heal_after_rebuild() : "rebuild: " + wrong;
  }

  Status rebuild_in_last_second() {
    const auto status_of = [](const std::string& wrong) {
      return wrong.empty() ? Status() : Status(Error(Code::invalid, wrong));
    };
    LastSecond last(cluster_, options_.seed, checked_advance());
    SP_CHECK(last.prepare());
    advance([] { return false; }, state_on_disks_within);
    SP_CHECK(status_of(wrong_));
    SP_CHECK(last.change_and_fail());
    SP_CHECK(status_of(rebuild_stopped(cluster_, mix64(options_.seed) | 1)));
    SP_CHECK(last.check_fence());
    SP_CHECK(status_of(heal_after_rebuild()));
    return last.check_contents();
  }

  std::string heal_after_rebuild() {
    targets_.keep_reservations(false);
    return heal_after("a rebuild");
  }

  std::string heal_after(const std::string& what) {
    const auto unsettled = [this] {
      return faults_.unsettled() + cluster_.unsettled() + targets_.unsettled();
    };
    const auto healed = [&] { return unsettled().empty(); };
    make_room_unless(healed);
    const bool settled = wrong_.empty() && advance(healed, heal_limit);
    if (!wrong_.empty()) return wrong_;
    return settled ? "" : "liveness: not healed after " + what + ": " + unsettled();
  }

  Advance checked_advance() {
    return [this](const auto& reached, io::Duration limit) {
      return wrong_.empty() && advance(reached, limit);
    };
  }

  // More is lost than may be. Nothing has to make progress then but what Beyond asks for.
  std::string beyond() {
    // Nothing is to be lost but what Beyond takes.
    while (faults_.replace_a_doubted_disk()) {
      advance([] { return false; }, seconds(1));
      const auto healed = [this] { return cluster_.unsettled().empty(); };
      if (wrong_.empty() && advance(healed, heal_limit)) continue;
      return wrong_.empty() ? "liveness: not healed: " + cluster_.unsettled() : wrong_;
    }
    // What is lost with a column depends on what is coded at that moment.
    if (cluster_.setup.coding != 0) {
      if (auto wrong = end_work(); !wrong.empty()) return wrong;
      if (auto wrong = stripes_at_rest(); !wrong.empty()) return wrong;
    }
    is_beyond_now_ = went_beyond_ = true;
    Beyond beyond(cluster_, options_.seed, checked_advance());
    const bool has_family = knobs_[Knob::family] != 0;
    std::string wrong = has_family ? beyond.execute_with_family() : beyond.execute();
    destroyed_ = beyond.destroyed();
    is_beyond_now_ = false;
    return wrong_.empty() ? wrong : wrong_;
  }

  // Once everything is well, also by slow clocks, acknowledged writes are there.
  std::string read_back() {
    if (cluster_.setup.leases_hold) return "";
    advance([] { return false; }, seconds(10));
    if (!wrong_.empty()) return wrong_;
    cluster_.history.judge_reads(true);
    ReadBack back(cluster_, {});
    const bool done = advance([&back] { return back.done(); }, idle_limit);
    if (!wrong_.empty()) return wrong_;
    if (!done) return "liveness: " + back.waits_for();
    if (!back.failure().empty()) return "content: " + back.failure();
    if (!back.damaged().empty())
      return "content: volume " + std::to_string(back.damaged().begin()->volume) + " block " +
             std::to_string(back.damaged().begin()->block) + ": is damaged";
    return "";
  }

  // With holds in between: whatever is broken then stays so until all that can go on does.
  std::string faults() {
    const uint32_t parts = knobs_.number(Knob::holds) + 1;
    for (uint32_t part = 0; part < parts; ++part) {
      const io::Duration from = options_.faults_for * part / parts;
      const io::Duration until = options_.faults_for * (part + 1) / parts;
      faults_.start(from, until);
      targets_.start_faults(from, until);
      advance([] { return false; }, until - from);
      if (!wrong_.empty() || part + 1 == parts) return wrong_;
      faults_.hold(true);
      advance([this] { return liveness_.at_ease(); }, Wait::standstill_max + seconds(1));
      if (!wrong_.empty()) return wrong_;
      faults_.hold(false);
    }
    return "";
  }

  // What services and faults said last, and the plan of what is left of the faults.
  std::string last_lines() const {
    constexpr size_t lines_max = 60;
    std::string text = "  faults:";
    for (const Fault& fault : plan_) {
      text += ' ' + std::to_string(fault.index) + ':' + std::string(fault_name(fault.kind)) + '@' +
              std::to_string(std::chrono::duration_cast<milliseconds>(fault.at).count()) + "ms";
    }
    text += '\n';
    const auto& log = cluster_.log;
    for (size_t i = log.size() - std::min(log.size(), lines_max); i < log.size(); ++i)
      text += "  | " + log[i] + '\n';
    return text;
  }

  std::string at_rest() {
    const size_t rows = cluster_.newest_map()->volumes.size();
    if (knobs_[Knob::w_lie] != 0) faults_.begin_to_lie(options_.seed);
    std::vector<std::pair<const Cluster::ClientProcess*, uint64_t>> before;
    for (const auto& process : cluster_.clients) {
      if (process.work && !cluster_.work_is_over())
        before.emplace_back(&process, process.work->completed());
    }
    // A lane draws its pause exponentially, from 53 bits: 37 times the mean at most.
    const auto longest_pause = milliseconds(37 * knobs_[Knob::think_ms]);
    const bool works = advance(
        [&] {
          return std::all_of(before.begin(), before.end(), [](const auto& entry) {
            return !entry.first->work || entry.first->work->completed() > entry.second;
          });
        },
        std::max<milliseconds>(idle_limit, longest_pause));
    if (!wrong_.empty()) return wrong_;
    if (!works)
      return "liveness: operations do not go on though everything is well" + cluster_.waiting() +
             "; " + cluster_.leaks();
    if (auto wrong = hosts_at_rest(); !wrong.empty()) return wrong;
    if (auto wrong = make_room_for_merges(); !wrong.empty()) return wrong;
    if (auto wrong = end_work(); !wrong.empty()) return wrong;
    cluster_.note("the work has ended");
    // Merges leave room to clients, and where little is let in at a time there may be none.
    const bool merged = advance([this] { return cluster_.unmerged().empty(); }, heal_limit);
    if (!wrong_.empty()) return wrong_;
    if (!merged) return "liveness: " + cluster_.unmerged() + " though nobody writes";
    if (auto wrong = read_back(); !wrong.empty()) return wrong;
    if (auto wrong = stripes_at_rest(); !wrong.empty()) return wrong;
    if (auto difference = compare(); !difference.empty()) return difference;
    if (await_rest(); !wrong_.empty()) return wrong_;
    cluster_.note("all is at rest");
    if (auto leak = cluster_.leaks() + targets_.leaks(); !leak.empty()) return "leak: " + leak;
    if (const auto wrong = cluster_.history.check()) return "linearizability: " + *wrong;
    if (auto wrong = set_that_could_spread(*cluster_.newest_map()); !wrong.empty())
      return "placement: " + wrong;
    if (auto wrong = status_at_rest(); !wrong.empty()) return wrong;
    advance([] { return false; }, noted_lazily_within);
    if (!wrong_.empty()) return wrong_;
    if (auto difference = compare(); !difference.empty()) return difference;
    if (auto wrong = space_at_rest(); !wrong.empty()) return wrong;
    if (auto wrong = forget_at_rest(rows); !wrong.empty()) return wrong;
    if (auto wrong = cluster_.check_disks(); !wrong.empty()) return "disk check: " + wrong;
    return "";
  }

  // A merge writes a block before it frees one, and the end of coding needs space for copies.
  std::string make_room_for_merges() {
    const auto merged = [this] {
      return cluster_.unmerged().empty() &&
             (!room_maker_.has_started() || cluster_.newest_map()->trash.empty());
    };
    make_room_unless(merged);
    if (wrong_.empty() && room_maker_.has_started()) advance(merged, heal_limit);
    room_maker_.stop();
    return wrong_;
  }

  // Scrubbing orders checks of parity. With a short period and slow links they never all end.
  void await_rest() {
    const auto rests = [this] { return cluster_.leaks().empty() && targets_.leaks().empty(); };
    if (advance(rests, idle_limit) || !wrong_.empty()) return;
    if (knobs_[Knob::scrub_ms] == 0 || cluster_.setup.coding == 0) return;
    excuse(Excuse::scrub_paused);
    cluster_.note("scrubbing is paused");
    for (const auto& [id, disk] : cluster_.newest_map()->disks)
      cluster_.administrate(Management::post("DiskScrubPause/" + std::to_string(id), "{}"));
    advance(rests, idle_limit);
  }

  std::string end_work() {
    cluster_.stop_work();
    const auto idle = [&] {
      return std::all_of(cluster_.clients.begin(), cluster_.clients.end(),
                         [](const auto& process) { return !process.work || process.work->idle(); });
    };
    const bool ended = advance(idle, idle_limit);
    if (!wrong_.empty()) return wrong_;
    if (!ended)
      return "liveness: operations do not end though everything is well" + cluster_.waiting();
    return "";
  }

  // All is coded and dropped that is to be, and a round of all keepers changes nothing any more.
  std::string stripes_at_rest() {
    if (cluster_.setup.coding == 0) return "";
    const serve::Tuning& tuning = cluster_.setup.tuning.serve;
    const io::Duration round = std::max(tuning.keeper_period, tuning.coder_rest_max) +
                               milliseconds(knobs_[Knob::coding_after_ms]);
    const io::Instant until = cluster_.world.now() + heal_limit;
    std::map<DiskId, DiskContent> before;
    std::string why;
    for (io::Duration pause{}; cluster_.world.now() < until;) {
      if (advance([] { return false; }, pause); !wrong_.empty()) return wrong_;
      pause = milliseconds(500);
      why = cluster_.unsettled() + faults_.unsettled();
      if (why.empty()) why = cluster_.compare_copies();
      if (!why.empty()) {
        why = "copies: they differ at rest: " + why;
      } else if (why = check_stripes(cluster_); !why.empty()) {
        why = "stripes: " + why + cluster_.waiting();
      } else {
        const auto same = [](const auto& a, const auto& b) {
          return a.second.sets == b.second.sets;
        };
        if (std::ranges::equal(before, cluster_.contents(), same)) return "";
        why = "stripes: they change though nobody writes";
        before = cluster_.contents();
        pause = round;
      }
    }
    return why;
  }

  // Hosts may have to connect again first. Each of them says a last word.
  std::string hosts_at_rest() {
    targets_.stop_work();
    const bool ended = advance([this] { return targets_.idle(); }, heal_limit);
    if (!wrong_.empty()) return wrong_;
    return ended ? "" : "liveness: hosts wait though everything is well" + targets_.waiting();
  }

  std::optional<Management::Answer> ask(const char* path) {
    const auto answer = std::make_shared<std::optional<Management::Answer>>();
    cluster_.management.call(Management::get(path), 6,
                             [answer](const Management::Answer& given) { *answer = given; });
    return advance([&answer] { return answer->has_value(); }, seconds(60)) ? *answer : std::nullopt;
  }

  std::string status_at_rest() {
    const io::Instant until = cluster_.world.now() + status_limit;
    for (bool has_reloaded = false;;) {
      const auto answer = ask("SpStatus");
      if (!answer) return wrong_.empty() ? "status: nobody answers" : wrong_;
      const std::string wrong =
          answer->ok() ? finding_without_cause(cluster_, answer->data, knobs_[Knob::w_clock] != 0)
                       : answer->text;
      if (answer->ok() && wrong.empty()) return "";
      // The faults may have swallowed the reload after a change of an address.
      if (wrong.starts_with("NETWORK-") && !std::exchange(has_reloaded, true))
        cluster_.administrate(Management::post("SpNodesReload", "{}"));
      if (cluster_.world.now() >= until) return "status: although all has healed, " + wrong;
      if (advance([] { return false; }, seconds(1)); !wrong_.empty()) return wrong_;
    }
  }

  // What management counts is what one copy of each set holds. What deleted snapshots have left may
  // still become less while it does.
  std::string space_at_rest() {
    std::string wrong;
    for (int attempt = 0; attempt < 20; ++attempt) {
      const auto answer = ask("SpSpaceTotal");
      if (!answer) return wrong_.empty() ? "space: nobody counts it" : wrong_;
      if (answer->text.find("upgrade it") != std::string::npos) return "";
      if (auto difference = compare(); !difference.empty()) return difference;
      const uint64_t held = cluster_.bytes_of_one_copy();
      const auto counted = static_cast<uint64_t>(answer->data["storedSize"].integer_or_zero());
      if (answer->ok() && counted == held) return "";
      wrong = "space: management counts " + std::to_string(counted) +
              " bytes, and a copy of each " + "set has " + std::to_string(held) + " " +
              answer->text;
    }
    return wrong;
  }

  // Power fails everywhere, and a disk that has lied since before the last writes loses them. The
  // others find it out.
  // `rows`: volumes and snapshots, deleted ones too, when the rest began.
  std::string forget_at_rest(size_t rows) {
    if (!faults_.lies_at_rest()) return "";
    const auto before = cluster_.contents();
    for (auto& node : cluster_.nodes) cluster_.end_node(node, io::SimHost::Death::power);
    faults_.end_of_lies();
    // Until the servers have registered anew, the map says that all is as it was.
    advance([] { return false; }, seconds(3));
    if (!wrong_.empty()) return wrong_;
    const bool settled = advance(
        [this] {
          return all_disks_opened() && faults_.unsettled().empty() && cluster_.unsettled().empty();
        },
        heal_limit);
    if (!wrong_.empty()) return wrong_;
    if (!settled)
      return "liveness: not healed after a lie: " + faults_.unsettled() + cluster_.unsettled();
    if (auto wrong = stripes_at_rest(); !wrong.empty()) return wrong;
    if (auto difference = compare(); !difference.empty()) return difference;
    for (const auto& [disk, content] : cluster_.contents()) {
      const auto known = before.find(disk);
      if (known == before.end()) continue;
      for (const auto& [set, blocks] : content.sets) {
        const auto were = known->second.sets.find(set);
        if (were == known->second.sets.end()) continue;
        std::vector<StoredBlock> then = were->second, now = blocks;
        if (cluster_.newest_map()->volumes.size() != rows) keep_newest_layers(then, now);
        const auto lost = difference(
            set, then, "before the power failed disk " + std::to_string(disk), now, "it");
        if (!lost.empty()) return "copies: lost by a lie: " + lost;
      }
    }
    return "";
  }

  // What was deleted has gone for good of late, and layers were swept and merged since `then`.
  // What was written to the volumes last has to be there all the same.
  void keep_newest_layers(std::vector<StoredBlock>& then, std::vector<StoredBlock>& now) const {
    std::set<VolumeId> newest;
    for (const VolumeId volume : cluster_.volumes)
      newest.insert(map::layer_of(*cluster_.newest_map(), volume));
    std::erase_if(then, [&](const auto& block) { return !newest.contains(block.object.volume); });
    std::erase_if(now, [&](const auto& block) { return !std::ranges::binary_search(then, block); });
  }

  bool all_disks_opened() const {
    return std::all_of(cluster_.nodes.begin(), cluster_.nodes.end(), [](const auto& node) {
      const auto& server = node.server;
      return !server || !node.belongs ||
             (server->server && server->server->all_opened() &&
              server->server->disks().size() == server->disks.size());
    });
  }

  // What was decided last is told to all copies soon.
  std::string compare() {
    std::string difference;
    const io::Instant healed_by = cluster_.world.now() + heal_limit;
    for (int attempt = 0; attempt < 50;) {
      advance([] { return false; }, milliseconds(100));
      if (!wrong_.empty()) return wrong_;
      // A disk may fail by being looked at, and is replaced.
      const bool settled = cluster_.unsettled().empty() && faults_.unsettled().empty();
      if (!settled && cluster_.world.now() < healed_by) continue;
      ++attempt;
      if (!settled) continue;
      difference = cluster_.compare_copies();
      if (difference.empty()) return "";
    }
    return "copies: they differ at rest: " + difference + cluster_.unsettled();
  }

  template <class Predicate>
  bool advance(Predicate reached, io::Duration limit) {
    const io::Instant until = cluster_.world.now() + limit;
    while (cluster_.world.now() < until) {
      if (reached()) return true;
      cluster_.world.run_for(look_interval);
      wrong_ = cluster_.check_now();
      for (const auto& [name, actor] : actors_)
        if (wrong_.empty()) wrong_ = actor->check();
      if (wrong_.empty()) wrong_ = healing_check_.look(cluster_.newest_map());
      if (wrong_.empty()) wrong_ = faults_.check();
      if (wrong_.empty()) wrong_ = targets_.check();
      if (wrong_.empty() && !went_beyond_) wrong_ = stripe_watch_.look(cluster_, faults_.atlas());
      if (!wrong_.empty()) return false;
      if (cluster_.world.now() < next_tend_) continue;
      next_tend_ = cluster_.world.now() + tend_interval;
      faults_.tend();
      cluster_.tend();
      targets_.tend();
      if (is_beyond_now_) continue;
      if (wrong_ = liveness_.look(faults_.atlas().all_marks()); wrong_.empty()) continue;
      wrong_ = "liveness: " + wrong_;
      return false;
    }
    return reached();
  }

  const RunOptions& options_;
  Knobs knobs_;
  Cluster cluster_;
  std::vector<Fault> plan_;
  ClusterFaults faults_;
  Actors actors_;
  HealingCheck healing_check_;
  Targets targets_;
  NetworkFaults network_faults_{cluster_, options_.seed};
  RoomMaker room_maker_{cluster_};
  StripeWatch stripe_watch_;
  Liveness liveness_{cluster_};
  std::bitset<excuse_rows.size()> excuses_;
  bool has_healed_ = false;
  bool is_beyond_now_ = false, went_beyond_ = false, destroyed_ = false;
  std::string wrong_;
  io::Instant next_tend_{};
};

}  // namespace

ClusterRunResult run_cluster(const RunOptions& options) { return Run(options).execute(); }

}  // namespace sp::sim
