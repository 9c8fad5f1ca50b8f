// The directory of a system: which members to ask for a name, or for the id of a volume that has
// moved. Row types like those in map/map.h, and their commands. map/directory_rules.h has the
// rules.
//
// The truth is the row at the owner. So a key may be listed for several members, and two names may
// have the same key.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

using DirectoryKey = uint64_t;

struct DirectoryEntry {
  DirectoryKey key = 0;
  ClusterId owner = 0;
  uint64_t index = 0;  // of the owner's map, when it listed the key
};

// What this registrar has of one owner.
struct DirectoryShare {
  ClusterId owner = 0;
  uint64_t epoch = 0;     // the directory_epoch() for which it has all keys; 0: none
  uint64_t revision = 0;  // rises with each change
  uint64_t index = 0;     // of the owner's map, at the last change
  uint64_t checksum = 0;  // of the keys
};

// A name that was seen here and in another member. Here it never means the other one.
struct Shadow {
  std::string name;
  ClusterId other = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, DirectoryEntry>
void fields(V& v, R& row) {
  v("hash", row.key);
  v("owner", row.owner);
  v("owner_index", row.index);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, DirectoryShare>
void fields(V& v, R& row) {
  v("owner", row.owner);
  v("epoch", row.epoch);
  v("revision", row.revision);
  v("owner_index", row.index);
  v.hex("checksum", row.checksum);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Shadow>
void fields(V& v, R& row) {
  v("name", row.name);
  v("other", row.other);
}

// Stale unless the share has this revision and no higher index. So neither a late message nor a
// former management service removes a key. For restored owners, see index_after_restore.
struct ChangeDirectory {
  ClusterId owner = 0;
  uint64_t revision = 0;
  uint64_t index = 0;
  uint64_t epoch = 0;
  std::vector<DirectoryKey> added, removed;
};
struct ChangeShadows {
  std::vector<Shadow> added;
  std::vector<std::string> removed;
};

}  // namespace sp::map
