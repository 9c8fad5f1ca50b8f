// The structures of a virtio block device with split rings, from sections 2.7 and 5.2 of "Virtual
// I/O Device (VIRTIO) Version 1.2", and the limits of our device. Plain values.
#pragma once
#include <cstddef>
#include <cstdint>

namespace sp::vhost {

constexpr uint32_t queues_max = 256;
constexpr uint32_t ring_entries_max = 1024;
constexpr uint32_t segments_max = 126;  // with header and status, these fit a ring of 128 entries
constexpr uint32_t segment_bytes_max = 256u << 10;
// UEFI firmware ignores the two limits above, and reads a whole file into one buffer.
constexpr uint32_t transfer_bytes_max = 1u << 30;
constexpr uint32_t discard_bytes_max = 1u << 30;
constexpr uint32_t sector_bytes = 512;  // the unit of requests, whatever the logical sector size
constexpr size_t serial_bytes = 20;

namespace feature {
constexpr uint64_t size_max = 1u << 1, segment_max = 1u << 2, read_only = 1u << 5;
constexpr uint64_t block_size = 1u << 6, topology = 1u << 10, many_queues = 1u << 12;
constexpr uint64_t discard = 1u << 13, write_zeroes = 1u << 14;
constexpr uint64_t dirty_log = 1u << 26, indirect = 1u << 28, event_index = 1u << 29;
constexpr uint64_t protocol = 1u << 30, version_1 = uint64_t{1} << 32;
}  // namespace feature

struct Descriptor {
  static constexpr uint16_t has_next = 1, writable = 2, indirect = 4;
  uint64_t address = 0;
  uint32_t size = 0;
  uint16_t flags = 0, next = 0;
};
static_assert(sizeof(Descriptor) == 16);

struct UsedEntry {
  uint32_t head = 0, written_bytes = 0;
};

// Where a ring is, in guest addresses. The available part and the used part each consist of flags,
// an index, the entries, and the index at which the other side wants a notification.
struct RingLayout {
  static constexpr size_t flags_at = 0, index_at = 2, entries_at = 4;
  static constexpr uint16_t no_notification = 1;  // in the flags of both parts

  uint64_t descriptors = 0, available = 0, used = 0;
  uint64_t entries = 0;  // a power of two

  size_t available_at(uint16_t index) const { return entries_at + 2 * (index & (entries - 1)); }
  size_t used_at(uint16_t index) const { return entries_at + 8 * (index & (entries - 1)); }
  size_t used_event_at() const { return entries_at + 2 * entries; }       // in the available part
  size_t available_event_at() const { return entries_at + 8 * entries; }  // in the used part
};
static_assert(sizeof(RingLayout) == 32);

// Whether an index that went from `before` to `after` has passed `event`.
constexpr bool has_passed(uint16_t event, uint16_t before, uint16_t after) {
  return static_cast<uint16_t>(after - event - 1) < static_cast<uint16_t>(after - before);
}

enum class RequestType : uint32_t {
  read = 0,
  write = 1,
  flush = 4,
  serial = 8,
  discard = 11,
  write_zeroes = 13,
};
enum class Answer : uint8_t { ok = 0, error = 1, unsupported = 2 };

struct RequestHeader {
  RequestType type = RequestType::read;
  uint32_t reserved = 0;
  uint64_t sector = 0;
};
static_assert(sizeof(RequestHeader) == 16);

struct SectorRange {
  static constexpr uint32_t may_unmap = 1;
  uint64_t sector = 0;
  uint32_t count = 0, flags = 0;
};
static_assert(sizeof(SectorRange) == 16);

struct DiskConfig {
  uint64_t sectors = 0;
  uint32_t segment_bytes_max = 0, segments_max = 0, geometry = 0, logical_sector_bytes = 0;
  uint8_t physical_exponent = 0, alignment_offset = 0;
  uint16_t io_sectors_min = 0;
  uint32_t io_sectors_best = 0;
  uint8_t write_back = 0, unused = 0;
  uint16_t queues = 0;
  uint32_t discard_sectors_max = 0, discard_ranges_max = 0, discard_alignment = 0;
  uint32_t zeroes_sectors_max = 0, zeroes_ranges_max = 0;
  uint8_t zeroes_may_unmap = 0, padding[7] = {};
};
static_assert(sizeof(DiskConfig) == 64 && offsetof(DiskConfig, queues) == 34 &&
              offsetof(DiskConfig, zeroes_may_unmap) == 56);

// Another process reads and writes these words at the same time. `at` is aligned for T.
template <class T>
T load_shared(const std::byte* at) {
  return __atomic_load_n(reinterpret_cast<const T*>(at), __ATOMIC_ACQUIRE);
}
template <class T>
void store_shared(std::byte* at, T value) {
  __atomic_store_n(reinterpret_cast<T*>(at), value, __ATOMIC_RELEASE);
}
// Orders an earlier store before a later load.
inline void full_barrier() { __atomic_thread_fence(__ATOMIC_SEQ_CST); }

}  // namespace sp::vhost
