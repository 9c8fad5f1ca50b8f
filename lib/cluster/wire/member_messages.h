// Messages between a service and its beacon: registration, the map in pieces, leases with reports,
// commands. Bodies by wire/member_messages.cc; every decode checks counts and ranges before it
// allocates. Fields, bytes and meaning: sp-protocol(7).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/wire/coding_news.h"
#include "cluster/wire/drive_news.h"
#include "cluster/wire/message.h"
#include "cluster/wire/network_news.h"
#include "cluster/wire/request_news.h"
#include "cluster/wire/target_news.h"
#include "platform/base/result.h"

namespace sp::wire {

// What a service says of itself now and then (with each lease request); kept in memory by the
// leading beacon only, for status, metrics and tasks.
struct DiskReport {
  DiskId disk = 0;
  uint64_t blocks_total = 0, blocks_used = 0, objects_total = 0, objects_used = 0, memory_bytes = 0;
};
struct TaskReport {  // recovery of one disk in one allocation group, or of all its sets
  DiskId disk = 0;
  uint64_t objects_all = 0, objects_completed = 0, objects_in_flight = 0, bytes_moved = 0;
};
struct SetReport {  // by the primary, only where something waits
  SetId set;
  uint64_t writes_waiting = 0;
  std::string waits_for;  // "min_copies: disks 3, 5 are missing", "activation: server 2 on node 4
                          // does not answer"
};
struct MergedReport {  // from protocol version 5 on; not handed on with ReportsReply
  uint64_t index = 0;  // of the map that this is said under
  // Of map::merges_of, and ids of trims (map/trim.h): nothing is in them at any set that this
  // service leads by that map. Ascending.
  std::vector<VolumeId> layers;
};
enum class StrangerKind : uint8_t {
  other_cluster = 1,
  other_life,   // of a cluster with the same id that was made anew
  newer_state,  // it has served under a newer state than the cluster has
  twice,        // its number is that of a disk that is in use
  unknown,      // it holds data, and the cluster does not know it
};
struct Stranger {  // a disk that is here and not taken for what it says
  StrangerKind kind = StrangerKind::other_cluster;
  DiskId disk = 0;
  uint64_t uuid = 0;
  std::string device;
  std::string why;  // for people, with what to do
};
struct JournalNews {  // of a hard disk (disk/journal_disk.h)
  std::string path;   // empty: it has none
  uint64_t bytes = 0, bytes_used = 0;
  std::string problem;  // why it is not in use
};
struct DiskVerdict {     // of a server on a disk that stays in use (serve/disk_guard.h)
  std::string fault;     // "it fails reads wherever it is asked"; empty: it has none
  std::string why_kept;  // empty: the cluster has not answered yet
};
struct DiskNews {  // how one disk is
  DiskId disk = 0;
  uint64_t latency_us = 0;  // that nearly all of its requests took lately
  uint64_t errors = 0, blocks_repaired = 0, blocks_lost = 0;  // since they were counted last
  uint64_t state_index = 0;  // of the copy of the agreed state that it keeps; 0: it has none
  int64_t scrub_begun_ms = 0, scrub_ended_ms = 0;  // the last one that was begun, and ended
  uint64_t scrub_bytes = 0, scrub_bytes_all = 0;
  uint64_t scrub_bytes_per_second = 0;  // 0: none runs
  uint16_t runs_per_mib = 0;            // from protocol version 11 on; 0: not known
  bool is_packing = false;              // likewise: a pass that was asked for
  JournalNews journal;                  // from protocol version 12 on
  DiskVerdict verdict{};                // from protocol version 13 on
};
struct LostRange {  // no copy that could be asked has it whole
  VolumeId layer = 0;
  uint64_t offset = 0, length = 0;  // in bytes
};
struct ReactorNews {
  std::string why_epoll;  // empty: it uses io_uring
};
struct SickDisks {  // that are still in use (map/suspension.h)
  std::vector<DiskId> disks;
};
struct ServerNews {  // from protocol version 9 on
  std::vector<Stranger> strangers;
  std::vector<DiskNews> disks;
  std::vector<LostRange> lost;
  TargetNews target;
  CodingNews coding;
  DrivesNews drives;     // from protocol version 10 on
  RequestNews requests;  // likewise
  ReactorNews reactor;   // from protocol version 11 on
  SickDisks slow{};      // likewise: its writes wait for their copies
};
struct Report {
  uint64_t fenced_index = 0;  // changes of the map up to here are in force: requests under older
                              // attachments are finished or dropped
  // Cuts opened by the map up to here are settled at every set that this service leads by that map:
  // no write of their volumes is ordered and undecided, and newer ones are held. From protocol
  // version 3 on; not handed on with ReportsReply.
  uint64_t settled_index = 0;
  MergedReport merged;
  std::vector<ServiceId> unreachable;  // services that we need and cannot reach
  std::vector<DiskReport> disks;
  std::vector<TaskReport> tasks;
  std::vector<SetReport> sets;
  std::vector<std::pair<VolumeId, uint64_t>>
      requests_waiting;  // clients: per volume, oldest request's age in ms
  ServerNews news;
};
// Two processes have one number: that counts which is `taken`. By their addresses.
struct Double {
  ServiceId service;
  std::string taken, refused;
  auto operator<=>(const Double&) const = default;
};
struct FileSystemSpace {  // both 0: not known
  uint64_t free_bytes = 0, total_bytes = 0;
};
struct StartProblem {  // why the services of a node would not start again; empty: they would
  std::string text;
};
struct NodeReport {              // of a node as a whole, with the report of its beacon
  int64_t clock_ahead_ms = 0;    // of the cluster's time
  uint64_t dates_wait_ms = 0;    // so long nothing goes because its date is over: clocks have leapt
  std::vector<Double> doubles;   // that the node sees
  NetworkNews networks{};        // from protocol version 10 on
  bool is_stuck = false;         // it does not store the agreed log; from protocol version 11 on
  FileSystemSpace state_dir{};   // likewise
  SickDisks flapping{};          // likewise; only a leader of release 0.3.0 names any
  StartProblem start_problem{};  // from protocol version 12 on
  LinkNews links{};              // of the leader's node only; from protocol version 13 on
};
struct ServiceReport {
  ServiceId service;
  Report report;
  uint64_t age_ms = 0;
  NodeReport node;  // from protocol version 9 on
};

// What a client asks for in place of the whole map. Of the tables with rows for each volume it then
// needs only its own attachments, their volumes, and the volume that it names here.
struct MapPart {
  std::string volume;  // name, or ~ID; empty: none
};

struct Register {  // first message of a service after the handshake, and again when its disks
                   // change
  map::Service service;
  std::vector<map::Disk> disks;  // servers: the disks held now
  bool with_buckets = false;
  uint32_t feature_level = 1;     // newest that the process supports; from protocol version 2 on
  std::optional<MapPart> part{};  // from protocol version 10 on
};

struct RegisterRefused {  // beacon to service, which is not taken as it is
  std::string text;
};

// A piece of the map: map_full (from_index 0) carries encode(Map), map_delta the changes that lead
// from from_index to index, each encoded. The pieces of one map or delta follow each other with
// rising offsets; it takes effect with the last one.
struct MapPiece {
  uint64_t from_index = 0;
  uint64_t index = 0;
  uint64_t offset = 0;
  uint64_t total = 0;
  std::vector<std::byte> bytes;
};

struct LeaseRequest {
  uint64_t sent_ns = 0;  // the asker's clock; echoed
  uint64_t map_index = 0;
  Report report;
};
// What time it is by the clocks of most nodes, whatever that of one shows (beacon/cluster_clock.h).
struct ClusterTime {
  int64_t due_ms = 0;  // what has an earlier date may be deleted; 0: nothing may
  // For dates of what is made now. 0: nobody says; -1: not known, most clocks are behind the last
  // time that was agreed on.
  int64_t now_ms = 0;
};
struct LeaseGrant {
  uint64_t sent_ns = 0;  // of the request that is answered
  uint64_t length_ns =
      0;  // the lease ends at sent_ns + length_ns on the asker's clock; 0: none is given
  uint64_t confirmed_index =
      0;             // every server that may be serving has put the map up to here in force
  ClusterTime time;  // from protocol version 9 on
};
struct Confirmed {  // beacon to service, when it has risen
  uint64_t index = 0;
};

struct CommandRequest {            // Message::request numbers it
  std::vector<std::byte> command;  // map::encode
};
struct CommandReply {
  bool ok = false;
  Code code = Code::failed;
  uint64_t index = 0;  // ok: the map that holds it, sent before on the same connection
  std::string text;
};

struct ReportsReply {  // the query has no body. Pieces follow each other, the last one says so
  bool ok = false;
  Code code = Code::failed;
  std::string text;
  bool last = true;
  std::vector<ServiceReport> reports;
};

// A report is no message by itself. This encoding is that of its first version, without news.
SP_DECLARE_FIXED(Report)

constexpr uint32_t map_piece_bytes = 256u << 10;

// Reports larger than this are cut (details first) by trim(), so that many fit in one message of a
// beacon.
constexpr uint32_t report_disks_max = 256, report_tasks_max = 256, report_sets_max = 64,
                   report_waiting_max = 512, report_unreachable_max = 512, report_merged_max = 1024;
constexpr uint32_t report_text_max = 200, report_doubles_max = 64, report_strangers_max = 64,
                   report_lost_max = 256;
void trim(Report& report);

}  // namespace sp::wire
