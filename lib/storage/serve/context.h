// Context: what the parts of one server service share: its disks with their replicas, its
// connections, its tie to the cluster, its counters. Owned by Server, outlives every part that
// holds a reference. Thread rule: one reactor.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "cluster/member/member.h"
#include "cluster/meter/snapshot.h"
#include "platform/io/counted_disk.h"
#include "storage/serve/client_ends.h"
#include "storage/serve/copy_judge.h"
#include "storage/serve/decisions.h"
#include "storage/serve/disk_judge.h"
#include "storage/serve/exchange.h"
#include "storage/serve/map_facts.h"
#include "storage/serve/peers.h"
#include "storage/serve/recent_blocks.h"
#include "storage/serve/replica.h"
#include "storage/serve/space.h"
#include "storage/serve/state_keeper.h"
#include "storage/serve/tuning.h"
#include "storage/serve/upkeep.h"
#include "storage/store/store.h"

namespace sp::disk {
class JournalDisk;
}

namespace sp::serve {

class ColumnReader;
class Columns;

// Whoever keeps a reference to one beyond the call that gave it keeps the disk, too
// (shared_from_this): one that has failed is opened anew, and then the old one goes.
struct LocalDisk : std::enable_shared_from_this<LocalDisk> {
  DiskId id = 0;
  uint64_t uuid = 0;
  map::Disk row;  // as it is registered
  std::unique_ptr<store::Store> store;
  std::unique_ptr<StateKeeper> keeper;           // null: of a store without a disk of ours under it
  std::shared_ptr<const io::DiskCounts> counts;  // null: not counted
  disk::JournalDisk* journal = nullptr;          // the store owns it
  std::shared_ptr<Scrubbing> scrubber;           // null: without a keeper
  std::shared_ptr<Packing> packing;              // likewise
  decltype(io::DiskCounts::ended) ended_seen{};  // of counts: so much is in `latencies`
  meter::Latencies latencies;
  DriveGauge gauge;
  // Blocks that were mended, or could not be, lately: until then they are left alone, so that two
  // copies which are damaged in the same block do not make each other mend it without end.
  std::map<std::pair<ObjectId, uint16_t>, io::Instant> mended_until;
  uint32_t lost_slot_next = 0;  // where mending of blocks that came as lost goes on
  VolumeId swept_to = 0;        // volumes up to here were looked at, whether they are deleted
  bool failed = false;          // nothing is asked of it any more
  bool failure_in_flight = false;
  std::unordered_map<SetId, std::unique_ptr<Replica>> replicas;
  std::map<GroupId, SetCount> set_counts;            // see serve/splits.h
  std::shared_ptr<struct LayerMemory> layer_memory;  // see serve/layers.h

  uint8_t fill_percent() const {
    const store::Space space = store->space();
    return static_cast<uint8_t>(space.blocks_used * 100 / space.blocks_total);
  }
  Replica& replica(io::Host& host, SetId set) {
    auto& place = replicas[set];
    if (!place) place = std::make_unique<Replica>(host, *store, id, set);
    return *place;
  }
};

struct Counters {
  uint64_t reads = 0, writes = 0, duplicates = 0;
  uint64_t copy_reads = 0, copy_reads_refused = 0;  // `reads` includes the former
  uint64_t copy_writes = 0;  // messages that brought writes of clients from a primary
  uint64_t direct_writes = 0, direct_writes_forwarded = 0;
  uint64_t records_sent = 0;  // to copies, including repetitions
  uint64_t activations = 0, records_equalized = 0, evictions = 0;
  uint64_t objects_recovered = 0, bytes_recovered = 0, promotions = 0;
  uint64_t blocks_repaired = 0, blocks_lost = 0;
};

// Where a copy is to be spoken to.
struct Place {
  DiskId disk = 0;
  ServiceId server;
  uint64_t uuid = 0;           // of the disk that the map means by this id
  LocalDisk* local = nullptr;  // set when the disk is ours
};

struct Context {
  io::Host& host;
  member::Member& member;
  wire::Identity self;
  Tuning tuning;
  Links links;
  Peers peers;
  Exchange exchange{host, links, peers, self.service};
  StateFeed state_feed{host, [this]() -> const map::Map& { return map(); }};
  std::map<DiskId, std::shared_ptr<LocalDisk>> disks;
  Space space;                 // of disks of other servers
  uint32_t other_servers = 1;  // with disks
  RecentBlocks recent_blocks;
  MapFacts facts;
  ClientEnds client_ends;
  CopyJudge judge{self.service};
  // Disks outside the row of a set that have a copy of it, and until when repairs ask them.
  std::map<std::pair<SetId, DiskId>, io::Instant> former_copies;
  uint32_t generation_confirmed = 0;  // every server with a lease knows the attachments up to it
  // Attached volumes for which permits were given here, and the newest generation at the first one.
  FlatMap<VolumeId, uint32_t> permitted;
  uint32_t recoveries = 0;
  uint32_t catch_ups = 0;      // of suspended disks (upkeep/joiner.h)
  uint32_t merging = 0;        // sets with blocks of ghosts on their way
  size_t upkeep = 0;           // records of what is given back and merged that are not decided yet
  uint32_t notes_fetched = 0;  // at this moment
  Counters counters;
  Decisions decisions;
  std::unique_ptr<Columns> columns;
  std::unique_ptr<ColumnReader> column_reader;

  Context(io::Host& host_, member::Member& member_, const wire::ClusterKey& key,
          const wire::Identity& self_, const Tuning& tuning_ = {});
  ~Context();

  io::Instant now() const { return host.clock.now(); }
  int64_t time_ms() const;  // of the cluster, if it is known
  const map::Map& map() const { return member.map(); }
  const VolumeFacts& volume(VolumeId id) { return facts.volume(map(), id); }
  const map::DiskSet* row(SetId set) const {
    const auto found = map().sets.find(set);
    return found == map().sets.end() ? nullptr : &found->second;
  }
  LocalDisk* disk(DiskId id) {
    const auto found = disks.find(id);
    return found == disks.end() || found->second->failed ? nullptr : found->second.get();
  }
  // The cluster knows this very process, and that it holds the disk, by id and uuid: only then was
  // every epoch in the map made for us and not for a predecessor, or for another disk with the id.
  bool holds(DiskId id) const;
  // The same, but the disk may also be suspended, and follow its sets in the background.
  bool keeps_up(DiskId id) const;
  // It holds the disk under a lease, and the store works. A failed store ignores decisions, so no
  // answer may come from its index, not even until the next tick gives the disk up.
  bool serves(DiskId id) const;
  // Where the disk that the map means is. One of ours that only carries its id is not it.
  Place place(DiskId id);
  void ask_space(DiskId id);
  // For the replies that say how full a disk is.
  void note_space(DiskId id, wire::DiskFill fill, uint64_t blocks_free);
  void tell_space(const LocalDisk& disk, wire::DiskFill& fill, uint64_t& blocks_free) const;
  void describe_set(wire::BeginEpoch& request) const;          // its span, and an accepted loss
  Space::Answer room_on(DiskId id, Use use, uint32_t blocks);  // of any server
};

}  // namespace sp::serve
