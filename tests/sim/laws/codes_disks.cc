// How the findings about disks and data come and go.
#include "sim/laws/codes.h"
#include "sim/workload/visitor.h"
#include "storage/disk/superblock.h"

namespace sp::sim::laws {

namespace {

using namespace std::chrono_literals;

// As an administrator who moves a drive, or pulls it if `to` is 0.
void move_drive(Sighting& see, DiskId disk, NodeId from, NodeId to) {
  const std::string path = "/disk" + std::to_string(disk);
  if (from != 0) {
    see.end_server(from);
    std::erase(see.cluster.node(from).server->paths, path);
    std::erase(see.cluster.node(from).server->disks, disk);
    see.start_server(from);
  }
  if (to == 0) return;
  see.cluster.node(to).server->paths.push_back(path);
  see.cluster.node(to).server->disks.push_back(disk);
  see.restart_server(to);
}

// The volume "v".
Status write_volume(Sighting& see, uint64_t blocks) {
  constexpr uint32_t at_a_time = 16;
  SP_CHECK(see.post("VolumeCreate", R"({"name":"v","template":"work","size":16777216})"));
  Visitor visitor(see.cluster, 0, see.one.advance());
  SP_CHECK(visitor.attach("v", map::Rights::read_write));
  for (uint64_t block = 0; block < blocks; block += at_a_time)
    SP_CHECK(visitor.write(block, 1, at_a_time));
  return visitor.detach();
}

Status without_servers(Sighting& see, const std::vector<NodeId>& nodes, DiskId named) {
  for (const NodeId node : nodes) see.end_server(node);
  SP_CHECK(see.comes(named));
  for (const NodeId node : nodes) see.start_server(node);
  return {};
}

Status without_one_server(Sighting& see) { return without_servers(see, {3}, 0); }
Status without_two_servers(Sighting& see) { return without_servers(see, {2, 3}, 2); }
Status without_any_server(Sighting& see) { return without_servers(see, {1, 2, 3}, 2); }

Status disk_down(Sighting& see) {
  move_drive(see, 3, 3, 0);
  SP_CHECK(see.comes(3));
  move_drive(see, 3, 0, 3);
  return {};
}

Status disk_retired(Sighting& see) {
  SP_CHECK(see.post("DiskEject/3"));
  SP_CHECK(see.comes(3));
  return see.post("SpDiskRetest/3");
}

Status disk_tested(Sighting& see) {
  see.cluster.world.disks().stall("/disk3", 30s);
  return see.comes(3);
}

void set_read_errors(Sighting& see, double share) {
  io::SimDiskOptions options = see.cluster.setup.world.disk;
  options.read_error = share;
  see.cluster.world.disks().set_options("/disk3", options);
}

Status needed_disk_fails(Sighting& see) {
  see.end_server(2);
  SP_CHECK(see.one.wait(5s));
  set_read_errors(see, 1);
  SP_CHECK(see.comes(3));
  set_read_errors(see, 0);
  see.start_server(2);
  return {};
}

Status disk_refused(Sighting& see) {
  SP_CHECK(see.cluster.world.disks().add("/twin", see.cluster.setup.disk_bytes));
  const auto is_formatted = std::make_shared<bool>();
  see.cluster.format_disk("/twin", 1, [is_formatted](uint64_t) { *is_formatted = true; });
  SP_CHECK(see.one.await(
      "no disk is formatted", [&] { return *is_formatted; }, 10s));
  see.cluster.node(3).server->paths.emplace_back("/twin");
  see.restart_server(3);
  SP_CHECK(see.comes());
  see.cluster.node(3).server->paths.pop_back();
  see.restart_server(3);
  return {};
}

void with_keys(ClusterSetup& setup) {
  setup.disk_keys = std::make_shared<disk::Keyring>(keys_of_nodes());
}

void encrypted(ClusterSetup& setup) { setup.formats_encrypted = true; }

Status disk_locked(Sighting& see) {
  see.cluster.setup.disk_keys = std::make_shared<disk::Keyring>();
  see.restart_server(3);
  SP_CHECK(see.comes(3));
  see.cluster.setup.disk_keys = nullptr;
  see.restart_server(3);
  return {};
}

Status encryption(Sighting& see) {
  const std::string key = keys_of_rescue().recovery_keys[0].public_key().text();
  SP_CHECK(see.post("SpRecoveryKeySet", R"({"publicKey":")" + key + "\"}"));
  SP_CHECK(see.post("SpEncryptionSet", R"({"disks":[3],"paused":true})"));
  SP_CHECK(see.comes(3));
  return see.post("SpEncryptionSet", R"({"paused":false})");
}

void with_small_disks(ClusterSetup& setup) { setup.disk_slots = 4000; }

Status disk_full(Sighting& see) {
  SP_CHECK(write_volume(see, 3440));
  SP_CHECK(see.comes(3));
  return see.post("VolumeDelete/v");
}

void with_journal(ClusterSetup& setup) {
  with_load(setup);
  setup.hard_disks = 0b100;
  setup.journal_bytes = 2 << 20;
}

Status journal(Sighting& see) {
  see.cluster.world.disks().set_dead(see.cluster.journal_of(see.cluster.node(3), 3), true);
  SP_CHECK(see.comes(3));
  see.cluster.give_journal(see.cluster.node(3), 3);
  return {};
}

void with_four_nodes(ClusterSetup& setup) { setup.storage_nodes = 4; }

Status disk_drained(Sighting& see) {
  SP_CHECK(see.post("DiskSoftEject/3"));
  SP_CHECK(see.comes(3));
  return see.post("DiskSoftEjectCancel/3");
}

Status healing(Sighting& see) {
  SP_CHECK(see.post("SpHealingSet", R"({"healing":true,"afterSeconds":10})"));
  return without_servers(see, {3}, 3);
}

Status scrub_late(Sighting& see) {
  SP_CHECK(see.post("DiskScrubStart/3"));
  SP_CHECK(see.one.wait(10s));
  for (Cluster::Node& node : see.cluster.nodes)
    see.cluster.set_clock(node, std::chrono::milliseconds(46 * 24h).count());
  SP_CHECK(see.comes(3));
  for (const char* const disk : {"1", "2", "3"})
    SP_CHECK(see.post(std::string("DiskScrubStart/") + disk));
  return {};
}

void without_regular_scrubs(ClusterSetup& setup) { setup.tuning.serve.scrub_period = {}; }

Status data_lost(Sighting& see) {
  SP_CHECK(write_volume(see, 16));
  SP_CHECK(see.one.wait(5s));
  SP_TRY(const disk::Layout layout, disk::plan_layout(see.cluster.setup.disk_bytes));
  for (const char* const path : {"/disk1", "/disk2", "/disk3"})
    see.cluster.world.disks().corrupt(path, layout.data_offset,
                                      see.cluster.setup.disk_slots * limits::block_bytes);
  SP_CHECK(see.post("DiskScrubStart/3"));
  SP_CHECK(see.comes());
  return see.post("VolumeDelete/v");
}

Status drive_in_other_node(Sighting& see) {
  move_drive(see, 3, 3, 2);
  SP_CHECK(see.one.wait(10s));  // nothing moves, because no other node can take a copy
  SP_CHECK(see.comes(3));
  move_drive(see, 3, 2, 3);
  return {};
}

Status min_copies(Sighting& see) {
  SP_CHECK(see.post("VolumeTemplateUpdate/work", R"({"minCopies":1,"force":true})"));
  SP_CHECK(see.comes());
  return see.post("VolumeTemplateUpdate/work", R"({"minCopies":2})");
}

void with_two_disks_each(ClusterSetup& setup) { setup.disks_per_server = 2; }

Status placement(Sighting& see) {
  SP_CHECK(see.post("PlacementGroupUpdate/all", R"({"rmDisks":[5,6],"force":true})"));
  SP_CHECK(see.comes());
  return see.post("PlacementGroupUpdate/all", R"({"addDisks":[5,6]})");
}

Status sets_few(Sighting& see) {
  SP_CHECK(see.post("SpHealingSet", R"({"splitting":false})"));
  SP_CHECK(see.post("SpTemplateSplit/work", R"({"diskSets":16})"));
  SP_CHECK(see.comes());
  return see.post("SpHealingSet", R"({"splitting":true})");
}

Status code_template(Sighting& see) {
  SP_CHECK(see.post("SpTemplateErasure/work", R"({"scheme":"2+2","force":true})"));
  SP_CHECK(see.one.wait(5s));
  return see.one.await_ok();
}

Status bands_down(Sighting& see) {
  SP_CHECK(code_template(see));
  return without_servers(see, {2, 3, 4}, 3);
}

Status columns_missing(Sighting& see) {
  SP_CHECK(code_template(see));
  return without_servers(see, {3}, 3);
}

Status columns_crowded(Sighting& see) {
  SP_CHECK(code_template(see));
  move_drive(see, 4, 4, 3);
  SP_CHECK(see.comes());
  move_drive(see, 4, 3, 4);
  return {};
}

}  // namespace

