// SimController: a model of an NVMe controller behind an IOMMU, with one namespace on an io::Disk.
//
// It knows nothing of processes: it goes on with the commands of one that has died. Commands end in
// the order in which the Disk ends them. It asserts what a driver must never do: DMA to memory that
// is not mapped, a doorbell of somebody else's queue, a queue that overflows, a command that breaks
// its limits. For the simulator, tests, and `model:PATH`. Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <list>
#include <map>

#include "platform/base/buffer.h"
#include "platform/io/host.h"
#include "storage/nvme/queue.h"

namespace sp::nvme {

struct ModelOptions {
  std::string serial = "MODEL";
  uint64_t size_bytes = 0;
  uint32_t sector_bytes = 512;
  bool volatile_cache = true;
  uint32_t queue_count = 64;
  uint32_t queue_entries = 1024;
  uint8_t transfer_exponent = 6;  // MDTS: 2^6 pages
  uint16_t boundary_sectors = 0;  // NOIOB
  // From a doorbell until the commands are fetched, at most. 0: inside the doorbell's write.
  io::Duration fetch_delay_max{0};
  // Opens the medium when a command needs it. Commands fail while that does.
  std::function<Result<std::unique_ptr<io::Disk>>()> open_medium;
  bool closes_medium = false;  // whenever the last I/O queue ends
  uint32_t pci_id = 0;
  // If its status is read within this time after it was disabled, it never becomes ready again.
  io::Duration rest_time{0};
  uint8_t stripe_exponent = 0;  // of pages: a boundary that only vendor byte 3 tells
  uint8_t queue_priority = 0;   // it refuses submission queues with another one
};

class SimController {
 public:
  static constexpr uint32_t vector_count = 33;

  SimController(io::Host& host, ModelOptions options);
  const ModelOptions& options() const { return options_; }

  // `user` tells apart those who map and ring; the admin queue is anybody's.
  uint32_t read(uint32_t offset);
  void write(uint64_t user, uint32_t offset, uint32_t value);
  Status map(uint64_t user, MutableBytes memory, uint64_t address, Buffer pinned = {});
  void unmap(uint64_t address, uint64_t size_bytes);
  std::function<void(uint32_t vector)> on_interrupt;

  // As after power on: what is under way meets its fate, and nothing is mapped.
  void reset_function();
  // Lets go of the medium; what is under way there is aborted. I/O that is not fetched fails, too.
  void close_medium();

  // Faults. The first two last until a reset.
  void hang() { hung_ = true; }  // fetches nothing
  void turn_fatal() { hung_ = fatal_ = true; }
  void vanish();
  void be_not_ready(io::Duration time) { not_ready_until_ = host_.clock.now() + time; }
  void hang_at_log_page(uint8_t page) { hanging_log_page_ = page; }
  // So many I/O commands get an error without "do not retry".
  void fail_transfers(uint32_t count) { transfers_to_fail_ = count; }
  void lose_interrupts(uint32_t count) { interrupts_to_lose_ = count; }

  bool is_enabled() const { return ready_; }
  bool is_hung() const { return hung_; }
  bool has_io_queues() const { return submissions_.upper_bound(0) != submissions_.end(); }
  uint64_t fetched() const { return fetched_; }  // I/O commands
  uint64_t forced() const { return forced_; }    // of them writes with FUA
  uint64_t resets() const { return resets_; }

 private:
  struct Mapping {
    uint64_t address = 0;
    MutableBytes memory;
    uint64_t user = 0;
    Buffer pinned;
  };
  struct Ring {
    uint64_t address = 0;
    uint32_t entries = 0, head = 0, tail = 0;
    // Of submissions:
    uint16_t completions = 0;
    uint32_t running = 0;
    // Of completions:
    uint16_t phase = 1;
    uint32_t vector = 0;  // 0: no interrupts
  };
  struct Part {
    uint64_t address = 0;
    uint32_t size = 0;
  };
  struct Job {
    uint16_t queue = 0;
    Command command;
    std::vector<Part> parts;
    Buffer joined;  // where the parts cannot be given to the Disk as they are
  };
  using Jobs = std::list<Job>;

  const Mapping& mapping_of(uint64_t address, uint64_t size) const;
  std::byte* reach(uint64_t address, uint64_t size) const;
  void configure(uint32_t value);
  void settle();
  bool works() const;
  void ring(uint64_t user, uint32_t offset, uint32_t value);
  void fetch();
  Command take(Ring& ring);
  void post(uint16_t queue, uint16_t id, uint16_t status, uint32_t result = 0);

  // sim_controller_admin.cc
  void administer();
  uint16_t carry_out(const Command& command, uint32_t& result);
  uint16_t create_queue(const Command& command);
  uint16_t identify(const Command& command);

  // sim_controller_io.cc
  void begin(uint16_t queue, const Command& command);
  void list_parts(Job& job, uint64_t size) const;
  void transfer(Jobs::iterator job, uint64_t offset, uint64_t size);
  io::DiskDone ending(Jobs::iterator job);
  void end(Jobs::iterator job, uint16_t status);

  io::Host& host_;
  const ModelOptions options_;
  std::map<uint64_t, Mapping> mappings_;  // by I/O address
  std::map<uint32_t, uint32_t> registers_;
  std::map<uint16_t, Ring> submissions_, completions_;
  Jobs jobs_, spare_jobs_;
  uint32_t configuration_ = 0;
  bool ready_ = false, hung_ = false, fatal_ = false, vanished_ = false, shut_down_ = false;
  int hanging_log_page_ = -1;
  io::Instant not_ready_until_{INT64_MIN};
  io::Instant rests_until_{INT64_MIN};
  bool disturbed_ = false;
  uint32_t interrupts_to_lose_ = 0, transfers_to_fail_ = 0;
  uint64_t fetched_ = 0, forced_ = 0, resets_ = 0;
  io::Timer timer_;
  std::unique_ptr<io::Disk> medium_;
};

}  // namespace sp::nvme
