// The functions named `why_not` return the reason for a refusal, or an empty text.
#include "mgmt/requests/permits.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/identity.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/policy.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/system_buckets.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/point_rules.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/snapshot_names.h"
#include "mgmt/planning/workers.h"
#include "mgmt/requests/lock_checks.h"

namespace sp::mgmt {

namespace {

// Every node holds all tags in its memory.
constexpr size_t tenant_tags_max = 64;

Status forbid(Context& context, const std::string& why) {
  if (why.empty()) return {};
  return error_named(names::forbidden, fmt::format("token '{}' {}", context.caller().name, why));
}

bool is_system_tag(std::string_view key) {
  return key != care::tag::policy &&
         (key.starts_with("sp-") || key.starts_with("vc-") || key == "copy-of");
}

std::string why_not_by_rule(const Caller& caller, const Call& call) {
  const std::string_view name = call.path.substr(0, call.path.find("/{"));
  const Role needed = call.rule.least_role.value_or(Role::admin);
  if (caller.role < needed)
    return fmt::format("has the role {}, and {} needs the role {}", map::role_word(caller.role),
                       name, map::role_word(needed));
  return fmt::format("is of tenant '{}', which may not call {}", caller.tenant, name);
}

std::string why_not_member(Context& context, const MemberInfo& member) {
  const Caller& caller = context.caller();
  const Rule& rule = member.rule;
  if (rule.has(as::bucket) && map::is_system_bucket(context.argument(0)))
    return "may not change this bucket of the system, which needs the role admin";
  const Value& value = context.json()[member.key];
  if (value.is_null()) return "";
  if (rule.has(as::permanent) && value.boolean_or_false())
    return fmt::format("may not delete permanently, which needs the role admin: leave out '{}'",
                       member.key);
  if (rule.has(as::tenant) && value.text_or_empty() != caller.tenant)
    return "may not choose a tenant, which needs the role admin";
  if (caller.tenant.empty()) return "";
  if (rule.has(as::skips_space_check) && value.boolean_or_false())
    return fmt::format("may not skip the check for free space: leave out '{}'", member.key);
  if (rule.has(as::io_limit) && !may_set_limits(context.map(), caller))
    return fmt::format("may not set I/O limits: leave out '{}'", member.key);
  return "";
}

// A key that needs a right in one call needs it in all, so a forgotten mark opens nothing.
struct GuardedKeys {
  explicit GuardedKeys(Core& core) {
    for (const Call& call : *core.calls)
      for (const MemberInfo& member : call.members)
        if (member.rule.has(as::permanent | as::tenant | as::io_limit))
          members.emplace(member.key, &member);
  }
  std::map<std::string_view, const MemberInfo*> members;
};

std::string why_not_members(Context& context, const Call& call) {
  std::vector<const MemberInfo*> members;
  for (const MemberInfo& member : call.members) members.push_back(&member);
  for (const auto& guarded : context.core().shared<GuardedKeys>().members)
    members.push_back(guarded.second);
  for (const Rule& mark :
       {as::permanent, as::tenant, as::bucket, as::skips_space_check, as::io_limit})
    for (const MemberInfo* const member : members) {
      std::string why = member->rule.has(mark) ? why_not_member(context, *member) : "";
      if (!why.empty()) return why;
    }
  return "";
}

// The commands of one tenant.
class TenantPermits {
 public:
  explicit TenantPermits(const Context& context)
      : context_(context), map_(context.map()), caller_(context.caller()) {}

