// A submission queue with its completion queue (NVM Express Base Specification 2.0, section 3.3.1).
//
// The memory is the caller's. The caller keeps fewer commands open than the queue has entries, so
// neither ring can overflow. Thread rule: one thread; the controller is the other party.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "platform/io/pci.h"

namespace sp::nvme {

constexpr uint32_t page_bytes = 4096;

struct Command {
  uint8_t opcode = 0;
  uint8_t flags = 0;
  uint16_t id = 0;
  uint32_t space = 0;  // the namespace
  uint64_t unused[2] = {};
  uint64_t first_page = 0;  // PRP 1
  uint64_t more_pages = 0;  // PRP 2: the second page, or a list of all but the first
  uint32_t words[6] = {};   // command dwords 10 to 15
};
static_assert(sizeof(Command) == 64 && offsetof(Command, words) == 40);

struct Completion {
  uint32_t result = 0;
  uint32_t unused = 0;
  uint16_t head = 0;
  uint16_t queue = 0;
  uint16_t id = 0;
  uint16_t status_and_phase = 0;

  // Type and code; 0 is success.
  uint16_t status() const { return status_and_phase >> 1 & 0x7ff; }
  bool forbids_retry() const { return status_and_phase >> 15 != 0; }  // the bit DNR
  // The other members may be read once this has the expected value.
  uint16_t phase() const {
    const uint16_t word = *static_cast<const volatile uint16_t*>(&status_and_phase);
#if defined(__aarch64__)
    asm volatile("dmb oshld" ::: "memory");  // devices are outside the domain of C++'s fences
#else
    std::atomic_thread_fence(std::memory_order_acquire);
#endif
    return word & 1;
  }
};
static_assert(sizeof(Completion) == 16 && offsetof(Completion, status_and_phase) == 14);

constexpr uint32_t first_doorbell = 0x1000;

// `stride_bytes`: 4 << CAP.DSTRD.
constexpr uint32_t submission_doorbell(uint32_t queue, uint32_t stride_bytes) {
  return first_doorbell + 2 * queue * stride_bytes;
}
constexpr uint32_t completion_doorbell(uint32_t queue, uint32_t stride_bytes) {
  return submission_doorbell(queue, stride_bytes) + stride_bytes;
}

class Queue {
 public:
  Queue() = default;
  // Of a queue that the controller has just made, over completions that are zeros.
  Queue(uint32_t id, uint32_t stride_bytes, uint32_t entries, Command* commands,
        const Completion* completions)
      : commands_(commands),
        completions_(completions),
        entries_(entries),
        submission_bell_(submission_doorbell(id, stride_bytes)),
        completion_bell_(completion_doorbell(id, stride_bytes)) {}

  uint32_t open() const { return open_; }

  // The controller learns of it with the next ring().
  void push(const Command& command) {
    commands_[tail_] = command;
    if (++tail_ == entries_) tail_ = 0;
    ++open_;
  }

  void ring(io::Pci& pci) {
    if (rung_ == tail_) return;
    rung_ = tail_;
    pci.write(submission_bell_, tail_);
  }

  bool has_news() const { return open_ > 0 && completions_[head_].phase() == phase_; }

  // Calls `completed(completion)` for each command that has ended; it must not push.
  template <class Completed>
  void reap(io::Pci& pci, Completed completed) {
    if (!has_news()) return;
    do {
      completed(completions_[head_]);
      --open_;
      if (++head_ == entries_) {
        head_ = 0;
        phase_ ^= 1;
      }
    } while (has_news());
    pci.write(completion_bell_, head_);
  }

 private:
  Command* commands_ = nullptr;
  const Completion* completions_ = nullptr;
  uint32_t entries_ = 0;
  uint32_t submission_bell_ = 0, completion_bell_ = 0;
  uint32_t tail_ = 0, rung_ = 0, head_ = 0, open_ = 0;
  uint16_t phase_ = 1;
};

}  // namespace sp::nvme
