#include "tools/dr/machines.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "backup/sites/dr_hook_file.h"

namespace sp::dr {

namespace {

using namespace std::chrono_literals;

constexpr auto detach_patience = 5s;
constexpr auto check_pause_min = 50ms, check_pause_max = 2000ms;
constexpr int exit_code_off = 90;

std::string ids_text(const std::vector<std::string>& ids) {
  return ids.empty() ? "" : fmt::format("~{}", fmt::join(ids, " ~"));
}

bool says_off(const HookEnd& end) { return end.exit_code == exit_code_off; }

// The hook of a plan, for the machines of one mode.
class VmHook {
 public:
  static Result<VmHook> open(Site& site, const char* mode) {
    VmHook hook(site, mode);
    SP_TRY(hook.call_, site.hook(site.ledger().plan.vm));
    hook.at_once_ = site.ledger().plan.at_once.value_or(sites::at_once_of_hook(hook.call_.path));
    return hook;
  }

  Result<std::vector<HookEnd>> run(const char* action, const Machines& machines) const {
    std::vector<Hook> calls;
    for (const Machine& machine : machines) {
      Hook& call = calls.emplace_back(call_);
      call.arguments = {action, mode_, machine.entity};
      call.arguments.insert(call.arguments.end(), machine.volumes.begin(), machine.volumes.end());
      call.environment.insert(call.environment.end(),
                              {"SP_DR_GROUP=" + machine.group, "SP_DR_TENANT=" + machine.tenant,
                               "SP_DR_IDS=" + ids_text(machine.ids),
                               "SP_DR_SNAPSHOTS=" + ids_text(machine.snapshot_ids),
                               "SP_DR_WAS=" + was_text(machine.was),
                               site_->ledger().is_superseded() ? "SP_DR_FORCE=1" : "SP_DR_FORCE="});
    }
    HookRules rules = site_->hook_rules();
    rules.at_once = at_once_;
    return run_hooks(calls, rules);
  }

 private:
  VmHook(Site& site, const char* mode) : site_(&site), mode_(mode) {}

  Site* site_;
  const char* mode_;
  Hook call_;
  size_t at_once_ = 1;
};

class FailedCalls {
 public:
  void add(const Status& status) {
    if (status.ok()) return;
    if (lines_.empty()) code_ = status.error().code();
    lines_.push_back(status.error().message());
  }
  bool any() const { return !lines_.empty(); }
  Status status(const std::string& advice = "") const {
    if (!any()) return {};
    std::string text = refusal(lines_, advice).message();
    if (advice.empty()) text.pop_back();
    return Error(code_, text);
  }

