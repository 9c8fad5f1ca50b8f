// The job that moves a virtual machine to the member in which it runs.
//
// A cloud driver creates all volumes at one address, and attaches them wherever it starts their
// machine. Such an attachment *pulls* its volume (map::Attachment::pulls). The machine moves when
// all its writers have been guests from one member for ten minutes, and each of them pulls. A move
// that is refused is tried again ten minutes later. The time counts from the start of the active
// management service.
#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/requests/job.h"
#include "mgmt/requests/safeguard_log.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/machine.h"
#include "mgmt/system/move_guards.h"

namespace sp::mgmt {

namespace {

constexpr auto pull_tick = std::chrono::seconds(5);
constexpr auto pull_after = std::chrono::minutes(10);
// Each machine takes a search through all volumes. The moves of people must not wait behind these.
constexpr size_t machines_per_tick = 4, pulled_departures_max = 8;
// A virtual machine does not follow its host while one of its volumes has this tag.
constexpr std::string_view stay_tag = "sp-stay";

struct Pull {
  io::Instant due_at;
  io::Instant look_at;  // not before
};
using Pulls = std::map<uint32_t, Pull>;  // by the generation of the attachment

Pulls present_pulls(Core& core, const Pulls& known) {
  const io::Instant due_at = core.now() + io::Duration(pull_after);
  Pulls pulls;
  for (const auto& [key, row] : core.map().attachments) {
    if (!row.pulls || row.leaves() || map::departure_of(core.map(), row.volume) != nullptr)
      continue;
    const auto found = known.find(row.generation);
    pulls[row.generation] = found == known.end() ? Pull{due_at, due_at} : found->second;
  }
  return pulls;
}

// 0: it stays.
ClusterId pulled_to(Core& core, const Pulls& pulls, const map::Departure& machine) {
  const map::Map& map = core.map();
  ClusterId to = 0;
  for (const VolumeId id : machine.volumes) {
    const auto volume = map.volumes.find(id);
    if (volume == map.volumes.end() || volume->second.tags.contains(std::string(stay_tag)))
      return 0;
    for (auto at = map.attachments.lower_bound({id, 0});
         at != map.attachments.end() && at->first.first == id; ++at) {
      const map::Attachment& row = at->second;
      if (row.rights != map::Rights::read_write) continue;
      const ClusterId home = map::system_client(map, row.client).home;
      const auto pull = pulls.find(row.generation);
      if (pull == pulls.end() || core.now() < pull->second.due_at || (to != 0 && to != home))
        return 0;
      to = home;
    }
  }
  return to;
}

Task<Status> pull_machine(Core& core, Pulls& pulls, VolumeId volume, ClusterId to) {
  SP_AWAIT_VALUE(const Usage usage, core.count_usage());
  const DepartureWish wish{.volume = volume, .to = to, .may_stay = true, .is_for_cloud = true};
  SP_CO_TRY(const PlannedDeparture plan, plan_departure(core, wish, "", usage));
  SP_AWAIT(const CheckStep::Answer answer, confirm_departure(core, plan));
  if (!core.active() || pulled_to(core, pulls, plan.row) != to) co_return {};
  const std::string warning = guards_text(core.map(), plan.row, answer);
  if (!answer.refusal.empty()) {
    SP_AWAIT_DONE(record_safeguard(core, SafeguardEvent::stayed, warning));
    co_return Error(Code::refused, answer.refusal);
  }
  SP_AWAIT_CHECK(core.propose(map::BeginDeparture{plan.row}));
  core.shared<MoveProgress>().departures[plan.row.id].bytes_left = plan.own_bytes;
  SP_AWAIT_DONE(record_safeguard(core, SafeguardEvent::warned, warning));
  co_return {};
}

Task<Status> run_puller(Job& job) {
  Core& core = job.core();
  Pulls pulls;
  io::TaskGroup attempts;
  while (true) {
    SP_AWAIT_DONE(core.delay(pull_tick));
    job.report({});  // a refusal concerns one machine, and the job goes on
    pulls = present_pulls(core, pulls);
    size_t machines = 0;
    for (const auto& [key, row] : core.map().attachments) {
      const auto pull = pulls.find(row.generation);
      if (pull == pulls.end() || core.now() < pull->second.look_at) continue;
      if (!core.active() || ++machines > machines_per_tick ||
          core.map().departures.size() >= pulled_departures_max)
        break;
      pull->second.look_at = core.now() + io::Duration(pull_after);
      const auto machine = departure_for(core.map(), row.volume);
      const ClusterId to = machine.ok() ? pulled_to(core, pulls, *machine) : 0;
      if (to == 0) continue;
      const auto report = [&job, id = global_id(core.map(), row.volume)](const Status& outcome) {
        if (outcome.ok()) return;
        job.core().host.log.info("a virtual machine cannot follow its host to another member",
                                 {{"volume", id}, {"why", outcome.error().message()}});
        job.report(outcome);
      };
      attempts.add(pull_machine(core, pulls, row.volume, to), report);
    }
  }
}

bool can_pull(Core& core) { return core.options.usage && core.map().system_members.size() > 1; }

}  // namespace

JobSpec puller_job() { return {.name = "puller", .run = run_puller, .has_work = can_pull}; }

}  // namespace sp::mgmt
