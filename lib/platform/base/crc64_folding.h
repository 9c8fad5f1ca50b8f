// The CRC-64 of long inputs with carry-less multiplications of 256 bits. ISA-L uses them only
// together with AVX-512. On a processor without that, such as AMD's Zen 3, this code takes half of
// ISA-L's time. For checksum.cc and its test.
#pragma once
#include <cstdint>

#include "platform/base/bytes.h"

namespace sp {

constexpr size_t crc64_folding_bytes_min = 256;

bool can_fold_crc64();     // the processor has the instructions
bool should_fold_crc64();  // and ISA-L does not use them
// Equal to crc64(). Needs can_fold_crc64(), and at least crc64_folding_bytes_min.
uint64_t folded_crc64(Bytes bytes, uint64_t seed);

}  // namespace sp
