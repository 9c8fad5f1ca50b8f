// This job finds the volumes and snapshots that a rebuilt state lists, though they have moved
// to another member since the copy from which it was rebuilt.
//
// Each member lists the rows that have ever moved, with the number of their moves. A row here that
// has the same global id and fewer moves is outdated (map::RetireOutdated). The active
// service goes through each member's list until it finds none, and then through all once more. It
// does so also without a rebuild, because the files of all nodes may have been restored from a
// backup. The lists also show which serials such a state must not give out again.
#include <fmt/format.h>

#include <set>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/system_rules.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

namespace {

constexpr size_t moved_rows_per_page = 4096;

// By cluster and serial of birth: the time of creation, and the number of moves. A cluster that was
// restored from a backup gives out serials again, and the time tells such rows apart.
using MovedRows = std::map<std::pair<ClusterId, VolumeId>, std::pair<int64_t, uint32_t>>;

struct MovedStep {
  static constexpr std::string_view step = "moved";
  struct Answer {
    Packed<MovedRows> rows{};
    VolumeId next = 0;  // 0: this is the last page
    void fields(Schema& v) {
      v("rows", rows);
      v("next", next);
    }
  };
  VolumeId after = 0;  // a serial of the member that is asked
  void fields(Schema& v) { v("after", after); }
};

Step::Reply answer_moved(Core& core, ClusterId, MovedStep question) {
  const auto& volumes = core.map().volumes;
  MovedRows rows;
  VolumeId last = 0;
  for (auto at = volumes.upper_bound(question.after); at != volumes.end() && last == 0; ++at) {
    const map::Volume& row = at->second;
    // A hidden copy has the id before it has arrived, and may never arrive.
    if (row.moves == 0 || core.map().arrivals.contains(row.transit)) continue;
    rows[{row.born_in, row.born_as}] = {row.created_ms, row.moves};
    if (rows.size() == moved_rows_per_page) last = row.id;
  }
  return encode(MovedStep::Answer{{std::move(rows)}, last});
}

// Yields whether the page shows anything here to be outdated.
Task<bool> retire_outdated(Job& job, ClusterId member, MovedRows rows) {
  Core& core = job.core();
  const map::Map& map = core.map();
  map::RetireOutdated retire{member};
  bool has_found = false;
  // The end of the doubt hands these over, or leaves them here.
  std::set<VolumeId> in_doubt;
  for (const auto& [id, departure] : map.departures) {
    if (!departure.is_in_doubt || !departure.is_open()) continue;
    in_doubt.insert(departure.volumes.begin(), departure.volumes.end());
    for (const VolumeId along : map::snapshots_along(map, departure)) in_doubt.insert(along);
  }
  for (const auto& [born, facts] : rows) {
    const auto [created_ms, moves] = facts;
    if (born.first == map.cluster.id && born.second > map.cluster.volume_last) {
      retire.serial_last = std::max(retire.serial_last, born.second);
      has_found = true;
    }
    const map::Volume* const row =
        find_any_row(map, core.names, "~" + global_id(born.first, born.second));
    if (row == nullptr || row->created_ms != created_ms || row->moves >= moves || row->transit != 0)
      continue;
    has_found = true;
    // The word of another member does not end a lock.
    if (!in_doubt.contains(row->id) && !map::is_locked(map, row->id))
      retire.items.push_back({row->id, moves});
  }
  if (!retire.items.empty() || retire.serial_last != 0) {
    core.host.log.warning("volumes of the rebuilt state have moved to another member since",
                          {{"member", member_name(map, member)}, {"count", retire.items.size()}});
    SP_AWAIT_DONE(job.propose_or_report(retire));
  }
  co_return has_found;
}

// Goes through the member's list once. Yields true if the whole list shows nothing outdated.
Task<bool> walk_moved_rows(Job& job, ClusterId member) {
  bool is_clean = true;
  MovedStep question;
  do {
    SP_AWAIT_VALUE(auto page, ask_peer(job.core(), member, question));
    if (!page.ok()) job.report(page.error());
    if (!page.ok() || !job.core().active()) co_return false;
    SP_AWAIT_VALUE(const bool has_found, retire_outdated(job, member, std::move(page->rows.value)));
    is_clean = is_clean && !has_found;
    question.after = page->next;
  } while (question.after != 0);
  co_return is_clean;
}

Task<Status> find_outdated_rows(Job& job) {
  const uint32_t incarnation = job.map().cluster.incarnation;
  std::map<ClusterId, Task<bool>> walks;
  bool is_repeated = false;
  while (job.map().cluster.incarnation == incarnation) {
    bool is_left = false;
    for (const ClusterId member : active_peers(job.map())) {
      Task<bool>& walk = walks[member];
      if (walk.is_done() && walk.value()) continue;
      is_left = true;
      if (!walk.is_pending() && job.core().active()) walk = walk_moved_rows(job, member);
    }
    if (is_left) {
      SP_AWAIT_DONE(job.core().delay(job.spec().interval));
    } else if (walks.size() >= 2 && !std::exchange(is_repeated, true)) {
      // A volume may have gone from a member that answered late to one that had answered before.
      walks.clear();
    } else {
      job.report({});
      SP_AWAIT_DONE(job.core().map_change());
    }
  }
  co_return {};
}

}  // namespace

StepRows outdated_steps() { return {answer_moved}; }

JobSpec outdated_rows_job() {
  return {.name = "outdated-rows",
          .run = find_outdated_rows,
          .interval = std::chrono::milliseconds(500),
          .has_work = is_in_system};
}

}  // namespace sp::mgmt
