// Map: the agreed configuration of the cluster as every service knows it: a value, versioned by
// `index` (the number of the last agreed command in it). Beacons make it (module state) and send it
// to services whole once, then as changes. Pure data: no clock, no I/O, no pointers between rows.
// All containers are ordered, so that equal maps are equal bytes everywhere. Each row type has a
// key, `encode(Writer&)` and `decode(Reader&)` (map/codec.cc), used for the wire, for snapshots and
// for content hashes.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/map/arrival.h"
#include "cluster/map/audit.h"
#include "cluster/map/client_host.h"
#include "cluster/map/clock.h"
#include "cluster/map/coding.h"
#include "cluster/map/departure.h"
#include "cluster/map/directory.h"
#include "cluster/map/disk_care.h"
#include "cluster/map/disk_encryption.h"
#include "cluster/map/era.h"
#include "cluster/map/global_id.h"
#include "cluster/map/guest.h"
#include "cluster/map/lineage.h"
#include "cluster/map/loss.h"
#include "cluster/map/maintenance.h"
#include "cluster/map/move.h"
#include "cluster/map/node_key.h"
#include "cluster/map/packable_table.h"
#include "cluster/map/remote_export.h"
#include "cluster/map/removed_node.h"
#include "cluster/map/replica.h"
#include "cluster/map/sealing.h"
#include "cluster/map/system.h"
#include "cluster/map/table.h"
#include "cluster/map/target.h"
#include "cluster/map/template.h"
#include "cluster/map/tenant.h"
#include "cluster/map/token.h"
#include "cluster/map/trash.h"
#include "cluster/map/trim.h"
#include "platform/base/bytes.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::map {

struct Cluster {
  ClusterId id = 0;
  std::string name;
  uint32_t feature_level = 1;  // what came with a higher one is not used before it is agreed
  // Raised when the state is rebuilt out of what is left of it, so that what still runs of the old
  // cluster is fenced: beacons of a lower one stop (beacon/peers.h), its disks are told by eras.
  uint32_t incarnation = 1;
  VolumeId volume_last = 0;  // newest id given out; ids are never reused
  GroupId group_last = 0;
  uint32_t generation_last = 0;  // newest attachment generation given out
  std::optional<ServiceId> active_mgmt;
  uint32_t drained_networks = 0;  // bit 0 is network 1
  uint32_t reloads = 0;           // each beacon reads its addresses again when this changes
  // map/healing.h. A number that is 0 means the default.
  bool healing_off = false;
  uint32_t heal_after_s = 0;           // so long a disk is down before its copies are rebuilt
  uint64_t move_bytes_per_second = 0;  // that a server sends for sets that lack no copy
  bool splitting_off = false;
  // map/disk_encryption.h
  std::string recovery_key{};    // its public half, as crypto::PublicKey::text(); empty: none
  uint64_t recovery_serial = 0;  // a newer recovery key has a higher one
  bool encrypts_disks = false;   // all disks are to be encrypted
  bool encryption_paused = false;
  // map/node_key.h
  uint64_t trust_version = 0;       // counts the changes of node_keys and of the next four members
  bool node_keys_required = false;  // the cluster key admits nobody
  bool api_tls_required = false;    // plain HTTP only for the tokens that allow it
  bool data_encrypted = false;      // connections to servers stay encrypted after the handshake
  bool aes_256 = false;             // instead of AES-128, for new connections
  uint32_t outages = 0;             // map/clock.h: how often the cluster has served nothing
};

struct Node {
  NodeId id = 0;
  std::string name;
  std::string fault_set;  // empty: the node is its own fault set
  bool voting = true;
  bool up = false;
  std::string address;            // of its beacon
  std::string other_addresses{};  // on networks 2 and higher: see map/node_addresses.h
  std::string room{};             // map/rooms.h; empty: it is in neither
};

struct Service {
  ServiceId id;
  bool up = false;
  uint64_t start_id =
      0;  // drawn by the process at its start: tells a restarted service from the same one
  std::string address;  // where it listens; of clients empty, but see map/target.h
  std::string version;
  int64_t started_ms = 0;
  std::string unreachable{};  // of a target service: see NoteReach in map/target_commands.h
};

