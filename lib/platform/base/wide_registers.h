// ISA-L 2.30 returns from its AVX-512 code without VZEROUPPER. The next SSE instruction then costs
// an Intel processor more than the checksum of a block (Optimization Reference Manual, "Mixing AVX
// code with SSE code"). For those who call it.
#pragma once
#ifdef __x86_64__
#include <immintrin.h>
#endif

namespace sp {

#ifdef __x86_64__
[[gnu::target("avx")]] inline void zero_upper_halves() { _mm256_zeroupper(); }
inline void leave_wide_registers() {
  if (__builtin_cpu_supports("avx")) zero_upper_halves();
}
#else
inline void leave_wide_registers() {}
#endif

}  // namespace sp
