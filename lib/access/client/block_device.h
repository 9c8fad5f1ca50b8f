// BlockDevice: a volume as its front ends (NBD, FUSE, ublk, vhost-user, NVMe/TCP, iSCSI) see it,
// whatever stands behind it: client::Volume, or client::MemoryDevice in tests.
//
// Offsets and sizes are multiples of 4096 (limits::block_bytes) and inside size_bytes(); any length
// is taken and split as needed. An operation ends when its outcome is certain; trouble that waiting
// cures (servers down, leases, new epochs) is waited out, not reported. Reported are: Code::closed
// (detached or fenced), Code::damaged (all copies of a block are), Code::no_space, Code::invalid
// (beyond the end after a shrink), Code::io (a server refuses it, or its memory has changed). A
// completed write is durable, so flush only ends after the writes that were completed before it.
// Completions run on the reactor, never inside the call. Memory given must stay valid until then.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "platform/base/block_parts.h"
#include "platform/base/buffer.h"
#include "platform/base/callback.h"
#include "platform/base/result.h"
#include "platform/io/host.h"

namespace sp::client {

class Inventory;

class BlockDevice {
 public:
  using Done = Callback<void(Status)>;
  virtual ~BlockDevice() = default;

  virtual uint64_t size_bytes() const = 0;  // may change while open (resize)
  virtual bool read_only() const = 0;
  // True: offsets and sizes need not be multiples of 4096 (attach/shared_device.h).
  virtual bool takes_any_range() const { return false; }
  virtual void read(uint64_t offset, MutableBytes into, Done done) = 0;
  virtual void write(uint64_t offset, Bytes from, Done done) = 0;
  // As write, but zeros among the data take their room as well, where write may leave them out: for
  // those who want to be sure of it later.
  virtual void write_stored(uint64_t offset, Bytes from, Done done) {
    write(offset, from, std::move(done));
  }
  // As read and write, without a copy where that can be: `into` becomes a Buffer of `size` bytes,
  // at most limits::buffer_bytes_max; `from` may be kept beyond the completion, and never changes.
  // The memory of `into` may be read-only. Free it on this thread.
  virtual void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) {
    into = Buffer::allocate(size);
    read(offset, into.mutable_bytes(), std::move(done));
  }
  virtual void write_buffer(uint64_t offset, const Buffer& from, Done done) {
    write(offset, from.bytes(), std::move(done));
  }
  // Writes these parts of the block `from` in one step. The other bytes keep their content,
  // whoever has written them. `parts` must stay valid until completion.
  virtual bool takes_parts() const { return false; }
  virtual void write_parts(uint64_t /*offset*/, Bytes /*from*/, const BlockParts& /*parts*/,
                           Done /*done*/) {
    SP_UNREACHABLE();
  }
  virtual void write_zeroes(uint64_t offset, uint64_t size,
                            Done done) = 0;  // reads as zeros after; may free the space
  virtual void discard(uint64_t offset, uint64_t size, Done done) = 0;  // reads as zeros after
  virtual void flush(Done done) = 0;
  // What it has content for; null where nobody keeps that. Lives as long as the device.
  virtual Inventory* inventory() { return nullptr; }
};

// Thin bytes in memory, for tests of front ends. Completes in later turns; with `random`, out of
// order.
std::unique_ptr<BlockDevice> make_memory_device(io::Host& host, uint64_t size_bytes);

}  // namespace sp::client
