// Who keeps which key of the directory (map/directory.h). Pure.
//
// The *registrars* of a key are the three members that rank highest for it, or all members if there
// are fewer. An owner counts a key as listed when a majority of them has it. A reader needs enough
// of them to meet each such majority. So of two members that list a name and then read, at least
// one sees the other.
#pragma once
#include <string_view>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

constexpr size_t registrars_max = 3;
// As the index of a ChangeDirectory: the owner's state was restored, and the indexes that the
// registrar has are of a lost history. Only the revision guards such a change.
constexpr uint64_t index_after_restore = 0;

DirectoryKey directory_key(std::string_view name);  // a name, or "~GLOBALID" in lower case
uint64_t checksum_of_key(DirectoryKey key);         // the checksum of keys is the sum of these

// The active members, this one included. Empty if this cluster is not among them, or alone.
std::vector<ClusterId> directory_members(const Map& map);
// Differs between two lists of these members. It is never 0.
uint64_t directory_epoch(const Map& map);
std::vector<ClusterId> registrars_of(const std::vector<ClusterId>& members, DirectoryKey key);
constexpr size_t write_quorum(size_t registrars) { return registrars / 2 + 1; }
constexpr size_t read_quorum(size_t registrars) {
  return registrars + 1 - write_quorum(registrars);
}

// Whether this registrar has the keys of all members. Only then does a missing entry say anything.
bool is_filled(const Map& map);
std::vector<DirectoryEntry> entries_of(const Map& map, DirectoryKey key);

}  // namespace sp::map