struct Disk {
  DiskId id = 0;
  ServiceId server;  // where it was seen last
  bool up = false;
  std::string failure;  // why the server retired it; empty while healthy
  uint64_t uuid = 0;
  uint64_t capacity_bytes = 0;  // for user data; also its weight in placement
  std::string device, model, serial, description;
  bool solid_state = true;
};

struct AllocationGroup {
  GroupId id = 0;
  std::string template_name;
  uint32_t set_count = 0;  // a power of two, except while its sets are being split
  uint8_t copies = 3;
  uint8_t min_copies = 2;
  std::string warning;           // degraded placement: why; empty when all is well
  uint32_t first_set_count = 0;  // before its first split (base/set_span.h); 0: there was none
  uint32_t sets_wanted = 0;      // by an administrator (map/split.h); 0: nobody has said
};

// One disk set. `epoch` changes with `acting` and with every need of a new activation; `revision`
// with every change of the row.
struct DiskSet {
  SetId id;
  uint32_t epoch = 1;
  uint64_t revision = 1;
  bool activated = false;  // the primary of this epoch has made the copies agree: it serves
  std::vector<DiskId>
      acting;  // complete copies that every write has to reach; acting[0] is the primary
  std::vector<DiskId>
      recovering;              // get new writes at once, are brought up to date, do not count yet
  std::vector<DiskId> base;    // those that hold everything decided: the last acting set activated
                               // with min_copies members, and who was promoted since
  std::vector<DiskId> target;  // where placement wants the copies, primary first
};

struct Volume {
  VolumeId id = 0;
  std::string name;
  uint64_t size_bytes = 0;
  uint64_t end() const;  // in bytes, of its last block
  std::string template_name;
  GroupId group = 0;
  VolumeId root = 0;  // the volume whose id places the objects: itself, or the root of its clones
  int64_t created_ms = 0;
  Limits limits;
  std::map<std::string, std::string> tags;
  std::string tenant{};  // empty: none
  // Its global id, if it has moved between members (map/global_id.h), and how often it has.
  ClusterId born_in = 0;
  VolumeId born_as = 0;
  uint32_t moves = 0;
  // Not 0: the row is hidden, and belongs to this departure or arrival (map/departure.h).
  MoveId transit = 0;
  TemporaryLimits temporary{};  // a snapshot has none
};

enum class Rights : uint8_t { read_only = 1, read_write = 2 };
// `detaching` goes as soon as nobody has the device open; `offered` goes now, or stays.
enum class AttachmentState : uint8_t { requested = 1, ready = 2, detaching = 3, offered = 4 };

struct Attachment {
  VolumeId volume = 0;
  ClientId client = 0;
  Rights rights = Rights::read_write;
  AttachmentState state = AttachmentState::requested;
  uint32_t generation = 0;  // requests that carry another one are refused (fencing)
  uint16_t position = 0;    // 0..1023 on its client
  std::string device;       // path on the client once it is ready
  // Not 0: the attachment came from another member, and its device was made under this generation.
  uint32_t device_generation = 0;
  bool pulls = false;  // of a guest: the volume is to follow it to its home
  uint32_t generation_of_device() const {
    return device_generation != 0 ? device_generation : generation;
  }
  bool leaves() const { return state >= AttachmentState::detaching; }
};

struct KeyValueBucket {
  std::string name;
  uint64_t version = 0;
  std::map<std::string, std::string> pairs;
};

struct Map : TargetTables {
  // Out of line: each goes through all tables, which is much code for every source that has a Map.
  Map();
  Map(const Map& other);
  Map(Map&& other) noexcept;
  Map& operator=(const Map& other);
  Map& operator=(Map&& other) noexcept;
  ~Map();

