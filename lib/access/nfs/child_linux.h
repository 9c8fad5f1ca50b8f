// Child: a program that this process runs, and that the kernel kills when this process dies.
// Thread rule: the reactor's, whose thread has to live as long as the process.
#pragma once
#include <sys/types.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "platform/io/linux/fd_watch.h"
#include "platform/os/os_linux.h"

namespace sp::share {

// In $PATH or the system's folders. Code::not_found names the packages.
Result<std::string> find_program(const std::string& name, const std::string& packages);

class Child {
 public:
  struct Plan {
    std::vector<std::string> arguments;  // the first one is the program's path
    std::vector<std::string> environment;
    std::function<bool()> prepare;                 // between fork and exec: only system calls
    std::function<void(const std::string&)> said;  // each line of its output
    Callback<void(Status)> ended;  // an error has its last words. May destroy the Child
  };
  static Result<std::unique_ptr<Child>> start(io::FdWatcher& watcher, Plan plan);
  ~Child() { kill(); }

  // When this returns, no system call of it returns any more.
  void kill() const;
  void listen();                            // to what it has said so far
  Result<os::Fd> borrow(int number) const;  // a descriptor of its
  // Of a program with very many open files, only those that are found in a tenth of a second.
  std::vector<os::Fd> borrow_sockets() const;

 private:
  explicit Child(Plan plan) : plan_(std::move(plan)) {}
  void reap();

  Plan plan_;
  pid_t pid_ = 0;
  os::Fd process_, output_;
  std::string line_, last_words_;
  std::unique_ptr<io::FdWatch> output_watch_, end_watch_;
};

}  // namespace sp::share
