// ClusterSetup: the shape of a simulated cluster, its work and its world, as drawn by a run or
// chosen by a test. Plain values.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "platform/base/shortcuts.h"
#include "platform/base/versions.h"
#include "platform/io/sim/options.h"
#include "sim/cluster/disk_keys.h"
#include "sim/cluster/tuning.h"
#include "sim/workload/workload.h"

namespace sp::sim {

// What works on the volumes: Workload, JournalLoad, DatabaseLoad, or one of these for each.
enum class LoadChoice : uint8_t { stamps, journal, database, mixed };

struct ClusterSetup {
  uint32_t storage_nodes = 3;
  bool witness = false;
  // Odd nodes are in the room "east", even ones in "west", and the witness in neither.
  bool rooms = false;
  bool names_rooms = true;  // with `rooms`: sp.toml has them from the start
  io::Duration room_round_trip{}, witness_round_trip{};
  uint32_t management = 1;  // services, on the first nodes
  uint32_t client_nodes = 2;
  bool clients_on_storage = false;  // there are no client nodes: the first so many storage nodes
  uint32_t spare_nodes = 0;         // storage nodes that may join
  uint64_t older = 0;          // bit id - 1: the processes of this node begin with older_version
  uint64_t direct = 0;         // bit id - 1: the disks of this node are on direct drives
  uint64_t hard_disks = 0;     // bit id - 1: the disks of this node say that they rotate
  uint64_t journal_bytes = 0;  // of the journal that each of these gets in service; 0: none
  uint32_t clients_per_node = 2;
  uint32_t volumes = 2;  // each begins at a client of its own; further clients are there to move to
  uint32_t guests = 0;   // clients, on the first client node, for volumes of administrators
  uint32_t disks_per_server = 1;
  uint32_t sets = 8;
  uint8_t copies = 3, min_copies = 2;
  bool changes_copies = false;  // an administrator is going to change their number
  uint32_t coding = 0;          // the k that an administrator is going to ask for; 0: nobody is
  bool formats_encrypted = false;
  // With these, servers also convert and report their disks. Null: they only open them.
  std::shared_ptr<const disk::Keyring> disk_keys;
  uint64_t disk_bytes = 40u << 20;
  uint32_t disk_log_pages = 1280;  // no more than a layout for disk_bytes has
  uint32_t disk_slots = 0;         // no more than such a layout has; 0: as many
  uint64_t volume_bytes = 32u << 20;
  uint32_t log_entries_kept = 200;  // of the beacons: few, so that snapshots are needed
  bool database = false;            // of the beacons, for people: only written, so mostly left out
  WorkloadOptions work;
  bool rings = false;  // a Workload uses its volume through a RingPath
  uint32_t networks = 1;
  bool local_paths = false;  // clients reach the server of their node through shared memory
  bool node_keys = false;    // the services speak real TLS, which costs CPU time
  bool node_keys_on_storage = false;          // with `node_keys`: only the storage nodes get keys
  Shortcuts shortcuts{};                      // of clients and target services
  io::Duration room_wait{};                   // of writes that find disks full
  std::chrono::milliseconds keep_deleted{0};  // what is deleted can be had back for so long
  LoadChoice load = LoadChoice::stamps;
  bool loads_in_history = true;  // blocks of journals and databases are judged as registers too
  Tuning tuning;
  io::SimOptions world;
  // Clocks are beyond their bound: leases may overlap, reads be stale and fences late.
  bool leases_hold = true;
  std::optional<BlockKey> watch;  // a timeline of this block is made
  bool keep_log = true;  // lines in Cluster::log; formatting them costs as much as all else
  std::function<void(std::string_view line)> line_sink;  // besides the lines kept
  uint64_t snapshot_bytes = 512u << 10;  // of the beacons; the agreed state may take half
};

// What release_least speaks.
constexpr Versions older_version{Versions().protocol_least, Versions().protocol_least,
                                 feature_level_least, 3};

constexpr uint64_t beacon_log_bytes = 8u << 20;  // frames: the least

}  // namespace sp::sim
