// What the administrator of a simulated cluster does about damage that is for good.
#include <algorithm>

#include "sim/actor/planned_work.h"
#include "sim/fault/cluster_faults.h"

namespace sp::sim {

using std::chrono::milliseconds;

namespace {
constexpr uint32_t looks_before_replaced = 15;
constexpr uint32_t looks_before_given_up = 200;
constexpr auto retire_interval = milliseconds(500);
// A registration that was under way when a disk was taken out has ended by then.
constexpr auto registrations_end = std::chrono::seconds(3);
}  // namespace

void ClusterFaults::put_empty_disk(const Slot& slot, DiskId id) {
  auto& disks = cluster_.world.disks();
  Cluster::Node& node = *slot.node;
  const std::string path = slot.path();
  cluster_.end_server(node, Death::power);
  ++node.server->held;
  doubted_.erase(slot.disk());
  kept_.erase(slot.disk());
  rotten_logs_.erase(slot.disk());
  missed_.erase(slot.disk());
  without_journal_.erase(slot.disk());
  if (dead_.erase(slot.disk()) > 0) {
    disks.remove(path);
    const Status added = disks.add(path, cluster_.setup.disk_bytes);
    SP_ASSERT(added.ok());
  } else {
    // It may be dead by what is beyond all promises, or be about to stop in the middle of an I/O.
    disks.set_dead(path, false);
    disks.crash(path);
    disks.wipe(path);
    disks.set_options(path, cluster_.setup.world.disk);  // a full one cannot be formatted
  }
  const bool same = slot.disk() == id;
  node.server->disks[slot.position] = id;
  cluster_.format_disk(path, id, [this, &node, id, same](uint64_t uuid) {
    if (same) atlas_.replace(id, uuid);
    release(node);
  });
}

void ClusterFaults::release(Cluster::Node& node) {
  if (--node.server->held == 0) cluster_.start_server(node);
}

void ClusterFaults::replace_dead(DiskId disk) {
  const auto slot = slot_of(disk);
  const auto dead = dead_.find(disk);
  if (!slot || dead == dead_.end() || slot->node->server->held > 0) return;
  if (!dead->second) return put_empty_disk(*slot, disk);
  const DiskId id = ++disk_last_;
  for (auto& [old_id, new_id] : retired_) {
    if (new_id == disk) new_id = id;
  }
  retired_[disk] = id;
  put_empty_disk(*slot, id);
}

bool ClusterFaults::is_inside(DiskId disk) const {
  return std::any_of(cluster_.nodes.begin(), cluster_.nodes.end(), [disk](const auto& node) {
    if (!node.belongs || !node.server) return false;
    const auto& disks = node.server->disks;
    return std::find(disks.begin(), disks.end(), disk) != disks.end();
  });
}

// Null: nobody alive knows the newest one, or the last time was less than `pause` ago.
const map::Map* ClusterFaults::map_to_act_on(io::Instant& last, io::Duration pause) {
  const map::Map* const map = cluster_.newest_map();
  const io::Instant now = cluster_.world.now();
  if (map == nullptr || map->index < cluster_.newest_index() || now - last < pause) return nullptr;
  last = now;
  return map;
}

// The new disk joins the placement, then the old id is forgotten.
void ClusterFaults::retire_old_ids() {
  if (retired_.empty()) return;
  const map::Map* const map = map_to_act_on(retired_at_, retire_interval);
  if (map == nullptr) return;
  for (const auto& [old_id, new_id] : retired_) {
    // A registration that was on its way when it died may bring it back.
    if (map->disks.count(old_id) == 0) continue;
    if (outside_ == old_id) outside_ = 0;
    // The new one may have left with a node meanwhile.
    const bool there = map->disks.count(new_id) != 0;
    if (!there && is_inside(new_id)) continue;
    const auto group = map->placement_groups.find("all");
    if (there && group != map->placement_groups.end() && group->second.disks.count(new_id) == 0)
      cluster_.administrate(Management::post("PlacementGroupUpdate/all",
                                             R"({"addDisks":[)" + std::to_string(new_id) + "]}"));
    else
      cluster_.administrate(Management::post("DiskForget/" + std::to_string(old_id)));
  }
}

// Servers pause between their own tests for longer than a run lasts. Like an alarm, this calls the
// adviser only while a disk or a journal is out of use.
void ClusterFaults::follow_advice() {
  const map::Map* const map = map_to_act_on(advised_at_, retire_interval);
  if (map == nullptr) return;
  const auto is_out = [](const auto& row) { return row.second.trial != map::Trial::none; };
  if (std::ranges::none_of(map->disk_care, is_out) && !has_troubled_journal()) return;
  adviser_.passed_over.clear();
  if (running_) adviser_.passed_over.insert("DISK-TESTED");
  adviser_.tend();
}

// What servers advise of disks that the cluster does not take in. A disk that came in the place of
// one that had just moved gets its number once that one is forgotten. One that was filled in the
// last second before a rebuild is known to nobody, and is made anew.
void ClusterFaults::follow_refusals() {
  const map::Map* const map = map_to_act_on(followed_at_, retire_interval);
  if (map == nullptr) return;
  for (auto& node : cluster_.nodes) {
    if (!node.belongs || !node.server || !node.server->server) continue;
    const auto& disks = node.server->disks;
    if (std::ranges::all_of(disks, [map](DiskId disk) { return map->disk_serves(disk); })) continue;
    for (const wire::Stranger& stranger : node.server->server->make_report().news.strangers) {
      const auto slot = slot_of(stranger.disk);
      const auto row = map->disks.find(stranger.disk);
      if (!slot || slot->node != &node || shelf_.contains(stranger.disk)) continue;
      // With the same uuid it is the disk itself, which has moved: its server has an old map.
      if (stranger.kind == wire::StrangerKind::twice && row != map->disks.end() &&
          row->second.uuid != stranger.uuid && !row->second.up &&
          row->second.server.node != node.id)
        superseded_[stranger.disk] = row->second.uuid;
      if (stranger.kind != wire::StrangerKind::unknown) continue;
      atlas_.lose(stranger.disk);
      put_empty_disk(*slot, stranger.disk);
      break;
    }
  }
  std::erase_if(superseded_, [&](const auto& entry) {
    const auto row = map->disks.find(entry.first);
    const bool gone = row == map->disks.end() || row->second.uuid != entry.second;
    if (gone)
      new_.insert(entry.first);
    else
      cluster_.administrate(Management::post("DiskForget/" + std::to_string(entry.first)));
    return gone;
  });
}

bool ClusterFaults::replace_a_doubted_disk() {
  for (auto& node : cluster_.nodes) {
    for (size_t i = 0; node.belongs && node.server && i < node.server->disks.size(); ++i) {
      const Slot slot{&node, i};
      if (!atlas_.is_lost(slot.disk()) || !doubted_.contains(slot.disk())) continue;
      put_empty_disk(slot, slot.disk());
      return true;
    }
  }
  return false;
}

// The disk that stands in for another: not when what it holds by now is needed.
bool ClusterFaults::may_go_again(DiskId disk, const Shelved& right) const {
  const auto& rows = cluster_.newest_map()->disks;
  const auto row = rows.find(disk);
  const bool taken_in = row != rows.end() && row->second.uuid != right.uuid;
  return !taken_in || atlas_.may_lose(disk);
}

void ClusterFaults::bring_right_disk_back(DiskId disk) {
  const auto slot = slot_of(disk);
  const auto shelved = shelf_.find(disk);
  if (shelved == shelf_.end()) return;
  SP_ASSERT(slot.has_value());
  Cluster::Node& node = *slot->node;
  if (node.server->held > 0 || !observe() || !may_go_again(disk, shelved->second)) {
    if (running_)  // else tend() comes by
      return cluster_.world.at(milliseconds(100), [this, disk] { bring_right_disk_back(disk); });
    // What others hold of its content may be damaged for good: then it stays.
    if (observe() && !may_go_again(disk, shelved->second)) shelf_.erase(shelved);
    return;
  }
  cluster_.end_server(node, Death::power);
  auto& disks = cluster_.world.disks();
  const Status moved = disks.swap(slot->path(), shelved->second.path);
  SP_ASSERT(moved.ok());
  // What troubled it for a while has passed on the shelf, where nobody looked after it.
  disks.set_options(slot->path(), cluster_.setup.world.disk);
  const uint64_t uuid = shelved->second.uuid;
  atlas_.put_back(disk, std::move(shelved->second.marks));
  shelf_.erase(shelved);
  returning_.insert(disk);
  cluster_.start_server(node);
  cluster_.world.at(registrations_end, [this, disk, uuid] {
    returning_.erase(disk);
    if (slot_of(disk) && atlas_.is_lost(disk)) atlas_.expect(disk, uuid);
  });
}

void ClusterFaults::tend() {
  if (cluster_.is_unattended) return;
  for (auto& node : cluster_.nodes) {
    if (node.beacon.up && atlas_.has_lost_log(node.id)) tend_beacon(node);
    if (!node.server || !node.server->server || !node.server->server->all_opened()) continue;
    const auto opened = node.server->server->disks();
    for (size_t i = 0; i < node.server->disks.size(); ++i) {
      const Slot slot{&node, i};
      const DiskId disk = slot.disk();
      const bool missing = std::find(opened.begin(), opened.end(), disk) == opened.end();
      if (!missing || !atlas_.is_lost(disk) || dead_.count(disk) != 0 || shelf_.count(disk) != 0 ||
          returning_.count(disk) != 0)
        continue;
      if (++missed_[disk] < looks_before_replaced) continue;
      put_empty_disk(slot, disk);
      break;
    }
  }
  retire_old_ids();
  follow_advice();
  place_new_disks();
  membership_.tend();
  if (running_) return;
  follow_marks();
  follow_refusals();
  for (auto& node : cluster_.nodes) cluster_.start_server(node);
  const auto shelf = shelf_;
  for (const auto& [disk, shelved] : shelf) bring_right_disk_back(disk);
  // The atlas does not know which of their blocks are damaged until their scrub.
  for (const auto& [disk, generation] : std::map(without_journal_)) {
    const auto slot = slot_of(disk);
    if (!slot)
      without_journal_.erase(disk);
    else if (slot->node->server->held == 0)
      put_empty_disk(*slot, disk);
  }
  const auto dead = dead_;
  for (const auto& [disk, new_id] : dead) replace_dead(disk);
}

// One that cannot make its state again says so, and comes back as a new member.
void ClusterFaults::tend_beacon(Cluster::Node& node) {
  const auto view = node.beacon.beacon->view();
  const map::Map* const map = cluster_.newest_map();
  const bool learns =
      map != nullptr && map->nodes.count(node.id) != 0 && !map->nodes.at(node.id).voting;
  if (view.started && (view.voter || learns) && !view.abstains) atlas_.log_is_back(node.id);
  if (node.beacon.failure.find("comes back as a new member") == std::string::npos) return;
  const std::string log = cluster_.path_prefix + "/log" + std::to_string(node.id);
  cluster_.end_beacon(node, Death::process);
  if (cluster_.world.disks().exists(log)) cluster_.world.disks().remove(log);
  cluster_.start_beacon(node);
}

// A disk that forgot what it acknowledged last does not know, and alone nobody else does: a copy
// that is rebuilt from it would lack those writes too. So it is replaced, or its server stays away
// until no fault can leave it alone any more; the others find it out then.
bool ClusterFaults::may_start(Cluster::Node& node) {
  for (size_t i = 0; i < node.server->disks.size(); ++i) {
    const Slot slot{&node, i};
    if (!cluster_.world.disks().forgot(slot.path()) && rotten_logs_.count(slot.disk()) == 0)
      continue;
    SP_ASSERT(atlas_.is_lost(slot.disk()));
    if (slot.disk() == liar_) continue;
    if (const auto kept = kept_.find(slot.disk()); kept != kept_.end()) {
      if (running_) return false;
      if (observe() && atlas_.has_company(slot.disk())) continue;
      // Two servers may wait for each other's disks.
      if (++kept->second < looks_before_given_up) return false;
    }
    put_empty_disk(slot, slot.disk());
    return false;
  }
  return true;
}

// Likewise: then somebody has to look after its server.
bool ClusterFaults::may_open_anew(const std::string& path) const {
  for (const auto& node : cluster_.nodes) {
    if (!node.server) continue;
    for (size_t i = 0; i < node.server->paths.size(); ++i)
      if (node.server->paths[i] == path && rotten_logs_.count(node.server->disks[i]) != 0)
        return false;
  }
  return !cluster_.world.disks().forgot(path);
}

std::string ClusterFaults::unsettled() const {
  if (!dead_.empty()) return "a dead disk is not replaced";
  if (!without_journal_.empty()) return "a disk that has lost its journal is not replaced";
  if (!shelf_.empty()) return "a disk lies on a shelf";
  if (cluster_.world.now() < logs_stalled_until_) return "the disk of an agreement log is stalled";
  const map::Map* const map = cluster_.newest_map();
  for (const auto& [old_id, new_id] : retired_)
    if (map != nullptr && map->disks.count(old_id) != 0)
      return "disk " + std::to_string(old_id) + " is not forgotten";
  if (!superseded_.empty()) return "a disk that was replaced elsewhere is not forgotten";
  if (!new_.empty()) return "disk " + std::to_string(*new_.begin()) + " is not placed";
  if (map != nullptr && has_planned_work(*map)) return "a disk is drained";
  return membership_.unsettled();
}

}  // namespace sp::sim
