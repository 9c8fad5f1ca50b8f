#include "tools/dr/hook_trial.h"

#include <fmt/format.h>

#include "backup/sites/dr_hook_file.h"
#include "tools/dr/machines.h"

namespace sp::dr {

namespace {

Machines machines_to_come(const Site& site, const care::Estate& estate) {
  Machines machines;
  for (const Member& member : choose(estate, site.ledger()).members) {
    Machine& machine = machines.emplace_back(
        Machine{label_for_hook(estate.config, member.entity, member.point->snapshots[0]),
                site.ledger().plan.groups[member.group]});
    machine.tenant = care::identity_of(*member.point).owner.name;
    for (const care::Row& snapshot : member.point->disks()) {
      const std::string name = name_here(site.ledger(), snapshot);
      machine.volumes.push_back(name.empty() ? "~" + care::volume_id_of(snapshot) : name);
      machine.snapshot_ids.push_back(snapshot.global_id);
    }
  }
  return machines;
}

}  // namespace

Status try_hook(Site& site, bool stores) {
  if (site.ledger().plan.vm.empty()) return {};
  sites::HookTrial trial{.hook = site.ledger().plan.vm};
  Status tried = site.check_vm_hook();
  if (tried.ok()) {
    SP_TRY(const keeper::View view, site.cluster().look());
    const Machines machines = machines_to_come(site, view.estate);
    if (machines.empty())
      return Error(Code::transient,
                   fmt::format("the hook cannot be tried, because no machine has a point here: run "
                               "'sp-vcctl run' and 'sp-replicate run' at {}",
                               site.ledger().peer()));
    tried = ask_ready(site, machines);
    trial.has_run = true;
  }
  if (!stores) return tried;
  trial.time_s = site.now_s();
  if (!tried.ok()) trial.fault = tried.error().message();
  Status stored = site.read();
  if (stored.ok()) stored = site.write({sites::trial_pair(site.name(), trial)});
  if (!stored.ok())
    warn("the result of the hook's trial is not stored: " + stored.error().message());
  return tried;
}

}  // namespace sp::dr