  std::string why_not(const map::Command& command) const {
    using namespace map;
    if (const auto* c = command.get_if<CreateVolume>()) return why_not_create(*c);
    if (const auto* c = command.get_if<CloneVolume>()) return why_not_create(*c);
    if (const auto* c = command.get_if<UpdateVolume>()) return why_not_update(*c);
    if (const auto* c = command.get_if<OpenCut>()) return why_not_cut(*c);
    if (const auto* c = command.get_if<RestoreVolume>()) return why_not_restore(*c);
    if (const auto* c = command.get_if<UpdateSnapshot>()) return why_not_change(c->snapshot);
    if (const auto* c = command.get_if<TrashVolume>()) return why_not_change(c->volume);
    if (const auto* c = command.get_if<DeleteVolume>()) return why_not_change(c->volume);
    if (const auto* c = command.get_if<FreezeVolume>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<RevertVolume>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<RevertAcross>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<MoveVolume>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<CancelMove>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<BeginDeparture>()) return why_not_depart(c->row);
    if (const auto* c = command.get_if<CancelDeparture>()) return why_not_cancel(c->id);
    // A deletion records that another member has the name too.
    if (const auto* c = command.get_if<ChangeShadows>(); c != nullptr && c->removed.empty())
      return "";
    if (const auto* c = command.get_if<DeleteExport>()) return why_not_use(c->volume);
    if (const auto* c = command.get_if<PutExport>())
      return c->open.value_or(false) ? "may not export to all hosts: name the hosts"
                                     : why_not_use(c->volume);
    return changes_own_worker(command) ? "" : "may not make this change";
  }

  // The answer does not depend on whether the name is taken.
  std::string why_not_name(const std::string& name) const {
    if (name.empty()) return "";
    const std::string& prefix = tenant_of(map_, caller_)->prefix;
    if (!name.starts_with(prefix)) return fmt::format("must begin each name with '{}'", prefix);
    const auto is_of_other = [&](const auto& row) {
      return row.first != caller_.tenant && !row.second.prefix.empty() &&
             name.starts_with(row.second.prefix);
    };
    if (name.find("@vc-") != std::string::npos || std::ranges::any_of(map_.tenants, is_of_other))
      return "may not use this name, which is reserved: choose another";
    return "";
  }

 private:
  bool changes_own_worker(const map::Command& command) const {
    if (!workers_max(map_, caller_.tenant)) return false;
    if (const auto* add = command.get_if<map::AddHost>()) {
      const auto worker = WorkerName::parse(add->name);
      return worker && worker->tenant == caller_.tenant;
    }
    if (const auto* invite = command.get_if<map::InviteNode>())
      return tenant_of_worker(map_, invite->node) == caller_.tenant;
    const auto* const remove = command.get_if<map::RemoveHost>();
    return remove != nullptr && tenant_of_worker(map_, remove->host) == caller_.tenant;
  }

  // The state has the right answer for a volume that was deleted meanwhile.
  std::string why_not_use(VolumeId id) const {
    if (!map_.volumes.contains(id) || is_given_to(map_, caller_, id)) return "";
    return "may only create volumes from an image";
  }

  std::string why_not_depart(const map::Departure& departure) const {
    for (const VolumeId id : departure.volumes)
      if (std::string why = why_not_use(id); !why.empty()) return why;
    return why_not_change(departure.snapshot);
  }

  // A move gives way to a change of any of its volumes.
  std::string why_not_cancel(map::MoveId id) const {
    const auto row = map_.departures.find(id);
    if (row == map_.departures.end()) return "";
    const map::Departure& departure = row->second;
    if (departure.snapshot != 0) return why_not_change(departure.snapshot);
    const auto is_own = [this](VolumeId volume) { return why_not_use(volume).empty(); };
    return std::ranges::any_of(departure.volumes, is_own) ? "" : "may not cancel this move";
  }

  std::string why_not_change(VolumeId id) const {
    if (map::is_snapshot(map_, id)) {
      const map::Volume& row = map_.volumes.at(id);
      if (map::is_backup(row) || row.tags.contains(care::tag::hold))
        return "may not change or delete a recovery point";
    }
    return why_not_use(id);
  }

  std::string why_not_tags(const Pairs& changes, const Pairs& before) const {
    const std::string& policies = tenant_of(map_, caller_)->policies;
    size_t count = before.size();
    for (const auto& [key, value] : changes) {
      const auto old = before.find(key);
      if (value == (old == before.end() ? "" : old->second)) continue;
      if (is_system_tag(key)) return fmt::format("may not change the tag '{}' of the system", key);
      if (key == care::tag::policy && !value.empty() && !policies.empty() &&
          std::ranges::count(map::listed_words(policies), value) == 0)
        return fmt::format("may choose only among these policies: {}", policies);
      if (old == before.end() && ++count > tenant_tags_max)
        return fmt::format("may give a volume at most {} tags", tenant_tags_max);
    }
    return "";
  }

