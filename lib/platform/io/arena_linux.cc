#include <fmt/format.h>
#include <sys/mman.h>

#include <bit>
#include <cerrno>
#include <cstring>
#include <mutex>

#include "platform/base/buffer.h"
#include "platform/base/buffer_source.h"
#include "platform/base/limits.h"
#include "platform/io/arena.h"
#include "platform/io/buddy.h"

namespace sp::io {

static_assert(limits::buffer_bytes_max <= Arena::piece_bytes);

class Arena::Memory final : public BufferSource {
 public:
  explicit Memory(Arena& arena)
      : arena_(arena), range_(arena.base_, arena.capacity_bytes_), runs_(order_of(piece_bytes)) {}

  // The Arena lives: it is this thread's source no longer than that.
  std::byte* take(size_t size_bytes) override {
    if (std::byte* memory = take_free(size_bytes)) return memory;
    if (arena_.add_piece()) return take_free(size_bytes);
    ++arena_.overflows_;
    return nullptr;
  }

  void give_back(std::byte* memory, size_t size_bytes) noexcept override {
    const auto page = static_cast<size_t>(memory - range_.data()) / Buffer::alignment;
    std::unique_lock guard(lock_);
    runs_.give_back(static_cast<uint32_t>(page), order_of(size_bytes));
    drop_user(guard);
  }

  void grow() {
    const std::lock_guard guard(lock_);
    runs_.grow();
  }

  void arena_ended() {
    std::unique_lock guard(lock_);
    drop_user(guard);
  }

 private:
  ~Memory() { munmap(range_.data(), range_.size()); }

  static unsigned order_of(size_t size_bytes) {
    return static_cast<unsigned>(std::countr_zero(size_bytes / Buffer::alignment));
  }

  std::byte* take_free(size_t size_bytes) {
    const std::lock_guard guard(lock_);
    const auto page = runs_.take(order_of(size_bytes));
    if (!page) return nullptr;
    ++users_;
    return range_.data() + size_t{*page} * Buffer::alignment;
  }

  void drop_user(std::unique_lock<std::mutex>& guard) {
    const bool last = --users_ == 0;
    guard.unlock();
    if (last) delete this;
  }

  Arena& arena_;
  const MutableBytes range_;
  std::mutex lock_;  // not on the usual path: Buffer keeps what was freed lately for its thread
  Buddy runs_;
  size_t users_ = 1;  // the Arena, and each run that is given out
};

class Arena::Subscriber final : public Subscription {
 public:
  Subscriber(Arena& arena, PieceAdded added) : arena_(arena), added_(std::move(added)) {
    arena_.subscribers_.push_back(this);
  }
  ~Subscriber() override { std::erase(arena_.subscribers_, this); }
  void tell(size_t offset) { added_({arena_.base_ + offset, piece_bytes}); }

 private:
  Arena& arena_;
  PieceAdded added_;
};

Result<std::unique_ptr<Arena>> Arena::create(size_t capacity_bytes) {
  SP_ASSERT(capacity_bytes > 0 && capacity_bytes <= capacity_bytes_max);
  SP_ASSERT_OP(capacity_bytes % piece_bytes, ==, 0u);
  if (buffer_source() != nullptr) return Error(Code::exists, "this thread has an arena already");
  // One piece more than is needed, so that an aligned range lies within.
  void* const mapped = mmap(nullptr, capacity_bytes + piece_bytes, PROT_NONE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (mapped == MAP_FAILED) {
    return Error(Code::no_space,
                 fmt::format("no range of {} MiB of addresses for buffers (see ulimit -v): {}",
                             capacity_bytes >> 20, std::strerror(errno)));
  }
  const size_t before = -reinterpret_cast<uintptr_t>(mapped) % piece_bytes;
  std::byte* const base = static_cast<std::byte*>(mapped) + before;
  if (before > 0) munmap(mapped, before);
  munmap(base + capacity_bytes, piece_bytes - before);
  // Huge pages are a gain where the system gives them, and no need.
  madvise(base, capacity_bytes, MADV_HUGEPAGE);
  madvise(base, capacity_bytes, MADV_DONTFORK);
  std::unique_ptr<Arena> arena(new Arena(base, capacity_bytes));
  if (!arena->add_piece())
    return Error(Code::no_space, fmt::format("no memory for buffers: {}", std::strerror(errno)));
  return arena;
}

Arena::Arena(std::byte* base, size_t capacity_bytes)
    : base_(base), capacity_bytes_(capacity_bytes), memory_(new Memory(*this)) {
  set_buffer_source(memory_);
}

Arena::~Arena() {
  SP_ASSERT(subscribers_.empty() && buffer_source() == memory_);
  set_buffer_source(nullptr);
  memory_->arena_ended();
}

bool Arena::add_piece() {
  const size_t offset = real_bytes_;
  if (offset == capacity_bytes_) return false;
  if (mprotect(base_ + offset, piece_bytes, PROT_READ | PROT_WRITE) != 0) return false;
  real_bytes_ += piece_bytes;
  for (Subscriber* subscriber : subscribers_) subscriber->tell(offset);
  memory_->grow();
  return true;
}

std::unique_ptr<Arena::Subscription> Arena::subscribe(PieceAdded added) {
  auto subscriber = std::make_unique<Subscriber>(*this, std::move(added));
  for (size_t offset = 0; offset < real_bytes_; offset += piece_bytes) subscriber->tell(offset);
  return subscriber;
}

}  // namespace sp::io
