// Two Ledgers and two paths, in every order of a few steps. Any path may hang for any time, because
// a frame is delivered only by a step. After each step:
//   - no message was skipped or delivered twice;
//   - while a message is on its way, some end waits.
#include <doctest/doctest.h>

#include <array>
#include <vector>

#include "cluster/wire/ledger.h"

namespace sp::wire {
namespace {

struct Frame {
  MessageType type = MessageType::ping;
  uint64_t first = 0;   // the content of a message, or the moves, or what was sent
  uint64_t second = 0;  // the next number, or what was taken
  Receipt receipt;
};

struct End {
  Ledger ledger;
  uint64_t made = 0;
  uint64_t delivered = 0;
  uint64_t moves = 0;
  size_t in_use = 0;
  std::array<uint64_t, 2> next{};              // by path
  std::array<std::vector<Frame>, 2> outgoing;  // by path

  void flush() {
    while (ledger.unsent() > 0) {
      const uint64_t content = ledger.send_next().request;
      outgoing[in_use].push_back(
          {MessageType::ping, content, 0, ledger.receipt(ledger.unsent() == 0)});
    }
    ledger.release();
  }
  void send(int count) {
    for (int i = 0; i < count; ++i) ledger.keep({MessageType::ping, made++, {}, {}});
    flush();
  }
  void tell_counts() {
    ledger.note_counts_told();
    outgoing[1 - in_use].push_back({MessageType::path_ask, ledger.sent(), ledger.taken(), {}});
  }
  void move(size_t path, uint64_t count) {
    in_use = path;
    moves = count;
    outgoing[path].push_back({MessageType::path_move, moves, ledger.rewind(), {}});
    flush();
  }
  // False: a rule is broken.
  bool receive(size_t path, const Frame& frame) {
    if (frame.type == MessageType::path_ask) return ledger.compare(frame.first, frame.second);
    if (frame.type == MessageType::path_move) {
      next[path] = frame.second;
      if (frame.first > moves) move(path, frame.first);
      return frame.second <= ledger.taken();
    }
    const bool is_new = ledger.take(next[path]++, {}, frame.receipt);
    return ledger.confirm(frame.receipt) &&
           (is_new ? frame.first == delivered++ : frame.first < delivered);
  }
};

using Ends = std::array<End, 2>;  // the first one has dialled

bool is_every_loss_noticed(const Ends& ends) {
  const bool all_arrived = ends[0].delivered == ends[1].made && ends[1].delivered == ends[0].made;
  return all_arrived || ends[0].ledger.is_waiting() || ends[1].ledger.is_waiting();
}

// Returns the number of states, or 0 if one of them is wrong.
uint64_t explore(const Ends& ends, int steps_left, int sends_left) {
  if (!is_every_loss_noticed(ends)) return 0;
  uint64_t states = 1;
  const auto after = [&](int sends, const auto& step) {
    if (states == 0 || steps_left == 0 || sends > sends_left) return;
    Ends next = ends;
    const uint64_t below = step(next) ? explore(next, steps_left - 1, sends_left - sends) : 0;
    states = below == 0 ? 0 : states + below;
  };
  const auto after_sending = [&](size_t side, const auto& step) {
    after(1, [&](Ends& next) {
      step(next[side]);
      return true;
    });
  };
  after_sending(0, [](End& end) { end.move(1 - end.in_use, end.moves + 1); });
  for (size_t side = 0; side < 2; ++side) {
    after_sending(side, [](End& end) { end.send(1); });
    after_sending(side, [](End& end) { end.send(2); });
    after_sending(side, [](End& end) { end.tell_counts(); });
    for (size_t path = 0; path < 2; ++path) {
      if (ends[side].outgoing[path].empty()) continue;
      after(0, [&](Ends& next) {
        std::vector<Frame>& frames = next[side].outgoing[path];
        const Frame frame = frames.front();
        frames.erase(frames.begin());
        return next[1 - side].receive(path, frame);
      });
    }
  }
  return states;
}

TEST_CASE(
    "in every order of sends, moves and arrivals, messages arrive once and no loss goes "
    "unnoticed") {
  CHECK_GT(explore({}, 8, 4), 100'000);
}

}  // namespace
}  // namespace sp::wire
