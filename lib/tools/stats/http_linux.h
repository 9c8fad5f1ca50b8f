// /metrics over HTTP, answered and asked. Nothing here needs a token, and nothing is changed.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "platform/io/net.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

// Answers on threads of its own; destroying it waits for them, some seconds at the most.
class Endpoint {
 public:
  using Scrape = std::function<std::string(Parts, Dialect)>;
  virtual ~Endpoint() = default;
  // `ended`: on another thread, when nobody can connect any more.
  static Result<std::unique_ptr<Endpoint>> start(const io::Address& address, Scrape scrape,
                                                 std::function<void(Error)> ended);
};

// The part local of each, asked at once.
std::vector<Result<std::vector<Sample>>> scrape_all(const std::vector<io::Address>& addresses,
                                                    std::chrono::seconds patience);

}  // namespace sp::stats
