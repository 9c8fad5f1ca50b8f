// Calls that create, change and delete volumes.
#include <fmt/format.h>

#include <tuple>

#include "api/fields.h"
#include "backup/volumecare/identity.h"
#include "backup/volumecare/point.h"
#include "cluster/map/remote_export_rules.h"
#include "mgmt/calls.h"
#include "mgmt/machines.h"
#include "mgmt/moving.h"
#include "mgmt/permits.h"
#include "mgmt/policy.h"
#include "mgmt/scope.h"
#include "mgmt/settings.h"
#include "mgmt/snapshot_names.h"
#include "mgmt/space_check.h"
#include "mgmt/take_snapshots.h"
#include "mgmt/target_views.h"
#include "mgmt/trash.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr int64_t base_snapshot_kept_ms = 600'000;  // the one that VolumeCreate with baseOn takes

// What VolumeCreate asks for, whatever the volume is made of.
struct Wish {
  std::string name, parent, base_on, tenant;
  Policy policy;
  LimitsWish limits;
  std::optional<uint64_t> size;
  std::map<std::string, std::string> tags;
  bool force = false;

  Wish(Fields& fields, const Context& context)
      : policy(fields, tenant_of(context.map(), context.caller())), limits(fields) {
    tenant = fields.text("tenant").value_or(context.caller().tenant);
    if (!tenant.empty() && !context.map().tenants.contains(tenant))
      fields.missing(fmt::format("tenant '{}' does not exist", tenant.substr(0, 200)));
    name = fields.name_or_none("name", NameKind::volume).value_or("");
    parent = fields.text("parent").value_or("");
    base_on = fields.text("baseOn").value_or("");
    size = fields.size("size");
    tags = fields.tags("tags");
    force = read_force(fields);
    if (!parent.empty() && !base_on.empty()) fields.fault("parent and baseOn exclude each other");
  }
};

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

// Proposes `create`, a CreateVolume or CloneVolume, and tells what became of it. `snapshot`: the
// name of the one that was taken for it, or empty. A clone begins on the disks of its snapshot, and
// moves to the template `home` while it is in use.
template <class Create>
void make_volume(Context& context, Create create, const std::string& snapshot,
                 const std::string& home) {
  create.created_ms = context.time_ms();
  const auto self = context.shared_from_this();
  context.command(create, [self, create, snapshot, home](uint64_t) {
    const map::Map& map = self->map();
    const map::Volume* volume = created(map, create);
    if (volume == nullptr)
      return self->fail(names::timeout, "the volume was created and is gone again");
    note_missing_tenant(*self, *volume, source_of(create));
    Json json;
    json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
    json.put("globalId", global_id(map, volume->id)).put("name", shown_name(map, *volume));
    if (!snapshot.empty()) json.put("autoName", snapshot);
    std::string answer = json.end_object().take();
    if (volume->template_name == home) return self->reply(std::move(answer));
    const map::MoveVolume move{
        .volume = volume->id, .template_name = home, .started_ms = create.created_ms};
    propose_move(
        self, move, self->json()["force"].boolean_or_false(),
        [self, answer] { self->reply(answer); },
        [self, name = shown_name(map, *volume), home](const Error& error) {
          self->fail(names::timeout,
                     fmt::format("volume '{}' was created, but may not move to template '{}': {}",
                                 name, home, error.message()));
          return true;
        });
  });
}

// Of a volume that is made of `source`, which says `inherited` where the request says nothing.
std::string home_of_clone(Fields& fields, const map::Map& map, const Wish& wish,
                          const map::Volume& source, const std::string& inherited) {
  const map::Template* const wanted = wanted_template(fields, map, wish.policy, inherited);
  std::string home = wanted == nullptr ? inherited : wanted->name;
  if (!wish.policy.allows(home))
    fields.fault(fmt::format("template: the tenant may not use '{}'; name another", home));
  if (home == source.template_name) return home;
  if (!map.templates.contains(home))
    fields.missing(fmt::format("template '{}', which the tag {} of '{}' names, does not exist",
                               home, template_tag, shown_name(map, source)));
  const uint32_t needed = wish.name.empty() ? map::level_of_clouds : map::level_of_moves;
  if (map.cluster.feature_level < needed)
    fields.fault(fmt::format("template: another one than '{}' needs feature level {}",
                             source.template_name, needed));
  return home;
}

// StorPool's Cinder driver 2.4.0 names no template. It sends a class of service in the tag qc, and
// by default that class is the name of the template of the volume type.
Policy policy_of_empty(Context& context, const Wish& wish) {
  Policy policy = wish.policy;
  const Pairs& settings = pairs_of(context.map(), "sp-settings");
  const auto fallback = settings.find("default-template");
  if (!policy.empty() || context.careful() || fallback == settings.end()) return policy;
  const auto qos_class = wish.tags.find("qc");
  const bool is_template = qos_class != wish.tags.end() &&
                           context.map().templates.contains(qos_class->second) &&
                           policy.allows(qos_class->second);
  policy.template_name = is_template ? qos_class->second : fallback->second;
  return policy;
}