  // A second virtual machine with the label of another changes the name of that one. Only a cloud
  // that cannot choose its numbers may cause that.
  std::string why_not_join(const Pairs& changes, const Pairs& before) const {
    const Pairs& settings = pairs_of(map_, care::config_bucket);
    const auto text = settings.find(care::config_key);
    if (changes.empty() || text == settings.end()) return "";
    const auto config = care::parse_config(text->second, "config");
    if (!config.ok()) return "";
    const auto entity_with = [&](const Pairs& tags) {
      return care::entity_of({.tags = {tags.begin(), tags.end()}}, config->groups);
    };
    Pairs after = changes;
    after.insert(before.begin(), before.end());
    const std::string entity = entity_with(after);
    const care::Row row{.tags = {after.begin(), after.end()},
                        .tenant = map::owner_named(map_, caller_.tenant)};
    const std::string_view cloud = row.tag(care::tag::cloud);
    const auto cloud_before = before.find(care::tag::cloud);
    const bool keeps_cloud = cloud_before == before.end() || cloud_before->second == cloud;
    if (!care::is_machine(entity) || (entity == entity_with(before) && keeps_cloud)) return "";
    const std::string key = entity.substr(0, entity.find('='));
    bool is_reserved = false;
    for (const map::Volume* const tagged :
         volumes_tagged(map_, &context_.index(), key, after[key])) {
      const map::Volume& other = *tagged;
      if (entity_with(other.tags) != entity) continue;
      const std::string_view other_cloud = tag_of(other, care::tag::cloud);
      if (other.tenant == caller_.tenant) {
        if (other_cloud == cloud) return "";  // a further disk
        continue;
      }
      // A plan that names the label alone would select both.
      const auto plan = plan_that_selects(map_, entity, {});
      if (cloud.empty() || other_cloud.empty() || cloud == other_cloud || !plan.ok() ||
          !plan->empty())
        is_reserved = true;
    }
    if (!is_reserved) return "";
    return fmt::format("may not use {}, which is reserved: choose another value", entity);
  }

  static std::string first_of(std::initializer_list<std::string> reasons) {
    for (const std::string& why : reasons)
      if (!why.empty()) return why;
    return "";
  }

  template <class Create>
  std::string why_not_create(const Create& create) const {
    if (create.tenant != caller_.tenant) return "may create volumes only for its tenant";
    return first_of(
        {why_not_name(create.name), why_not_tags(create.tags, {}), why_not_join(create.tags, {})});
  }

  std::string why_not_update(const map::UpdateVolume& update) const {
    const auto found = map_.volumes.find(update.volume);
    if (found == map_.volumes.end()) return "";
    const map::Volume& row = found->second;
    const bool renames = update.rename && *update.rename != row.name;
    return first_of({why_not_change(row.id), renames ? why_not_name(*update.rename) : "",
                     why_not_tags(update.tags, row.tags), why_not_join(update.tags, row.tags)});
  }

  std::string why_not_restore(const map::RestoreVolume& restore) const {
    const auto row = map_.volumes.find(restore.volume);
    if (row == map_.volumes.end()) return "";
    // The deletion may have stopped a clone on its way from the template of its image.
    if (!map::is_snapshot(map_, row->first) &&
        !sees_template(map_, caller_, row->second.template_name))
      return "may not use the template of this volume: ask an administrator to restore it";
    return first_of({why_not_change(restore.volume), why_not_name(restore.name),
                     why_not_join(row->second.tags, {})});
  }

  // The name that the API gives a snapshot begins like its volume, which may lack the prefix.
  bool is_named_after_volume(const map::OpenCut::Item& item) const {
    const auto row = map_.volumes.find(item.volume);
    if (row == map_.volumes.end() || !is_made_name(item.name)) return false;
    std::string stem = shown_name(map_, row->second);
    if (stem.starts_with('~') || stem.starts_with('#')) stem.erase(0, 1);
    return item.name.substr(0, item.name.rfind('@')) == stem;
  }

