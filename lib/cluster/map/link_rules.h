// What goes on when only some links between nodes work: which nodes keep their servers, and which
// copy a set gives up. Pure. The leading beacon acts on it (consensus/beacon/leader_links.cc), and
// tests/model/map tries all links in small clusters.
//
// No choice here is about safety, which rests on epochs and leases. A wrong matrix costs only time
// or redundancy. With a constant matrix, a set comes to rest.
#pragma once
#include <array>
#include <compare>
#include <vector>

#include "cluster/map/set_rules.h"

namespace sp::map {

constexpr uint32_t level_of_link_rules = 12;

using NodeMask = uint64_t;
static_assert(limits::nodes_max < 64);
constexpr NodeMask mask_of(NodeId node) {
  return node <= limits::nodes_max ? NodeMask{1} << node : 0;
}
std::vector<NodeId> nodes_of(NodeMask mask);  // ascending

// Symmetric. A node always reaches itself.
class LinkMatrix {
 public:
  void cut(NodeId a, NodeId b);
  bool works(NodeId a, NodeId b) const { return (cut_from(a) & mask_of(b)) == 0; }
  NodeMask cut_from(NodeId node) const { return cut_.at(node); }
  bool operator==(const LinkMatrix&) const = default;

 private:
  std::array<NodeMask, limits::nodes_max + 1> cut_{};
};

struct SetCopies {
  struct Copy {
    NodeId node = 0;
    bool is_complete = false, is_acting = false;
  };
  std::vector<Copy> copies;  // of those that act, the first one is the primary
  uint32_t min_copies = 1;
};
SetCopies copies_of(const Map& map, const DiskSet& set, const DiskUp& is_usable);

// Where the usable copies and columns are.
struct Holdings {
  struct Columns {
    std::vector<NodeId> nodes;
    size_t needed = 0;
  };
  std::vector<SetCopies> sets;
  std::vector<Columns> bands;
  std::array<NodeMask, 2> rooms{};  // the first one first; empty unless some sets span rooms
};
Holdings holdings_of(const Map& map, const DiskUp& is_usable);

// What a group of nodes can serve by itself, once its copies have recovered.
struct Served {
  size_t writable = 0;  // sets
  size_t readable = 0;  // sets with a complete copy, and bands with enough columns
  auto operator<=>(const Served&) const = default;
};
Served served_by(const Holdings& holdings, const LinkMatrix& links, NodeMask group);

// Decides between groups that serve as much and are as large.
struct GroupPreference {
  NodeMask in_use = 0;                                   // first, more of these
  std::array<uint32_t, limits::nodes_max + 1> faults{};  // then fewer of these
};
struct KeptGroup {
  NodeMask nodes = 0;
  Served served;
};
// The best group that consists of one of `nodes`, its *hub*, and those that the hub reaches. So a
// client in the group reaches each primary, at least through a server of the hub. All of `nodes` if
// no group could write. The lowest node number wins a tie.
//
// With rooms, a group also loses one end of each link between the rooms that is broken, and all
// these ends are in one room. Otherwise some sets would give up their copies in one room and some
// in the other, and no room could go on alone. Between the rooms, the first one wins a tie, however
// many nodes it has.
KeptGroup best_group(const Holdings& holdings, const LinkMatrix& links, NodeMask nodes,
                     const GroupPreference& preference);

enum class Leaver : uint8_t {
  nobody,  // no eviction would let the set take writes
  missed_copy,
  primary,
};
// Which copy goes if the primary misses some. A primary goes only for a copy that keeps more copies
// in use, and only if it cannot recover and lead again. So no promotion has to be held back.
Leaver choose_leaver(const SetCopies& set, const LinkMatrix& links);

}  // namespace sp::map
