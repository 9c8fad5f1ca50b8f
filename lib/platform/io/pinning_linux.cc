#include <fmt/format.h>
#include <sched.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <optional>
#include <string>

#include "platform/io/pinning.h"

namespace sp::io {

namespace {

// One cpu_set_t holds 1024 CPUs, and a kernel may have 8192.
struct CpuSet {
  static constexpr uint32_t count = 8192;
  std::array<cpu_set_t, count / CPU_SETSIZE> bits{};

  bool has(uint32_t cpu) const { return cpu < count && CPU_ISSET_S(cpu, sizeof bits, bits.data()); }
  bool apply() const { return sched_setaffinity(0, sizeof bits, bits.data()) == 0; }
  // As "0-3,8".
  std::string text() const {
    std::string list;
    for (uint32_t cpu = 0; cpu < count; ++cpu) {
      if (!has(cpu)) continue;
      const uint32_t first = cpu;
      while (has(cpu + 1)) ++cpu;
      list += fmt::format("{}{}", list.empty() ? "" : ",", first);
      if (cpu > first) list += fmt::format("-{}", cpu);
    }
    return list;
  }
};

std::mutex cpus_before_lock;
std::optional<CpuSet> cpus_before;
thread_local bool thread_is_pinned = false;

}  // namespace

Status pin_to_cpu(uint32_t cpu) {
  CpuSet allowed;
  if (sched_getaffinity(0, sizeof allowed.bits, allowed.bits.data()) != 0)
    return Error(Code::failed, fmt::format("the CPUs are not known: {}", std::strerror(errno)));
  // The kernel has the last word: CPUs that isolcpus= keeps free are in nobody's affinity at first.
  CpuSet one;
  if (cpu < CpuSet::count) CPU_SET_S(cpu, sizeof one.bits, one.bits.data());
  if (!one.apply()) {
    const bool exists =
        access(fmt::format("/sys/devices/system/cpu/cpu{}", cpu).c_str(), F_OK) == 0;
    return Error(Code::invalid,
                 fmt::format("CPU {} {}; this process runs on {}", cpu,
                             exists ? "is offline or not allowed (see AllowedCPUs= of the unit)"
                                    : "does not exist",
                             allowed.text()));
  }
  thread_is_pinned = true;
  const std::lock_guard guard(cpus_before_lock);
  cpus_before = allowed;
  return {};
}

bool is_pinned() { return thread_is_pinned; }

void unpin() {
  thread_is_pinned = false;
  const std::lock_guard guard(cpus_before_lock);
  if (cpus_before) cpus_before->apply();
}

}  // namespace sp::io
