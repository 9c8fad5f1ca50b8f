// LastSecond: volumes and snapshots are changed just before the beacons lose their logs, so that
// the copies of the agreed state on the disks may lack the last changes. The rebuilt cluster may be
// as it was after any of these changes, and nothing else:
//  - What it lists has the whole content that it had then. A deleted snapshot that returns has lost
//    no block.
//  - It has each acknowledged write, and so each earlier change of the volume that was written.
//  - A host that was fenced before such a write stays fenced.
//
// The scenario has its own volumes, of which it knows every block. Thread rule: the world's.
#pragma once
#include <array>
#include <map>
#include <string>
#include <vector>

#include "platform/io/random.h"
#include "sim/actor/caller.h"
#include "sim/cluster/cluster.h"
#include "sim/workload/visitor.h"

namespace sp::sim {

class LastSecond {
 public:
  LastSecond(Cluster& cluster, uint64_t seed, Advance advance);

  // In this order. The first needs a healthy cluster, the last one a rebuilt and healthy one.
  Status prepare();
  // Returns when all beacons and servers have lost power. In half of the runs all others go on.
  Status change_and_fail();
  Status check_fence();  // as soon as a beacon has the rebuilt state
  Status check_contents();

 private:
  struct Image {
    uint64_t size = 0;
    std::map<uint64_t, uint64_t> stamps;  // by block; none of zeros
    bool operator==(const Image&) const = default;
  };
  using Images = std::map<std::string, Image>;  // by the name of the volume or snapshot

  Status make_volume(const std::string& name);
  Status write(const std::string& name);
  Status change();
  Status change_cluster();
  Status take_over();
  Status snapshot(const std::string& source, const std::string& name);
  Status resize(const std::string& name, uint64_t size);
  Status remove(const std::string& name, bool is_snapshot);
  Status revert(const std::string& name, const std::string& to);
  Status move(const std::string& name);
  Images& next_version(const std::string& changed);
  void begin_failover();
  void stop_cluster();
  Result<Image> read_image(const std::string& name);
  std::string differences(const Images& found) const;

  Cluster& cluster_;
  io::SeededRandom draws_;
  Advance advance_;
  Caller caller_;
  std::array<Visitor, 2> visitors_;
  size_t writer_ = 0;             // in visitors_
  std::vector<Images> versions_;  // that the rebuilt cluster may have; the newest is the last
  // Of the volume that is being written: the first of versions_ with its last change.
  size_t written_changed_ = 0;
  uint32_t generation_written_ = 0;  // of the attachment that wrote last
  uint32_t snapshots_ = 0;
  bool has_removed_disk_ = false;
  uint64_t stamp_last_ = 0;
};

}  // namespace sp::sim
