// Nodes, services and disks: who is up. Who belongs to the cluster: apply_nodes.cc.
#include <algorithm>

#include "cluster/map/disk_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/outdated_disks.h"
#include "cluster/map/rooms.h"
#include "cluster/map/set_rules.h"
#include "cluster/map/target_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/place.h"
#include "consensus/state/targets.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::state {
namespace {

using namespace sp::map;

std::string disk_text(DiskId id) { return "disk " + std::to_string(id); }

// The active management service stays while it is up; then it is the one with the lowest id.
void choose_mgmt(Draft& draft) {
  const auto& services = draft.map().services;
  const auto& active = draft.map().cluster.active_mgmt;
  const auto is_up = [&services](ServiceId id) {
    const auto found = services.find(id);
    return found != services.end() && found->second.up;
  };
  if (active && is_up(*active)) return;
  std::optional<ServiceId> chosen;
  for (const auto& [id, service] : services)
    if (!chosen && id.kind == ServiceKind::mgmt && service.up) chosen = id;
  if (chosen != active) draft.edit_cluster().active_mgmt = chosen;
}

// Marks as down those of the disks that are up, and tells the sets.
void take_disks_down(Draft& draft, const std::set<DiskId>& disks) {
  std::set<DiskId> gone;
  for (const DiskId id : disks)
    if (const Disk* const disk = draft.find<Disk>(id); disk != nullptr && disk->up) gone.insert(id);
  for (const DiskId id : gone) draft.edit<Disk>(id).up = false;
  disks_went_down(draft, gone);
}

// Enters what the server says of a disk that it holds, and that is down until now. False: it is
// refused, and its row says why. `tested`: it may come back though it was taken out.
bool enter_disk(Draft& draft, ServiceId server, const Disk& seen, bool tested = false) {
  const Disk* known = draft.find<Disk>(seen.id);
  const bool another = known != nullptr && known->uuid != seen.uuid;
  const DiskCare* care = draft.find<DiskCare>(seen.id);
  if (!another && !tested && care != nullptr && care->trial != Trial::none) {
    Disk row = seen;
    row.server = server;
    row.up = false;
    row.failure = text_of_trial(*care);
    if (known != nullptr) row.description = known->description;
    draft.edit<Disk>(seen.id) = row;
    return false;
  }
  if (another && !SP_PLANTED_BUG(state_believes_wiped_disk)) {
    if (const std::string lost = replace_disk(draft, seen.id); !lost.empty()) {
      draft.edit<Disk>(seen.id).failure =
          "lost: it held the only complete copy of " + lost + ", and what is in " + text(server) +
          " (" + seen.device +
          ") under its id is another disk; bring the right one back, and give " +
          "that one another id";
      end_trial(draft, seen.id, false);  // nothing is there to test, and the reason has to stay
      return false;
    }
  }
  if (const auto* before = draft.find<DiskEncryption>(seen.id); another && before != nullptr) {
    DiskEncryption unknown;
    unknown.disk = seen.id;
    unknown.wanted = before->wanted;
    draft.edit<DiskEncryption>(seen.id) = unknown;
  }
  const std::string description = known != nullptr ? known->description : seen.description;
  Disk& row = draft.edit<Disk>(seen.id);
  row = seen;
  row.server = server;
  row.up = true;
  row.failure.clear();
  row.description = description;
  end_trial(draft, seen.id, another);
  return true;
}

// A copy that was moving to the lost disk gets its place in the target back. Otherwise the shorter
// target would be complete without that copy.
DiskSet with_copy_staying(const Map& map, const DiskSet& set, DiskId lost, const DiskUp& up) {
  const auto leaving = std::ranges::find_if(set.acting, [&](DiskId disk) {
    return disk != lost && std::ranges::count(set.target, disk) == 0 &&
           keeps_room(map, map.groups.at(set.id.group), lost, disk);
  });
  if (map.cluster.feature_level < level_of_healing || leaving == set.acting.end()) return set;
  std::vector<DiskId> target = set.target;
  std::ranges::replace(target, lost, *leaving);
  return retarget(set, std::move(target), up, map.groups.at(set.id.group).copies).set;
}

// Another member of the former base collects the blocks of these sets (Loss::sources).
void hand_over_kept_copies(Draft& draft, DiskId disk, const DiskUp& up) {
  for (auto& [id, loss] : std::map(draft.map().losses)) {
    if (loss.kept != disk) continue;
    std::erase_if(loss.sources, [&](DiskId one) { return draft.find<Disk>(one) == nullptr; });
    const auto kept = std::ranges::find(loss.sources, disk);
    if (loss.sources.end() - kept < 2) continue;
    loss.kept = *loss.sources.erase(kept);
    DiskSet set = *draft.find<DiskSet>(loss.set);
    set.base = set.acting = {loss.kept};
    set = accept_outdated(set, up).set;
    loss.epoch = set.epoch;
    draft.edit<DiskSet>(set.id) = set;
    draft.edit<Loss>(set.id) = loss;
  }
}

DisksBefore disks_before(const Draft& draft, const std::vector<Disk>& disks) {
  DisksBefore before;
  for (const Disk& disk : disks)
    if (const Disk* const known = draft.find<Disk>(disk.id))
      before[disk.id] = {fault_set_of(draft.map(), disk.id), known->capacity_bytes};
  return before;
}

Status check_disk(const Disk& disk) {
  if (disk.id == 0 || disk.id >= limits::disks_max)
    return Error(Code::invalid, disk_text(disk.id) + ": ids are 1 to 4095");
  return {};
}

// Clients that attached for themselves and are gone with all their attachments leave no row.
void forget_clients(Draft& draft, NodeId node) {
  std::vector<ServiceId> gone;
  for (const auto& [id, service] : draft.map().services) {
    const bool own = id.kind == ServiceKind::client && id.node == node && id.instance > 1;
    if (own && !service.up && !protocol_of(service) &&
        draft.attachments_at(client_of(id.node, id.instance)).empty())
      gone.push_back(id);
  }
  for (const ServiceId id : gone) draft.erase<Service>(id);
}

Status check_service(const Draft& draft, const Service& service) {
  const ServiceId id = service.id;
  const uint8_t instances = id.kind == ServiceKind::server   ? limits::servers_per_node_max
                            : id.kind == ServiceKind::client ? client_instance_max
                                                             : 1;
  if (id.instance == 0 || id.instance > instances)
    return Error(Code::invalid, text(id) + ": instances are 1 to " + std::to_string(instances));
  const Node* node = draft.find<Node>(id.node);
  if (node == nullptr) return no_node(id.node);
  if (id.kind == ServiceKind::client &&
      draft.find<ClientHost>(client_of(id.node, id.instance)) != nullptr)
    return Error(Code::refused, text(id) + ": a host has its client number");
  if (!node->up)
    return Error(Code::transient, text(id) + ": its node is down; its beacon registers it first");
  return {};
}

// The same start of a server registers again: it has opened or given up disks, or its beacon tells
// twice. A disk that it has reported as failed comes back by DiskReturned only.
Status update_disks(Draft& draft, const ServiceUp& command) {
  const ServiceId id = command.service.id;
  const DisksBefore before = disks_before(draft, command.disks);
  std::set<DiskId> unnamed = draft.disks_of(id), entered;
  for (const Disk& disk : command.disks) {
    unnamed.erase(disk.id);
    const Disk* row = draft.find<Disk>(disk.id);
    const bool same = row != nullptr && row->uuid == disk.uuid && row->server == id;
    if ((same && (row->up || !row->failure.empty())) || !may_stand_for(draft.map(), id, disk))
      continue;
    take_disks_down(draft, {disk.id});
    if (enter_disk(draft, id, disk)) entered.insert(disk.id);
  }
  take_disks_down(draft, unnamed);
  disks_came_up(draft, entered);
  place_moved_disks(draft, before);
  return {};
}

}  // namespace

