// Ledger: the messages of one end of a connection, by number. Pure.
//
// Once and in order. A message is kept until the peer confirms it. After a move to another path,
// the sender starts again at the first unconfirmed message. The peer has at least all messages
// before that one. So a receiver sees doubles, which it drops, and never a gap.
//
// Every loss is noticed. Confirmations travel in the headers of ordinary frames, so they cost no
// packet. A sender watches its batch of frames: it waits for the confirmation. There is one
// exception. If the last frame of a batch is the first to confirm a watched message, then the peer
// already waits for that frame. So a request is watched, its reply is not, and a single request
// needs no third message. A confirmation that travels over another path also says how many messages
// were sent, and its receiver waits for those.
#pragma once
#include <cstdint>
#include <deque>

#include "cluster/wire/frame.h"
#include "platform/base/planted.h"

namespace sp::wire {

inline size_t frame_bytes(const Message& message) {
  return sizeof(FrameHeader) + message.body.size() + message.data.size();
}

class Ledger {
 public:
  void keep(Message&& message) {
    unsent_bytes_ += frame_bytes(message);
    kept_.push_back(std::move(message));
    ++end_;
  }
  uint64_t kept() const { return end_ - first_; }
  uint64_t never_sent() const { return end_ - sent_; }
  uint64_t unsent() const { return end_ - next_; }  // over the path in use
  size_t unsent_bytes() const { return unsent_bytes_; }
  uint64_t sent() const { return sent_; }
  uint64_t taken() const { return taken_; }
  uint64_t confirmed() const { return confirmed_; }

  // The next message for the path in use. The reference is valid until release().
  const Message& send_next() {
    const Message& message = kept_[next_++ - first_];
    unsent_bytes_ -= frame_bytes(message);
    sent_ = std::max(sent_, next_);
    return message;
  }
  // For the frame of that message.
  Receipt receipt(bool ends_batch) {
    if (!ends_batch) return {static_cast<uint32_t>(told_), false};
    const bool is_watched = !peer_waits_;
    if (is_watched) watched_ = sent_;
    return {lone_receipt().taken, is_watched};
  }
  // For a frame without a message, over the path in use.
  Receipt lone_receipt() {
    peer_waits_ = false;
    told_ = taken_;
    untold_bytes_ = 0;
    return {static_cast<uint32_t>(told_), false};
  }
  uint64_t told() const { return told_; }
  // The peer keeps so much that a receipt should not wait for the next message.
  bool is_receipt_due() const {
    return taken_ - told_ >= untold_messages_max || untold_bytes_ >= untold_bytes_max;
  }
  // Starts again for another path. Returns the number of the next message.
  uint64_t rewind();

  // These return false if the peer confirms what was never sent.
  bool confirm(Receipt receipt) {
    const auto more = static_cast<int32_t>(receipt.taken - static_cast<uint32_t>(confirmed_));
    return more <= 0 || confirm(confirmed_ + static_cast<uint64_t>(more));
  }
  bool confirm(uint64_t count) {
    if (count > sent_) return false;
    confirmed_ = std::max(confirmed_, count);
    release();
    return true;
  }
  // The peer's counts, from a question or an answer. This end waits for all that is on its way.
  bool compare(uint64_t peer_sent, uint64_t peer_taken);
  // sent() and taken() go into a question or an answer.
  void note_counts_told() { peer_waits_ = false; }
  // Numbers on a path are implied, so a confirmed message stays until the path has passed it.
  void release() {
    for (const uint64_t end = std::min(confirmed_, next_); first_ < end; ++first_)
      kept_.pop_front();
  }

  // Whether the message with this number is the next one for the owner, and not a double.
  bool take(uint64_t number, const Message& message, Receipt receipt) {
    if (number != taken_) return SP_PLANTED_BUG(path_double_delivered);
    ++taken_;
    untold_bytes_ += frame_bytes(message);
    peer_waits_ = peer_waits_ || receipt.is_watched;
    return true;
  }

  bool is_waiting() const { return confirmed_ < watched_ || taken_ < expected_; }

 private:
  static constexpr uint64_t untold_messages_max = 256;
  static constexpr size_t untold_bytes_max = size_t{4} << 20;

  std::deque<Message> kept_;  // the numbers from first_ to end_
  uint64_t first_ = 0;
  uint64_t end_ = 0;
  uint64_t next_ = 0;       // to send over the path in use
  uint64_t sent_ = 0;       // over any path
  uint64_t confirmed_ = 0;  // by the peer
  uint64_t watched_ = 0;    // this end waits until so many are confirmed
  size_t unsent_bytes_ = 0;

  uint64_t taken_ = 0;
  uint64_t expected_ = 0;  // this end waits until it has taken so many
  uint64_t told_ = 0;      // the newest receipt
  size_t untold_bytes_ = 0;
  bool peer_waits_ = false;  // for a confirmation that has not left in any form
};

}  // namespace sp::wire
