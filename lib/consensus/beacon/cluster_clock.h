// ClusterClock: what time it is, when the clock of any node may show anything. The leading beacon
// keeps it; services learn it with their leases.
//
// A clock is compared with this beacon's steady one, of which it is a difference that stays the
// same for as long as nobody sets it. Of the nodes that are up a majority has to agree that it is
// so late before anything goes by its date (`due`), and a majority shows no later time than that
// which new dates are made of (`now`). So one wrong clock, or half of them, deletes nothing.
//
// That most of them are wrong at once, as after a start of all with empty batteries, shows by a
// leap: the time is not where it has to be, by the steady clock, by what an earlier leader said, or
// by the last time that was agreed on (map::Clock). Then nothing goes by its date for an hour,
// unless the clocks come back. Pure; instants are of this beacon. Thread rule: one reactor.
#pragma once
#include <map>
#include <optional>

#include "cluster/map/map.h"
#include "cluster/wire/member_messages.h"
#include "platform/io/clock.h"

namespace sp::beacon {

class ClusterClock {
 public:
  // What a clock showed when its node sent what has come now.
  void heard(NodeId node, int64_t wall_ms, io::Instant now);
  // What the leader says, which this beacon is not.
  void told(const wire::ClusterTime& time, io::Instant now);
  // To be called by the leader, often.
  void look(const map::Map& map, io::Instant now);
  void end_of_leading() { clocks_.clear(), difference_.reset(); }

  wire::ClusterTime time(io::Instant now) const;
  int64_t ahead_ms(NodeId node) const;        // 0: not known
  io::Duration waits(io::Instant now) const;  // until things go by their dates again
  // The time to agree on, every ten minutes.
  std::optional<int64_t> to_note(const map::Map& map, io::Instant now);

 private:
  // Messages take their time, so the largest difference that was seen lately is the nearest.
  struct Clock {
    int64_t best_ms = 0, best_before_ms = 0;
    io::Instant since;
    int64_t difference_ms() const { return std::max(best_ms, best_before_ms); }
  };
  struct Differences {  // to the steady clock
    int64_t due_ms = 0, now_ms = 0;
  };
  struct Base {
    int64_t difference_ms = 0;
    io::Instant since;
  };
  std::optional<Differences> measure(const map::Map& map) const;
  bool may_begin(const map::Map& map, int64_t now_ms);
  void follow(const map::Map& map, int64_t difference_ms, io::Instant now);

  std::map<NodeId, Clock> clocks_;
  std::optional<Differences> difference_;
  std::optional<Base> base_;    // what was right, and is for as long as nobody sets the clocks
  std::optional<Base> leaped_;  // where most of them are since, which is not believed yet
  bool behind_ = false;         // they show less than the last time that was agreed on
  io::Instant noted_{INT64_MIN / 2};
};

}  // namespace sp::beacon
