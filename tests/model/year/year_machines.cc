// What clouds and users do with machines. The volumes of machines are called "vm-...".
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/snapshot_tags.h"
#include "mgmt/planning/views.h"
#include "model/year/model_mover.h"
#include "model/year/year.h"
#include "tools/vcctl/verbs.h"

namespace sp::year {

namespace {

constexpr size_t machines_max = 4;
constexpr uint32_t blocks_of_small = 3;

std::string path_of(const ModelSite& site, VolumeId id) {
  return "~" + api::global_id(site.cluster.map(), id);
}

std::string json_with_tags(std::string members, const care::Tags& tags) {
  std::vector<std::string> pairs;
  for (const auto& [key, value] : tags) pairs.push_back(fmt::format(R"("{}":"{}")", key, value));
  return fmt::format(R"({{{}{}"tags":{{{}}}}})", members, members.empty() ? "" : ",",
                     fmt::join(pairs, ","));
}

std::vector<VolumeId> ids_of(const std::vector<const map::Volume*>& volumes) {
  std::vector<VolumeId> ids;
  ids.reserve(volumes.size());
  for (const map::Volume* const volume : volumes) ids.push_back(volume->id);
  return ids;
}

// Its number is not given to others, and it has no other one.
bool keeps_its_number(const map::Volume& volume) {
  const std::string_view number = api::tag_of(volume, "vmid");
  return number == plan_number || number == "huge";
}

Status update_all(ModelSite& site, const std::vector<VolumeId>& ids, const std::string& json,
                  const char* call = "VolumeUpdate/") {
  for (const VolumeId id : ids) SP_CHECK(site.cluster.post(call + path_of(site, id), json));
  return {};
}

}  // namespace

Year::Volumes Year::some_machine(const Place& place) {
  const auto machines = machines_at(*place.site);
  if (machines.empty()) return {};
  return std::next(machines.begin(), static_cast<ptrdiff_t>(random_.below(machines.size())))
      ->second;
}

// Both sites give out the same few numbers, again and again. Empty: it is in use.
std::string Year::free_number(const Place& place) {
  const bool of_plan = owner_of_plan() == &place && one_in(2);
  std::string number = of_plan ? plan_number : std::to_string(100 + random_.below(3));
  for (const Place* const member : {&place, &std::as_const(partner_of(place))}) {
    for (const auto& [machine, volumes] : machines_at(*member->site))
      if (api::tag_of(*volumes[0], "vmid") == number) return "";
  }
  return number;
}

void Year::add_volume(Place& place, MachineId machine, const care::Tags& tags, uint32_t blocks) {
  ModelCluster& cluster = place.site->cluster;
  // As Proxmox names them, so that names come again as well.
  const std::string stem = tags.contains("vmid") ? tags.at("vmid") : "lone";
  std::string name;
  for (int disk = 0; name.empty() || cluster.map().find_volume(name) != nullptr ||
                     partner_of(place).site->cluster.map().find_volume(name) != nullptr;
       ++disk)
    name = fmt::format("vm-{}-disk-{}", stem, disk);
  const std::string members =
      fmt::format(R"("name":"{}","template":"{}","size":{},"iops":{})", name, place.template_now,
                  limits::object_bytes, 100 + machine);
  const auto made = cluster.post("VolumeCreate", json_with_tags(members, tags));
  if (!made.ok()) return must(made.error(), "create");
  // With gaps, so that a stream has many small records.
  for (uint32_t n = 0; n < blocks; ++n)
    cluster.write(cluster.map().find_volume(name)->id, n + n / 7,
                  {uint64_t{machine} << 32 | ++stamp_last_});
}

void Year::write_to_all(Place& place) {
  auto machines = machines_at(*place.site);
  machines.merge(guests_at(*place.site));
  for (const auto& [machine, volumes] : machines)
    for (const map::Volume* const volume : volumes)
      place.site->cluster.write(volume->id, static_cast<uint32_t>(random_.below(blocks_of_small)),
                                {uint64_t{machine} << 32 | ++stamp_last_});
}

void Year::create(Place& place) {
  const std::string number = free_number(place);
  if (machines_at(*place.site).size() >= machines_max) return;
  care::Tags tags;
  if (!number.empty()) tags["vmid"] = number;
  if (number == plan_number) tags["app"] = "shop";
  const MachineId machine = ++machine_last_;
  for (uint64_t count = number.empty() ? 1 : 1 + random_.below(2); count > 0; --count)
    add_volume(place, machine, tags, blocks_of_small);
  note(place, "create", {}, fmt::format("vmid={}, machine {}", number, machine));
}

// It cannot fit into the room of its site.
void Year::create_huge(Place& place) {
  if (index_of(place) == 2) return create_huge(partner_of(place));
  for (const auto& [machine, volumes] : machines_at(*place.site))
    if (api::tag_of(*volumes[0], "vmid") == "huge") return remove_machine(place, volumes);
  add_volume(place, ++machine_last_, {{"vmid", "huge"}}, huge_blocks);
  note(place, "create huge", {});
}

void Year::change_disks(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty() || !volumes[0]->tags.contains("vmid")) return;
  const map::Volume& first = *volumes[0];
  if (volumes.size() > 1) {
    const std::string name = volumes.back()->name;
    note(place, "delete disk", cli::checked(place.site->cluster.post("VolumeDelete/" + name)),
         name);
    return;
  }
  care::Tags tags;
  for (const char* const key : {"vmid", "app", "vc-policy"})
    if (first.tags.contains(key)) tags[key] = first.tags.at(key);
  note(place, "add disk", {}, label_of(*place.site, first));
  add_volume(place, machine_in(place.site->cluster, first.id), tags, blocks_of_small);
}

