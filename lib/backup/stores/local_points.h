// What the snapshots of this cluster say about a store, in the tags that sites use, too. So a run
// knows without asking the store whether anything is due. Thread rule: one reactor.
#pragma once
#include "backup/sites/home.h"

namespace sp::stores {

// The values of the tag sp-sent.STORE.
namespace sent {
constexpr char begun[] = "begun";      // the store may have some parts
constexpr char stored[] = "stored";    // the store had the point when it was last asked
constexpr char damaged[] = "damaged";  // and `verify` has found damage in its chain
}  // namespace sent

struct LocalPoint {
  care::Point point;
  std::vector<std::string> identities;  // of its snapshots
  std::string key;                      // point_key()
  std::string sent;                     // empty: nothing was uploaded
};
// The complete points that were taken here, by their serials.
std::map<uint64_t, LocalPoint> local_points(const map::Map& map, const std::string& store);

// The tag of the first snapshot counts, and is changed last. An empty value removes the tags.
Task<Status> tag_as_sent(sites::Home& home, care::Point point, std::string store,
                         std::string value);

// As PointFile::rules has them.
std::vector<uint32_t> remote_rules(const care::Policy& policy);

}  // namespace sp::stores
