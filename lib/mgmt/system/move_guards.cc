#include "mgmt/system/move_guards.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/protection.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/safeguards.h"
#include "mgmt/requests/safeguard_log.h"
#include "mgmt/system/machine.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

Protections protections_to_keep(const map::Map& map, const map::Departure& departure,
                                const map::Manifest& manifest, bool counts_acting) {
  std::set<std::pair<std::string, GroupId>> places;
  for (const map::MovedRow& row : manifest.rows)
    places.emplace(row.template_name, map.volumes.at(row.serial).group);
  for (const map::MovedImage& image : map::moved_images(map, departure))
    places.emplace(image.template_name, map.volumes.at(image.serial).group);
  Protections all;
  for (const auto& [name, group] : places) {
    map::Protection& one = all.emplace_back(name, map::protection_of(map, group)).second;
    if (!counts_acting) one.acting = 0;
  }
  return all;
}

Status check_keeps_protection(const map::Map& map, const CheckStep& step, Safeguards& safeguards) {
  Protections wanted = step.protection ? step.protection->value : Protections();
  // The source is still encrypting its disks.
  if (step.encrypts) {
    std::set<std::string> names;
    for (const map::MovedRow& row : step.manifest.value.rows) names.insert(row.template_name);
    for (const std::string& name : names)
      wanted.emplace_back(name, map::Protection{.is_encrypted = true});
  }
  for (const auto& [name, before] : wanted) {
    const auto row = map.templates.find(name);
    if (row == map.templates.end() || SP_PLANTED_BUG(move_ignores_protection)) continue;
    const map::Protection here = map::protection_of(map, row->second.group);
    const bool is_clear = before.is_encrypted && !here.is_encrypted;
    if (const std::string loss = map::weakening(before, here); !loss.empty())
      SP_CHECK(safeguards.check({.what = fmt::format("template '{}' has {}", name, loss),
                                 .remedy = is_clear ? "run 'sp-encrypt start --all --wait' there"
                                                    : "choose another template or member",
                                 .option = "--allow-weaker"}));
    if (here.acting < std::min({before.acting, before.copies, here.copies}))
      SP_CHECK(
          safeguards.check({fmt::format("template '{}' has only {} of its {} copies just now", name,
                                        here.acting, here.copies),
                            "try again when it has recovered", "--allow-weaker", Code::transient}));
  }
  return {};
}

Status check_keeps_owners(const map::Map& map, const CheckStep& step) {
  std::set<std::string> names;
  for (const map::MovedRow& row : step.manifest.value.rows) names.insert(row.tenant);
  auto generations = step.generations;
  for (const std::string& name : names)
    SP_CHECK(map::check_has_owner(map, {name, generations[name]}));
  return {};
}

// One hypervisor does not run two virtual machines with the same number.
bool run_on_one_host(const map::Map& map, const map::Manifest& manifest,
                     const std::vector<VolumeId>& volumes) {
  return std::ranges::any_of(manifest.attachments, [&](const map::MovedAttachment& moved) {
    const ClientId client = map::number_of(map, moved.client);
    return moved.may_write && std::ranges::any_of(volumes, [&](VolumeId id) {
             const map::Attachment* const row = map.attachment(id, client);
             return row != nullptr && row->rights == map::Rights::read_write &&
                    !map::is_exported(map, id);
           });
  });
}

Status check_keeps_machine(const map::Map& map, const CheckStep& step, Safeguards& safeguards) {
  SP_TRY(const care::Config config, care_config_of(care_text_of(map)));
  const map::Manifest& manifest = step.manifest.value;
  std::set<std::string> checked;
  for (const map::MovedRow& moved : manifest.rows) {
    if (moved.is_snapshot) continue;
    // Its origin and age decide whether a machine here takes it for a disk that was added.
    const care::Row row{.serial = UINT64_MAX,
                        .name = moved.name,
                        .global_id = map::global_id_text(moved.born_in, moved.born_as),
                        .created_s = moved.created_ms / 1000,
                        .tags = {moved.tags.begin(), moved.tags.end()},
                        .tenant = map::owner_named(map, moved.tenant)};
    const std::string label = care::entity_of(row, config.groups);
    if (!checked.insert(care::full_name(care::identity_of(label, row))).second) continue;
    const MachineOfVolume machine = machine_of(map, config, row);
    if (machine.shares_label) {
      SP_TRY(const std::string plan, plan_that_selects(map, machine.membership.entity, {&row, 1}));
      if (!plan.empty())
        return Error(Code::refused,
                     fmt::format("another owner has a virtual machine {} here; change that tag, or "
                                 "name the tenant or the cloud in plan '{}'",
                                 label, plan));
    }
    if (machine.others.empty() || !step.keeps_machine || care::is_unique_label(label) ||
        run_on_one_host(map, manifest, machine.others) || SP_PLANTED_BUG(move_merges_machines))
      continue;
    SP_CHECK(safeguards.check(
        {fmt::format("'{}' would become one virtual machine {} with '{}'", shown_name(moved), label,
                     shown_name(map, map.volumes.at(machine.others[0]))),
         "change the tags of one of them", "--merge if they are one"}));
  }
  return {};
}

}  // namespace

void add_guards(CheckStep& step, const map::Map& map, const map::Departure& departure,
                bool counts_acting) {
  const map::Manifest& manifest = step.manifest.value;
  step.encrypts = departure.keeps_protection && map.cluster.encrypts_disks;
  if (departure.keeps_protection)
    step.protection.emplace().value = protections_to_keep(map, departure, manifest, counts_acting);
  step.keeps_machine = departure.keeps_machine;
  step.leniency = static_cast<uint32_t>(leniency_of(map));
  for (const map::MovedRow& row : manifest.rows)
    if (!row.tenant.empty())
      step.generations[row.tenant] = map::owner_named(map, row.tenant).generation;
}

Result<std::vector<std::string>> check_guards(const map::Map& map, const CheckStep& step,
                                              const std::string& source) {
  SP_CHECK(check_keeps_owners(map, step));
  Safeguards safeguards{static_cast<Leniency>(step.leniency), source};
  SP_CHECK(check_keeps_protection(map, step, safeguards));
  SP_CHECK(check_keeps_machine(map, step, safeguards));
  return safeguards.warnings;
}

std::string guards_text(const map::Map& map, const map::Departure& departure,
                        const CheckStep::Answer& answer) {
  const auto row =
      map.volumes.find(departure.volumes.empty() ? departure.snapshot : departure.volumes[0]);
  if (row == map.volumes.end()) return "";
  const std::string move = fmt::format("the move of '{}' to '{}'", shown_name(map, row->second),
                                       member_name(map, departure.to));
  if (answer.refusal.empty()) return warnings_text(move + " is allowed", answer.warnings);
  return fmt::format("{} is left out, and its host uses it where it is: {}", move, answer.refusal);
}

}  // namespace sp::mgmt
