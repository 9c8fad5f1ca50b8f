// Calls that create, change and delete volumes.
#include <fmt/format.h>

#include <tuple>

#include "api/calls/volumes.h"
#include "backup/stream/catalogue.h"
#include "backup/volumecare/identity.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/limit_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/snapshot_tags.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/machine_checks.h"
#include "mgmt/calls/volume_limits.h"
#include "mgmt/planning/policy.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/moving.h"
#include "mgmt/requests/permits.h"
#include "mgmt/requests/space_check.h"
#include "mgmt/requests/take_snapshots.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr int64_t base_snapshot_kept_ms = 600'000;  // the one that VolumeCreate with baseOn takes
constexpr uint32_t level_of_free_clones = 12;       // of CloneVolume::passes_quota

const map::Tenant* calling_tenant(const Context& context) {
  return tenant_of(context.map(), context.caller());
}

VolumeId source_of(const map::CreateVolume&) { return 0; }
VolumeId source_of(const map::CloneVolume& clone) { return clone.snapshot; }

// The volume that `create` has made: the newest of its kind.
template <class Create>
const map::Volume* created(const map::Map& map, const Create& create) {
  for (auto at = map.volumes.rbegin(); at != map.volumes.rend(); ++at) {
    const map::Volume& volume = at->second;
    const auto lineage = map.lineages.find(volume.id);
    const VolumeId source = lineage == map.lineages.end() ? 0 : lineage->second.source;
    if (volume.name == create.name && source == source_of(create) &&
        (create.tenant.empty() || volume.tenant == create.tenant) &&
        !map::is_snapshot(map, volume.id) &&
        (!create.name.empty() || volume.created_ms == create.created_ms))
      return &volume;
  }
  return nullptr;
}

// Proposes a CreateVolume or CloneVolume. The row is valid until the caller's next wait.
template <class Create>
Task<Result<const map::Volume*>> propose_volume(Context& context, Create create) {
  create.created_ms = context.time_ms();
  map::erase_gates(create.tags);
  // A clone gets the tenant of its snapshot. A request may also say that it wants no tenant.
  const auto source = context.map().volumes.find(source_of(create));
  if (create.tenant.empty() && context.json()["tenant"].is_null() &&
      (source == context.map().volumes.end() || source->second.tenant.empty())) {
    if (const std::string owner = owner_by_machine(context, 0, create.tags); !owner.empty())
      create.tags.try_emplace(map::owner_tag, owner);
  }
  SP_AWAIT_CHECK(context.propose(create));
  const map::Volume* const volume = created(context.map(), create);
  if (volume == nullptr)
    co_return Error(Code::timed_out, "the volume was created and is gone again");
  note_missing_tenant(context, *volume, source_of(create));
  co_return volume;
}

VolumeCreated answer_created(const map::Map& map, const map::Volume& volume) {
  return {{map.index}, global_id(map, volume.id), shown_name(map, volume)};
}

// The template in which a clone of `source` ends up.
std::string home_of_clone(Context& context, const VolumeCreate& request, const map::Volume& source,
                          Fields& faults) {
  const map::Map& map = context.map();
  const std::string inherited =
      request.base_on.empty() ? template_of_clones(source) : destination_of(map, source);
  std::string home =
      wanted_template(faults, map, request.placement, calling_tenant(context), inherited);
  if (!is_template_allowed(calling_tenant(context), home))
    faults.fault(fmt::format("template: the tenant may not use '{}'; name another", home));
  if (home == source.template_name) return home;
  if (!map.templates.contains(home))
    faults.missing(
        fmt::format("template '{}', which the tag {} of '{}' names, does not exist; name another",
                    home, map::template_tag, shown_name(map, source)));
  return home;
}

// StorPool's Cinder driver 2.4.0 names no template. It sends a class of service in the tag qc, and
// by default that class is the name of the template of the volume type.
TemplateChoice placement_of_empty(Context& context, const VolumeCreate& request) {
  const Pairs& settings = pairs_of(context.map(), settings_bucket);
  const auto fallback = settings.find(map::default_template_key);
  if (!request.placement.empty() || context.careful() || fallback == settings.end())
    return request.placement;
  const map::Template* const row = map::class_of(context.map(), request.tags);
  const bool is_allowed = row != nullptr && is_template_allowed(calling_tenant(context), row->name);
  return {.template_name = is_allowed ? row->name : fallback->second};
}

