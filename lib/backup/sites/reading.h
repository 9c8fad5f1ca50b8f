// What reads a snapshot of this cluster for another site: as a stream, or for its digest.
//
// Thread rule: one reactor.
#pragma once
#include "backup/sites/home.h"
#include "backup/stream/send.h"

namespace sp::sites {

struct Parcel {
  VolumeId snapshot = 0;
  VolumeId base = 0;  // 0: all of it goes
  uint64_t start = 0;
  bool operator==(const Parcel&) const = default;
};

// Whether servers can say what differs between the two.
bool can_compare(const map::Volume& a, const map::Volume& b);
// As the site that it goes to shall know it: without the prefix of where it came from.
std::string plain_name(const map::Map& map, const map::Volume& snapshot);

// Code::timed_out if the snapshot gives nothing for long. The sink may take any time.
Task<Status> send_stream(Home& home, Parcel parcel, std::unique_ptr<replicate::ByteSink> sink);

// A CRC-64 over the size, and the place and CRC-64 of each block that is not all zeros. So it is
// the same however the snapshot came to be. Reads all content; `moves` is called while it does.
Task<Result<std::string>> digest_of(Home& home, VolumeId snapshot, std::function<void()> moves);

}  // namespace sp::sites
