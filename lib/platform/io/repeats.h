// Repeats: lets a warning or an error that is said again and again through once a minute, with the
// number of times that it was left out: a peer with a wrong key comes twice a second, for ever.
// Port numbers do not make a line another one. One thread at a time.
#pragma once
#include <cstdint>
#include <map>
#include <string>

#include "platform/base/log.h"

namespace sp::io {

class Repeats {
 public:
  // What is to be printed for this line now; empty: nothing.
  std::string pass(LogLevel level, std::string_view line, int64_t now_ns);

 private:
  struct Said {
    int64_t again_ns = 0;
    uint64_t left_out = 0;
  };
  std::map<std::string, Said> said_;
};

}  // namespace sp::io
