// drive_bench: the direct driver by itself. It never writes.
//   drive_bench read DISK DEPTH SECONDS   random reads of 4 KiB from nvme:..., model:... or a path.
//                                         Prints reads a second, the median in us, and CPU us a
//                                         read.
//   drive_bench cost DISK DEPTH COMMANDS  the same reads, without polling. Prints the ns that a
//   read
//                                         takes from a thread of idle priority on the same CPU, so
//                                         interrupts and the kernel's threads count too.
//   drive_bench count DEPTH COMMANDS      polled reads from a controller that does nothing. Under
//                                         callgrind, `drive_one_batch` less `answer_all` is the
//                                         driver.
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <thread>

#include "platform/base/buffer.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/pinning.h"
#include "storage/nvme/seat_disk.h"
#include "storage/nvme/server_disks_linux.h"

namespace {

using namespace sp;
using namespace std::chrono_literals;
using nvme::page_bytes;

double cpu_us() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return 1e6 * static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
         static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

struct RandomReads {
  io::Clock& clock;
  io::Disk& disk;
  io::Instant end;
  io::SeededRandom random{1};
  std::vector<uint64_t> by_us = std::vector<uint64_t>(100'000);
  uint64_t open = 0, done = 0;
  Status failure;

  void read(MutableBytes page, io::Instant now) {
    ++open;
    const uint64_t offset = random.below(disk.size_bytes() / page_bytes) * page_bytes;
    disk.read(offset, page, [this, page, began = now](Status status) {
      const io::Instant ended = clock.now();
      --open;
      ++done;
      ++by_us[std::min<size_t>(static_cast<size_t>((ended - began) / 1us), by_us.size() - 1)];
      if (!status.ok()) failure = std::move(status);
      if (failure.ok() && ended < end) read(page, ended);
    });
  }
  size_t median_us() const {
    size_t us = 0;
    for (uint64_t sum = by_us[0]; 2 * sum < done;) sum += by_us[++us];
    return us;
  }
};

Result<std::unique_ptr<io::Disk>> open_disk(io::RealHost& real, nvme::ServerDisks& disks,
                                            const std::string& path) {
  std::optional<Result<std::unique_ptr<io::Disk>>> disk;
  disks.prepare(path, [&](io::Host& host) {
    disk = host.disks.open(path, {.mode = io::OpenOptions::Mode::read_only});
  });
  if (!real.run_until([&disk] { return disk.has_value(); }, 300s))
    return Error(Code::timed_out, "the drive service does not answer");
  return std::move(*disk);
}

Status read_randomly(const std::string& path, uint32_t depth, io::Duration time) {
  SP_TRY(const auto real, io::RealHost::create({.name = "drive_bench", .spin = 1ms}));
  nvme::ServerDisks disks(*real);
  const Buffer pages = Buffer::allocate(size_t{depth} * page_bytes);
  SP_TRY(const auto disk, open_disk(*real, disks, path));
  io::Clock& clock = real->host().clock;
  RandomReads reads{clock, *disk, clock.now() + time};
  const double cpu_before = cpu_us();
  for (size_t lane = 0; lane < depth; ++lane)
    reads.read(pages.mutable_bytes().subspan(lane * page_bytes, page_bytes), clock.now());
  real->run_until([&reads] { return reads.open == 0; }, time + 300s);
  if (!reads.failure.ok()) return reads.failure;
  const auto count = static_cast<double>(reads.done);
  std::printf("%.0f\t%zu\t%.2f\n", count / std::chrono::duration<double>(time).count(),
              reads.median_us(), (cpu_us() - cpu_before) / count);
  return {};
}

// Counts whenever nothing else wants the CPU of the thread that has made it.
class IdleCounter {
 public:
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> count_{0};
  std::jthread thread_{[this](const std::stop_token& stop) {
    const sched_param none{};
    sched_setscheduler(0, SCHED_IDLE, &none);
    while (!stop.stop_requested()) count_.store(count() + 1, std::memory_order_relaxed);
  }};
};

struct CountedReads {
  io::Disk& disk;
  uint64_t left = 0, open = 0;
  io::SeededRandom random{1};
  uint64_t pages = disk.size_bytes() / page_bytes;
  Status failure;

  void read(MutableBytes page) {
    if (left == 0) return;
    --left;
    ++open;
    disk.read(random.below(pages) * page_bytes, page, [this, page](Status status) {
      --open;
      if (!status.ok()) failure = std::move(status);
      if (failure.ok()) read(page);
    });
  }
};

Status measure_cost(const std::string& path, uint32_t depth, uint64_t commands) {
  SP_CHECK(io::pin_to_cpu(static_cast<uint32_t>(sched_getcpu())));
  SP_TRY(const auto real, io::RealHost::create({.name = "drive_bench"}));
  nvme::ServerDisks disks(*real);
  const Buffer pages = Buffer::allocate(size_t{depth} * page_bytes);
  SP_TRY(const auto disk, open_disk(*real, disks, path));
  CountedReads reads{*disk};
  const auto read_all = [&](uint64_t count) {
    reads.left = count;
    for (size_t lane = 0; lane < depth; ++lane)
      reads.read(pages.mutable_bytes().subspan(lane * page_bytes, page_bytes));
    real->run_until([&reads] { return reads.open == 0; }, 1h);
  };
  read_all(uint64_t{10} * depth);  // the first ones wait for queues and fault pages in

  const IdleCounter idle;
  const auto ns_and_counts_of = [&](const auto& work) {
    const io::Instant began = real->host().clock.now();
    const uint64_t before = idle.count();
    work();
    return std::pair(static_cast<double>((real->host().clock.now() - began).count()),
                     static_cast<double>(idle.count() - before));
  };
  const auto [rest_ns, rest_counts] = ns_and_counts_of([] { std::this_thread::sleep_for(200ms); });
  const auto [ns, counts] = ns_and_counts_of([&] { read_all(commands); });
  if (!reads.failure.ok()) return reads.failure;
  std::printf("%.0f\n", (ns - counts * rest_ns / rest_counts) / static_cast<double>(commands));
  return {};
}

// Doorbells are plain words here, as they are one store on a real drive.
struct IdleController final : io::Pci, io::PollingReactor {
  static constexpr uint32_t entries = nvme::queue_entries_max;

