// Guarantees: operations that do not wait for their turn (serve/admission.h), because their volume
// was promised so many a second (map::Limits::guaranteed_iops), however much others ask.
//
// Each server counts for itself, so a volume gets them at least, if the disks can do all that was
// promised together. The reservations of mClock (Gulati and others, OSDI 2010), by the generic cell
// rate algorithm. Volumes are named with the link that their requests come over. Plain values.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "platform/base/ids.h"
#include "platform/io/clock.h"

namespace sp::serve {

class Guarantees {
 public:
  using Key = std::pair<uint64_t, VolumeId>;  // link and volume

  // A request would have to wait. True: it is due, and counts. Else it waits, until due() names it
  // or ended() is told that it waits no more.
  bool arrive(const Key& key, uint32_t per_second, io::Instant now);
  // One that waits of this volume is due now, and counts; nothing: none is.
  std::optional<Key> due(io::Instant now);
  void ended(const Key& key, io::Instant now);  // it got its turn as others do: that counts, too
  void link_closed(uint64_t link);
  io::Instant next_due() const;  // never(): nothing waits

 private:
  struct Volume {
    uint32_t per_second = 0;
    uint32_t waiting = 0;
    io::Instant paid{INT64_MIN / 2};  // up to here it has had its operations
  };
  void pay(const Key& key, Volume& volume, io::Instant now);
  void one_less(const Key& key, Volume& volume);  // that waits
  std::map<Key, Volume> volumes_;                 // of which something waits, or was early
  std::set<std::pair<io::Instant, Key>> due_;     // of which something waits, by `paid`
  size_t look_at_ = 0;                            // so many volumes, for those that can go
};

}  // namespace sp::serve
