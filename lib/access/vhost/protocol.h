// The messages of the vhost-user control socket, as QEMU's "Vhost-user Protocol" defines them.
// The front end is QEMU, and the back end is the process that serves the rings. Plain values.
#pragma once
#include <cstddef>
#include <cstdint>

namespace sp::vhost {

enum class Control : uint32_t {
  get_features = 1,
  set_features = 2,
  set_owner = 3,
  reset_owner = 4,
  set_memory_table = 5,
  set_log = 6,
  set_log_event = 7,
  set_ring_size = 8,
  set_ring_addresses = 9,
  set_ring_base = 10,
  stop_ring = 11,  // GET_VRING_BASE
  set_ring_kick = 12,
  set_ring_call = 13,
  set_ring_error = 14,
  get_protocol_features = 15,
  set_protocol_features = 16,
  get_queue_count = 17,
  enable_ring = 18,
  set_back_channel = 21,
  get_config = 24,
  set_config = 25,
  get_marks = 31,  // GET_INFLIGHT_FD
  set_marks = 32,
  get_memory_slots = 36,
  add_memory = 37,
  remove_memory = 38,
};
constexpr Control back_channel_config_changed{2};

namespace protocol_feature {
constexpr uint64_t many_queues = 1u << 0, shared_log = 1u << 1, acknowledgements = 1u << 3;
constexpr uint64_t back_channel = 1u << 5, config = 1u << 9, marks = 1u << 12;
constexpr uint64_t memory_slots = 1u << 15;
}  // namespace protocol_feature

struct ControlHeader {
  static constexpr uint32_t version = 1, version_mask = 3, is_reply = 4, needs_reply = 8;
  Control type{};
  uint32_t flags = version, size = 0;
};
static_assert(sizeof(ControlHeader) == 12);

constexpr size_t control_body_bytes_max = 512;
constexpr size_t config_bytes_max = 256;
constexpr size_t table_regions_max = 8, memory_slots_max = 256;

struct MemoryRegion {
  uint64_t guest_address = 0, size = 0, user_address = 0, offset = 0;
};
// The body of set_memory_table with one region, and of add_memory and remove_memory.
struct OneRegion {
  uint32_t count = 1, padding = 0;
  MemoryRegion region;
};
static_assert(sizeof(OneRegion) == 40);

struct RingNumber {
  uint32_t queue = 0, value = 0;
};
struct RingAddresses {  // in the front end's own address space
  uint32_t queue = 0, flags = 0;
  uint64_t descriptors = 0, used = 0, available = 0, log = 0;
};
static_assert(sizeof(RingAddresses) == 40);
constexpr uint64_t event_queue_mask = 0xff;  // in the body of set_ring_kick and set_ring_call
constexpr uint64_t event_has_no_file = 0x100;

struct FileRange {
  uint64_t size = 0, offset = 0;
};
struct MarksRange {
  FileRange range;
  uint16_t queues = 0, entries = 0;
  uint32_t padding = 0;
};
static_assert(sizeof(MarksRange) == 24);

struct ConfigRange {  // the bytes follow
  uint32_t offset = 0, size = 0, flags = 0;
};

}  // namespace sp::vhost
