// RoomDrill: the loss of a room, or of the links between the rooms, while nothing else is wrong.
// Random faults excuse a standstill there (sim/check/recoverable.h), and this does not. It judges
// by the map and by the clients, and uses none of the rules in cluster/map/link_rules.h. The
// Cluster outlives it. Thread rule: the world's.
#pragma once
#include <string>
#include <vector>

#include "platform/io/random.h"
#include "sim/cluster/advance.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

struct RoomLink {
  NodeId from = 0, to = 0;
  bool is_one_way = false;
  void set(Cluster& cluster, bool up) const;
};
std::vector<RoomLink> links_between_rooms(const Cluster& cluster, bool is_one_way);

class RoomDrill {
 public:
  enum class Blow : uint8_t { east_lost, west_lost, cut, cut_one_way, cut_one_by_one, count };
  static constexpr io::Duration pause_max = std::chrono::seconds(4);

  RoomDrill(Cluster& cluster, uint64_t seed, Advance advance);

  // A drawn leader and blow, and a cut during the recovery. It leaves a healthy cluster.
  Status execute();

  // Ends when one room serves all sets alone. Yields the longest standstill of a client there.
  Result<io::Duration> strike(Blow blow);
  Status check_rest();  // no epoch and no term rises
  void mend();
  Status settle();
  std::string serving_room() const;  // empty: some set waits, or acts in both rooms

 private:
  Status change_leader();
  Status deal(Blow blow);
  Status wait(io::Duration time);

  Cluster& cluster_;
  io::SeededRandom draws_;
  Advance advance_;
};

}  // namespace sp::sim
