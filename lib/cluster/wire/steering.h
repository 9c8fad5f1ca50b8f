// Steering: the part of the dialling end that opens, tests and closes the paths of a connection,
// and chooses the path in use. The accepting end only follows, so the two ends never disagree.
//
// Each way has two slots for a path. The main slot uses full-size packets. The small slot uses
// packets that fit every MTU. It is open if there is only one way, or while a main slot has
// trouble. So a connection always has a spare path, and a wrong MTU is just another stall.
//
// Invariant: a path is closed only when the peer is known not to use it. For the peer, the end of
// the path in use is the end of the connection, and a beacon takes that for the end of the process.
//
// An idle connection sends nothing. Only connections between beacons survey their ways all the
// time. Thread rule: one reactor. The connection owns its Steering.
#pragma once
#include <array>
#include <list>
#include <memory>
#include <optional>
#include <tuple>

#include "cluster/wire/path_rules.h"
#include "cluster/wire/route.h"

namespace sp::wire {

// What Steering asks of its connection. No call runs an event.
class Steered {
 public:
  virtual uint32_t open_path(std::unique_ptr<io::Socket> socket, uint8_t network) = 0;
  virtual void close_path(uint32_t path) = 0;
  virtual void ask(uint32_t path, io::Instant now, bool is_probe) = 0;
  virtual uint64_t move_to(uint32_t path) = 0;  // returns the count of moves
  virtual uint64_t moves_confirmed() const = 0;
  virtual uint64_t bytes_carried() const = 0;  // of messages, in both directions

 protected:
  ~Steered() = default;
};

class Steering {
 public:
  struct Options {
    bool is_local = false;  // both ends are on one node
    // How often all paths are probed. 0: only if there is a reason.
    io::Duration survey_interval{};
  };
  struct Answer {
    io::Instant asked;
    bool is_probe = false;
    io::SegmentCounts segments;  // of both ends together
  };

  // Path 1 is in use, and runs over `first`.
  Steering(io::Host& host, Steered& connection, const Way& first);

  void reroute(Route route, Options options);
  bool has_choice() const { return slots_.size() > 1; }
  void note_traffic(uint64_t messages);  // about once a second while there is any

  void path_ready(uint32_t path);
  void path_ended(uint32_t path, const Error& why);  // Code::stale: another process answers
  void path_damaged(uint32_t path);
  bool is_small(uint32_t path) { return slot_of(path)->is_small; }
  void note_question(uint32_t path, io::Instant now);
  // Returns the number of segments that were lost since the path's last answer.
  uint32_t take_answer(uint32_t path, const Answer& answer);
  // The connection has been asking since this time.
  void leave_stalled_path(io::Instant since);
  void nobody_answers(io::Instant since);

  std::vector<WayNews> ways(NodeId peer) const;

 private:
  static constexpr uint32_t probes_of_trust = 3;

  // The state of a slot's present path.
  struct Line {
    uint32_t path = 0;
    uint64_t left_by_move = 0;
    std::optional<io::Instant> waits_since;  // for its connection, or for an answer
    io::Instant asked = long_ago;            // the newest question
    io::Instant round = long_ago;            // the newest question of a round
    io::Instant answered = long_ago;         // the newest question that has an answer
    io::Instant hit_until = long_ago;        // the end of its last long wait for lost packets
    std::optional<io::Instant>
        overtaken;  // since then another network has answered, and it has not
    io::SegmentCounts segments;
    bool has_joined = false;
  };
  struct Slot {
    Way way;
    bool is_small = false;
    size_t preference = 0;    // its place in the route
    bool is_retired = false;  // the route does not have its way any more
    std::unique_ptr<io::Net::Attempt> attempt;
    Line line;
    io::Instant dial_at = long_ago;
    io::Instant forced = long_ago;  // it was dialled before its pause was over
    io::Duration backoff{};
    std::optional<io::Instant> fails_since;  // until it answers a probe
    uint32_t good_probes = probes_of_trust;
    bool has_hung = false;  // its last path joined, and then stopped answering
    bool finds_other_process = false;
    WayState state = WayState::unknown;  // of a main slot, in a survey
    io::Instant state_since;
  };
  // Lower is better: not trusted, retired, drained, avoided, small, preference.
  using Rank = std::tuple<bool, bool, bool, bool, bool, size_t>;

  Slot* slot_of(uint32_t path);
  const Slot* sibling_of(const Slot& slot) const;
  bool is_wanted(const Slot& slot, io::Instant now) const;
  bool may_close(const Slot& slot) const;
  static bool has_trouble(const Slot& slot, io::Instant now);
  bool is_trusted(const Slot& slot, io::Instant now) const;
  bool is_slow(uint8_t network, io::Instant now) const;
  Rank rank(const Slot& slot, io::Instant now) const;
  void move_if_better(Slot& slot, io::Instant now);
  void move_to(Slot& slot);
  uint32_t measure(Slot& slot, const Answer& answer, io::Instant now);
  void look_for_outage(Slot& slot, io::Instant asked, bool has_lost, io::Instant now);

  // steering_upkeep.cc
  void hurry();
  void tick();
  void tend(Slot& slot, io::Instant now);
  void dial(Slot& slot, io::Instant now);
  void close(Slot& slot);
  void fail(Slot& slot, io::Instant now);
  bool wants_round(io::Instant now) const;
  void ask_round(io::Instant now);
  bool is_settled(io::Instant now) const;
  bool is_in_outage(const Slot& main, io::Instant now) const;
  WayState judge(const Slot& main, io::Instant now) const;

  io::Host& host_;
  Steered& connection_;
  Options options_;
  Route route_;
  std::list<Slot> slots_;
  Slot* in_use_;
  std::array<WayHealth, limits::networks_max> health_;
  io::Timer timer_;
  io::Instant hurries_until_ = long_ago;
  io::Instant small_wanted_until_ = long_ago;
  io::Instant last_round_;
  uint64_t messages_since_round_ = 0;
  uint64_t bytes_at_round_ = 0;
  bool is_loaded_ = false;
  // The peer has answered over some path from the first time to the second. Only then does silence
  // count against a path.
  io::Instant peer_alive_since_ = long_ago;
  io::Instant peer_alive_until_ = long_ago;
};

}  // namespace sp::wire
