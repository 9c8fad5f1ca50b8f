#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "backup/volumecare/definition.h"
#include "platform/os/program_linux.h"
#include "tools/vcctl/definition_hooks.h"

namespace sp::vcctl {

namespace {

constexpr auto definition_hook_timeout = std::chrono::seconds(30);

class ProgramInquiry final : public keeper::Inquiry {
 public:
  ProgramInquiry(pid_t child, int output) : child_(child), output_(output) {}
  ProgramInquiry(const ProgramInquiry&) = delete;
  ProgramInquiry& operator=(const ProgramInquiry&) = delete;
  ~ProgramInquiry() override {
    close(output_);
    if (has_ended_) return;
    kill(-child_, SIGKILL);
    waitpid(child_, nullptr, WNOHANG);  // one that waits in the kernel must not delay the points
  }

  std::optional<Result<std::string>> poll() override {
    using Answer = Result<std::string>;
    int status = 0;
    has_ended_ = waitpid(child_, &status, WNOHANG) == child_;
    read_output();
    if (is_too_long())
      return Answer(Error(Code::invalid, fmt::format("has printed more than {} KiB",
                                                     care::definition_text_bytes_max >> 10)));
    if (has_ended_) {
      const Status outcome = os::program_outcome(status);
      return outcome.ok() ? Answer(std::move(text_)) : Answer(outcome.error());
    }
    if (std::chrono::steady_clock::now() < deadline_) return std::nullopt;
    return Answer(Error(Code::timed_out, fmt::format("took longer than {}s, and was killed",
                                                     definition_hook_timeout.count())));
  }

 private:
  bool is_too_long() const { return text_.size() > care::definition_text_bytes_max; }
  void read_output() {
    std::array<char, 16384> chunk{};
    for (ssize_t got = 0; !is_too_long() && (got = read(output_, chunk.data(), chunk.size())) > 0;)
      text_.append(chunk.data(), static_cast<size_t>(got));
  }

  const pid_t child_;
  const int output_;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + definition_hook_timeout;
  std::string text_;
  bool has_ended_ = false;
};

Result<std::unique_ptr<keeper::Inquiry>> start_inquiry(GuardedHooks& hooks, const std::string& hook,
                                                       const care::Entity& entity) {
  SP_TRY(const std::string path, hooks.find(hook));
  const auto failure = [](int number) {
    return Error(Code::failed, fmt::format("cannot be run: {}", std::strerror(number)));
  };
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return failure(errno);
  fcntl(ends[0], F_SETFL, O_NONBLOCK);
  os::Program program{
      .path = path,
      .words = {path, "definition"},
      .environment = hooks.environment_for(entity),
      .descriptors = {{STDIN_FILENO, os::Program::null_device}, {STDOUT_FILENO, ends[1]}},
      .only_standard_descriptors = true,
      .group = os::Program::Group::own,
      .default_signals = {SIGPIPE}};
  for (const care::Row& volume : entity.volumes)
    program.words.push_back(care::shown_volume(volume));
  pid_t child = 0;
  const int number = os::start_program(program, child);
  close(ends[1]);
  if (number == 0)
    return std::unique_ptr<keeper::Inquiry>(std::make_unique<ProgramInquiry>(child, ends[0]));
  close(ends[0]);
  return failure(number);
}

}  // namespace

keeper::Inquire definition_hooks(GuardedHooks& hooks) {
  return [&hooks](const std::string& hook, const care::Entity& entity) {
    return start_inquiry(hooks, hook, entity);
  };
}

}  // namespace sp::vcctl
