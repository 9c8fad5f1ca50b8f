// Tenants (map/tenant.h).
#include "consensus/state/apply.h"

namespace sp::state {
namespace {

using namespace sp::map;

Error no_tenant(const std::string& name) {
  return {Code::not_found, "tenant '" + name + "' does not exist; 'sp-tenant list' shows them"};
}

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

}  // namespace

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
  draft.erase<Tenant>(command.name);
  return {};
}

Status apply_one(Draft& draft, const SetVolumeTenant& command) {
  const Volume* const volume = draft.find<Volume>(command.volume);
  if (volume == nullptr) return no_volume(draft, command.volume);
  if (!command.tenant.empty() && draft.find<Tenant>(command.tenant) == nullptr)
    return no_tenant(command.tenant);
  if (move_that_needs(draft.map(), volume->id) != nullptr)
    return check_not_moving(draft, volume_text(draft, *volume), volume->id);
  const std::string before = std::exchange(draft.edit<Volume>(volume->id).tenant, command.tenant);
  for (const auto& [id, lineage] : draft.map().lineages) {
    if (!lineage.frozen || lineage.source != command.volume) continue;
    if (draft.find<Volume>(id)->tenant == before) draft.edit<Volume>(id).tenant = command.tenant;
  }
  return {};
}

}  // namespace sp::state
