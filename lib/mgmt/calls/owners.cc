#include "mgmt/calls/owners.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/owner.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/volume_index.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

namespace {

// The recovery points of another site show which customer has the name there.
uint32_t generation_here(const map::Map& map, const std::string& name) {
  if (map.tenants.contains(name)) return map.tenants.at(name).generation;
  uint32_t generation = map::next_generation(map, name);
  const std::string key = map::owner_tag;
  for (const auto& [id, row] : map.volumes)
    if (const map::Owner owner = map::owner_from_tag(tag_of(row, key));
        owner.name == name && owner.generation <= map::tenant_generation_max)
      generation = std::max(generation, owner.generation);
  return generation;
}

struct TenantStep {
  static constexpr std::string_view step = "tenant";
  struct Answer {
    uint32_t generation = 0;
    bool exists = false;
    std::string volume{};  // one that the tenant has there
    void fields(Schema& v) {
      v("generation", generation);
      v("exists", exists);
      v("volume", volume, as::optional);
    }
  };
  std::string name{};
  void fields(Schema& v) { v("name", name); }
};

Step::Reply answer_tenant(Core& core, ClusterId, TenantStep question) {
  const map::Map& map = core.map();
  TenantStep::Answer answer{generation_here(map, question.name),
                            map.tenants.contains(question.name)};
  for (const auto& [id, row] : map.volumes) {
    if (row.tenant != question.name || map::is_in_trash(map, id)) continue;
    answer.volume = shown_name(map, row);
    break;
  }
  return encode(answer);
}

// The volume, its snapshots, and the recovery points of the volume whose place it has taken.
std::vector<VolumeId> rows_that_change_owner(const Context& context, const map::Volume& volume) {
  using By = VolumeIndex::By;
  const map::Map& map = context.map();
  std::vector<VolumeId> rows{volume.id};
  const std::string_view earlier = tag_of(volume, care::tag::id);
  const std::string own_id = global_id(map, volume.id);
  const VolumeIndex& index = context.index();
  std::set<VolumeId> candidates;
  for (const auto key : {VolumeIndex::key(By::source, std::to_string(volume.id)),
                         VolumeIndex::key(By::snapshot_tag, care::tag::volume, earlier),
                         VolumeIndex::key(By::snapshot_tag, care::tag::volume, own_id)})
    candidates.insert(index.ids(key).begin(), index.ids(key).end());
  for (const VolumeId id : candidates) {
    if (!map::is_snapshot(map, id) || !is_shown(map, id) ||
        map.volumes.at(id).tenant != volume.tenant)
      continue;
    const map::Volume& row = map.volumes.at(id);
    const std::string_view key = tag_of(row, care::tag::volume);
    if (map.lineages.at(id).source == volume.id || (!earlier.empty() && key == earlier) ||
        (key == own_id && row.tags.contains(care::tag::copy)))
      rows.push_back(id);
  }
  return rows;
}

// How a host of `tenant`, which is no host of `next`, uses the row. Empty: none does.
std::string_view use_by_tenant(const map::Map& map, VolumeId id, const map::Tenant& tenant,
                               const map::Tenant& next) {
  if (const auto row = map.exports.find(map::export_key(map, id)); row != map.exports.end()) {
    for (const uint32_t host : row->second.hosts)
      if (std::ranges::count(tenant.hosts, host) != 0 && std::ranges::count(next.hosts, host) == 0)
        return "exported";
  }
  if (next.uses_all_nodes || map::is_exported(map, id)) return "";
  for (auto at = map.attachments.lower_bound({id, 0});
       at != map.attachments.end() && at->first.first == id; ++at) {
    const NodeId node = map.service_of(at->second.client).node;
    if (std::ranges::count(tenant.nodes, node) != 0 && std::ranges::count(next.nodes, node) == 0)
      return "attached";
  }
  return "";
}

std::string_view any_use(const map::Map& map, VolumeId id) {
  if (map::is_exported(map, id)) return "exported";
  for (auto at = map.attachments.lower_bound({id, 0});
       at != map.attachments.end() && at->first.first == id; ++at)
    if (at->second.device != map::mover_device && !at->second.leaves()) return "attached";
  return "";
}

}  // namespace

Task<Result<uint32_t>> choose_generation(Context& context, std::string tenant) {
  SP_AWAIT(const auto answers, ask_all_peers(context, TenantStep{tenant}));
  uint32_t generation = generation_here(context.map(), tenant);
  for (const auto& [id, answer] : answers)
    if (answer.ok()) generation = std::max(generation, answer->generation);
  for (const auto& [id, answer] : answers) {
    if (answer.ok() && answer->exists && answer->generation != generation)
      context.note(fmt::format(
          "the tenant of this name in '{}' counts as another customer, of generation {}; see "
          "sp-tenant(8)",
          member_name(context.map(), id), answer->generation));
  }
  co_return generation;
}

Task<Status> check_unused_elsewhere(Context& context, std::string tenant) {
  SP_AWAIT(const auto answers, ask_all_peers(context, TenantStep{tenant}));
  const map::Map& map = context.map();
  for (const auto& [id, answer] : answers) {
    // The generation protects what a silent member has.
    if (!answer.ok())
      context.note(fmt::format("'{}' was not checked for its volumes", member_name(map, id)));
    else if (!answer->volume.empty() &&
             answer->generation == map::owner_named(map, tenant).generation)
      co_return Error(Code::refused,
                      fmt::format("tenant '{}' still has '{}' in member '{}'; delete it, or give "
                                  "--force to delete the tenant only here",
                                  tenant, answer->volume, member_name(map, id)));
  }
  co_return {};
}

Status check_access_ends(const Context& context, const map::Volume& volume,
                         const std::string& tenant, Safeguards& safeguards) {
  const map::Map& map = context.map();
  const auto next = map.tenants.find(tenant);
  for (const VolumeId id : rows_that_change_owner(context, volume)) {
    std::string_view use = volume.tenant.empty() ? "" : any_use(map, id), user = volume.tenant;
    // A volume without a tenant may be given to one while it is in use, but not by another tenant.
    if (volume.tenant.empty() && next != map.tenants.end() && !any_use(map, id).empty()) {
      for (auto other = map.tenants.begin(); other != map.tenants.end() && use.empty(); ++other) {
        use = use_by_tenant(map, id, other->second, next->second);
        user = other->first;
      }
    }
    if (use.empty()) continue;
    const bool may_be_kept = volume.tenant.empty() || tenant.empty() || id != volume.id;
    const Risk risk{fmt::format("'{}' is {}, so tenant '{}' could still use it",
                                shown_name(map, map.volumes.at(id)), use, user),
                    use == "exported" ? "unexport it first" : "detach it first", "--keep-access"};
    if (!may_be_kept) return Error(Code::refused, risk.what + "; " + risk.remedy);
    SP_CHECK(safeguards.check(risk));
  }
  return {};
}

StepRows owner_steps() { return {answer_tenant}; }

}  // namespace sp::mgmt