void Year::retag(Place& place) {
  const Volumes volumes = some_machine(place);
  const std::string number = free_number(place);
  if (volumes.empty() || keeps_its_number(*volumes[0]) || number == plan_number ||
      (number.empty() && volumes.size() > 1))
    return;
  const std::string details = label_of(*place.site, *volumes[0]) + " to vmid=" + number;
  note(place, "retag",
       update_all(*place.site, ids_of(volumes), json_with_tags("", {{"vmid", number}})), details);
}

void Year::rename(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty()) return;
  const std::string name = fmt::format("vm-renamed-{}", ++name_last_);
  const std::string details = volumes[0]->name + " to " + name;
  note(place, "rename",
       update_all(*place.site, {volumes[0]->id}, fmt::format(R"({{"rename":"{}"}})", name)),
       details);
}

void Year::move(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty()) return;
  const std::string to = volumes[0]->template_name == "slow" ? place.template_now : "slow";
  const std::string details = label_of(*place.site, *volumes[0]) + " to " + to;
  note(place, "move",
       update_all(*place.site, ids_of(volumes), fmt::format(R"({{"template":"{}"}})", to),
                  "SpVolumeMove/"),
       details);
}

void Year::change_member(Place& place) {
  Place& to = partner_of(place);
  const Volumes volumes = some_machine(place);
  if (&to == &place || volumes.empty() || api::tag_of(*volumes[0], "vmid") == "huge") return;
  ModelCluster& cluster = place.site->cluster;
  const std::string label = label_of(*place.site, *volumes[0]);
  const MachineId machine = machine_in(cluster, volumes[0]->id);
  cluster.settle(true);
  std::map<VolumeId, Content> contents;
  const auto machines = machines_at(*place.site);
  for (const map::Volume* const volume : machines.at(machine))
    contents[volume->id] = cluster.content_of(volume->id);
  const VolumeId first = contents.begin()->first;
  const bool is_slow = cluster.map().volumes.at(first).template_name == "slow";
  const auto moved =
      move_to_member(cluster, to.site->cluster, first, is_slow ? "slow" : to.template_now);
  if (!note(place, "change member", cli::checked(moved), label)) {
    if (!cluster.map().departures.empty()) fail("a move has failed half-way");
    return;
  }
  for (const auto& [id, content] : contents) {
    if (!moved->contains(id) || to.site->cluster.content_of(moved->at(id)) != content)
      fail(label + " has other data after its move");
  }
  fail(oracle_.note_move(*place.site, *to.site, machine, *moved));
}

void Year::remove_machine(Place& place, const Volumes& volumes) {
  const std::string label = label_of(*place.site, *volumes[0]);
  oracle_.note_deletion(machine_in(place.site->cluster, volumes[0]->id));
  for (const VolumeId id : ids_of(volumes))
    must(cli::checked(place.site->cluster.post("VolumeDelete/" + path_of(*place.site, id))),
         "delete");
  note(place, "delete", {}, label);
}

void Year::remove(Place& place) {
  if (const Volumes volumes = some_machine(place); !volumes.empty()) remove_machine(place, volumes);
}

void Year::toggle_policy(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty()) return;
  const std::string policy = api::tag_of(*volumes[0], "vc-policy") == "no" ? "gold" : "no";
  const std::string details = label_of(*place.site, *volumes[0]) + " " + policy;
  note(place, "set policy",
       update_all(*place.site, ids_of(volumes), json_with_tags("", {{"vc-policy", policy}})),
       details);
}

