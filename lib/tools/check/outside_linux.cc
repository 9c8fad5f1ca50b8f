#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "platform/os/program_linux.h"
#include "platform/os/replace_file_linux.h"
#include "tools/check/outside.h"

namespace sp::check {

namespace {

constexpr size_t state_bytes_max = 64 << 10;

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  int fd() const { return fd_; }

 private:
  int fd_;
};

Error system_failure(const std::string& what, int number = errno) {
  return Error(Code::io, fmt::format("{}: {}", what, std::strerror(number)));
}

Result<std::string> read_all(int fd, const std::string& what, size_t bytes_max) {
  std::string text;
  char piece[16384];
  while (text.size() <= bytes_max) {
    const ssize_t size = ::read(fd, piece, sizeof piece);
    if (size == 0) return text;
    if (size < 0) return system_failure(what);
    text.append(piece, static_cast<size_t>(size));
  }
  return Error(Code::invalid, fmt::format("{}: more than {} bytes", what, bytes_max));
}

bool write_all(int fd, const std::string& text) {
  return ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

}  // namespace

Status send_mail(const std::string& sendmail, const std::string& to, const std::string& mail) {
  const Descriptor input(::memfd_create("mail", MFD_CLOEXEC));
  if (!write_all(input.fd(), mail) || ::lseek(input.fd(), 0, SEEK_SET) != 0)
    return system_failure("write the mail");
  const os::Program mailer{.words = {sendmail, "-oi", "--", to},
                           .descriptors = {{STDIN_FILENO, input.fd()}}};
  pid_t child = 0;
  const int failure = os::start_program(mailer, child);
  if (failure != 0)
    return system_failure(sendmail, failure).with("install a mail program, such as msmtp-mta");
  int status = 0;
  if (::waitpid(child, &status, 0) != child) return system_failure(sendmail);
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return {};
  return Error(Code::failed, sendmail + " has not taken the mail; the next run tries again");
}

Result<std::string> read_state(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.fd() >= 0) return read_all(file.fd(), path, state_bytes_max);
  if (errno == ENOENT) return std::string();
  return system_failure(path);
}

Status write_state(const std::string& path, const std::string& text) {
  const Status written = os::replace_file(
      path, text,
      {.mode = 0600, .durability = os::Durability::cached, .has_concurrent_writers = true});
  if (written.ok()) return {};
  return Error(Code::io, written.error().message());
}

std::string host_name() {
  char name[256] = {};
  ::gethostname(name, sizeof name - 1);
  return name;
}

void without_notices(const std::function<void()>& work) {
  const Descriptor kept(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3));
  const Descriptor nowhere(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  if (kept.fd() >= 0) ::dup2(nowhere.fd(), STDERR_FILENO);
  work();
  if (kept.fd() >= 0) ::dup2(kept.fd(), STDERR_FILENO);
}

}  // namespace sp::check
