// RebuildPace: the order and the pace in which one disk is read for rebuilds, where it or the
// receiver is a hard disk. Chunks get their turns in the order of asking, so the drive reads one
// object after the other instead of seeking between many. While clients are about, few blocks are
// under way, and the rebuild then rests as long as these took. An urgent rebuild never rests.
//
// Thread rule: one reactor. A Turn may outlive the pace.
#pragma once
#include <deque>
#include <functional>
#include <list>
#include <memory>

#include "platform/io/host.h"

namespace sp::upkeep {

class RebuildPace {
 private:
  struct Open {
    uint32_t cost = 0;
    io::Instant since;
    bool is_read = false;
  };

 public:
  // Held from the first read of a chunk until the receiver has answered.
  class Turn {
   public:
    Turn(std::weak_ptr<RebuildPace*> pace, std::list<Open>::iterator open)
        : pace_(std::move(pace)), open_(open) {}
    Turn(const Turn&) = delete;
    ~Turn();
    void note_read();

   private:
    std::weak_ptr<RebuildPace*> pace_;
    std::list<Open>::iterator open_;
  };
  using Start = std::function<void(std::shared_ptr<Turn>)>;

  explicit RebuildPace(io::Host& host) : clock_(host.clock), timer_(host.reactor) {}

  void ask(uint32_t blocks, bool is_urgent, Start start);  // which runs in a later turn
  void tick(bool has_clients);

 private:
  struct Asked {
    uint32_t cost = 0;
    Start start;
  };

  bool gives_way() const { return urgent_.empty() && clock_.now() < clients_until_; }
  void end(std::list<Open>::iterator open);
  void wake();
  void start_due();

  io::Clock& clock_;
  std::deque<Asked> urgent_, others_;
  std::list<Open> open_;
  io::Instant clients_until_{INT64_MIN / 2}, rests_until_{INT64_MIN / 2};
  io::Instant busy_since_;
  io::Timer timer_;
  std::shared_ptr<RebuildPace*> self_ = std::make_shared<RebuildPace*>(this);
};

}  // namespace sp::upkeep
