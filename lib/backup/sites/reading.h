// What reads a snapshot of this cluster for another site: as a stream, or for its digest.
//
// Thread rule: one reactor; `done` runs once, in a later turn, and may destroy the object.
#pragma once
#include <optional>

#include "backup/sites/home.h"
#include "backup/stream/send.h"
#include "platform/base/lifetime.h"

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

class Departure {
 public:
  Departure(Home& home, const Parcel& parcel, std::unique_ptr<replicate::ByteSink> sink, Done done);

 private:
  Status begin(Result<std::unique_ptr<Attached>> attached);
  void end(const Status& outcome);

  Home& home_;
  Parcel parcel_;
  std::unique_ptr<replicate::ByteSink> sink_;
  Done done_;
  std::unique_ptr<Attached> attached_;
  std::optional<replicate::Sending> sending_;
  Lifetime life_;
};

// A CRC-64 over the size, and the place and CRC-64 of each block that is not all zeros. So it is
// the same however the snapshot came to be. Reads all content; `moves` is called while it does.
class Digesting {
 public:
  Digesting(Home& home, VolumeId snapshot, std::function<void()> moves, Gives<std::string> done);

 private:
  void step();
  void add(uint64_t number);
  void end(Result<std::string> digest);

  std::function<void()> moves_;
  Gives<std::string> done_;
  uint64_t digest_ = 0;
  std::unique_ptr<Attached> attached_;
  std::optional<replicate::Scan> scan_;
  Lifetime life_;
};

}  // namespace sp::sites
