#include "base/checksum.h"

#include <isa-l/crc.h>
#include <isa-l/crc64.h>

#ifdef __x86_64__
#include <immintrin.h>
#endif

namespace sp {

namespace {

// ISA-L 2.30 returns from its AVX-512 code without VZEROUPPER. The next SSE instruction then costs
// an Intel processor more than the checksum of a block (Optimization Reference Manual, "Mixing AVX
// code with SSE code").
#ifdef __x86_64__
[[gnu::target("avx")]] void zero_upper_halves() { _mm256_zeroupper(); }
void leave_wide_registers() {
  if (__builtin_cpu_supports("avx")) zero_upper_halves();
}
#else
void leave_wide_registers() {}
#endif

}  // namespace

uint64_t crc64(Bytes bytes, uint64_t seed) {
  if (bytes.empty()) return seed;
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
