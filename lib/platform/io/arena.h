// Arena: one range of addresses from which the Buffers of one thread come, so that their memory is
// registered with the kernel or mapped for a device once, not for each operation.
//
// The range becomes real from its base upwards, in pieces. A piece is added only when no free run
// is long enough, and stays while the Arena lives. So the arena is as large as the Buffers were at
// their peak. No Buffer lies in two pieces. When the range is used up, or the system refuses a
// piece, Buffers come from the heap until there is room again: users of the arena must ask
// contains(). The same holds for Buffers that are older than the Arena. A child process has none
// of this memory.
//
// Thread rule: an Arena belongs to the thread that created it, and a thread has at most one. Its
// Buffers may be freed on any thread, also after the Arena is gone: the last of them unmaps it.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"
#include "platform/base/result.h"

namespace sp::io {

class Arena {
 public:
  static constexpr size_t piece_bytes = size_t{32} << 20;
  static constexpr size_t capacity_bytes_max = size_t{8} << 30;

  // Gets each piece once, in the order of addresses. It runs inside Buffer::allocate, before any of
  // the piece is in use. It must not allocate Buffers, subscribe, or end a subscription.
  using PieceAdded = Callback<void(MutableBytes piece)>;

  // Destroying it ends the subscription. It must not outlive the Arena.
  class Subscription {
   public:
    virtual ~Subscription() = default;
  };

  // The capacity is a multiple of piece_bytes. The first piece is real at once. Code::no_space: the
  // system refuses the addresses or that piece. Code::exists: this thread has an arena.
  static Result<std::unique_ptr<Arena>> create(size_t capacity_bytes = capacity_bytes_max);
  ~Arena();
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

  std::byte* base() const { return base_; }  // a multiple of piece_bytes
  size_t real_bytes() const { return real_bytes_; }
  // All of it lies in pieces that are real.
  bool contains(Bytes memory) const {
    const size_t offset = offset_of(memory.data());
    return offset < real_bytes_ && memory.size() <= real_bytes_ - offset;
  }
  size_t offset_of(const std::byte* memory) const {
    return reinterpret_cast<uintptr_t>(memory) - reinterpret_cast<uintptr_t>(base_);
  }

  // Calls `added` for each piece that exists, before it returns, and later for each new one.
  [[nodiscard]] std::unique_ptr<Subscription> subscribe(PieceAdded added);

  // Buffers that came from the heap for lack of room.
  uint64_t overflows() const { return overflows_; }

 private:
  class Memory;
  class Subscriber;
  Arena(std::byte* base, size_t capacity_bytes);
  bool add_piece();

  std::byte* base_;
  size_t capacity_bytes_;
  size_t real_bytes_ = 0;
  uint64_t overflows_ = 0;
  std::vector<Subscriber*> subscribers_;
  Memory* memory_;  // frees itself, after the Arena and the last Buffer
};

}  // namespace sp::io