const std::vector<SimulatedCode> codes_of_disks = {
    {"DISK-DOWN", disk_down},
    {"FAULT-SETS-DOWN", without_two_servers},
    {"DISK-RETIRED", disk_retired},
    {"DISK-TESTED", disk_tested},
    {"DISK-ERRORS", needed_disk_fails},
    {"DISK-REFUSED", disk_refused},
    {"DISK-LOCKED", disk_locked, encrypted},
    {"ENCRYPTION", encryption, with_keys},
    {"DISK-FULL", disk_full, with_small_disks},
    {"JOURNAL", journal, with_journal},
    {"DISK-DRAINED", disk_drained, with_four_nodes},
    {"HEALING", healing, with_four_nodes},
    {"SCRUB-LATE", scrub_late, without_regular_scrubs},
};

const std::vector<SimulatedCode> codes_of_data = {
    {"DATA-LOST", data_lost, with_small_disks},
    {"SETS-DOWN", without_any_server, with_load},
    {"WRITES-WAIT", without_two_servers, with_load},
    {"COPIES-MISSING", without_one_server},
    {"COPIES-CROWDED", drive_in_other_node},
    {"MIN-COPIES", min_copies},
    {"PLACEMENT", placement, with_two_disks_each},
    {"SETS-FEW", sets_few},
    {"REQUESTS-WAIT",
     [](Sighting& see) {
       return without_servers(see, {2, 3}, 0);
     },
     with_load},
    {"BANDS-DOWN", bands_down, with_four_nodes},
    {"COLUMNS-MISSING", columns_missing, with_four_nodes},
    {"COLUMNS-CROWDED", columns_crowded, with_four_nodes},
};

}  // namespace sp::sim::laws
