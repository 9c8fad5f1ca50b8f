// The main of all test programs. In a build of planted bugs SP_PLANT names those that are there.
#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>
#include <malloc.h>

#ifdef SP_PLANTED
#include <cstdio>
#include <cstdlib>

#include "platform/base/planted.h"
#endif

int main(int argc, char** argv) {
  // Memory that was freed stays: crash tests make and drop whole worlds, and page faults cost them
  // a third of their time.
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
  mallopt(M_MMAP_THRESHOLD, 1 << 30);
  mallopt(M_TOP_PAD, 32 << 20);
#ifdef SP_PLANTED
  if (const char* name = std::getenv("SP_PLANT")) {
    sp::planted_now = sp::planted_bugs_of(name);
    if (sp::planted_now.empty()) {
      std::fprintf(stderr, "no planted bug is called %s\n", name);
      return 0;  // whoever waits for a failure must not take this for one
    }
  }
#endif
  return doctest::Context(argc, argv).run();
}
