// The ledger of a drive: all that a successor of the drive service needs to go on, in the shared
// memory of io::Pci. The service may die between any two stores to it. Servers read only
// `generation`, `io_patience_ms` and `rests`. Also here: which I/O addresses and queues belong to a
// seat.
//
// A seat is the right of one process to drive one disk. Seat n has lock n of io::Pci, interrupt
// vector n, one or two queues, and a window of I/O addresses. Window 0 is the service's.
#pragma once
#include <array>
#include <atomic>
#include <string_view>

#include "storage/nvme/queue.h"

namespace sp::nvme {

constexpr uint32_t seats_max = 32;
constexpr uint32_t extents_max = 128;
constexpr uint32_t admin_entries = 32;
constexpr uint32_t queue_entries_max = 256;

// A window begins with the seat's own memory: its queues, then whatever else it needs. The
// process's arena follows. All windows lie above 4 GiB and below 2^39, where no platform reserves
// addresses and every IOMMU reaches.
constexpr uint64_t window_own_bytes = uint64_t{1} << 30;
constexpr uint64_t window_arena_bytes = uint64_t{8} << 30;
constexpr uint64_t window_bytes = window_own_bytes + window_arena_bytes;
constexpr uint64_t window_of(uint32_t seat) { return (seat + 1) * window_bytes; }
static_assert(window_of(seats_max + 1) <= uint64_t{1} << 39);

struct QueueMemory {
  alignas(page_bytes) std::array<Command, queue_entries_max> commands;
  alignas(page_bytes) std::array<Completion, queue_entries_max> completions;
};

// Of a seat's queues, number 0 raises interrupts and number 1 does not.
constexpr uint32_t queue_id(uint32_t seat, uint32_t queues_per_seat, uint32_t number) {
  return (seat - 1) * queues_per_seat + 1 + number;
}

// Where a disk lies on the drive.
struct Extent {
  uint32_t space = 0;
  uint32_t partition = 0;  // 0: the whole namespace
  uint64_t offset_bytes = 0;
  uint64_t size_bytes = 0;
};

struct Ledger {
  static constexpr uint32_t this_version = 1;

  struct Admin {
    alignas(page_bytes) std::array<Command, admin_entries> commands;
    alignas(page_bytes) std::array<Completion, admin_entries> completions;
    alignas(page_bytes) std::array<std::byte, page_bytes> data;
  };
  struct Seat {
    std::atomic<uint32_t> used;  // from before its grant until it is swept
    uint32_t extent;             // position in `extents`
    uint64_t ticket;             // tells its holder from earlier ones
    uint32_t queues_in;          // the last generation in which it may have got queues
  };

  // These four keep their places in every version.
  uint32_t version;
  std::atomic<uint32_t> generation;  // odd during a reset; all queues end with a generation
  std::array<char, 24> serial;       // ends with a zero
  uint32_t extent_count;

  std::array<Extent, extents_max> extents;  // as the kernel showed them

  // Written by the first reset.
  uint32_t seat_count;
  uint32_t queues_per_seat;

  std::atomic<uint64_t> submitted;  // admin commands of this generation
  uint64_t tickets;
  uint64_t resets;  // not counting the first
  std::array<Seat, seats_max + 1> seats;

  // A service of release 0.2.0 leaves these at 0.
  std::atomic<uint32_t> io_patience_ms;  // ServiceOptions::io_patience
  std::atomic<uint32_t> rests;  // in an odd generation: nobody may read the status (nvme/quirks.h)

  alignas(page_bytes) std::array<std::byte, page_bytes> identity;  // Identify Controller
  Admin admin;                                                     // at window_of(0)

  // Of a ledger that is all zeros.
  void begin(std::string_view drive, std::span<const Extent> disks) {
    SP_ASSERT(drive.size() < serial.size() && disks.size() <= extents.size());
    std::copy(drive.begin(), drive.end(), serial.begin());
    std::copy(disks.begin(), disks.end(), extents.begin());
    extent_count = static_cast<uint32_t>(disks.size());
    version = this_version;
  }
  std::string_view serial_text() const {
    return {serial.data(), strnlen(serial.data(), serial.size())};
  }
};
static_assert(offsetof(Ledger, generation) == 4 && sizeof(Ledger) == 5 * page_bytes);

inline Ledger& ledger_of(io::Pci& pci) { return *reinterpret_cast<Ledger*>(pci.shared().data()); }

}  // namespace sp::nvme
