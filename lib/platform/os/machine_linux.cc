#include "platform/os/machine_linux.h"

#ifdef __x86_64__
#include <cpuid.h>
#endif

namespace sp::os {

bool may_be_virtual_machine() {
#ifdef __x86_64__
  constexpr unsigned hypervisor_bit = 1U << 31;
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  if (__get_cpuid(1, &eax, &ebx, &ecx, &edx) != 0) return (ecx & hypervisor_bit) != 0;
#endif
  return true;
}

bool has_vaes() {
#ifdef __x86_64__
  constexpr unsigned vaes_bit = 1U << 9;
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  if (__get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) != 0)
    return (ecx & vaes_bit) != 0 && (ebx & bit_AVX512F) != 0;
#endif
  return false;
}

}  // namespace sp::os
