// Starts and stops the machines of a plan through its `vm` hook: group by group. The calls for a
// group overlap only if the plan or the hook says so. A call that fails or hangs ends no other call
// of its group.
//
// The hook also gets `start` for a machine that was off. With exit code 90 it says that a machine
// is off.
// Without a hook nothing is called. Thread rule: the command's.
#pragma once
#include <string>
#include <vector>

#include "backup/sites/dr_power.h"
#include "tools/dr/site.h"

namespace sp::dr {

using sites::Was;

// What a `vm` hook is told of.
struct Machine {
  std::string entity, group;
  std::vector<std::string> volumes, ids;
  std::string tenant{};
  std::vector<std::string> snapshot_ids{};  // of a test: what each volume is a clone of
  Was was = Was::unknown;
};
using Machines = std::vector<Machine>;  // in the order in which they start

// What the cloud calls the machine. `row` is one of its volumes or snapshots.
std::string label_for_hook(const care::Config& config, const std::string& entity,
                           const care::Row& row);
// One for each member, which is alive.
Machines machines_of(const Site& site, const care::Config& config, const Members& members);

struct StartRules {
  const char* mode = "real";   // or "test"
  bool also_off = false;       // machines that were off start too
  bool past_failures = false;  // a group starts although a machine of an earlier one has failed
};
// All machines of a group are started, and then checked until they work.
Status start_machines(Site& site, Machines machines, const StartRules& rules);
// The last group first. Code::refused when a volume stays attached.
Status stop_machines(Site& site, Machines machines, const char* mode, bool past_failures);
// Was::on or Was::off for each. A machine is on unless it is certainly off.
Result<std::vector<Was>> ask_power(Site& site, const Machines& machines);
// Whether the hook could start these machines here, which have no volumes yet.
Status ask_ready(Site& site, const Machines& machines);

}  // namespace sp::dr
