// Users: the clients of one history, and the judge of all that they read. The cluster and the
// witness outlive it.
//
// Two clients take turns as the writer of one volume. The second one writes a volume of its own
// until its first turn. A third client reads, and a fourth one looks at snapshots. A client asks
// nothing before its attachment is in force. A fenced client goes on until it hears of the fence.
#pragma once
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "model/direct/witness.h"

namespace sp::sim {

class Users {
 public:
  static constexpr size_t reader = 2, viewer = 3;  // clients
  // The blocks in use. Only the first one is in the first object.
  static constexpr uint64_t first_block = limits::blocks_per_object - 1;
  static constexpr uint32_t block_count = limits::direct_blocks_max + 3;

  enum class Kind { read, write, discard };

  Users(DataCluster& cluster, Witness& witness);

  void look();  // after every event

  size_t writer() const { return writer_; }
  bool is_ready(size_t client) const;
  uint64_t direct_writes() const { return direct_writes_; }  // that were complete
  // Does nothing unless the client is ready.
  void ask(size_t client, Kind kind, uint64_t block, uint32_t count);
  bool is_idle(size_t client) const { return clients_[client].requests_open == 0; }

  void replace_writer();  // by force
  void restart_writer(io::SimHost::Death death, bool keeps_attachment);

  void begin_snapshot();  // unless one is being taken; the viewer reads it when it is complete
  size_t snapshots() const { return snapshots_.size(); }
  std::vector<VolumeId> volumes() const;  // and snapshots
  void view(VolumeId volume);             // the viewer reads all of it as soon as it is ready

  std::string open_work() const;  // empty: all has ended
  std::string failure() const;

 private:
  struct Client {
    uint32_t generation = 0;  // also its session in the history
    uint64_t attached = 0;    // index of the map
    bool is_in_force = false;
    uint32_t requests_open = 0;
    uint64_t direct_writes = 0;  // of this process, at the last look
  };
  struct Request {
    size_t client = 0;
    Kind kind = Kind::read;
    BlockKey first;
    uint32_t count = 0;
    uint64_t started = 0, stamp = 0;
    Buffer data;
    MutableBytes block(uint32_t i);
  };
  struct Snapshot {
    uint64_t asked = 0, taken = 0;  // in the time of the history
    std::map<BlockKey, uint64_t> content;
  };

  void started(size_t client);
  void ended(Request& request, const Status& status);
  void judge_read(Request& request, uint64_t now);
  bool count_direct_writes(size_t client);  // true: there are new ones
  void close_cut();
  void fail(const std::string& what);

  DataCluster& cluster_;
  Witness& witness_;
  const VolumeId volume_, other_volume_;
  Linearizability history_;
  std::vector<Client> clients_;
  size_t writer_ = 0;
  std::deque<Request> requests_;
  std::deque<std::pair<uint64_t, uint32_t>> fences_;  // not in force yet: index of the map, session
  std::map<VolumeId, Snapshot> snapshots_;
  VolumeId cut_ = 0;  // the snapshot that is being taken
  bool wants_view_ = false;
  uint64_t last_stamp_ = 0, direct_writes_ = 0;
  std::string failure_;
};

}  // namespace sp::sim