void Year::hold(Place& place) {
  const std::vector<SeenPoint> points = points_at(*place.site);
  if (points.empty()) return;
  const SeenPoint& point = points[random_.below(points.size())];
  const map::Map& map = place.site->cluster.map();
  const bool is_held = map.volumes.at(point.snapshots[0]).tags.contains("sp-hold");
  const std::string site = point.received ? other_than(place).site->site + ":" : "";
  const vcctl::Values values{.entity = point.label, .point = site + point.slot};
  if (!note(place, is_held ? "release" : "hold",
            (is_held ? vcctl::release : vcctl::hold)(*place.site, values),
            point.label + " " + values.point))
    return;
  // Where machines share a slot, the living one is meant.
  for (const SeenPoint& one : points) {
    for (const VolumeId id : one.snapshots) {
      if (map.volumes.at(id).tags.contains("sp-hold"))
        oracle_.kept(*place.site).insert(id);
      else
        oracle_.kept(*place.site).erase(id);
    }
  }
}

// As 'sp-snap send | sp-snap receive' of version 0.1.0 did: with all tags.
void Year::copy_snapshot(Place& place) {
  std::vector<SeenPoint> points = points_at(*place.site);
  std::erase_if(points,
                [](const SeenPoint& one) { return one.received || one.label == "vmid=huge"; });
  if (points.empty()) return;
  ModelCluster& cluster = place.site->cluster;
  const map::Volume row =
      cluster.map().volumes.at(points[random_.below(points.size())].snapshots[0]);
  care::Tags tags = {{"sp-origin", api::identity_of(cluster.map(), row)}};
  for (const auto& [key, value] : row.tags)
    if (!key.starts_with("sp-") && key != map::template_tag) tags.emplace(key, value);
  const std::string name = fmt::format("archive-{}", ++name_last_);
  must(place.site->change(api::EncodedCall{
           "VolumeCreate", true, fmt::format(R"({{"name":"landing","parent":"{}"}})", row.name)}),
       "copy");
  must(place.site->change(
           api::EncodedCall{"VolumeSnapshot/landing", true,
                            json_with_tags(fmt::format(R"("name":"{}")", name), tags)}),
       "copy");
  must(place.site->change(api::EncodedCall{"VolumeDelete/landing", true, R"({"now":true})"}),
       "copy");
  if (!wrong_.empty()) return;
  oracle_.kept(*place.site).insert(cluster.map().find_volume(name)->id);
  note(place, "copy", {}, row.name);
}

void Year::back_up(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty() || api::tag_of(*volumes[0], "vmid") == "huge") return;
  const std::string json = fmt::format(R"({{"volume":"{}","location":"{}"}})", volumes[0]->name,
                                       other_than(place).site->site);
  note(place, "backup", cli::checked(place.site->cluster.post("VolumeBackup", json)), json);
}

void Year::restore(Place& place) {
  const std::string label =
      "vmid=" + (one_in(3) ? std::string(plan_number) : std::to_string(100 + random_.below(3)));
  ModelCluster& cluster = place.site->cluster;
  const VolumeId before = cluster.map().cluster.volume_last;
  const Status cloned = vcctl::clone(*place.site, {.entity = label, .point = "latest"});
  note(place, "restore", cloned, label);
  std::vector<VolumeId> clones;
  for (const auto& [id, row] : cluster.map().volumes)
    if (id > before) clones.push_back(id);
  fail(oracle_.check_latest(*place.site, label,
                            cloned.ok() ? Result<std::vector<VolumeId>>(clones) : cloned.error()));
  for (const VolumeId id : clones)
    must(place.site->change(api::VolumeDelete{path_of(*place.site, id), true}), "delete a clone");
}

// To any point that has the name of the machine, or is of it.
void Year::revert(Place& place) {
  const Volumes volumes = some_machine(place);
  if (volumes.empty()) return;
  const std::string label = label_of(*place.site, *volumes[0]);
  const MachineId machine = machine_in(place.site->cluster, volumes[0]->id);
  std::vector<SeenPoint> points = points_at(*place.site);
  std::erase_if(points,
                [&](const SeenPoint& one) { return one.machine != machine && one.label != label; });
  if (points.empty()) return;
  const std::string slot = one_in(3) ? "latest" : points[random_.below(points.size())].slot;
  note(place, "revert", vcctl::revert(*place.site, {.entity = label, .point = slot, .yes = true}),
       label + " " + slot);
  for (const auto& [owner, own] : machines_at(*place.site))
    for (const map::Volume* const volume : own)
      if (owner != machine && label_of(*place.site, *volume) == label)
        fail(fmt::format("{} was machine {}, and has data of {} after a revert", label, machine,
                         owner));
}

}  // namespace sp::year
