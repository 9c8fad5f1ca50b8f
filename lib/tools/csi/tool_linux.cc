#include "tools/csi/tool_linux.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "platform/os/os_linux.h"

namespace sp::csi {

Status run_tool(std::vector<std::string> words, int input) {
  constexpr size_t output_bytes_max = 500;
  const os::Fd output(::memfd_create("output", MFD_CLOEXEC));
  if (!output) return os::system_error("create a file in memory", errno);
  sigset_t none;
  sigemptyset(&none);
  const os::Program program{.words = std::move(words),
                            .descriptors = {{0, input}, {1, output.number()}, {2, output.number()}},
                            .only_standard_descriptors = true,
                            .blocked_signals = none};
  const Status status = os::run_program(program);
  if (status.ok()) return {};
  std::string text(output_bytes_max, ' ');
  text.resize(std::max<ssize_t>(::pread(output.number(), text.data(), text.size(), 0), 0));
  std::ranges::replace(text, '\n', ' ');
  return Error(Code::failed, program.words.front() + ' ' + status.error().message() + ": " + text);
}

}  // namespace sp::csi
