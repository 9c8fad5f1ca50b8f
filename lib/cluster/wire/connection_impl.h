// ConnectionImpl: a Connection over one or more paths, of which one is in use at a time.
//
//   Path      frames over one socket
//   Ledger    keeps and counts the messages, so that each arrives once and in order
//   Steering  at the dialling end: which paths there are, and which one is used
//
// An end that has waited 8 ms without progress asks the peer over the other paths. From the
// answers, the dialling end sees whether the path in use has stalled (StallJudge), and moves.
// Without answers nothing moves, and the owner judges the peer by its own timeouts.
//
// The connection ends when the path in use ends, so a dead process is noticed at once. In shared
// memory, or without a Networks, there is only the first path.
// For the .cc files of this module. Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "cluster/wire/ledger.h"
#include "cluster/wire/networks.h"
#include "cluster/wire/path.h"
#include "cluster/wire/path_messages.h"
#include "cluster/wire/steering.h"

namespace sp::wire {

class ConnectionImpl final : public Connection, private Path::Owner, private Steered {
 public:
  ConnectionImpl(io::Host& host, Networks* networks, std::unique_ptr<io::Socket> socket,
                 std::shared_ptr<Trust> trust, const Identity& self, bool accepting, Events events);
  ~ConnectionImpl() override;

  void send(Message message) override;
  bool ready() const override { return protocol_ != 0 && in_use_ != nullptr; }
  const Identity& peer() const override;
  uint8_t protocol() const override;
  size_t queued_bytes() const override;
  Buffer reply_buffer(size_t size_bytes) override;
  void distrust() override;
  std::vector<WayNews> ways() const override;

  void reroute();  // the address book has changed

 private:
  // Events hold this, because the owner may destroy the connection inside an event.
  struct Anchor {
    bool is_alive = true;
    Events events;
  };
  // From the first question until there is progress again.
  struct Inquiry {
    io::Instant since;
    io::Instant heard;  // the newest answer, or `since`
    io::Duration pause;
    bool has_redialled = false;
  };

  // connection.cc
  Path& add_path(std::unique_ptr<io::Socket> socket, bool joining);
  void path_ready(Path& path) override;
  void path_wants_frames(Path& path) override;
  void path_received(Path& path, Message&& message, Receipt receipt) override;
  void path_spoiled(Path& path, const Error& why) override;
  void path_ended(Path& path, const Error& why) override;
  bool take_receipt(Receipt receipt);
  void look_at_receipts();
  void close(Error why);
  void refuse(const std::string& what);
  bool is_local() const { return peer_.service.node == self_.service.node; }

  // connection_paths.cc
  uint32_t open_path(std::unique_ptr<io::Socket> socket, uint8_t network) override;
  void close_path(uint32_t number) override;
  uint64_t move_to(uint32_t number) override;
  uint64_t moves_confirmed() const override { return moves_confirmed_; }
  uint64_t bytes_carried() const override { return bytes_carried_; }
  Path& path_of(uint32_t number) const;
  void start_steering();
  void await_further_paths();
  void further_path_ready(Path& path);
  void say_join(Path& path);
  void take_path_message(Path& path, const Message& message, Receipt receipt);
  void take_first_join(Path& path, const PathJoin& join);
  void hand_over(const Message& message);
  void adopt(std::unique_ptr<Path> path, const PathJoin& join);
  void take_move(Path& path, const PathMove& move);
  void use(Path& path);
  void leave_networks();

  // connection_watch.cc
  void ask(uint32_t number, io::Instant now, bool is_probe) override;
  void watch();
  void note_progress();
  void inquire();
  void ask_spare_paths(io::Instant now);
  void say_progress(Path& path, MessageType type, int64_t asked_ns, size_t padding_bytes);
  void take_progress(Path& path, const PathProgress& progress, bool is_answer);
  void judge(const PathProgress& progress, std::optional<io::Instant> asked);
  void note_damage(uint32_t number);
  bool is_waiting() const { return ledger_.is_waiting() || moves_confirmed_ < moves_; }

  io::Host& host_;
  Networks* const networks_;
  const std::shared_ptr<Trust> trust_;
  const Identity self_;
  const bool is_accepting_;
  const std::shared_ptr<Anchor> anchor_;
  Identity peer_;
  uint8_t protocol_ = 0;       // 0 until it is ready
  bool has_receipts_ = false;  // so it can move to another path

  Ledger ledger_;
  std::vector<std::unique_ptr<Path>> paths_;
  Path* in_use_;  // nullptr: the connection is closed
  uint64_t moves_ = 0;
  uint64_t moves_confirmed_ = 0;
  NetworkTraffic* traffic_ = nullptr;         // nullptr: it does not count
  NetworkTraffic* shared_traffic_ = nullptr;  // in its place, for shared memory
  uint64_t bytes_carried_ = 0;
  uint32_t delivering_path_ = 1;  // of the newest message
  uint32_t damages_ = 0;          // that the accepting end has seen
  uint32_t damaged_path_ = 0;

  io::Timer receipt_timer_;
  uint64_t taken_at_last_look_ = 0;
  bool is_receipt_wanted_ = false;

  io::Timer watch_timer_;
  bool has_progressed_ = false;  // since the timer was armed
  std::optional<Inquiry> inquiry_;
  StallJudge judge_;

  std::optional<Networks::JoinKey> join_key_;  // at the accepting end
  std::unique_ptr<Steering> steering_;         // this and the rest: at the dialling end
  uint64_t number_ = 0;
  uint32_t last_path_ = 1;
  Way first_way_;
  bool has_delivered_ = false;
};

}  // namespace sp::wire
