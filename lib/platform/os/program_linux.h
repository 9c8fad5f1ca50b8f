// Starts other programs, through posix_spawn(3). A child inherits everything that its Program does
// not mention. The caller owns the child, and must wait for it. Below the seam: never used in
// simulation. Thread rule: any thread, while no thread changes the environment.
#pragma once
#include <sys/types.h>

#include <csignal>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::os {

struct Program {
  // As `Descriptor::from`: /dev/null, for reading as standard input and for writing otherwise.
  static constexpr int null_device = -2;
  struct Descriptor {
    int number;  // in the child
    int from;
  };
  enum class Group { inherited, own, own_session };

  std::string path;                        // if empty, the first word is looked up in PATH
  std::vector<std::string> words;          // the name of the program, then its arguments
  std::vector<std::string> environment;    // NAME=VALUE; each adds or replaces a variable
  std::vector<Descriptor> descriptors;     // duplicated in this order
  bool only_standard_descriptors = false;  // then closes all above standard error
  Group group = Group::inherited;          // the process group
  std::optional<sigset_t> blocked_signals;
  std::vector<int> default_signals;  // get their default action, even if this process ignores them
};

// Returns 0 and sets `child`, or returns an errno.
[[nodiscard]] int start_program(const Program& program, pid_t& child);

// Success for exit code 0. Otherwise Code::failed, with "failed with 3" or "was ended by signal 9".
// `wait_status` comes from waitpid(2).
Status program_outcome(int wait_status);

// Starts the program and waits for its end, without a time limit. The errors are those of
// program_outcome(), "cannot be run: REASON" and "was lost: REASON".
Status run_program(const Program& program);

}  // namespace sp::os
