// The fast forms of CRC-64 beside its definition, which takes one bit at a time.
#include <doctest/doctest.h>

#include <vector>

#include "platform/base/checksum.h"
#include "platform/base/crc64_folding.h"

using namespace sp;

namespace {

uint64_t crc64_by_bits(Bytes bytes, uint64_t seed) {
  uint64_t crc = ~seed;
  for (const std::byte byte : bytes) {
    crc ^= std::to_integer<uint64_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? 0xc96c5795d7870f42 : 0);
  }
  return ~crc;
}

void check_crc64_of(size_t size) {
  CAPTURE(size);
  const size_t misalignment = size % 37;
  std::vector<std::byte> memory(misalignment + size);  // a sanitizer sees a read past the end
  for (size_t i = 0; i < memory.size(); ++i) memory[i] = static_cast<std::byte>(mix64(i + size));
  const Bytes bytes = Bytes(memory).subspan(misalignment);
  for (const uint64_t seed : {uint64_t{0}, mix64(size)}) {
    const uint64_t expected = crc64_by_bits(bytes, seed);
    REQUIRE(crc64(bytes, seed) == expected);
    if (can_fold_crc64() && size >= crc64_folding_bytes_min)
      REQUIRE(folded_crc64(bytes, seed) == expected);
  }
}

}  // namespace

TEST_CASE("crc64 follows its definition for every length, alignment and seed") {
  REQUIRE(crc64_by_bits(as_bytes("123456789"), 0) == 0x995dc9bbdf1939faull);
  for (size_t size = 0; size <= 1100; ++size) check_crc64_of(size);
  for (const size_t size : {4088, 4095, 4096, 4097, 65536, 1 << 20}) check_crc64_of(size);
}