Status check_reporter(const Draft& draft, DiskId disk, ServiceId server, uint64_t start_id) {
  const Service* service = draft.find<Service>(server);
  if (service == nullptr || !service->up || service->start_id != start_id)
    return Error(Code::stale,
                 disk_text(disk) + ": the report is of an earlier start of " + text(server));
  return {};
}

void take_disk_down(Draft& draft, DiskId id) { take_disks_down(draft, {id}); }

Status apply_one(Draft& draft, const NodeUp& command) {
  if (draft.find<Node>(command.node) == nullptr) return no_node(command.node);
  draft.edit<Node>(command.node).up = true;
  return {};
}

Status apply_one(Draft& draft, const NodeDown& command) {
  if (draft.find<Node>(command.node) == nullptr) return no_node(command.node);
  draft.edit<Node>(command.node).up = false;
  std::vector<ServiceId> gone;
  for (const auto& [id, service] : draft.map().services)
    if (id.node == command.node && service.up) gone.push_back(id);
  for (const ServiceId id : gone) draft.edit<Service>(id).up = false;
  std::set<DiskId> disks;
  for (const auto& [id, disk] : draft.map().disks)
    if (disk.server.node == command.node) disks.insert(id);
  take_disks_down(draft, disks);
  choose_mgmt(draft);
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const ServiceUp& command) {
  const ServiceId id = command.service.id;
  SP_CHECK(check_service(draft, command.service));
  if (!command.disks.empty() && id.kind != ServiceKind::server)
    return Error(Code::invalid, text(id) + " is no server and cannot hold disks");
  std::set<DiskId> held;
  for (const Disk& disk : command.disks) {
    SP_CHECK(check_disk(disk));
    if (!held.insert(disk.id).second)
      return Error(Code::invalid, text(id) + " names " + disk_text(disk.id) + " twice");
  }
  const Service* known = draft.find<Service>(id);
  if (known != nullptr && known->up && known->start_id == command.service.start_id)
    return update_disks(draft, command);
  if (known == nullptr && draft.map().services.size() >= limits::services_max)
    return Error(Code::no_space, text(id) + ": there are too many services");
  // What a target service had goes to those that hosts are still connected to.
  if (known != nullptr && protocol_of(*known)) {
    draft.edit<Service>(id).up = false;
    place_targets(draft);
  }
  if (id.kind == ServiceKind::client) {
    if (known != nullptr && known->start_id != command.service.start_id)
      ask_for_devices(draft, client_of(id.node, id.instance));
    forget_clients(draft, id.node);
  }
  Service& row = draft.edit<Service>(id);
  row = command.service;
  row.up = true;
  row.unreachable.clear();  // only NoteReach sets it
  // Whatever the disks were doing under another process is over, failures that it reported too:
  // this one opens them anew, now or later.
  std::vector<Disk> disks;
  for (const Disk& disk : command.disks) {
    if (!may_stand_for(draft.map(), id, disk))
      held.erase(disk.id);
    else
      disks.push_back(disk);
  }
  const std::set<DiskId> held_before = draft.disks_of(id);
  held.insert(held_before.begin(), held_before.end());
  take_disks_down(draft, held);
  for (const DiskId disk : held_before) {
    const DiskCare* care = draft.find<DiskCare>(disk);
    const bool is_out = care != nullptr && care->trial != Trial::none;
    if (!draft.find<Disk>(disk)->failure.empty() && !is_out) draft.edit<Disk>(disk).failure.clear();
  }
  const DisksBefore before = disks_before(draft, disks);
  std::set<DiskId> entered;
  for (const Disk& disk : disks)
    if (enter_disk(draft, id, disk)) entered.insert(disk.id);
  disks_came_up(draft, entered);
  place_moved_disks(draft, before);
  choose_mgmt(draft);
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const ServiceDown& command) {
  const Service* known = draft.find<Service>(command.service);
  if (known == nullptr) return Error(Code::not_found, text(command.service) + " is not known");
  if (!known->up || known->start_id != command.start_id) return {};
  draft.edit<Service>(command.service).up = false;
  take_disks_down(draft, draft.disks_of(command.service));
  choose_mgmt(draft);
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const DiskFailed& command) {
  const Disk* known = draft.find<Disk>(command.disk);
  if (known == nullptr) return Error(Code::not_found, disk_text(command.disk) + " is not known");
  SP_CHECK(check_reporter(draft, command.disk, known->server, command.start_id));
  take_disk_down(draft, command.disk);
  draft.edit<Disk>(command.disk).failure =
      command.why.empty() ? "retired by its server" : command.why;
  return {};
}

