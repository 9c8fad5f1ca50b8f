// Unaligned: byte granularity over a BlockDevice, whose own unit is the block of 4096 bytes. The
// device merges a part of a block into that block, so a part never undoes a write of another host.
// If the device cannot do that, the adapter reads the block, changes it and writes it
// back. A write of a part and any other write, zeroing or discard of the same block follow one
// another in the order of their arrival. Aligned operations pass straight through, except behind
// one that had to wait. Atomicity stays that of the device: a block is old or new.
//
// The order is kept for each block, and not for whole requests. The parts that wait for one block,
// or that arrive in one turn of the reactor, go into one write.
//
// One adapter serves all connections to a device, else they could not be ordered: front ends of one
// device share it. Either the operations end before the adapter goes (idle() tells), or the device
// goes first, which drops them. Thread rule: the reactor's.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "access/client/block_device.h"
#include "platform/base/lifetime.h"

namespace sp::attach {

class Unaligned {
 public:
  using Done = client::BlockDevice::Done;

  explicit Unaligned(client::BlockDevice& device);
  ~Unaligned();
  Unaligned(const Unaligned&) = delete;
  Unaligned& operator=(const Unaligned&) = delete;

  client::BlockDevice& device() { return device_; }

  // Any offset and size. Memory given must stay valid until completion. Completions run on the
  // reactor, never inside the call. An operation that fails in one of its parts reports the first
  // error; the other parts may have been done. Size 0 is a programmer's error.
  void read(uint64_t offset, MutableBytes into, Done done);
  void write(uint64_t offset, Bytes from, Done done);
  void write_stored(uint64_t offset, Bytes from, Done done);
  // As of BlockDevice. Whole blocks are passed on without a copy.
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done);
  void write_buffer(uint64_t offset, const Buffer& from, Done done);
  void write_zeroes(uint64_t offset, uint64_t size, Done done);
  void discard(uint64_t offset, uint64_t size,
               Done done);  // whole blocks inside the range; the rest keeps its content
  void flush(Done done);

  bool idle() const { return spare_operations_.size() == operations_.size(); }

 private:
  enum class Kind : uint8_t { read, write, write_stored, zero, discard };
  struct Operation;
  struct Change;

  Operation& make(Kind kind, uint64_t offset, uint64_t size, Done done);
  bool is_partial(const Operation& operation) const;
  void split(Operation& operation);
  // `is_part`: the range is one block, of which the operation covers only a part.
  void start_read(Operation& operation, uint64_t begin, uint64_t end, bool is_part);
  void enqueue(Operation& operation, uint64_t begin, uint64_t end, bool is_part);
  bool join_last_change(Operation& operation, uint64_t offset);  // false: it needs its own
  void start(Change& change);
  void write_whole(Change& change);
  void read_and_write(Change& change);
  void write_parts(Change& change);
  void write_block(Change& change);
  void finish(Change& change, const Status& status);
  void part_done(Operation& operation, const Status& status);
  void start_waiting(const Change& ended);

  client::BlockDevice& device_;
  std::vector<std::unique_ptr<Operation>> operations_;  // open and spare ones
  std::vector<std::unique_ptr<Change>> changes_;        // likewise
  std::vector<Operation*> spare_operations_;
  std::vector<Change*> spare_changes_;
  std::vector<Change*> active_;   // under way
  std::vector<Change*> waiting_;  // for an earlier one, in order of arrival
  size_t ordered_count_ = 0;      // of both: those that are partial, or have waited
  Lifetime lifetime_;
};

}  // namespace sp::attach
