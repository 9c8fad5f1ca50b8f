// Silence: hides what the verbs of the commands print, while it lives. SP_YEAR_TALKS turns it off.
#pragma once
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

namespace sp::year {

class Silence {
 public:
  Silence() : out_(dup(STDOUT_FILENO)), error_(dup(STDERR_FILENO)) {
    const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    redirect(nowhere, nowhere);
    close(nowhere);
  }
  ~Silence() {
    redirect(out_, error_);
    close(out_);
    close(error_);
  }
  Silence(const Silence&) = delete;
  Silence& operator=(const Silence&) = delete;

 private:
  static void redirect(int out, int error) {
    if (std::getenv("SP_YEAR_TALKS") != nullptr) return;
    std::fflush(nullptr);
    dup2(out, STDOUT_FILENO);
    dup2(error, STDERR_FILENO);
  }
  int out_, error_;
};

}  // namespace sp::year
