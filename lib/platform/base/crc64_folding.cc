// The method is that of Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ
// Instruction" (Intel, 2009). Folding replaces a message by a shorter one with the same remainder.
// ISA-L then computes the CRC of that one.
#include "platform/base/crc64_folding.h"

#include <isa-l/crc64.h>

#include <array>
#include <cstring>

#include "platform/base/assert.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

namespace sp {

#ifdef __x86_64__

namespace {

constexpr size_t register_bytes = 32;
constexpr size_t stride_bytes = 4 * register_bytes;

// x to this power, modulo the polynomial of ECMA-182. The highest bit stands for x^0.
constexpr uint64_t power_of_x(size_t exponent) {
  constexpr uint64_t reflected_polynomial = 0xc96c5795d7870f42;
  uint64_t power = uint64_t{1} << 63;
  for (size_t i = 0; i < exponent; ++i)
    power = (power >> 1) ^ ((power & 1) != 0 ? reflected_polynomial : 0);
  return power;
}

[[gnu::target("avx2")]] __m256i load_register(const std::byte* from) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(from));
}

// Adds `earlier`, which lies so many bytes before `later` in the message, to `later`.
template <size_t distance_bytes>
[[gnu::target("avx2,vpclmulqdq")]] __m256i fold(__m256i earlier, __m256i later) {
  // The product of two reflected numbers is shifted by one bit, so both exponents are 1 less.
  constexpr auto first = static_cast<int64_t>(power_of_x(8 * distance_bytes + 63));
  constexpr auto second = static_cast<int64_t>(power_of_x(8 * distance_bytes - 1));
  const __m256i factors = _mm256_set_epi64x(second, first, second, first);
  const __m256i of_first = _mm256_clmulepi64_epi128(earlier, factors, 0x00);
  const __m256i of_second = _mm256_clmulepi64_epi128(earlier, factors, 0x11);
  return _mm256_xor_si256(_mm256_xor_si256(of_first, later), of_second);
}

}  // namespace

bool can_fold_crc64() {
  __builtin_cpu_init();
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq");
}

bool should_fold_crc64() { return can_fold_crc64() && !__builtin_cpu_supports("avx512f"); }

[[gnu::target("avx2,vpclmulqdq")]] uint64_t folded_crc64(Bytes bytes, uint64_t seed) {
  SP_ASSERT_OP(bytes.size(), >=, crc64_folding_bytes_min);
  const std::byte* at = bytes.data();
  const std::byte* const end = at + bytes.size();

  // Four independent sums keep the multiplier busy.
  const __m256i start = _mm256_set_epi64x(0, 0, 0, static_cast<int64_t>(~seed));
  __m256i a = _mm256_xor_si256(load_register(at), start);
  __m256i b = load_register(at + register_bytes);
  __m256i c = load_register(at + 2 * register_bytes);
  __m256i d = load_register(at + 3 * register_bytes);
  for (at += stride_bytes; static_cast<size_t>(end - at) >= stride_bytes; at += stride_bytes) {
    a = fold<stride_bytes>(a, load_register(at));
    b = fold<stride_bytes>(b, load_register(at + register_bytes));
    c = fold<stride_bytes>(c, load_register(at + 2 * register_bytes));
    d = fold<stride_bytes>(d, load_register(at + 3 * register_bytes));
  }
  const __m256i sum =
      fold<register_bytes>(fold<2 * register_bytes>(a, c), fold<2 * register_bytes>(b, d));

  std::array<unsigned char, register_bytes + stride_bytes> shorter;
  const auto rest = static_cast<size_t>(end - at);
  _mm256_storeu_si256(reinterpret_cast<__m256i*>(shorter.data()), sum);
  _mm256_zeroupper();
  if (rest != 0) std::memcpy(shorter.data() + register_bytes, at, rest);
  // The seed is in the sum already. ISA-L inverts its seed, so this one adds nothing.
  return crc64_ecma_refl(~uint64_t{0}, shorter.data(), register_bytes + rest);
}

#else

bool can_fold_crc64() { return false; }
bool should_fold_crc64() { return false; }

uint64_t folded_crc64(Bytes bytes, uint64_t seed) {
  return crc64_ecma_refl(seed, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

#endif

}  // namespace sp
