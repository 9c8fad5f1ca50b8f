#include "platform/base/checksum.h"

#include <isa-l/crc.h>
#include <isa-l/crc64.h>

#include "platform/base/crc64_folding.h"
#include "platform/base/wide_registers.h"

namespace sp {

uint64_t crc64(Bytes bytes, uint64_t seed) {
  if (bytes.empty()) return seed;
  static const bool folds = should_fold_crc64();
  if (folds && bytes.size() >= crc64_folding_bytes_min) return folded_crc64(bytes, seed);
  const uint64_t crc =
      crc64_ecma_refl(seed, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
  leave_wide_registers();
  return crc;
}

uint32_t crc32c(Bytes bytes, uint32_t seed) {
  if (bytes.empty()) return seed;
  auto* data = reinterpret_cast<unsigned char*>(
      const_cast<std::byte*>(bytes.data()));  // ISA-L's prototype lacks const
  const uint32_t crc = ~crc32_iscsi(data, static_cast<int>(bytes.size()), ~seed);
  leave_wide_registers();
  return crc;
}

}  // namespace sp