void create_empty(Context& context, Fields& fields, const Wish& wish) {
  map::CreateVolume create{.name = wish.name, .tags = wish.tags, .tenant = wish.tenant};
  if (const auto* row = choose_template(fields, context.map(), policy_of_empty(context, wish))) {
    create.template_name = row->name;
    create.size_bytes = wish.size.value_or(row->size_bytes);
    create.limits = wish.limits.on(row->limits);
    if (create.size_bytes == 0 && !fields.has("size"))
      fields.fault(fmt::format("size is missing, and template '{}' has none", row->name));
  }
  if (const Status status = fields.finish(); !status.ok()) return context.fail(status.error());
  make_volume(context, create, "", create.template_name);
}

// The plugin of Proxmox gives a clone all tags of its source. If the source was restored, some of
// them say which volume it replaces and which plan has brought it. The clone is another volume.
std::map<std::string, std::string> tags_of_clone(const Wish& wish, const map::Volume& source) {
  auto tags = wish.tags;
  const auto wanted = tags.find(care::tag::id);
  const auto inherited = source.tags.find(care::tag::id);
  if (wanted == tags.end() || inherited == source.tags.end() || *wanted != *inherited) return tags;
  for (const char* key :
       {care::tag::id, care::tag::born, care::tag::plan, care::tag::term, care::tag::home_cloud})
    tags.erase(key);
  return tags;
}

// A volume with the content of `source`, a snapshot, or a volume of which one will be taken.
map::CloneVolume clone_of(Fields& fields, const map::Map& map, const Wish& wish,
                          const map::Volume& source) {
  if (wish.size && *wish.size < source.size_bytes)
    fields.fault(fmt::format("size: at least that of '{}', which is {}", shown_name(map, source),
                             source.size_bytes));
  // Before, 0 in the command stood for those of the snapshot.
  const bool any_limits = map.cluster.feature_level >= map::level_of_moves;
  for (const auto& [key, wanted, is] :
       {std::tuple{"iops", wish.limits.iops, source.limits.iops},
        std::tuple{"bw", wish.limits.bandwidth, source.limits.bytes_per_second}}) {
    if (!any_limits && wanted == 0 && is != 0)
      fields.fault(
          fmt::format("{}: the volume begins with the limit of '{}', {}; give another, or "
                      "lift it afterwards (VolumeUpdate)",
                      key, shown_name(map, source), is));
  }
  return {.snapshot = source.id,
          .name = wish.name,
          .size_bytes = wish.size.value_or(0),
          .limits = wish.limits.on(source.limits),
          .tags = tags_of_clone(wish, source),
          .tenant = wish.tenant};
}

// A tenant that may not set limits gets those of the template that it chooses.
void impose_limits(const Context& context, const map::Volume& source, const std::string& home,
                   map::CloneVolume& clone) {
  const bool is_alike = source.tenant == clone.tenant && source.template_name == home;
  if (!is_alike && !may_set_limits(context.map(), context.caller()))
    clone.limits = context.map().templates.at(home).limits;
}

// A clone for another template is a copy of all that `source` holds.
void when_clone_fits(Context& context, const map::Volume& source, const std::string& home,
                     bool force, std::function<void()> then) {
  if (home == source.template_name) return then();
  check_space(context.shared_from_this(), check_of_move(source.id, 0, home, force),
              std::move(then));
}

void create_of_snapshot(Context& context, Fields& fields, const Wish& wish) {
  const auto found = context.snapshot(wish.parent);
  if (!found.ok()) return context.fail(found.error());
  map::CloneVolume clone = clone_of(fields, context.map(), wish, **found);
  const std::string home =
      home_of_clone(fields, context.map(), wish, **found, template_of_clones(**found));
  if (const Status status = fields.finish(); !status.ok()) return context.fail(status.error());
  impose_limits(context, **found, home, clone);
  when_clone_fits(
      context, **found, home, wish.force,
      [self = context.shared_from_this(), clone, home] { make_volume(*self, clone, "", home); });
}

