// ReadChoice: whether reads go to the copies on one disk of the own node or room, or to their
// primaries.
//
// The own disk is better unless it is slow, or unless this host alone keeps it or its server busy.
// Latency alone does not tell, because it grows with the reader's own queue. So reads are measured
// in *windows*, and now and then one window goes the other way. That is a *trial*. Trials take less
// than 1 % of the reads, and there are none while the own disk answers faster than a network could.
// Primaries in the other room get a trial only when the own disk has become slow.
// A disk that has recovered is left out for at most as long as it was slow. A value.
#pragma once
#include <cstdint>

#include "platform/io/clock.h"

namespace sp::client {

class ReadChoice {
 public:
  static constexpr io::Duration patience_min = std::chrono::milliseconds(50);

  explicit ReadChoice(bool are_primaries_far = false) : are_primaries_far_(are_primaries_far) {}

  bool is_local() const { return is_local_; }
  // After this time without an answer of the own disk, the primary is asked too.
  io::Duration patience() const;
  // Such a read is *overdue*. The disk gets no reads until all of these have ended.
  bool is_stalled() const { return overdue_ > 0; }
  void note_overdue() { ++overdue_; }
  void end_overdue() { --overdue_; }

  struct Sample {
    bool was_local = false;  // at first
    uint32_t block_count = 0;
    uint32_t depth = 0;  // requests that were open at the same server, with this one
    io::Instant sent;
  };
  void note_read(const Sample& sample, io::Instant now);

 private:
  struct Window {
    io::Instant begun;
    uint32_t reads = 0;
    uint64_t weight = 0, depth = 0;
    io::Duration latency{};
  };
  void end_local(const Window& window);
  void end_remote(const Window& window, io::Instant now);

  bool are_primaries_far_;
  bool is_local_ = true;
  uint32_t overdue_ = 0;
  Window window_;
  uint32_t windows_ = 0;         // in a row on the present way
  uint32_t remote_windows_ = 0;  // until the own disk has another trial; 0: it has won the last
  io::Instant slow_since_, trial_due_;           // with few reads, the time limits the pause too
  io::Duration local_cost_{}, local_latency_{};  // of the newest local window
  io::Duration excused_{};  // a time for each read with which the own disk was still the better one
};

}  // namespace sp::client
