// When a connection leaves a path, and for how long it avoids a network. A move is always safe
// (wire/ledger.h), so a wrong judgement costs only time. Pure: the caller passes the time.
#pragma once
#include <array>
#include <chrono>
#include <optional>

#include "cluster/wire/network_news.h"
#include "platform/io/clock.h"
#include "platform/io/net.h"

namespace sp::wire {

constexpr io::Instant long_ago{INT64_MIN / 2};

// Decides whether the path in use has stalled. It needs two sightings of the peer over other paths.
// A peer that is busy or stopped gives none, so it never causes a move.
class StallJudge {
 public:
  struct Direction {
    bool is_behind = false;  // something was sent and has not arrived
    uint64_t bytes = 0;      // that have arrived
  };
  struct Sighting {
    Direction out, in;
  };
  // A packet may be this much later than one that has left after it over another path.
  static constexpr io::Duration patience_min = std::chrono::milliseconds(3);
  static constexpr io::Duration patience_max = std::chrono::milliseconds(20);

  // `asked` is the time of the question that the peer has answered. It is none if the peer has
  // asked, because nobody knows how old such a sighting is.
  bool has_stalled(const Sighting& sighting, std::optional<io::Instant> asked, io::Instant now);
  // From when on a question can confirm the suspicion, if there is one.
  std::optional<io::Instant> confirm_at() const { return confirm_at_; }
  void acquit() { confirm_at_.reset(); }

 private:
  Sighting first_;
  std::optional<io::Instant> confirm_at_;
};

// What one connection has learnt about one network.
class WayHealth {
 public:
  static constexpr io::Duration pause_min = std::chrono::seconds(1);
  static constexpr io::Duration pause_max = std::chrono::seconds(60);
  static constexpr io::Duration forgiven_after = std::chrono::minutes(10);
  static constexpr io::Duration slow_from = std::chrono::milliseconds(4);
  static constexpr int slow_factor = 4;

  // The connection has left the network. Each time doubles the pause.
  void blame(io::Instant now);
  // The network works again. The pause counts from now.
  void note_return(io::Instant now);
  void note_outage(io::Instant since, io::Instant now);  // it may have been noted before
  void note_damage(io::Instant now);
  // What both ends have sent over one path since the last call. A verdict lasts for `hold`.
  void note_segments(io::SegmentCounts more, io::Instant now, io::Duration hold);
  // `is_loaded`: the question may have waited behind the connection's own data.
  void note_round_trip(io::Duration time, bool is_loaded);

  io::Duration round_trip() const;  // the shortest of the last few; 0: not known yet
  bool is_slow_beside(const WayHealth& other) const;
  bool is_avoided(io::Instant now) const;
  WayState state(io::Instant now) const;  // good, damage, flaps or loss
  uint64_t resent() const { return resent_; }

 private:
  io::Duration pause_{};
  io::Instant blamed_ = long_ago;
  io::Instant avoided_until_ = long_ago;
  io::Instant lossy_until_ = long_ago;
  io::Instant damaged_ = long_ago;
  std::array<io::Instant, 3> outages_{long_ago, long_ago, long_ago};  // the newest first
  std::array<io::Duration, 3> round_trips_{};
  std::array<io::Duration, 3> unloaded_round_trips_{};
  uint64_t resent_ = 0;
  uint64_t run_losses_ = 0;  // of the present run of losses
  uint64_t run_segments_ = 0;
};

}  // namespace sp::wire