Status apply_one(Draft& draft, const DiskReturned& command) {
  const Disk& seen = command.disk;
  SP_CHECK(check_disk(seen));
  SP_CHECK(check_reporter(draft, seen.id, seen.server, command.start_id));
  const Disk* known = draft.find<Disk>(seen.id);
  if (known != nullptr && known->up && known->server != seen.server)
    return Error(Code::refused, disk_text(seen.id) + " is in use by " + text(known->server) +
                                    "; that one lets go of it first");
  if (!may_stand_for(draft.map(), seen.server, seen))
    return Error(Code::refused, disk_text(seen.id) + " is another one, of " + text(known->server) +
                                    "; forget that one first");
  const DiskCare* care = draft.find<DiskCare>(seen.id);
  if (known != nullptr && known->uuid == seen.uuid && care != nullptr &&
      care->trial == Trial::retired)
    return Error(Code::refused, disk_text(seen.id) + " is retired: 'sp-disk retest " +
                                    std::to_string(seen.id) + "' has it tested");
  const DisksBefore before = disks_before(draft, {seen});
  take_disk_down(draft, seen.id);
  if (!enter_disk(draft, seen.server, seen, true))
    return Error(Code::refused, disk_text(seen.id) + ": " + draft.find<Disk>(seen.id)->failure);
  disks_came_up(draft, {seen.id});
  place_moved_disks(draft, before);
  return {};
}

