// Gate: the tokens that are valid, and a count of the requests that had a wrong one.
//
// A second token is valid beside the first while tokens are changed. Wrong tokens, and uses of the
// second one, are logged by address: the first at once, the rest as one count a minute. Of more
// than addresses_max addresses only the sum is kept, so strangers cannot flood the log or memory.
// Thread rule: any thread; the threads of HTTP ask it before they read a body.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "platform/base/log.h"
#include "platform/io/clock.h"

namespace sp::api {

class Gate {
 public:
  static constexpr size_t addresses_max = 16;
  static constexpr auto quiet_time = std::chrono::minutes(1);
  enum class Token : uint8_t { wrong, first, second };

  // `second`: empty for none. True: they differ from those before.
  bool set_tokens(std::string first, std::string second);
  Token which(std::string_view token) const;
  // Whether it is valid; counts the request for report().
  bool admit(std::string_view token, const std::string& from);
  // Writes the lines that are due. To be called several times a second.
  void report(Log& log, io::Instant now);

 private:
  struct Tally {
    uint64_t requests = 0;  // since the last line
    std::optional<io::Instant> logged;
  };
  using Tallies = std::map<std::string, Tally>;  // by address

  mutable std::mutex mutex_;
  std::string first_, second_;
  Tallies wrong_, by_second_;
};

}  // namespace sp::api