Reply create_empty(Context& context, VolumeCreate request, Fields& faults) {
  map::CreateVolume create{.name = request.name, .tags = request.tags, .tenant = *request.tenant};
  const TemplateChoice placement = placement_of_empty(context, request);
  if (const auto* row =
          choose_template(faults, context.map(), placement, calling_tenant(context))) {
    create.template_name = row->name;
    create.size_bytes = request.size.value_or(row->size_bytes);
    create.limits = request.limits.on(row->limits);
    if (context.careful()) check_guarantee(faults, request.limits, create.limits);
    if (create.size_bytes == 0 && !faults.has("size"))
      faults.fault(fmt::format("size is missing, and template '{}' has none", row->name));
  }
  SP_CO_CHECK(faults.finish());
  SP_CO_CHECK(
      settle_new_limits(context, request.limits, create.template_name, create.tags, create.limits));
  SP_AWAIT(const map::Volume* const volume, propose_volume(context, create));
  co_return encode(answer_created(context.map(), *volume));
}

// The plugin of Proxmox gives a clone all tags of its source. If the source was restored, some of
// them say which volume it replaces and which plan has brought it. The clone is another volume.
Schema::Tags tags_of_clone(Schema::Tags tags, const map::Volume& source) {
  const auto wanted = tags.find(care::tag::id);
  // The clone may be of another virtual machine, and so of another owner. A restore means the tag.
  if (const auto owner = tags.find(map::owner_tag); wanted == tags.end() && owner != tags.end() &&
                                                    !source.tags.contains(care::tag::slot) &&
                                                    owner->second == tag_of(source, map::owner_tag))
    tags.erase(owner);
  const auto inherited = source.tags.find(care::tag::id);
  if (wanted == tags.end() || inherited == source.tags.end() || *wanted != *inherited) return tags;
  for (const char* key :
       {care::tag::id, care::tag::born, care::tag::plan, care::tag::term, care::tag::home_cloud})
    tags.erase(key);
  return tags;
}

// The limits of a snapshot are those of the moment at which it was taken. They count only where
// the template says nothing, or for a restored volume, which takes the place of the original.
const map::Limits& limits_of_clone(const map::Map& map, const map::Volume& source,
                                   const std::string& home, const Schema::Tags& tags) {
  const auto row = map.templates.find(home);
  if (row == map.templates.end() || tags.contains(care::tag::id)) return source.limits;
  const bool is_silent = row->second.limits == map::Limits{} &&
                         (home == source.template_name || home == template_of_clones(source));
  return is_silent ? source.limits : row->second.limits;
}

// A volume with the content of `source`, a snapshot, or a volume of which one will be taken.
map::CloneVolume clone_of(Fields& faults, const map::Map& map, const VolumeCreate& request,
                          const map::Volume& source, const std::string& home) {
  if (request.size && *request.size < source.size_bytes)
    faults.fault(fmt::format("size: at least that of '{}', which is {}", shown_name(map, source),
                             source.size_bytes));
  const Schema::Tags tags = tags_of_clone(request.tags, source);
  return {.snapshot = source.id,
          .name = request.name,
          .size_bytes = request.size.value_or(0),
          .limits = request.limits.on(limits_of_clone(map, source, home, tags)),
          .tags = tags,
          .tenant = *request.tenant};
}

// A tenant that may not set limits gets those of the template that it chooses.
void impose_limits(const Context& context, const map::Volume& source, const std::string& home,
                   map::CloneVolume& clone) {
  const bool is_alike = source.tenant == clone.tenant && source.template_name == home;
  if (!is_alike && !may_set_limits(context.map(), context.caller()))
    clone.limits = context.map().templates.at(home).limits;
}

// An administrator can always look into a recovery point. A volume that takes the place of the
// original is there to stay, so it needs the quota.
bool may_pass_quota(const Context& context, const map::Volume& source,
                    const map::CloneVolume& clone) {
  return context.caller().role == Role::admin && source.tags.contains(care::tag::slot) &&
         map::is_snapshot(context.map(), source.id) && !clone.tags.contains(care::tag::id) &&
         context.map().cluster.feature_level >= level_of_free_clones;
}