 private:
  Code code_ = Code::failed;
  std::vector<std::string> lines_;
};

std::vector<Machines> in_groups(Machines machines) {
  std::vector<Machines> groups;
  for (Machine& machine : machines) {
    if (groups.empty() || groups.back()[0].group != machine.group) groups.emplace_back();
    groups.back().push_back(std::move(machine));
  }
  return groups;
}

// Returns those that have begun to start.
Result<Machines> start_group(const VmHook& hook, Machines group, FailedCalls& failed) {
  SP_TRY(const std::vector<HookEnd> ends, hook.run("start", group));
  Machines started;
  for (size_t index = 0; index < group.size(); ++index) {
    if (ends[index].status.ok())
      started.push_back(std::move(group[index]));
    else if (says_off(ends[index]) && group[index].was != Was::on)
      warn(group[index].entity + " was off, and stays off: --all starts it");
    else
      failed.add(ends[index].status);
  }
  return started;
}

Status await_working(Site& site, const VmHook& hook, Machines waiting, FailedCalls& failed) {
  const io::Instant deadline = site.cluster().now() + site.hook_rules().timeout;
  for (io::Duration pause = check_pause_min; !waiting.empty();) {
    const bool is_final = site.cluster().now() >= deadline;
    SP_TRY(const std::vector<HookEnd> ends, hook.run("check", waiting));
    Machines left;
    for (size_t index = 0; index < waiting.size(); ++index) {
      const Status& works = ends[index].status;
      if (!works.ok() && works.error().code() == Code::failed && !is_final)
        left.push_back(std::move(waiting[index]));
      else
        failed.add(works);
    }
    if (left.size() == waiting.size())
      site.pause(pause = std::min<io::Duration>(2 * pause, check_pause_max));
    waiting = std::move(left);
  }
  return {};
}

std::string use_text(const api::ListedAttachment& row) {
  if (!row.exported.empty())
    return fmt::format(
        "{} is {}: stop its hosts, then end that by 'sp-target unexport' or 'sp-share delete'",
        row.volume, row.exported);
  return fmt::format(
      "{0} is attached at client {1}: stop its machine, then 'sp-attach {0} --detach --client {1}'",
      row.volume, row.client);
}

Status await_detached(Site& site, const std::set<std::string>& ids) {
  vcctl::Cluster& cluster = site.cluster();
  for (const io::Instant deadline = cluster.now() + detach_patience;; site.pause(100ms)) {
    SP_TRY(const auto rows, cluster.call(api::SpAttachmentsList()).take());
    std::vector<std::string> users;
    for (const api::ListedAttachment& row : rows)
      if (ids.contains(row.global_id) && row.state != "gone") users.push_back(use_text(row));
    if (users.empty()) return {};
    if (cluster.now() >= deadline) return refusal(users, "then give the same command again");
  }
}

}  // namespace

std::string label_for_hook(const care::Config& config, const std::string& entity,
                           const care::Row& row) {
  std::string label = care::entity_of(row, config.groups);
  return entity.starts_with(label) && care::is_machine(label)
             ? label
             : care::identity_of(entity, row).label;
}

Machines machines_of(const Site& site, const care::Config& config, const Members& members) {
  Machines machines;
  for (const Member& member : members) {
    Machine& machine = machines.emplace_back(
        Machine{label_for_hook(config, member.entity, member.alive->volumes[0]),
                site.ledger().plan.groups[member.group]});
    machine.tenant = member.alive->identity.owner.name;
    machine.was = sites::was_of_volumes(member.alive->volumes);
    for (const care::Row& volume : member.alive->volumes) {
      machine.volumes.push_back(care::shown_volume(volume));
      machine.ids.push_back(volume.global_id);
    }
  }
  return machines;
}

Status start_machines(Site& site, Machines machines, const StartRules& rules) {
  if (site.ledger().plan.vm.empty()) return {};
  SP_TRY(const VmHook hook, VmHook::open(site, rules.mode));
  if (rules.also_off)
    for (Machine& machine : machines) machine.was = Was::on;
  FailedCalls failed;
  for (Machines& group : in_groups(std::move(machines))) {
    if (failed.any() && !rules.past_failures)
      return failed.status(fmt::format(
          "group {} waits for that: --partial starts the remaining groups", group[0].group));
    SP_TRY(Machines started, start_group(hook, std::move(group), failed));
    if (!failed.any() || rules.past_failures)
      SP_CHECK(await_working(site, hook, std::move(started), failed));
  }
  return failed.status();
}

Status stop_machines(Site& site, Machines machines, const char* mode, bool past_failures) {
  std::set<std::string> ids;
  for (const Machine& machine : machines) ids.insert(machine.ids.begin(), machine.ids.end());
  if (site.ledger().plan.vm.empty()) return await_detached(site, ids);
  SP_TRY(const VmHook hook, VmHook::open(site, mode));
  std::ranges::reverse(machines);
  FailedCalls failed;
  for (const Machines& group : in_groups(std::move(machines))) {
    SP_TRY(const std::vector<HookEnd> ends, hook.run("stop", group));
    for (const HookEnd& end : ends) failed.add(end.status);
    if (failed.any() && !past_failures) break;
  }
  return failed.any() ? failed.status() : await_detached(site, ids);
}

Result<std::vector<Was>> ask_power(Site& site, const Machines& machines) {
  if (site.ledger().plan.vm.empty()) return std::vector(machines.size(), Was::unknown);
  SP_TRY(const VmHook hook, VmHook::open(site, "real"));
  // An attachment of a host that has died counts: nobody has turned that machine off.
  SP_TRY(const auto rows, site.cluster().call(api::SpAttachmentsList()).take());
  std::set<std::string> attached;
  for (const api::ListedAttachment& row : rows) attached.insert(row.global_id);
  const auto is_attached = [&](const Machine& machine) {
    return std::ranges::any_of(machine.ids, [&](const auto& id) { return attached.contains(id); });
  };
  SP_TRY(const std::vector<HookEnd> ends, hook.run("check", machines));
  std::vector<Was> power;
  for (size_t index = 0; index < machines.size(); ++index) {
    const HookEnd& end = ends[index];
    const bool is_off = says_off(end) || (end.exit_code > 0 && !is_attached(machines[index]));
    power.push_back(is_off ? Was::off : Was::on);
  }
  return power;
}

Status ask_ready(Site& site, const Machines& machines) {
  SP_TRY(const VmHook hook, VmHook::open(site, "real"));
  SP_TRY(const std::vector<HookEnd> ends, hook.run("ready", machines));
  FailedCalls failed;
  for (const HookEnd& end : ends) failed.add(end.status);
  return failed.status();
}

}  // namespace sp::dr
