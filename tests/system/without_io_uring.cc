// without_io_uring COMMAND...: runs a command for which the calls of io_uring fail, as in Docker.
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "refused_calls.h"

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fputs("usage: without_io_uring COMMAND...\n", stderr);
    return 2;
  }
  for (const unsigned call : sp::test::io_uring_calls) {
    if (sp::test::refuse_call(call, EPERM)) continue;
    std::perror("seccomp");
    return 1;
  }
  execvp(argv[1], argv + 1);
  std::perror(argv[1]);
  return 127;
}