// If this fails, the date of the snapshot deletes it.
Task<> drop_base(Context& context, VolumeId snapshot) {
  const map::Command deletion = map::DeleteVolume{snapshot};
  return io::best_effort(context.try_propose(deletion));
}

// A clone begins on the disks of its snapshot, and moves to its own template while it is in use.
Reply create_clone(Context& context, VolumeCreate request, Fields& faults) {
  const bool is_of_volume = !request.base_on.empty();
  SP_CO_TRY(const map::Volume* const source,
            is_of_volume ? context.volume(request.base_on) : context.snapshot(request.parent));
  const std::string home = home_of_clone(context, request, *source, faults);
  map::CloneVolume clone = clone_of(faults, context.map(), request, *source, home);
  // A restore asks for the limits of its point, whatever they were.
  if (context.careful() && !source->tags.contains(care::tag::limits))
    check_guarantee(faults, request.limits, clone.limits);
  SP_CO_CHECK(faults.finish());
  impose_limits(context, *source, home, clone);
  SP_CO_CHECK(settle_new_limits(context, request.limits, home, clone.tags, clone.limits));
  clone.has_no_tenant =
      clone.tenant.empty() && !source->tenant.empty() && !context.json()["tenant"].is_null();
  clone.passes_quota = may_pass_quota(context, *source, clone);
  map::OpenCut base{.created_ms = context.time_ms()};
  if (is_of_volume) {
    SP_CO_CHECK(check_command(context, clone));
    if (!clone.name.empty() && context.volume_names().find(context.map(), clone.name) != nullptr)
      co_return Error(Code::exists, fmt::format("volume '{}' exists already", clone.name));
    // This snapshot is of no use once the clone exists. Its date deletes it, also if this service
    // does not live to see that.
    const int64_t delete_at_s = (base.created_ms + base_snapshot_kept_ms) / 1000;
    add_to_cut(context, base, {.volume = source->id, .delete_at_s = delete_at_s});
  }

  // A clone for another template is a copy of all that the source holds.
  if (home != source->template_name)
    SP_AWAIT_CHECK(check_space(context, check_of_move(source->id, 0, home, request.force)));
  if (is_of_volume) {
    SP_AWAIT(const auto taken, take_snapshots(context, base));
    clone.snapshot = taken.front();
  }
  SP_AWAIT_VALUE(const auto made, propose_volume(context, clone));
  if (!made.ok() && is_of_volume && made.error().code() != Code::timed_out)
    SP_AWAIT_DONE(drop_base(context, clone.snapshot));
  SP_CO_TRY(const map::Volume* const volume, made);
  VolumeCreated answer = answer_created(context.map(), *volume);
  if (is_of_volume) answer.auto_name = base.items[0].name;
  if (clone.passes_quota && !volume->tenant.empty() &&
      !map::check_quota_for(context.map(), volume->tenant, {}).ok())
    context.note(fmt::format("tenant '{}' is above its quota, and cannot grow until it is below",
                             volume->tenant));
  if (volume->template_name == home) co_return encode(answer);

  const map::MoveVolume move{
      .volume = volume->id, .template_name = home, .started_ms = volume->created_ms};
  SP_AWAIT(const Context::Proposed begun, try_propose_move(context, move, request.force));
  if (!begun.refusal) co_return encode(answer);
  co_return Error(Code::timed_out,
                  fmt::format("volume '{}' was created, but may not move to template '{}': {}",
                              answer.name, home, begun.refusal->message()));
}

Reply volume_create(Context& context, VolumeCreate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  if (!request.tenant) request.tenant = context.caller().tenant;
  if (!request.tenant->empty() && !context.map().tenants.contains(*request.tenant))
    faults.missing(fmt::format("tenant '{}' does not exist", request.tenant->substr(0, 200)));
  if (request.parent.empty() && request.base_on.empty())
    SP_AWAIT_RETURN(create_empty(context, std::move(request), faults));
  SP_AWAIT_RETURN(create_clone(context, std::move(request), faults));
}