  std::string why_not_cut(const map::OpenCut& cut) const {
    for (const map::OpenCut::Item& item : cut.items) {
      std::string why = first_of({why_not_use(item.volume), why_not_tags(item.tags, {}),
                                  is_named_after_volume(item) ? "" : why_not_name(item.name)});
      if (!why.empty()) return why;
    }
    return "";
  }

  const Context& context_;
  const map::Map& map_;
  const Caller& caller_;
};

std::string why_not_reassign(const map::Map& map, const Caller& caller,
                             const map::Reassignment& change, bool is_forced) {
  if (!is_held_by(map, caller, change.volume)) return "may only create volumes from an image";
  std::vector<ClientId> clients = change.read_write;
  clients.insert(clients.end(), change.read_only.begin(), change.read_only.end());
  if (caller.role == Role::host) {
    // Not even what the node has: that request could overtake the one that takes the volume away.
    if (!clients.empty() && !is_given_to(map, caller, change.volume))
      return "may not attach this volume: attach it with a token of the role volumes";
    if (change.detach_all || (is_forced && !clients.empty()))
      return "may not take a volume from other nodes";
    clients.insert(clients.end(), change.detach.begin(), change.detach.end());
  }
  for (const ClientId client : clients) {
    // Only the home of a guest knows whether the tenant may use that host.
    const ClusterId home = map::system_client(map, client).home;
    const bool is_unchecked = home != map.cluster.id && home != caller.asker &&
                              map.attachment(change.volume, client) == nullptr;
    if (is_unchecked || !may_attach_at(map, caller, client))
      return fmt::format("may not use client {}", client);
    const std::string owner = tenant_of_worker(map, client);
    const auto volume = map.volumes.find(change.volume);
    if (!owner.empty() && volume != map.volumes.end() && volume->second.tenant != owner &&
        std::ranges::count(change.detach, client) == 0)
      return fmt::format("may not use client {}, a worker that gets only its tenant's volumes",
                         client);
  }
  return "";
}

}  // namespace

Status check_call(Context& context, const Call& call) {
  const Caller& caller = context.caller();
  if (!may_call(context.map(), caller, call.rule))
    return forbid(context, why_not_by_rule(caller, call));
  if (caller.role == Role::admin || call.method != "POST") return {};
  return forbid(context, why_not_members(context, call));
}

Status check_command(Context& context, const map::Command& command) {
  using namespace map;
  const Caller& caller = context.caller();
  // Drivers export by iSCSIConfig, which also has these.
  if (caller.role < Role::operator_ &&
      command.is<NameTargets, AddTargetGroup, DeleteTargetGroup, AddPortal, DeletePortal>())
    return forbid(context, "may not change groups and portals, which needs the role operator");
  // check_reassignment() has judged these.
  if (command.is<Reassign, ReassignBeside, OfferDetach>()) return {};
  if (caller.role == Role::host) return forbid(context, "may only attach and detach");
  if (const auto* clone = command.get_if<CloneVolume>();
      clone != nullptr && clone->has_no_tenant && caller.role != Role::admin)
    return forbid(context, "may not choose a tenant, which needs the role admin");
  if (caller.is_confined()) SP_CHECK(forbid(context, TenantPermits(context).why_not(command)));
  if (caller.role != Role::admin)
    SP_CHECK(forbid(context, why_points_need_admin(context.map(), command)));
  SP_CHECK(check_locks_stay(context.core(), command));
  return check_points_stay(context.map(), context.index(), command);
}

bool may_give_name(const Context& context, const std::string& name) {
  return context.caller().tenant.empty() || TenantPermits(context).why_not_name(name).empty();
}

Status check_reassignment(Context& context, const map::ReassignBeside& wish) {
  for (const map::Reassignment& change : wish.volumes)
    SP_CHECK(forbid(context, why_not_reassign(context.map(), context.caller(), change,
                                              wish.forced.contains(change.volume))));
  return {};
}

}  // namespace sp::mgmt
