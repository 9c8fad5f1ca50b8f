// VolumeHandle: what the owner of an attached volume holds. It lets operations begin no faster than
// the limits of the volume and of its tenant say (throttle.h), and hands them to the engine,
// which is shared with the completions that are on their way, and finds itself closed when the
// handle is gone. Limits hold from the moment that the map has them. Reads,
// writes and discards count as one operation each, of whatever size; discards count no bytes,
// flushes and look-ups nothing. Writes and discards keep their order, except as urgency.h says.
// Thread rule: one reactor.
#pragma once
#include <array>
#include <deque>
#include <memory>
#include <vector>

#include "access/client/throttle.h"
#include "access/client/urgency.h"
#include "access/client/volume.h"
#include "access/client/withdrawal.h"
#include "platform/base/lifetime.h"

namespace sp::client {

class VolumeImpl;

class VolumeHandle final : public Volume, public Urgency, public Withdrawal {
 public:
  VolumeHandle(io::Host& host, std::shared_ptr<VolumeImpl> engine);
  ~VolumeHandle() override;
  uint64_t size_bytes() const override;
  bool read_only() const override;
  void read(uint64_t offset, MutableBytes into, Done done) override;
  void write(uint64_t offset, Bytes from, Done done) override;
  void write_stored(uint64_t offset, Bytes from, Done done) override;
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override;
  void write_buffer(uint64_t offset, const Buffer& from, Done done) override;
  bool takes_parts() const override;
  void write_parts(uint64_t offset, Bytes from, const BlockParts& parts, Done done) override;
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override;
  void discard(uint64_t offset, uint64_t size, Done done) override;
  void flush(Done done) override;
  void look_up(uint32_t object, VolumeId since, ObjectBlocks& into, Done done) override;
  void list(uint32_t object, VolumeId since, ObjectList& into, Done done) override;
  void map_changed() override;
  void follow(const member::View& member, std::shared_ptr<Servers> servers,
              const VolumeOptions& options) override;
  void set_room_wait(io::Duration wait) override;
  void set_writer(Writer writer) override;
  void detaching() override;
  VolumeCounters counters() const override;
  uint64_t operations_open() const;  // reads, writes and discards, also those held back
  const Throttle& throttle() const { return throttle_; }
  void add_requests(wire::RequestNews& news) const;
  std::string waits_for() const override;
  void on_fenced(Callback<void()> fenced) override;
  void give_up() override;
  void hurry(uint64_t offset, uint64_t size) override;
  void relax(uint64_t offset, uint64_t size) override;
  void withdraw(const Abandoned& abandoned) override;

 private:
  struct Call {
    enum class Kind : uint8_t { read, write, write_stored, write_parts, discard } kind = Kind::read;
    uint64_t offset = 0, size = 0;
    MutableBytes into;
    Bytes from;
    Done done;
    io::Instant since;
    const BlockParts* parts = nullptr;
    io::Duration counted{};  // of its wait
    uint64_t bytes() const { return kind == Kind::discard ? 0 : size; }
  };
  struct UrgentRange {
    uint64_t offset = 0, size = 0;
    uint32_t count = 0;  // of calls of hurry()
    bool takes(const Call& call) const;
  };
  std::vector<UrgentRange>::iterator find_urgent(uint64_t offset, uint64_t size);
  struct Lane {
    Throttle::Lane name;
    std::deque<Call> calls{};
    Throttle::Wait last_wait{};  // of its first call
    Throttle::Operation first() const;
  };
  Lane& lane(Throttle::Lane name) { return lanes_[name]; }
  size_t held_count() const;
  bool follow_limits();  // false: they are the same as before
  void take(Call call);
  void begin(Call call);
  void count_wait(const Lane& lane, Call& call, io::Instant now);
  void begin_first(Lane& lane, io::Instant now);
  void report(const TenantDebt::Report& charge, io::Instant now);
  Lane* find_free_lane(io::Instant now);
  void let_go(io::Instant now);

  io::Host& host_;
  std::shared_ptr<VolumeImpl> engine_;
  Throttle throttle_;
  std::array<Lane, Throttle::lane_count> lanes_{
      {{Throttle::urgent}, {Throttle::small_reads}, {Throttle::large_reads}, {Throttle::changes}}};
  std::vector<UrgentRange> urgent_ranges_;
  std::vector<uint64_t> open_charges_;  // their ids
  io::Instant counted_at_{};            // the waits of all calls
  io::Timer timer_;
  Lifetime lifetime_;
};

}  // namespace sp::client
