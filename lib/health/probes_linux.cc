#include "health/probes_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <libnvme.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstring>
#include <system_error>
#include <thread>

#include "platform/io/linux/file_lock.h"
#include "platform/os/program_linux.h"

namespace sp::health {

namespace {

constexpr off_t smartctl_output_max = 1 << 20;

// Not Code::transient, whatever the errno: that is a drive that sleeps.
Error probe_error(const std::string& what, int error_number) {
  return Error(Code::failed, what + ": " + std::generic_category().message(error_number));
}

// libnvme returns -1 with errno, or the status of the command.
Error nvme_failure(const char* what, int result) {
  if (result < 0) return probe_error(what, errno);
  return Error(Code::io, fmt::format("{}: status {:#x}", what, result));
}

// The commands keep the kernel's time limit: the kernel answers a shorter one with a reset.
Result<Reading> read_by_libnvme(const std::string& device) {
  const io::OwnedFd file(::open(device.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return probe_error(device, errno);
  struct alignas(4096) Pages {
    nvme_id_ctrl controller;
    nvme_smart_log log;
    nvme_error_log_page errors[errors_kept_max];
  };
  const auto pages = std::make_unique<Pages>();
  if (const int result = nvme_identify_ctrl(file.get(), &pages->controller); result != 0)
    return nvme_failure("identify", result);
  // An event stays raised for whoever else watches the drive. Drives before 1.3 lack that bit.
  const bool retain = pages->controller.ver >= 0x10300;
  if (const int result = nvme_get_log_smart(file.get(), NVME_NSID_ALL, retain, &pages->log);
      result != 0)
    return nvme_failure("reading the SMART log", result);
  size_t entries = std::min<size_t>(pages->controller.elpe + 1, errors_kept_max);
  if (nvme_get_log_error(file.get(), static_cast<unsigned>(entries), retain, pages->errors) != 0)
    entries = 0;
  return parse_nvme_pages(struct_bytes(pages->controller), struct_bytes(pages->log),
                          std::as_bytes(std::span(pages->errors, entries)));
}

class LibnvmeProbe final : public Probe {
 public:
  explicit LibnvmeProbe(const std::string& device) {
    try {
      std::thread([shared = shared_, device] { shared->end(read_by_libnvme(device)); }).detach();
    } catch (const std::system_error& error) {
      shared_->end(probe_error("starting a thread", error.code().value()));
    }
  }
  std::optional<Result<Reading>> outcome() override {
    return shared_->has_ended ? shared_->outcome : std::nullopt;
  }
  void abandon() override {}  // nothing takes a command back

 private:
  struct Shared {
    std::optional<Result<Reading>> outcome;
    std::atomic<bool> has_ended = false;
    void end(Result<Reading> result) {
      outcome.emplace(std::move(result));
      has_ended = true;
    }
  };
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

// Returns an errno. The child gets no descriptor of ours but `output`: one that hangs in the kernel
// would keep them for as long as it likes.
int spawn_into(std::vector<std::string> words, int output, pid_t& child) {
  sigset_t none;
  sigemptyset(&none);
  const os::Program program{.words = std::move(words),
                            .descriptors = {{STDOUT_FILENO, output},
                                            {STDIN_FILENO, os::Program::null_device},
                                            {STDERR_FILENO, os::Program::null_device}},
                            .only_standard_descriptors = true,
                            .group = os::Program::Group::own,
                            .blocked_signals = none};
  return os::start_program(program, child);
}

class SmartctlProbe final : public Probe {
 public:
  SmartctlProbe(const std::string& program, const std::string& device)
      : output_(::memfd_create("smartctl", MFD_CLOEXEC)) {
    const int failure = output_.get() < 0
                            ? errno
                            : spawn_into({program, "--json", "-n", "standby", "-i", "-H", "-A",
                                          "-l", "error", "-l", "devstat", device},
                                         output_.get(), child_);
    if (failure == 0) return;
    child_ = 0;
    outcome_.emplace(failure == ENOENT
                         ? Error(Code::not_found, program + " is missing: install smartmontools")
                         : probe_error("starting " + program, failure));
  }
  ~SmartctlProbe() override { end_child(); }

  std::optional<Result<Reading>> outcome() override {
    if (child_ == 0) return outcome_;
    int state = 0;
    const bool has_ended = ::waitpid(child_, &state, WNOHANG) != 0;
    const off_t size = ::lseek(output_.get(), 0, SEEK_END);
    if (!has_ended) {
      if (size > smartctl_output_max) end_child();
      return std::nullopt;
    }
    child_ = 0;
    outcome_.emplace(report(state, size));
    return outcome_;
  }
  void abandon() override { end_child(); }

 private:
  void end_child() const {
    if (child_ != 0) ::kill(-child_, SIGKILL);
  }

  Result<Reading> report(int state, off_t size) const {
    if (size < 0 || size > smartctl_output_max)
      return Error(Code::failed, "smartctl has printed too much");
    if (WIFSIGNALED(state))
      return Error(Code::failed, fmt::format("smartctl died by signal {}", WTERMSIG(state)));
    std::string text(static_cast<size_t>(size), '\0');
    if (::pread(output_.get(), text.data(), text.size(), 0) != size)
      return probe_error("reading the output of smartctl", errno);
    return parse_smartctl(text);
  }

  io::OwnedFd output_;
  pid_t child_ = 0;
  std::optional<Result<Reading>> outcome_;
};

}  // namespace

std::unique_ptr<Probe> ask_by_libnvme(const std::string& device) {
  return std::make_unique<LibnvmeProbe>(device);
}

std::unique_ptr<Probe> ask_by_smartctl(const std::string& program, const std::string& device) {
  return std::make_unique<SmartctlProbe>(program, device);
}

}  // namespace sp::health