// A volume that was copied by a move or a rebase does not record its snapshot. It only cannot be
// older than that. The snapshot that "baseOn" takes is deleted after some minutes.
Status compare_origin(Context& context, const VolumeCreate& request, const map::Volume& row,
                      Differences& differences) {
  if (request.parent.empty() && request.base_on.empty()) return {};
  const map::Map& map = context.map();
  SP_TRY(const map::Volume* const wanted, request.parent.empty()
                                              ? context.volume(request.base_on)
                                              : context.snapshot(request.parent));
  const auto source_in_map = [&map](VolumeId id) {
    return map.lineages.contains(id) ? map.lineages.at(id).source : 0;
  };
  const VolumeId snapshot = source_in_map(row.id);
  const VolumeId origin = request.parent.empty() ? source_in_map(snapshot) : snapshot;
  if (origin == wanted->id) return {};
  if (origin == 0 && row.root != row.id && row.created_ms >= wanted->created_ms)
    context.note("the cluster does not record any more from what the volume was cloned");
  else
    differences.add_sentence(fmt::format("it is no clone of '{}'", shown_name(map, *wanted)));
  return {};
}

// A clone may still be on its way to its template.
Reply existing_volume(Context& context, VolumeCreate request, Fields& faults) {
  const map::Map& map = context.map();
  const auto found = context.volume(request.name);
  if (request.name.empty() || !found.ok()) return nothing_exists;
  const map::Volume& row = **found;
  const std::string& home = destination_of(map, row);
  Differences differences;
  differences.add("template", home,
                  wanted_template(faults, map, request.placement, calling_tenant(context), home));
  SP_CHECK(faults.finish());
  SP_CHECK(compare_origin(context, request, row, differences));
  differences.add("tenant", row.tenant, request.tenant.value_or(row.tenant));
  for (const auto& [key, value] : request.tags)
    differences.add("tags." + key, tag_of(row, key), value);
  map::Volume asked = row;
  asked.size_bytes = request.size.value_or(row.size_bytes);
  asked.limits = request.limits.on(row.limits);
  differences.add_rows(row, asked, [](Json& json, const map::Volume& one) {
    put_limits(json.begin_object(), one.limits);
    json.put_number("size", one.size_bytes).end_object();
  });
  return differences.verdict(fmt::format("volume '{}'", row.name),
                             encode(answer_created(map, row)));
}

// Another request has deleted or frozen the volume, or has sent it to the same template.
bool needs_no_move(const map::Map& map, VolumeId id, const std::string& target) {
  return !map.volumes.contains(id) || map::is_in_trash(map, id) || map::is_snapshot(map, id) ||
         destination_of(map, map.volumes.at(id)) == target;
}

// The update comes first, because the move goes on for as long as it takes. But a move that is
// going to be refused comes first, so that nothing changes.
Reply update_and_move(Context& context, map::UpdateVolume update, std::string target, bool force) {
  const VolumeId id = update.volume;
  if (!update.rename && !update.size_bytes && !update.limits && !update.temporary &&
      update.tags.empty())
    SP_AWAIT_RETURN(send_to_template(context, id, target, force));
  const bool moves = context.map().moves.contains(id);
  if (context.careful() && (moves || map::departure_of(context.map(), id) != nullptr)) {
    SP_AWAIT_CHECK(send_to_template(context, id, target, force));
    SP_AWAIT_RETURN(context.commit(update));
  }
  // A volume that is on its way is checked when that has been ended.
  SP_AWAIT_CHECK(check_space(context, check_of_move(id, 0, target, force || moves)));
  SP_AWAIT_CHECK(context.propose(update));
  SP_AWAIT_VALUE(auto answer, send_to_template(context, id, target, force));
  if (answer.ok() || answer.error().code() == Code::timed_out) co_return answer;
  if (needs_no_move(context.map(), id, target)) co_return context.ok();
  co_return Error(Code::timed_out,
                  "the volume was changed, but does not move: " + answer.error().message());
}