  uint32_t read(uint32_t) override { return 1; }
  void write(uint32_t offset, uint32_t value) override {
    bells[(offset - nvme::first_doorbell) / 4] = value;
  }
  Status map(MutableBytes, uint64_t) override { return {}; }
  Result<MutableBytes> allocate(size_t size_bytes, uint64_t) override {
    return (memory = Buffer::zeroed(size_bytes)).mutable_bytes();
  }
  Status unmap(uint64_t, uint64_t) override { return {}; }
  uint32_t vector_count() const override { return 2; }
  Status on_interrupt(uint32_t, Callback<void()>) override { return {}; }
  Status on_recall(Callback<void()>) override { return {}; }
  MutableBytes shared() override { return ledger.mutable_bytes(); }
  Result<std::shared_ptr<Pci>> lend(uint32_t) override { return Error(Code::invalid, "no"); }
  bool is_locked(uint32_t) override { return true; }
  bool pause() override { return false; }
  std::unique_ptr<io::Polling> poll(io::Poller& given) override {
    poller = &given;
    return std::make_unique<io::Polling>();
  }
  io::Duration spin() const override { return 1h; }

  [[gnu::noinline]] void answer_all() {
    for (uint32_t number = 0; number < 2; ++number) {
      auto& queue = reinterpret_cast<nvme::QueueMemory*>(memory.data())[number];
      for (uint64_t& n = answered[number]; n % entries != bells[2 * (number + 1)]; ++n)
        queue.completions[n % entries] = {.id = queue.commands[n % entries].id,
                                          .status_and_phase = n / entries % 2 == 0};
    }
  }

  Buffer memory, ledger = Buffer::zeroed(sizeof(nvme::Ledger));
  std::array<uint32_t, 6> bells{};
  std::array<uint64_t, 2> answered{};
  io::Poller* poller = nullptr;
};

struct IdleService final : nvme::Link {
  void listen(Callback<void(nvme::Message)> given, Callback<void()>) override {
    heard = std::move(given);
  }
  void send(nvme::Message) override {}
  Callback<void(nvme::Message)> heard;
};

struct NoDialer final : nvme::Dialer {
  Result<std::unique_ptr<nvme::Link>> dial() override { return Error(Code::unreachable, "none"); }
};

// What the store and the reactor do for one batch.
[[gnu::noinline]] void drive_one_batch(io::Disk& disk, IdleController& controller,
                                       MutableBytes pages, uint64_t& done) {
  for (size_t offset = 0; offset < pages.size(); offset += page_bytes)
    disk.read(offset, pages.subspan(offset, page_bytes),
              [&done](const Status& status) { done += status.ok(); });
  controller.poller->ring();
  controller.answer_all();
  if (controller.poller->has_completions()) controller.poller->reap();
}

Status count_commands(uint32_t depth, uint64_t commands) {
  SP_TRY(const auto real, io::RealHost::create({.name = "drive_bench"}));
  const Buffer pages = Buffer::allocate(size_t{depth} * page_bytes);
  const auto controller = std::make_shared<IdleController>();
  auto link = std::make_unique<IdleService>();
  IdleService& service = *link;
  NoDialer dialer;
  const nvme::Grant grant{.sector_count = 1 << 20,
                          .seat = 1,
                          .sector_bytes = 512,
                          .transfer_bytes_max = 1 << 20,
                          .queues = 2,
                          .queue_entries = IdleController::entries,
                          .doorbell_stride_bytes = 4};
  nvme::SeatDisk disk(
      real->host(), dialer, std::move(link),
      {.name = {"IDLE"}, .grant = grant, .device = controller},
      {.arena = [&pages] { return pages.mutable_bytes(); }, .pollers = &*controller});
  SP_CHECK(disk.start());
  service.heard({.verb = nvme::Verb::made});
  for (uint64_t done = 0; done < commands;)
    drive_one_batch(disk, *controller, pages.mutable_bytes(), done);
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const std::string verb = argc > 1 ? argv[1] : "";
  const bool is_known =
      verb == "count" ? argc == 4 : (verb == "read" || verb == "cost") && argc == 5;
  const long depth = is_known ? std::atol(argv[argc - 2]) : 0;
  const long amount = is_known ? std::atol(argv[argc - 1]) : 0;
  if (depth < 1 || depth >= nvme::queue_entries_max || amount < 1) {
    std::fputs(
        "usage: drive_bench read DISK DEPTH SECONDS | cost DISK DEPTH COMMANDS | count DEPTH "
        "COMMANDS; DEPTH: 1 to 255\n",
        stderr);
    return 2;
  }
  const auto lanes = static_cast<uint32_t>(depth);
  const auto commands = static_cast<uint64_t>(amount);
  const Status status = verb == "read" ? read_randomly(argv[2], lanes, std::chrono::seconds(amount))
                        : verb == "cost" ? measure_cost(argv[2], lanes, commands)
                                         : count_commands(lanes, commands);
  if (!status.ok()) std::fprintf(stderr, "drive_bench: %s\n", status.error().message().c_str());
  return status.ok() ? 0 : 1;
}
