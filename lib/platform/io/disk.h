// Disk: one device or file as a range of bytes, without a cache in between.
//
// Offsets, sizes and buffer addresses are multiples of 512, and of 4096 on Disks whose
// `alignment()` says so. Operations may run and complete in any order; a caller that needs order
// waits, or flushes. A write is durable once a flush that was *issued after the write completed*
// has completed. Only 512 bytes are written atomically. Memory given to an operation must stay
// valid until it completes. At most `limits` of the implementation are queued to the device, more
// are held back here, so any number may be issued. One write has at most limits::buffer_bytes_max.
// Its bytes must not change until it completes: the device may fetch them at any moment. Errors:
// Code::io for what the device refuses (the caller retires the disk: nothing is retried and
// believed); Code::invalid beyond the end; Code::refused for a write to a disk opened for reading;
// Code::no_space when a sparse file finds no room. Completions run on the reactor, never inside the
// call. Destroying a Disk drops completions that have not run.
#pragma once
#include <memory>
#include <span>
#include <string>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"
#include "platform/base/result.h"

namespace sp::io {

using DiskDone = Callback<void(Status)>;

// `yes`: the write is on stable media when it completes. That says nothing of any other write.
enum class Durable : bool { no, yes };

constexpr size_t gather_pieces_max = 32;

// What a user may tune itself to. Nothing is lost when one of these is wrong.
struct DiskTraits {
  bool volatile_cache = true;   // false: a durable write costs no more than another one
  bool wants_discards = false;  // a drive that gains from being told what is free; never a file
};

class Disk {
 public:
  virtual ~Disk() = default;

  virtual uint64_t size_bytes() const = 0;
  virtual uint32_t alignment() const = 0;  // 512 or 4096
  virtual DiskTraits traits() const { return {}; }

  virtual void read(uint64_t offset, MutableBytes into, DiskDone done) = 0;
  virtual void write(uint64_t offset, Bytes from, DiskDone done) = 0;
  // Writes the pieces one behind the other, as one command. There are 1 to gather_pieces_max of
  // them, each of whole pages of 4096 bytes at such an address. The list is copied in the call.
  virtual void write_gathered(uint64_t offset, std::span<const Bytes> pieces, Durable durable,
                              DiskDone done) = 0;
  virtual void flush(DiskDone done) = 0;
  // A hint that the range holds nothing any more; its content afterwards is undefined. Never an
  // error when not supported.
  virtual void discard(uint64_t offset, uint64_t size, DiskDone done) = 0;
  // What is there now, at once and without an operation of its own. For checkers: false on disks
  // that are not simulated.
  virtual bool peek(uint64_t /*offset*/, MutableBytes /*into*/) const { return false; }
};

inline uint64_t total_bytes(std::span<const Bytes> pieces) {
  uint64_t size = 0;
  for (const Bytes piece : pieces) size += piece.size();
  return size;
}

struct OpenOptions {
  enum class Mode {
    read_only,
    read_write,
    create
  };  // create: a new one; Code::exists rather than take what is there
  Mode mode = Mode::read_write;
  uint64_t size_bytes = 0;  // create: the new file's size (sparse); otherwise ignored
  bool exclusive = true;    // refuse when another process holds it (lock), Code::refused
  // So much of a file, from its beginning, has its room for good, where the file system can do
  // that. Without room a new file is Code::no_space; one that exists is opened with a warning.
  uint64_t reserve_bytes = 0;
};

// Opens disks by path. "memory:PATH" (or a path on tmpfs with Options of the program) is a
// MemoryDisk, see platform/io/linux/memory_disk.h.
class DiskOpener {
 public:
  virtual ~DiskOpener() = default;
  // Code::not_found, Code::refused (held by another), Code::invalid (not a file or block device),
  // Code::io.
  virtual Result<std::unique_ptr<Disk>> open(const std::string& path,
                                             const OpenOptions& options) = 0;
};

}  // namespace sp::io
