// Look: reads what places know of a cluster: disks, the files of a beacon, saved states. Writes
// nothing. What a server or a beacon has open is refused: it changes meanwhile.
#pragma once
#include <string>
#include <vector>

#include "platform/io/host.h"
#include "rescue/rebuild/evidence.h"
#include "storage/disk/superblock.h"

namespace sp::rescue {

struct Place {
  std::string path;
  bool named = true;  // false: found in a folder, and perhaps nothing of ours
};
// A folder stands for its beacon.log, or else for all files in it. (places_linux.cc)
std::vector<Place> places_of(const std::vector<std::string>& paths);

struct Seen {
  std::string path;
  Result<Evidence> found = Error(Code::not_found, "nobody has looked");
  std::optional<disk::Superblock> superblock;  // of a disk, whatever else is wrong with it
};
// One after the other, in their order; without places that hold nothing of ours and were not named.
void look_at(io::Host& host, std::vector<Place> places, Callback<void(std::vector<Seen>)> done,
             const disk::Keyring& keys = {});

// Disks that a server has open still say which ones they are. (places_linux.cc)
void name_open_disks(std::vector<Seen>& seen);

// All of it together. The error names every place that could not be read.
Result<Evidence> together(std::vector<Seen> seen);

}  // namespace sp::rescue
