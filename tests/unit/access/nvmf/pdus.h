// What an NVMe/TCP host sends, as bytes: for the unit tests and the fuzz target.
#pragma once
#include <string>

#include "access/nvmf/outbox.h"
#include "access/nvmf/page.h"
#include "platform/base/checksum.h"

namespace sp::nvmf::test {

using Data = std::vector<std::byte>;

inline Data data_of(Bytes bytes) { return {bytes.begin(), bytes.end()}; }
inline Data filled(size_t size, int value) { return Data(size, std::byte(value)); }
inline Data& operator+=(Data& data, Bytes more) {
  data.insert(data.end(), more.begin(), more.end());
  return data;
}

inline Data greeting(const Framing& framing) {
  Page page(128);
  page.put<pdu::Header>(0, {0, 0, 128, 0, 128});
  page.put<uint8_t>(10, static_cast<uint8_t>(framing.alignment / 4 - 1));
  page.put<uint8_t>(11, (framing.header_digest ? 1 : 0) | (framing.data_digest ? 2 : 0));
  return data_of(page.bytes());
}

inline Data framed(const Framing& framing, uint8_t type, Bytes fields, Bytes data = {}) {
  const auto head = static_cast<uint8_t>(8 + fields.size());
  const auto end = static_cast<uint8_t>(head + (framing.header_digest ? 4 : 0));
  const bool trailer = framing.data_digest && !data.empty();
  const pdu::Header header{
      type, static_cast<uint8_t>((framing.header_digest ? 1 : 0) | (trailer ? 2 : 0)), head,
      data.empty() ? uint8_t{0} : end,
      static_cast<uint32_t>(end + data.size() + (trailer ? 4 : 0))};
  Data out = data_of(struct_bytes(header));
  out += fields;
  if (framing.header_digest) out += struct_bytes(crc32c(out));
  out += data;
  if (trailer) out += struct_bytes(crc32c(data));
  return out;
}

inline Data capsule(const Framing& framing, Submission entry, Bytes data = {}) {
  if (entry.data_type == 0) entry.data_type = data.empty() ? 0x5a : 0x01;
  if (entry.data_size == 0) entry.data_size = static_cast<uint32_t>(data.size());
  return framed(framing, 4, struct_bytes(entry), data);
}

inline Submission connect_entry(uint16_t queue, uint32_t entries, uint32_t keep_alive_ms = 0) {
  return {.opcode = 0x7f,
          .nsid = 1,
          .dw10 = uint32_t{queue} << 16,
          .dw11 = entries - 1,
          .dw12 = keep_alive_ms};
}

inline Data connect_data(const std::string& subsystem, const std::string& host,
                         uint16_t controller) {
  Page page(1024);
  page.put<uint64_t>(0, crc64(as_bytes(host)));
  page.put<uint16_t>(16, controller);
  page.put_bytes(256, as_bytes(subsystem));
  page.put_bytes(512, as_bytes(host));
  return data_of(page.bytes());
}

inline Submission configure(uint32_t value) {
  return {.opcode = 0x7f, .dw11 = 0x14, .dw12 = value};
}

inline Submission on_blocks(uint8_t opcode, uint64_t first, uint32_t count, uint32_t nsid = 1) {
  return {.opcode = opcode,
          .nsid = nsid,
          .data_size = (opcode & 3) == 0 ? 0 : count * 512,
          .dw10 = static_cast<uint32_t>(first),
          .dw11 = static_cast<uint32_t>(first >> 32),
          .dw12 = count - 1};
}

}  // namespace sp::nvmf::test
