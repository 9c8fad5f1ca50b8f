// The basic header segment of an iSCSI PDU (RFC 7143, 11): 48 bytes, big-endian. A value.
#pragma once
#include <array>
#include <cstdint>

#include "platform/base/bytes.h"

namespace sp::iscsi {

enum class Opcode : uint8_t {
  nop_out = 0x00,
  command = 0x01,
  task_request = 0x02,
  login_request = 0x03,
  text_request = 0x04,
  data_out = 0x05,
  logout_request = 0x06,
  snack = 0x10,
  nop_in = 0x20,
  response = 0x21,
  task_response = 0x22,
  login_response = 0x23,
  text_response = 0x24,
  data_in = 0x25,
  logout_response = 0x26,
  r2t = 0x31,
  async_message = 0x32,
  reject = 0x3f,
};

constexpr uint8_t immediate_bit = 0x40;  // beside the opcode
namespace flag {
constexpr uint8_t final = 0x80;
constexpr uint8_t transit = 0x80, continued = 0x40;  // login and text
constexpr uint8_t reads = 0x40, writes = 0x20;       // commands
constexpr uint8_t overflow = 0x04, underflow = 0x02, has_status = 0x01;
}  // namespace flag

constexpr uint32_t no_tag = 0xffffffff;
constexpr size_t header_bytes = 48, digest_bytes = 4;
// The longest data segment of a login, and later for a side that has declared no other.
constexpr uint32_t segment_bytes_default = 8192;

// Where a number lies in the header.
struct Field {
  uint8_t offset, size;
};
namespace field {
constexpr Field flags{1, 1}, response{2, 1}, status{3, 1}, extra_words{4, 1}, data_size{5, 3};
constexpr Field lun{8, 8}, tag{16, 4}, transfer_tag{20, 4};
constexpr Field cmd_sn{24, 4};                                         // from the initiator
constexpr Field stat_sn{24, 4}, exp_cmd_sn{28, 4}, max_cmd_sn{32, 4};  // from the target
constexpr Field expected_size{20, 4};                                  // command
constexpr Field data_sn{36, 4}, offset{40, 4}, residual{44, 4}, desired_size{44, 4};
constexpr Field referenced_tag{20, 4}, referenced_cmd_sn{32, 4};  // task request
constexpr Field version_min{3, 1}, isid{8, 6}, tsih{14, 2}, cid{20, 2}, login_status{36, 2};
constexpr Field async_event{36, 1};
}  // namespace field
constexpr size_t cdb_offset = 32;

enum class RejectReason : uint8_t {
  protocol_error = 0x04,
  not_supported = 0x05,
  too_many_immediate = 0x06,
  invalid_field = 0x09,
};

struct Header {
  std::array<uint8_t, header_bytes> octets{};

  static Header of(Opcode opcode, uint8_t flags, uint32_t tag) {
    Header header;
    header.octets[0] = static_cast<uint8_t>(opcode);
    return header.set(field::flags, flags).set(field::tag, tag);
  }
  uint64_t wide(Field field) const {
    uint64_t value = 0;
    std::memcpy(&value, &octets[field.offset], field.size);
    return __builtin_bswap64(value) >> (64 - 8 * field.size);
  }
  uint32_t operator[](Field field) const { return static_cast<uint32_t>(wide(field)); }
  Header& set(Field field, uint64_t value) {
    const uint64_t swapped = __builtin_bswap64(value << (64 - 8 * field.size));
    std::memcpy(&octets[field.offset], &swapped, field.size);
    return *this;
  }
  Opcode opcode() const { return static_cast<Opcode>(octets[0] & 0x3f); }
  bool immediate() const { return (octets[0] & immediate_bit) != 0; }
  bool has(uint8_t flags) const { return (octets[1] & flags) == flags; }
  Bytes bytes() const { return struct_bytes(octets); }
};
static_assert(sizeof(Header) == header_bytes);

constexpr size_t padding_of(size_t data_size) { return -data_size % 4; }

// Serial numbers go round (RFC 1982).
constexpr bool precedes(uint32_t left, uint32_t right) {
  return static_cast<int32_t>(left - right) < 0;
}

}  // namespace sp::iscsi
