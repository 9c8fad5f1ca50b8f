// Tenants (map/tenant.h).
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/global_id.h"
#include "cluster/map/owner.h"
#include "cluster/map/snapshot_tags.h"
#include "cluster/map/tenant_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/tenants.h"

namespace sp::state {
namespace {

using namespace sp::map;

// If one prefix began with another, two tenants could find out each other's names.
Status check_prefix(const Draft& draft, const Tenant& row) {
  if (row.prefix.empty()) return {};
  SP_CHECK(check_name("prefix of a", row.prefix, NameStyle::dotted));
  for (const auto& [name, other] : draft.map().tenants) {
    if (name == row.name || other.prefix.empty()) continue;
    if (other.prefix.starts_with(row.prefix) || row.prefix.starts_with(other.prefix))
      return Error(Code::refused, "prefix '" + row.prefix + "' overlaps with '" + other.prefix +
                                      "' of tenant '" + name + "'; choose another");
  }
  return {};
}

// A recovery point of the volume whose place this one has taken (backup/volumecare/point.h).
bool is_earlier_point(const Volume& snapshot, const Volume& volume) {
  const auto tag = [](const Volume& row, const char* key) {
    const auto at = row.tags.find(key);
    return at == row.tags.end() ? std::string_view() : std::string_view(at->second);
  };
  return volume.tags.contains("vc-id") && tag(snapshot, "vc-volume") == tag(volume, "vc-id") &&
         tag(snapshot, "vc-born") == tag(volume, "vc-born");
}

// A recovery point of the volume on a lower tier (backup/volumecare/tier_plan.h).
bool is_moved_point(const Map& map, const Volume& snapshot, const Volume& volume) {
  constexpr uint32_t level_of_tiers = 11;
  if (map.cluster.feature_level < level_of_tiers || !snapshot.tags.contains(tier_copy_tag))
    return false;
  const auto key = snapshot.tags.find("vc-volume");
  return key != snapshot.tags.end() && key->second == global_id_text(map, volume.id);
}

void take_from_other_tenants(Draft& draft, const std::vector<VolumeId>& family,
                             const std::string& owner) {
  const auto is_given = [&family](VolumeId id) { return std::ranges::count(family, id) != 0; };
  std::vector<uint32_t> tokens;
  for (const auto& [id, token] : draft.map().tokens)
    if (!token.tenant.empty() && token.tenant != owner &&
        std::ranges::any_of(token.volumes, is_given))
      tokens.push_back(id);
  for (const uint32_t id : tokens) std::erase_if(draft.edit<Token>(id).volumes, is_given);
}

bool knows_owners(const Draft& draft) {
  return draft.map().cluster.feature_level >= level_of_owners;
}

void remember_tenant(Draft& draft, const Tenant& tenant) {
  const auto& former = draft.map().former_tenants;
  if (former.size() >= former_tenants_max) {
    const auto age = [](const auto& row) { return row.second.deleted_index; };
    const std::string oldest = std::ranges::min_element(former, {}, age)->first;
    draft.erase<FormerTenant>(oldest);
  }
  FormerTenant& row = draft.edit<FormerTenant>(tenant.name);
  row = {tenant.name, std::max(row.generation, tenant.generation), draft.map().index};
}

}  // namespace

Error no_tenant(const std::string& name) {
  return {Code::not_found, "tenant '" + name + "' does not exist; 'sp-tenant list' shows them"};
}

void rename_template_of_tenants(Draft& draft, const std::string& from, const std::string& to) {
  for (const auto& [name, row] : draft.map().tenants) {
    std::vector<std::string> templates = listed_words(row.templates);
    std::ranges::replace(templates, from, to);
    draft.edit<Tenant>(name).templates = fmt::format("{}", fmt::join(templates, " "));
  }
}

void drop_node_of_tenants(Draft& draft, NodeId node) {
  for (const auto& [name, row] : draft.map().tenants)
    std::erase(draft.edit<Tenant>(name).nodes, node);
}

Status apply_one(Draft& draft, const PutTenant& command) {
  const std::string& name = command.row.name;
  SP_CHECK(check_name("tenant", name, NameStyle::dotted));
  const bool exists = draft.find<Tenant>(name) != nullptr;
  if (command.create && exists)
    return Error(Code::exists, "tenant '" + name + "' exists already; choose another name");
  if (!command.create && !exists) return no_tenant(name);
  if (!exists && draft.map().tenants.size() >= tenants_max)
    return Error(Code::no_space, "there are too many tenants; delete some");
  SP_CHECK(check_prefix(draft, command.row));
  draft.edit<Tenant>(name) = command.row;
  return {};
}

Status apply_one(Draft& draft, const DeleteTenant& command) {
  if (draft.find<Tenant>(command.name) == nullptr) return no_tenant(command.name);
  const std::string who = "tenant '" + command.name + "'";
  for (const auto& [id, volume] : draft.map().volumes) {
    if (volume.tenant != command.name) continue;
    if (!is_in_trash(draft.map(), id))
      return Error(Code::refused, who + " still has " + volume_text(draft, volume) +
                                      "; delete it, or use 'sp-tenant release'");
    // A later tenant of the same name must not restore it.
    draft.edit<Volume>(id).tenant.clear();
  }
  for (const auto& [id, token] : draft.map().tokens)
    if (token.tenant == command.name && token.revoked_ms == 0)
      return Error(Code::refused, who + " still has token '" + token.name + "'; revoke it first");
  if (knows_owners(draft)) remember_tenant(draft, *draft.find<Tenant>(command.name));
  draft.erase<Tenant>(command.name);
  return {};
}

Status apply_one(Draft& draft, const SetVolumeTenant& command) {
  const Volume* const volume = draft.find<Volume>(command.volume);
  if (volume == nullptr) return no_volume(draft, command.volume);
  if (!command.tenant.empty() && draft.find<Tenant>(command.tenant) == nullptr)
    return no_tenant(command.tenant);
  SP_CHECK(check_not_in_doubt(draft, volume_text(draft, *volume), volume->id));
  if (move_that_needs(draft.map(), volume->id) != nullptr)
    return check_not_moving(draft, volume_text(draft, *volume), volume->id);
  std::vector<VolumeId> family{volume->id};
  for (const auto& [id, lineage] : draft.map().lineages) {
    if (!lineage.frozen) continue;
    const Volume& snapshot = *draft.find<Volume>(id);
    if (lineage.source != volume->id && !is_earlier_point(snapshot, *volume) &&
        !is_moved_point(draft.map(), snapshot, *volume))
      continue;
    const Move* const move = move_that_needs(draft.map(), id);
    const bool is_temporary = move != nullptr && move->parent != id;
    if (!is_temporary && draft.find<Volume>(id)->tenant == volume->tenant) family.push_back(id);
  }
  // The hosts of the former tenant must not read what the next one writes.
  if (!volume->tenant.empty() && !command.tenant.empty() && volume->tenant != command.tenant)
    SP_CHECK(check_detached(draft, volume_text(draft, *volume), volume->id));
  const bool is_released = knows_owners(draft) && !volume->tenant.empty();
  for (const VolumeId id : family) {
    Volume& row = draft.edit<Volume>(id);
    row.tenant = command.tenant;
    if (knows_owners(draft)) row.tags.erase(owner_tag);
  }
  if (!command.tenant.empty() || is_released)
    take_from_other_tenants(draft, family, command.tenant);
  return {};
}

}  // namespace sp::state
