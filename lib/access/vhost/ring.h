// Ring: the device's side of one split ring, with its marks (marks.h).
//
// Each index and descriptor is read once, and checked in our memory. A ring that makes no sense
// gives no more requests, and fault() says why.
//
// The process may end after any store. Requests are marked in the order of the available ring, and
// a mark is cleared only after the guest can see the answer. So a successor finds the next request
// at the used index plus the number of marks. Thread rule: one reactor. The memory and the marks
// outlive the Ring.
#pragma once
#include <bitset>
#include <deque>
#include <vector>

#include "access/vhost/guest_memory.h"
#include "access/vhost/virtio.h"

namespace sp::vhost {

struct Chain {
  uint16_t head = 0;
  Segments readable, writable;  // `writable` is never empty
};

class Ring {
 public:
  // Continues where the ring and its marks stand. `marks` has ring_marks_bytes, aligned to 8.
  Ring(GuestMemory& memory, const RingLayout& layout, bool has_event_index, std::byte* marks);

  void memory_changed();
  // A disabled ring gives only the requests that a predecessor left.
  void enable(bool enabled) { enabled_ = enabled; }
  bool has_requests() const;
  bool take(Chain& chain);  // false: there is none
  void answer(uint16_t head, uint32_t written_bytes) { answers_.push_back({head, written_bytes}); }
  // Shows all answers to the guest. True: the guest wants an interrupt.
  bool publish();
  // After asking for kicks, look at has_requests() again.
  void want_kicks(bool wanted);

  bool is_drained() const { return open_.none() && left_.empty(); }
  uint16_t next_available() const { return next_available_; }
  const char* fault() const { return fault_; }  // null: none

 private:
  void recover();
  bool read_chain(Chain& chain);
  bool fail(const char* why);
  void clear_marks();
  std::byte* mark_of(uint32_t head) const { return marks_ + sizeof(uint64_t) * (size_t{head} + 1); }
  void store_mark(std::byte* at, uint64_t value);
  template <class T>
  void store_used(size_t at, T value);

  GuestMemory& memory_;
  const RingLayout layout_;
  const bool has_event_index_;
  std::byte* const marks_;
  std::byte* available_ = nullptr;
  std::byte* used_ = nullptr;  // null: the ring is outside of the memory
  const char* fault_ = nullptr;
  bool enabled_ = true;
  uint16_t next_available_ = 0, next_used_ = 0;
  uint64_t last_order_ = 0;
  std::deque<uint16_t> left_;           // by a predecessor, in its order
  std::bitset<ring_entries_max> open_;  // taken, and not published
  std::vector<UsedEntry> answers_;
};

}  // namespace sp::vhost