// Of another member, only the service tells a share from an export.
Status check_may_shrink(const map::Map& map, VolumeId volume) {
  const auto mark = map.export_marks.find(volume);
  const bool is_foreign = mark != map.export_marks.end() && mark->second.exporter != map.cluster.id;
  if (is_foreign && mark->second.service == 0)
    return Error(Code::refused,
                 "another member may share the volume over NFS, and shrinking would destroy its "
                 "file system: start the target services there, or end the export");
  if (map.shares.contains(map::export_key(map, volume)) ||
      (is_foreign && protocol_at(mark->second.service) == map::Protocol::nfs))
    return Error(Code::refused,
                 "the volume is shared over NFS, and shrinking would destroy its file system: copy "
                 "the files to a smaller share");
  return {};
}

// The token of an unfinished volume counts as proof of its content. A receiver sets the size before
// it attaches the volume.
Status check_token_stays_true(const map::Map& map, const map::Volume& volume,
                              const map::UpdateVolume& update) {
  const auto token = replicate::Token::parse(tag_of(volume, map::token_tag));
  if (!token.ok()) {
    const auto given = update.tags.find(map::token_tag);
    if (given == update.tags.end() || !replicate::Token::parse(given->second).ok()) return {};
    return Error(Code::refused,
                 "the volume may have changed while it had no tag sp-receive, so a transfer cannot "
                 "continue in it: delete the volume, and begin again");
  }
  if (!map::is_being_received(volume)) {
    if (!update.rename || !update.rename->ends_with(map::landing_ending)) return {};
    return Error(Code::refused,
                 "the volume may have changed since a transfer has filled it, so the transfer "
                 "cannot continue in it: choose another name");
  }
  const bool resizes = update.size_bytes.value_or(volume.size_bytes) != volume.size_bytes;
  const map::Attachment* const user = user_of(map, volume.id);
  const bool has_begun =
      token->offset != 0 || (user != nullptr && user->rights == map::Rights::read_write);
  return resizes && has_begun ? check_not_being_received(volume) : Status();
}

Reply volume_update(Context& context, VolumeUpdate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  const map::Map& map = context.map();
  SP_CO_TRY(const map::Volume* const volume, context.volume(request.volume));
  const std::string bound_for =
      context.careful() ? volume->template_name : destination_of(map, *volume);
  const std::string target =
      wanted_template(faults, map, request.placement, calling_tenant(context), bound_for);
  map::UpdateVolume update{.volume = volume->id, .rename = request.rename, .tags = request.tags};
  update.size_bytes = request.size;
  update.shrink_ok = request.shrink_ok;
  if (request.size_add) {
    update.size_bytes = volume->size_bytes + *request.size_add;
    update.shrink_ok = false;  // its writer may have made it larger before this is agreed
    if (*update.size_bytes > limits::volume_bytes_max)
      faults.fault(
          fmt::format("sizeAdd: a volume has at most {}", format_size(limits::volume_bytes_max)));
  }
  SP_CO_CHECK(faults.finish());
  SP_CO_CHECK(settle_limits(context, request, *volume, target, update));
  if (context.careful() && update.limits) check_guarantee(faults, request.limits, *update.limits);
  SP_CO_CHECK(faults.finish());
  SP_CO_CHECK(check_token_stays_true(map, *volume, update));
  follow_owner_of_machine(context, update);
  if (update.size_bytes.value_or(UINT64_MAX) < volume->size_bytes)
    SP_CO_CHECK(check_may_shrink(map, volume->id));
  if (target != bound_for) {
    // It would have the limits of one template on the disks of another.
    if (!may_set_limits(map, context.caller()) && map.templates.at(target).limits != volume->limits)
      co_return error_named(names::forbidden,
                            fmt::format("template '{}' has other I/O limits, and the tenant may "
                                        "not set limits: clone the volume into that template",
                                        target));
    SP_AWAIT_RETURN(update_and_move(context, update, target, request.force));
  }
  // The other site of a plan takes the answer for the end of all writes.
  const bool closes_gate =
      map::gate_of(map.cluster, {.id = volume->id, .tags = update.tags}).gate == map::Gate::closed;
  if (update.size_bytes || update.limits || update.temporary || closes_gate)
    SP_AWAIT_RETURN(context.commit_and_confirm(update));
  SP_AWAIT_RETURN(context.commit(update));
}

}  // namespace

CallRows volume_change_calls() {
  return {Call(volume_create).or_existing(existing_volume), volume_update};
}

}  // namespace sp::mgmt
