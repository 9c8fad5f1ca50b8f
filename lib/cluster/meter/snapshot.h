// Snapshot: the counters of one service at one moment, as it hands them to sp-stat. Plain values.
//
// The bytes stay on one host, but sp-stat may be newer or older than the service. So each struct
// goes with its size, and fields are only ever added at its end: who does not know one skips it,
// who misses one has 0.
#pragma once
#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/io_limits.h"
#include "platform/base/bytes.h"

namespace sp::meter {

// A histogram. Bucket i has what took less than 2^powers[i] microseconds, and is in no earlier one.
struct Latencies {
  static constexpr std::array<uint8_t, 12> powers{6, 7, 8, 9, 10, 11, 12, 14, 16, 18, 20, 22};
  std::array<uint64_t, powers.size() + 1> buckets{};
  uint64_t sum_ns = 0;

  void add(uint64_t ns, uint64_t times = 1) {
    const auto width = static_cast<size_t>(std::bit_width(ns / 1000));
    size_t bucket = 0;
    while (bucket < powers.size() && width > powers[bucket]) ++bucket;
    buckets[bucket] += times;
    sum_ns += ns * times;
  }
};

// Reads, or writes, of a volume.
struct Traffic {
  static constexpr std::array<uint64_t, 3> slow_ns{10'000'000, 100'000'000, 1'000'000'000};
  uint64_t operations = 0, bytes = 0, ns = 0;
  std::array<uint64_t, slow_ns.size()> slow{};
};

// Which way the pieces of a client's operations have gone. A piece is one request to a server.
struct Routes {
  uint64_t read_pieces = 0, write_pieces = 0;  // that have succeeded
  uint64_t local_reads = 0;                    // answered on the own node, by a primary or a copy
  uint64_t local_refused = 0, local_overdue = 0;  // tries at a copy on the own node
  uint64_t direct_writes = 0;                     // complete after one round trip
};

// Between the clients and the servers of one node.
struct SharedMemory {
  uint64_t paths = 0;  // open now
  uint64_t bytes_sent = 0, bytes_received = 0;
  uint64_t fallbacks = 0;  // of a client: connections within the node that use TCP now
};

struct LimitFigures {
  map::Rates rates;       // in force
  map::Gauges waited_ns;  // by the reads and writes that each gauge has held back
};

// A text inside figures. A longer one is cut.
struct Label {
  std::array<char, 200> letters{};
  void set(std::string_view text) {
    letters = {};
    text.copy(letters.data(), letters.size());
  }
  std::string text() const { return {letters.begin(), std::ranges::find(letters, '\0')}; }
};

struct VolumeFigures {
  uint64_t volume = 0;
  int64_t since_ms = 0;  // when the counters began at 0, since 1970
  uint64_t is_open = 0, in_flight = 0, oldest_ms = 0;
  uint64_t discards = 0, errors = 0;
  Traffic reads, writes;
  uint64_t born_in = 0, born_as = 0;  // its global id; 0: it is `volume` of the own cluster
  Routes routes;
  LimitFigures limits{}, tenant_limits{};
  Label tenant{}, machine{};
};

struct DiskFigures {
  uint64_t disk = 0;
  uint64_t reads = 0, bytes_read = 0, writes = 0, bytes_written = 0, flushes = 0;
  uint64_t errors = 0, in_flight = 0, oldest_ns = 0, blocks_repaired = 0;
  uint64_t used_bytes = 0, capacity_bytes = 0, objects = 0, objects_max = 0, memory_bytes = 0;
  Latencies latencies;
  uint64_t reads_without_sums = 0;
  uint64_t rounds = 0, rounds_of_one_command = 0, bytes_discarded = 0, format_minor = 0;
  uint64_t runs_per_mib = 0, bytes_packed = 0;
};

// Each kind of service fills in its own lines.
struct ServiceFigures {
  int64_t started_ms = 0;
  uint64_t cpu_ns = 0, memory_bytes = 0, snapshots_ns = 0;
  uint64_t has_quorum = 0;                                      // beacon
  uint64_t is_active = 0, requests = 0, oldest_request_ns = 0;  // management
  uint64_t reads = 0, writes = 0, requests_waiting = 0;         // server
  uint64_t bytes_recovered = 0, blocks_repaired = 0, blocks_lost = 0;
  uint64_t is_target = 0, sessions = 0, exports = 0;  // client
  uint64_t bytes_read = 0, bytes_written = 0;
  Latencies read_latencies, write_latencies;
  uint64_t messages_garbled = 0;  // server and client
  uint64_t threads = 0;           // of sp-block, beside its main thread
  std::array<uint64_t, 16> thread_cpu_ns{};
  uint64_t direct_writes = 0, direct_writes_forwarded = 0;  // server
  // Server and client, to and from other nodes. The arrays are by network.
  std::array<uint64_t, 4> network_bytes_sent{}, network_bytes_received{};
  uint64_t path_moves = 0, segments_resent = 0;
  Routes routes;                                    // client
  uint64_t copy_reads = 0, copy_reads_refused = 0;  // server
  SharedMemory shared_memory;                       // server and client
  // Client: a bit for each node and host whose sp-block runs. All are 0 while it has no lease.
  std::array<uint64_t, 64> running_computers{};
};

static_assert(sizeof(VolumeFigures) == 856 && sizeof(DiskFigures) == 288 &&
              sizeof(ServiceFigures) == 1224);

struct Snapshot {
  struct Volume {
    VolumeFigures figures;
    std::string name;  // empty: it has none, or is closed
  };
  ServiceFigures service;
  std::vector<Volume> volumes;
  std::vector<DiskFigures> disks;
};

constexpr size_t snapshot_bytes_max = 64u << 20;

Writer encode(const Snapshot& snapshot);
std::optional<Snapshot> decode_snapshot(Bytes bytes);  // nothing unless it is whole

}  // namespace sp::meter
