// SeatDisk: an io::Disk that a server drives itself, through the queues of a seat (nvme/ledger.h).
//
// The drive fetches data from the caller's memory where that lies in the arena; other pages are
// copied and counted. It needs the drive service only to get its queues, and after a reset. Then it
// submits what was open once more; a command that meets a second reset fails. If a reset may have
// emptied a volatile cache of writes that were not flushed, the disk fails for good: neither a read
// nor a flush could be believed. A disk that has failed gives up its seat at once. A command that
// the drive is not ready for is submitted again with each tick, for a limited time. So is a read
// or a write whose error may pass, a few times.
//
// The destructor blocks while the drive may use the caller's memory. Thread rule: the reactor's.
#pragma once
#include <deque>

#include "platform/io/host.h"
#include "platform/io/poller.h"
#include "storage/nvme/ledger.h"
#include "storage/nvme/link.h"
#include "storage/nvme/seat_options.h"

namespace sp::nvme {

class SeatDisk final : public io::Disk, private io::Poller {
 public:
  // `granted`: the service's answer on `link`. Host and Dialer outlive the disk.
  SeatDisk(io::Host& host, Dialer& dialer, std::unique_ptr<Link> link, Message granted,
           const SeatOptions& options);
  ~SeatDisk() override;
  // Maps memory and asks for the queues. Once, before anything else.
  Status start();

  uint64_t size_bytes() const override { return grant_.sector_count * grant_.sector_bytes; }
  uint32_t alignment() const override { return grant_.sector_bytes; }
  io::DiskTraits traits() const override {
    return {.volatile_cache = grant_.volatile_cache != 0,
            .wants_discards = grant_.deallocates != 0};
  }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override;
  void write(uint64_t offset, Bytes from, io::DiskDone done) override;
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override;
  void flush(io::DiskDone done) override;
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override;

  const SeatCounts& counts() const { return counts_; }

 private:
  static constexpr uint32_t pages_per_command_max = 64;
  static constexpr uint32_t spare_pages = 256;  // for copies
  static constexpr uint16_t none = UINT16_MAX;
  // Beside the statuses of the controller, which have 11 bits.
  enum Outcome : uint16_t { good = 0, beyond_end = 0x1000, reset_twice, disk_failed };

  struct Request {
    io::DiskDone done;
    Request* next = nullptr;
    uint64_t offset = 0, size = 0;
    uint64_t sent = 0;  // bytes that are in commands
    uint64_t mark = 0;  // of a flush: cached_writes_ when it was asked for
    uint32_t open = 0;  // commands; one more until all of them are submitted
    uint16_t outcome = good;
    uint8_t opcode = 0;
    bool durable = false;
    uint32_t piece = 0;  // the next one to send from; sent bytes are cut off it
    std::array<Bytes, io::gather_pieces_max> pieces;
  };
  struct List {  // of Requests, in order
    Request *first = nullptr, *last = nullptr;
    void push(Request& request);
    Request* pop();
  };
  struct Slot {  // of a command; its position is the command's id
    Command command;
    Request* request = nullptr;
    uint32_t tick = 0;       // when it was submitted
    uint16_t copies = none;  // the first of its spare pages
    uint16_t put_off = 0;    // how often the drive was not ready for it
    uint8_t retries = 0;     // after other errors
    bool waits_for_tick = false;
    bool repeated = false;
  };
  struct Copy {  // of a spare page
    std::byte* origin = nullptr;
    uint32_t size = 0;
    uint16_t next = none;
  };
  struct OwnMemory {
    std::array<QueueMemory, 2> queues;
    uint64_t lists[queue_entries_max][pages_per_command_max];
    alignas(page_bytes) std::byte spare[spare_pages][page_bytes];
  };

  // seat_disk.cc: requests and commands
  Request& begin(uint8_t opcode, uint64_t offset, uint64_t size, io::DiskDone& done);
  Slot& take_slot(Request& request);
  bool submit_one_page(Request& request);
  void issue(Request& request);
  bool has_room() const;
  void submit_next(Request& request);
  void describe_data(Request& request, uint16_t id, uint64_t size);
  uint64_t address_of(Bytes part, Slot& slot);
  uint64_t address_of_other(Bytes part, Slot& slot);
  uint64_t describe_discard(const Request& request, uint16_t id);
  void push(Slot& slot);
  void begin_batch();
  bool has_completions() const override;
  void reap() override;
  void ring() override;
  bool has_open_commands() const override { return live_ && queues_[1].open() > 0; }
  void collect();
  void complete(uint16_t id, uint16_t outcome);
  void submit_waiting();
  void finish();
  bool puts_off(Slot& slot, const Completion& completion);
  void submit_put_off();
  void repeat_commands();
  void fail_requests();
  Error error_of(const Request& request) const;

  // seat_disk_service.cc: the service, resets, failure
  Status map_memory();
  void listen();
  void hear(const Message& message);
  void tell(Verb verb, std::string text = {});
  void dial();
  void follow_generation();
  void use_queues(uint32_t generation);
  void arm_tick();
  void tick();
  void fail(const std::string& why);
  void await_commands();
  uint32_t generation_now() const;
  io::Duration patience() const;
  bool may_read_status() const;

  io::Host& host_;
  Dialer& dialer_;
  const Name name_;
  const Grant grant_;
  const SeatOptions options_;
  const uint64_t window_;
  const uint32_t sector_shift_, transfer_bytes_max_;

  std::shared_ptr<io::Pci> device_;
  OwnMemory* own_ = nullptr;
  const std::byte* arena_ = nullptr;
  uint64_t arena_mapped_bytes_ = 0;
  bool arena_refused_ = false;

  std::array<Queue, 2> queues_;
  Queue* batch_ = nullptr;  // where commands go until its doorbell is rung
  io::Instant batch_at_;
  io::Duration spin_{0};
  bool live_ = false;  // the queues exist, as far as is known
  bool asked_ = false;
  uint32_t generation_ = 0;
  // Completed writes that only a flush makes durable. The first stands for those of earlier users.
  uint64_t cached_writes_ = 1, flushed_writes_ = 0;
  std::string failure_;

  std::deque<Request> requests_;
  Request* unused_ = nullptr;
  List waiting_, ended_;
  std::vector<Slot> slots_;
  std::vector<uint16_t> free_slots_;
  std::array<Copy, spare_pages> copies_;
  std::vector<uint16_t> free_copies_;

  SeatCounts counts_;
  uint32_t ticks_ = 0;
  std::unique_ptr<Link> link_;
  std::unique_ptr<io::Polling> polling_;
  io::Timer tick_timer_, dial_timer_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace sp::nvme