Status apply_one(Draft& draft, const DescribeDisk& command) {
  if (draft.find<Disk>(command.disk) == nullptr)
    return Error(Code::not_found, disk_text(command.disk) + " is not known");
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-' || c == ' ';
  };
  const std::string& given = command.description;
  if (given.size() > 30 || !std::all_of(given.begin(), given.end(), allowed))
    return Error(Code::invalid, disk_text(command.disk) +
                                    ": a description is up to 30 letters, digits, spaces and _ -");
  draft.edit<Disk>(command.disk).description = given;
  return {};
}

Status apply_one(Draft& draft, const ForgetDisk& command) {
  const DiskId id = command.disk;
  const Disk* known = draft.find<Disk>(id);
  if (known == nullptr) return Error(Code::not_found, disk_text(id) + " is not known");
  if (known->up)
    return Error(Code::refused,
                 disk_text(id) + " is up; eject it first ('sp-disk eject', DiskEject)");
  std::set<std::string> groups;
  for (const auto& [name, group] : draft.map().placement_groups)
    if (group.disks.contains(id)) groups.insert(name);
  for (const auto& [name, row] : draft.map().templates)
    for (const auto& group : placement_groups_of(row))
      if (groups.contains(group) && draft.find<PlacementGroup>(group)->disks.size() == 1)
        return Error(Code::refused, disk_text(id) + " is the only one of placement group '" +
                                        group + "', which template '" + name +
                                        "' uses; add another first");
  const DiskUp up = [&draft](DiskId disk) {
    return draft.find<Disk>(disk) != nullptr && draft.find<Disk>(disk)->up;
  };
  for (const std::string& name : groups) draft.edit<PlacementGroup>(name).disks.erase(id);
  hand_over_kept_copies(draft, id, up);
  std::vector<SetEvent> events;
  for (const auto& [set_id, set] : draft.map().sets) {
    const bool in_base = std::find(set.base.begin(), set.base.end(), id) != set.base.end();
    const bool in_target = std::find(set.target.begin(), set.target.end(), id) != set.target.end();
    if (!in_base && !in_target) continue;
    if (is_last_intact_copy(draft.map(), set, id))
      return Error(Code::refused, disk_text(id) + " has the only intact copy of " + text(set_id) +
                                      ", because the others have damaged metadata: bring the disk "
                                      "back. If it is gone permanently, use 'sp-disk forget "
                                      "--accept-loss', and then 'sp-disk accept-outdated'");
    const DiskSet staying = with_copy_staying(draft.map(), set, id, up);
    SetEvent event = forget(staying, id, up);
    if (!event.changed && (in_base || staying.target == set.target))
      return Error(Code::refused, disk_text(id) + " has the only complete copy of " + text(set_id) +
                                      "; its data would be lost: bring the disk back");
    events.push_back(std::move(event));
  }
  if (const std::string bands = bands_that_need(draft, id); !bands.empty())
    return Error(Code::refused, disk_text(id) + " has a column that " + bands +
                                    " cannot do without; coded data would "
                                    "be lost: bring the disk back");
  for (const SetEvent& event : events) draft.edit<DiskSet>(event.set.id) = event.set;
  draft.erase<DiskCare>(id);
  draft.erase<DiskEncryption>(id);
  std::set<GroupId> placed = lose_columns(draft, id);
  placed.merge(groups_placed_in(draft, groups));
  for (const GroupId group : placed) place_group(draft, group);
  draft.erase<Disk>(id);
  return {};
}

}  // namespace sp::state
