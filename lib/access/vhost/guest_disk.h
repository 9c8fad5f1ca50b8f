// GuestDisk: the guest's side of a virtio block device with one ring, as a BlockDevice. sp-bench,
// the simulator and tests drive a back end with it. Guest addresses are offsets into the memory
// that the owner provides. Thread rule: one reactor.
#pragma once
#include <deque>
#include <vector>

#include "access/client/block_device.h"
#include "access/vhost/virtio.h"
#include "platform/base/lifetime.h"

namespace sp::vhost {

struct GuestShape {
  uint32_t slots = 32;            // requests in the ring, up to ring_entries_max; more of them wait
  uint32_t slot_bytes = 1 << 20;  // the largest read or write, a multiple of 4096

  RingLayout layout() const;
  uint64_t memory_bytes() const;
};

class GuestDisk final : public client::BlockDevice {
 public:
  static constexpr uint64_t features_needed = feature::version_1 | feature::indirect;

  // `memory` has shape.memory_bytes() of zeros, and outlives the GuestDisk.
  GuestDisk(io::Reactor& reactor, MutableBytes memory, GuestShape shape, uint64_t features,
            uint64_t size_bytes, Callback<void()> kick);

  // Takes the answers. Code::invalid: the back end has answered a request that is not open.
  Status interrupt();
  bool has_answers() const;
  // All requests fail with this error, from now on.
  void close(const Error& why);
  // The guest's pages for data. The back end accesses a buffer in them directly, as it does with a
  // real guest. Other buffers are copied through these pages, so a caller must not mix the two.
  MutableBytes data_memory() const;

  uint64_t size_bytes() const override { return size_bytes_; }
  bool read_only() const override { return (features_ & feature::read_only) != 0; }
  void read(uint64_t offset, MutableBytes into, Done done) override;
  void write(uint64_t offset, Bytes from, Done done) override;
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override;
  void discard(uint64_t offset, uint64_t size, Done done) override;
  void flush(Done done) override;

 private:
  struct Call {
    RequestType type = RequestType::flush;
    uint64_t offset = 0, size = 0;
    MutableBytes into;
    Bytes from;
    Done done;  // empty in a free slot
  };
  void add(Call call);
  std::byte* pages_of(const Call& call, uint16_t slot) const;
  void submit(Call call);
  void complete(uint16_t slot);
  void kick_later();
  void fail_all();
  std::byte* at(uint64_t address) const { return memory_.data() + address; }

  io::Reactor& reactor_;
  const MutableBytes memory_;
  const GuestShape shape_;
  const RingLayout layout_;
  const uint64_t features_;
  uint64_t size_bytes_;
  Callback<void()> kick_;
  std::vector<Call> slots_;
  std::vector<uint16_t> free_;
  std::deque<Call> waiting_;
  uint16_t next_available_ = 0, kicked_at_ = 0, next_used_ = 0;
  bool kick_posted_ = false;
  Status closed_;
  Lifetime lifetime_;
};

}  // namespace sp::vhost