  uint64_t index = 0;
  Cluster cluster;
  std::map<NodeId, Node> nodes;
  std::map<ServiceId, Service> services;
  std::map<DiskId, Disk> disks;
  std::map<std::string, PlacementGroup> placement_groups;
  std::map<std::string, Template> templates;
  std::map<GroupId, AllocationGroup> groups;
  std::map<SetId, DiskSet> sets;
  PackableTable<Volume> volumes;
  std::map<std::pair<VolumeId, ClientId>, Attachment> attachments;
  std::map<std::string, KeyValueBucket> buckets;
  std::map<NodeId, RemovedNode> removed_nodes;
  std::map<VolumeId, Layer> layers;
  PackableTable<Lineage> lineages;  // by volume or snapshot
  std::map<VolumeId, Cut> cuts;
  std::map<VolumeId, Move> moves;    // by volume
  std::map<VolumeId, Trim> trims;    // by volume
  std::map<uint32_t, Clock> clocks;  // one, or none
  std::map<uint32_t, Era> eras;
  std::map<DiskId, DiskCare> disk_care;
  std::map<DiskId, DiskEncryption> disk_encryption;
  std::map<NodeId, Maintenance> maintenance;
  std::map<VolumeId, Trashed> trash;
  std::map<SetId, Loss> losses;
  std::map<ServiceId, AuditLoss> audit_losses;
  std::map<uint32_t, Sealing> sealings;  // one, or none
  std::map<std::string, SecretKey> secret_keys;
  std::map<GroupId, Coding> codings;
  std::map<SetId, Band> bands;
  std::map<NodeId, NodeKey> node_keys;
  std::map<uint32_t, Token> tokens;
  std::map<std::string, Tenant> tenants;
  std::map<NodeId, ClientHost> client_hosts;
  MemberList system_members;
  std::map<std::pair<ClientId, ClusterId>, Visit> visits;
  std::map<MoveId, Departure> departures;
  std::map<std::pair<VolumeId, ClientId>, Forward> forwards;
  std::map<MoveId, Arrival> arrivals;
  std::map<std::pair<DirectoryKey, ClusterId>, DirectoryEntry> directory;
  std::map<ClusterId, DirectoryShare> directory_shares;
  std::map<std::string, Shadow> shadows;
  std::map<VolumeId, RemoteExport> remote_exports;  // by the key of the export
  std::map<VolumeId, ExportMark> export_marks;
  std::map<VolumeId, Replica> replicas;
  std::map<std::string, FormerTenant> former_tenants;

  const Volume* find_volume(std::string_view name) const;  // by name, or "~ID"
  const Service* server_of(DiskId disk) const;             // nullptr when unknown
  bool disk_serves(DiskId disk) const;                     // disk and its server are up
  // Like service_of_client (base/client_id.h), but right for the numbers of hosts too.
  ServiceId service_of(ClientId client) const;
  const Attachment* attachment(VolumeId volume, ClientId client) const;
  // What servers keep under this id is nobody's any more: it is no layer, nor the holes of one. Not
  // because this map is behind: ids are never used again.
  bool is_deleted(VolumeId layer) const;
};

// Where an object lives. Pure arithmetic, no table per object.
SetId set_of(const Map& map, const Volume& volume, uint32_t object_index);

// One row that changed: its encoded form, or none when it was removed. `key` is the encoded key.
struct Change {
  Table table = Table::cluster;
  std::vector<std::byte> key;
  std::optional<std::vector<std::byte>> row;
};

// Large tables that only management reads, and that servers keep in their copies of the state.
constexpr bool goes_with_buckets(Table table) {
  return table == Table::bucket || table == Table::directory_entry || table == Table::shadow;
}

// Map codec. decode fails (nullopt / false) on anything malformed and bounds every count before it
// allocates.
std::vector<std::byte> encode(const Map& map, bool with_buckets);
std::optional<Map> decode_map(Bytes bytes);
void encode(Writer& writer, const Change& change);
std::optional<Change> decode_change(Reader& reader);
bool apply(Map& map, const Change& change);  // does not touch index
std::vector<Change> rows(const Map& map);    // every row as a change, in order of table and key
uint64_t row_hash(const Change& change);  // of table, key and row; the content hash of a map is the
                                          // wrapping sum over its rows

}  // namespace sp::map