// Of a volume as it is now. The snapshot between the two has done its work once the new volume is
// there; that it goes by itself also holds when this service does not live to see it.
void create_of_volume(Context& context, Fields& fields, const Wish& wish) {
  const map::Map& map = context.map();
  const auto found = context.volume(wish.base_on);
  if (!found.ok()) return context.fail(found.error());
  map::CloneVolume clone = clone_of(fields, map, wish, **found);
  const std::string home = home_of_clone(fields, map, wish, **found, destination_of(map, **found));
  if (const Status status = fields.finish(); !status.ok()) return context.fail(status.error());
  impose_limits(context, **found, home, clone);
  if (refuse_command(context, clone)) return;
  if (!wish.name.empty() && context.volume_names().find(map, wish.name) != nullptr)
    return context.fail(names::exists, fmt::format("volume '{}' exists already", wish.name));
  map::OpenCut open;
  open.created_ms = context.time_ms();
  const std::string name = made_name(map, context.volume_names(), **found, open.created_ms, {});
  const int64_t delete_at_s = (open.created_ms + base_snapshot_kept_ms) / 1000;
  open.items.push_back({(*found)->id, name, {}, delete_at_s});
  const auto make = [clone, name, home](Context& taken, const auto& snapshots) {
    map::CloneVolume of_snapshot = clone;
    of_snapshot.snapshot = snapshots.front();
    make_volume(taken, of_snapshot, name, home);
  };
  when_clone_fits(
      context, **found, home, wish.force,
      [self = context.shared_from_this(), open, make] { take_snapshots(*self, open, make); });
}

// What else is asked for first: the move goes on for as long as it takes.
void update_and_move(const ContextPtr& context, const map::UpdateVolume& update,
                     const std::string& template_name, bool force) {
  const auto start = [context, volume = update.volume, template_name, force](uint64_t) {
    send_to_template(context, volume, template_name, force);
  };
  if (!update.rename && !update.size_bytes && !update.limits && update.tags.empty())
    return start(0);
  // Before anything is changed. A volume that is on its way is checked when that has been ended.
  const bool unchecked = force || context->map().moves.contains(update.volume);
  check_space(context, check_of_move(update.volume, 0, template_name, unchecked),
              [context, update, start] { context->command(update, start); });
}

void volume_create(const ContextPtr& context) {
  context->in_turn([context] {
    Fields fields(context->json());
    const Wish wish(fields, *context);
    if (!wish.base_on.empty()) return create_of_volume(*context, fields, wish);
    if (!wish.parent.empty()) return create_of_snapshot(*context, fields, wish);
    create_empty(*context, fields, wish);
  });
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

void volume_update(const ContextPtr& context) {
  context->in_turn([context] {
    auto found = context->volume(context->argument(0));
    if (!found.ok()) return context->fail(found.error());
    const map::Volume& volume = **found;
    map::UpdateVolume update;
    update.volume = volume.id;
    Fields fields(context->json());
    // Drivers take the name away: it is called by its id then.
    if (!context->careful() && fields.text("rename") == "")
      update.rename = "";
    else
      update.rename = fields.name("rename", NameKind::volume);
    const std::string& bound_for =
        context->careful() ? volume.template_name : destination_of(context->map(), volume);
    const auto* const target =
        wanted_template(fields, context->map(),
                        Policy(fields, tenant_of(context->map(), context->caller())), bound_for);
    update.size_bytes = fields.size("size");
    update.shrink_ok = fields.boolean("shrinkOk").value_or(false);
    if (const auto add = fields.size("sizeAdd")) {
      if (update.size_bytes) fields.fault("size and sizeAdd exclude each other");
      update.size_bytes = volume.size_bytes + *add;
      update.shrink_ok = false;  // its writer may have made it larger before this is agreed
      if (*update.size_bytes > limits::volume_bytes_max)
        fields.fault(
            fmt::format("sizeAdd: a volume has at most {}", format_size(limits::volume_bytes_max)));
    }
    if (const LimitsWish limits(fields); !limits.empty()) update.limits = limits.on(volume.limits);
    update.tags = fields.tags("tags");
    const bool force = read_force(fields);
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    if (update.size_bytes.value_or(UINT64_MAX) < volume.size_bytes) {
      const Status status = check_may_shrink(context->map(), volume.id);
      if (!status.ok()) return context->fail(names::refused, status.error().message());
    }
    if (target != nullptr && target->name != bound_for) {
      // It would have the limits of one template on the disks of another.
      if (!may_set_limits(context->map(), context->caller()) && target->limits != volume.limits)
        return context->fail(names::forbidden,
                             fmt::format("template '{}' has other I/O limits, and the tenant may "
                                         "not set limits: clone the volume into that template",
                                         target->name));
      return update_and_move(context, update, target->name, force);
    }
    if (update.size_bytes || update.limits) return context->command_and_confirm(update);
    context->command(update, [context](uint64_t) { context->reply_ok(); });
  });
}

void volume_delete(const ContextPtr& context) {
  delete_named(context, context->volume(context->argument(0)), context->argument(0), Kind::volume);
}

}  // namespace

CallRows volume_change_calls() {
  static constexpr Call rows[] = {
      {"POST", "VolumeCreate", volume_create, "Create a volume.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "VolumeUpdate/{volume}", volume_update, "Change a volume.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "VolumeDelete/{volume}", volume_delete, "Delete a volume.",
       needs(Role::volumes, Scope::tenants)},
  };
  return rows;
}

}  // namespace sp::api
