// UringBuffers: the pieces of an Arena as registered buffers of a ring, which spares the kernel
// pinning the pages for each operation. A piece is registered when a disk first uses it. Where the
// kernel refuses one, or the process lacks CAP_IPC_LOCK, its operations are plain ones. For
// uring_reactor.cc only.
//
// Files are not registered, on purpose. The kernel takes a ring apart some 40 ms after its process
// has ended. A registered disk would stay locked for so long after a kill, against the successor.
#pragma once
#include <liburing.h>

#include <optional>
#include <span>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/log.h"

namespace sp::io {

class Arena;

class UringBuffers {
 public:
  // IORING_OP_WRITEV_FIXED of Linux 6.15, which older headers lack.
  static constexpr uint8_t gathered_write_code = 61;

  // The arena outlives the ring.
  UringBuffers(io_uring& ring, const Arena& arena, Log& log);

  // The index of the registered buffer in which all of these lie. Several are a gathered write,
  // which only newer kernels have for registered buffers.
  std::optional<uint16_t> index_of(std::span<const iovec> vectors);

 private:
  enum class Piece : uint8_t { untried, registered, refused };
  std::optional<uint16_t> index_of(const iovec& vector);
  Piece register_piece(size_t index);

  io_uring& ring_;
  Log& log_;
  const Arena* arena_ = nullptr;
  bool gathers_ = false;
  std::vector<Piece> pieces_;
};

}  // namespace sp::io
