// GuestMemory: the memory of a virtual machine by guest address, and the dirty log of a live
// migration. Every address comes from the guest, so every access is checked. The owner maps the
// regions and the log. Thread rule: one reactor; the guest changes the memory at any time.
#pragma once
#include <atomic>
#include <cstdint>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"

namespace sp::vhost {

class GuestMemory {
 public:
  static constexpr uint64_t log_page_bytes = 4096;  // for each bit of the log

  struct Region {
    uint64_t address = 0;  // address + size does not overflow
    MutableBytes bytes;
  };
  // Where regions overlap, the first one counts.
  void set_regions(std::vector<Region> regions) { regions_ = std::move(regions); }
  void set_log(MutableBytes bits) { log_ = bits; }  // empty: no migration runs

  // Null unless the whole range lies in one region.
  std::byte* find(uint64_t address, uint64_t size) const;
  // These may span regions. False: a part of the range is outside of the memory.
  bool contains(uint64_t address, uint64_t size) const;
  bool read(uint64_t address, MutableBytes into);
  bool write(uint64_t address, Bytes from);
  // Call it after a store through find(), never before: the migration may copy the page at once.
  void log_written(uint64_t address, uint64_t size);

  // Set when a mapped file has lost its pages (mapping_linux.h). All reads fail from then on.
  std::atomic<bool> is_lost = false;

  // Tests run the guest, a migration or a crash between any two accesses to shared memory.
  Callback<void()> after_access;
  void accessed() {
    if (after_access) [[unlikely]]
      after_access();
  }

 private:
  MutableBytes first_part(uint64_t address, uint64_t size) const;

  std::vector<Region> regions_;
  MutableBytes log_;
};

// The buffers of one direction of a request, as one stream that is consumed from its start.
class Segments {
 public:
  void clear();
  void add(uint64_t address, uint32_t size);
  uint64_t size_bytes() const { return size_bytes_; }  // that are left
  bool are_in(const GuestMemory& memory) const;
  // False: too few bytes are left, or as of GuestMemory.
  bool read(GuestMemory& memory, MutableBytes into);
  bool write(GuestMemory& memory, Bytes from);
  // Removes the last byte, which must exist, and returns its address.
  uint64_t take_last_byte();

 private:
  struct Segment {
    uint64_t address = 0, size = 0;
  };
  Segment take(uint64_t size_max);

  std::vector<Segment> segments_;
  size_t first_ = 0;
  uint64_t size_bytes_ = 0;
};

}  // namespace sp::vhost
