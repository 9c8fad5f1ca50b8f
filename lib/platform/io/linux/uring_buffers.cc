#include "platform/io/linux/uring_buffers.h"

#include <linux/capability.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "platform/io/arena.h"

namespace sp::io {

namespace {

// Without this capability the kernel charges registered buffers to the user, not to the process.
// Linux 6.14 charges rings to the same account: other services of that user, whose RLIMIT_MEMLOCK
// is lower, could not start any more.
bool may_lock_memory_uncharged() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  return syscall(SYS_capget, &header, sets.data()) == 0 &&
         (sets[CAP_TO_INDEX(CAP_IPC_LOCK)].effective & CAP_TO_MASK(CAP_IPC_LOCK)) != 0;
}

}  // namespace

UringBuffers::UringBuffers(io_uring& ring, const Arena& arena, Log& log) : ring_(ring), log_(log) {
  if (!may_lock_memory_uncharged()) {
    log_.debug("buffers are not registered", {{"why", "the process lacks CAP_IPC_LOCK"}});
    return;
  }
  constexpr unsigned count = Arena::capacity_bytes_max / Arena::piece_bytes;
  if (const int result = io_uring_register_buffers_sparse(&ring_, count); result < 0) {
    log_.debug("buffers are not registered", {{"why", std::strerror(-result)}});
    return;
  }
  arena_ = &arena;
  pieces_.assign(count, Piece::untried);
  if (io_uring_probe* probe = io_uring_get_probe_ring(&ring_)) {
    gathers_ = io_uring_opcode_supported(probe, gathered_write_code) != 0;
    io_uring_free_probe(probe);
  }
}

std::optional<uint16_t> UringBuffers::index_of(const iovec& vector) {
  const Bytes memory(static_cast<const std::byte*>(vector.iov_base), vector.iov_len);
  if (arena_ == nullptr || !arena_->contains(memory)) return std::nullopt;
  const size_t offset = arena_->offset_of(memory.data());
  // Buffers that touch may be given as one range.
  if (offset % Arena::piece_bytes + memory.size() > Arena::piece_bytes) return std::nullopt;
  const size_t index = offset / Arena::piece_bytes;
  if (pieces_[index] == Piece::untried) pieces_[index] = register_piece(index);
  if (pieces_[index] == Piece::refused) return std::nullopt;
  return static_cast<uint16_t>(index);
}

std::optional<uint16_t> UringBuffers::index_of(std::span<const iovec> vectors) {
  if (vectors.size() > 1 && !gathers_) return std::nullopt;
  const auto index = index_of(vectors.front());
  for (const iovec& vector : vectors.subspan(1)) {
    if (index_of(vector) != index) return std::nullopt;
  }
  return index;
}

UringBuffers::Piece UringBuffers::register_piece(size_t index) {
  const iovec piece{arena_->base() + index * Arena::piece_bytes, Arena::piece_bytes};
  const int result = io_uring_register_buffers_update_tag(&ring_, static_cast<unsigned>(index),
                                                          &piece, nullptr, 1);
  if (result >= 0) return Piece::registered;
  log_.debug("buffers are not registered", {{"piece", index}, {"why", std::strerror(-result)}});
  return Piece::refused;
}

}  // namespace sp::io
