#include "access/nfs/child_linux.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <sstream>

namespace sp::share {

namespace {

constexpr size_t line_bytes_max = 1000, reads_per_turn = 32;
constexpr int could_not_start = 126;
constexpr auto socket_search_max = std::chrono::milliseconds(100);

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// It gives up what this process has for serving devices: it is their user.
[[noreturn]] void become(pid_t parent, int output, const Child::Plan& plan, char** arguments,
                         char** environment) {
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) ::_exit(could_not_start);
  ::setsid();  // a terminal's signals are for this process, which ends it in order
  ::prctl(PR_SET_IO_FLUSHER, 0, 0, 0, 0);
  if (const int score = ::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC); score >= 0)
    (void)!::write(score, "0", 1);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  if (::chdir("/") == 0 && (!plan.prepare || plan.prepare()))
    ::execve(arguments[0], arguments, environment);
  ::_exit(could_not_start);
}

}  // namespace

Result<std::string> find_program(const std::string& name, const std::string& packages) {
  const char* const own = std::getenv("PATH");
  std::istringstream folders(std::string(own != nullptr ? own : "") + ":/usr/sbin:/usr/bin:/sbin");
  for (std::string folder; std::getline(folders, folder, ':');)
    if (folder.starts_with('/') && ::access((folder += '/' + name).c_str(), X_OK) == 0)
      return folder;
  return Error(Code::not_found, name + " is missing on this node: install " + packages);
}

Result<std::unique_ptr<Child>> Child::start(io::FdWatcher& watcher, Plan plan) {
  std::unique_ptr<Child> child(new Child(std::move(plan)));
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return os::system_error("make a pipe", errno);
  child->output_ = os::Fd(ends[0]);
  const os::Fd its_end(ends[1]);
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  std::vector<char*> arguments = pointers_to(child->plan_.arguments);
  std::vector<char*> environment = pointers_to(child->plan_.environment);
  const pid_t parent = ::getpid();
  child->pid_ = ::fork();
  if (child->pid_ < 0) return os::system_error("start " + child->plan_.arguments[0], errno);
  if (child->pid_ == 0) become(parent, ends[1], child->plan_, arguments.data(), environment.data());
  child->process_ = os::Fd(static_cast<int>(::syscall(SYS_pidfd_open, child->pid_, 0)));
  if (!child->process_) return os::system_error("watch " + child->plan_.arguments[0], errno);
  Child* const raw = child.get();
  child->output_watch_ = watcher.watch_readable(ends[0], [raw] { raw->listen(); });
  child->end_watch_ = watcher.watch_readable(raw->process_.number(), [raw] { raw->reap(); });
  return child;
}

void Child::kill() const {
  if (pid_ > 0) ::kill(pid_, SIGKILL);
}

void Child::listen() {
  for (size_t i = 0; i < reads_per_turn; ++i) {
    char text[4096];
    const ssize_t count = ::read(output_.number(), text, sizeof text);
    if (count == 0) output_watch_.reset();
    if (count <= 0) return;
    for (const char c : std::string_view(text, static_cast<size_t>(count))) {
      if (c != '\n' && line_.size() < line_bytes_max)
        line_ += static_cast<unsigned char>(c) < ' ' ? ' ' : c;
      if (c != '\n' || line_.empty()) continue;
      last_words_ = std::exchange(line_, {});
      if (plan_.said) plan_.said(last_words_);
    }
  }
}

Result<os::Fd> Child::borrow(int number) const {
  const long own = ::syscall(SYS_pidfd_getfd, process_.number(), number, 0);
  if (own < 0) return os::system_error("reach a socket of " + plan_.arguments[0], errno);
  return os::Fd(static_cast<int>(own));
}

std::vector<os::Fd> Child::borrow_sockets() const {
  std::vector<os::Fd> sockets;
  DIR* const folder = ::opendir(("/proc/" + std::to_string(pid_) + "/fd").c_str());
  if (folder == nullptr) return sockets;
  const auto deadline = std::chrono::steady_clock::now() + socket_search_max;
  while (const dirent* const entry = ::readdir(folder)) {
    if (std::chrono::steady_clock::now() >= deadline) break;
    // Only by the link: a look at a file itself could wait for a device that this process serves.
    char target[sizeof "socket:"] = {};
    if (::readlinkat(::dirfd(folder), entry->d_name, target, sizeof target - 1) < 0 ||
        std::string_view(target) != "socket:")
      continue;
    if (auto socket = borrow(std::atoi(entry->d_name)); socket.ok())
      sockets.push_back(std::move(*socket));
  }
  ::closedir(folder);
  return sockets;
}

void Child::reap() {
  int state = 0;
  if (::waitpid(pid_, &state, WNOHANG) == 0) return;
  pid_ = 0;
  listen();
  end_watch_.reset();
  if (WIFEXITED(state) && WEXITSTATUS(state) == 0) return plan_.ended.call_once(Status());
  std::string text = plan_.arguments[0];
  if (WIFSIGNALED(state))
    text += " died by signal " + std::to_string(WTERMSIG(state));
  else if (WEXITSTATUS(state) == could_not_start)
    text += " could not be started" + (last_words_.empty() ? "" : ": " + last_words_);
  else
    text += " ended with " + std::to_string(WEXITSTATUS(state)) + ": " + last_words_;
  plan_.ended.call_once(Error(Code::failed, text));
}

}  // namespace sp::share
