// guest_kvm_load DEVICE: the load in the virtual machine of guest_kvm.sh. The first 16 MiB of the
// device must hold zeros. Each thread owns a part of them, and keeps a ledger of the last
// acknowledged write to each sector. The program prints these lines:
//   round          every thread has completed another request
//   FAULT ...      an I/O error or wrong data; the exit code is 1
//   verified ...   after SIGTERM, all sectors agree with the ledgers
#include <fcntl.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <deque>
#include <random>
#include <span>
#include <thread>
#include <vector>

namespace {

using Sector = std::array<uint64_t, 64>;

constexpr size_t thread_count = 8;
constexpr size_t queue_count = 2;
constexpr size_t part_sectors = 4095;  // odd, so that neighbours share a block of 4096 bytes
constexpr size_t request_sectors_max = 2400;
constexpr useconds_t pause_us_max = 40'000;

std::atomic<bool> is_stopping;

// Version 0 is a sector that was never written.
uint64_t stamp(uint64_t sector, uint64_t version, uint64_t word) {
  return version == 0 ? 0 : version << 32 | sector << 8 | word;
}

class Worker {
 public:
  Worker(int device, size_t index) : device_(device), index_(index), random_(index + 1) {}

  uint64_t request_count() const { return request_count_; }

  void run() {
    cpu_set_t cpus{};
    CPU_SET(index_ % queue_count, &cpus);  // each CPU has its own queue
    if (sched_setaffinity(0, sizeof cpus, &cpus) != 0) fault("cannot choose a CPU");
    while (!is_stopping) {
      const size_t count = draw_sector_count();
      const size_t first = random_() % (part_sectors - count + 1);
      // A write must not hide the loss of an earlier one.
      read(first, count);
      if (random_() % 4 != 0) write(first, count);
      usleep(random_() % pause_us_max);
    }
    read(0, part_sectors);
  }

 private:
  struct Read {
    std::span<Sector> buffer;
    size_t first;
    std::vector<uint32_t> versions;
  };

  [[noreturn]] static void fault(const char* what) {
    dprintf(STDOUT_FILENO, "FAULT %s, errno %d\n", what, errno);
    _exit(1);
  }

  size_t draw_sector_count() {
    const size_t percent = random_() % 100;
    if (percent == 0) return request_sectors_max - random_() % 350;
    return 1 + random_() % (percent < 10 ? 256 : 16);
  }

  uint64_t on_device(size_t sector) const { return index_ * part_sectors + sector; }
  off_t offset_bytes(size_t sector) const {
    return static_cast<off_t>(on_device(sector) * sizeof(Sector));
  }

  void complete(ssize_t result, size_t count) {
    if (result != static_cast<ssize_t>(count * sizeof(Sector))) fault("I/O error");
    ++request_count_;
  }

  void write(size_t first, size_t count) {
    ++version_;
    for (size_t i = 0; i < count; ++i) {
      for (size_t word = 0; word < outgoing_[i].size(); ++word)
        outgoing_[i][word] = stamp(on_device(first + i), version_, word);
    }
    complete(pwrite(device_, outgoing_.data(), count * sizeof(Sector), offset_bytes(first)), count);
    std::ranges::fill(std::span(ledger_).subspan(first, count), version_);
  }

  // Only the back end writes to `incoming_`. If it leaves a page out of the dirty log, a migration
  // loses that page, and the second check fails.
  void read(size_t first, size_t count) {
    if (incoming_used_ + count > incoming_.size()) {
      for (const Read& earlier : reads_) check(earlier, "a read buffer has changed");
      reads_.clear();
      incoming_used_ = 0;
    }
    const auto buffer = std::span(incoming_).subspan(incoming_used_, count);
    incoming_used_ += count;
    complete(pread(device_, buffer.data(), buffer.size_bytes(), offset_bytes(first)), count);
    const auto versions = std::span(ledger_).subspan(first, count);
    reads_.push_back({buffer, first, {versions.begin(), versions.end()}});
    check(reads_.back(), "a read has returned wrong data");
  }

  void check(const Read& done, const char* what) const {
    for (size_t i = 0; i < done.buffer.size(); ++i) {
      for (size_t word = 0; word < done.buffer[i].size(); ++word) {
        const uint64_t expected = stamp(on_device(done.first + i), done.versions[i], word);
        if (done.buffer[i][word] == expected) continue;
        dprintf(STDOUT_FILENO, "FAULT %s: sector %" PRIu64 " has %" PRIx64 ", not %" PRIx64 "\n",
                what, on_device(done.first + i), done.buffer[i][word], expected);
        _exit(1);
      }
    }
  }

  alignas(4096) std::array<Sector, part_sectors + 1> incoming_{};
  std::array<Sector, request_sectors_max> outgoing_{};
  std::array<uint32_t, part_sectors> ledger_{};
  std::vector<Read> reads_;
  size_t incoming_used_ = 0;
  uint32_t version_ = 0;
  int device_;
  size_t index_;
  std::mt19937 random_;
  std::atomic<uint64_t> request_count_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  const int device = argc == 2 ? open(argv[1], O_RDWR | O_DIRECT | O_CLOEXEC) : -1;
  if (device < 0) {
    dprintf(STDOUT_FILENO, "FAULT cannot open the device, errno %d\n", errno);
    return 1;
  }
  (void)std::signal(SIGTERM, [](int) { is_stopping = true; });
  std::deque<Worker> workers;
  std::array<std::thread, thread_count> threads;
  for (size_t i = 0; i < thread_count; ++i)
    threads[i] = std::thread(&Worker::run, &workers.emplace_back(device, i));

  while (!is_stopping) {
    std::array<uint64_t, thread_count> before{};
    std::ranges::transform(workers, before.begin(), &Worker::request_count);
    for (size_t i = 0; i < thread_count; ++i) {
      while (!is_stopping && workers[i].request_count() == before[i]) usleep(100'000);
    }
    dprintf(STDOUT_FILENO, "round\n");
  }
  for (std::thread& thread : threads) thread.join();
  uint64_t request_count = 0;
  for (const Worker& worker : workers) request_count += worker.request_count();
  dprintf(STDOUT_FILENO, "verified %" PRIu64 " requests\n", request_count);
}
