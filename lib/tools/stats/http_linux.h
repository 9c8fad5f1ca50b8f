// /metrics over HTTP, answered and asked. Nothing is changed. A Doorman says who may ask.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "platform/io/net.h"
#include "tools/cli/config.h"
#include "tools/stats/doorman_linux.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

// Answers on threads of its own; destroying it waits for them, some seconds at the most.
class Endpoint {
 public:
  using Scrape = std::function<std::string(Parts, Dialect)>;
  virtual ~Endpoint() = default;
  // `ended`: on another thread, when nobody can connect any more.
  // `is_ahead`: the host need not have the address yet. `doorman`: null for plain HTTP only.
  static Result<std::unique_ptr<Endpoint>> start(const io::Address& address, Scrape scrape,
                                                 std::function<void(Error)> ended,
                                                 bool is_ahead = false,
                                                 std::shared_ptr<Doorman> doorman = {});
};

// The address of each node's sp-stat. Of several, one that answers now, or else the first.
std::vector<io::Address> stat_addresses(const cli::Config& config);

// What the sp-stat at this address has answered.
Result<std::vector<Sample>> samples_in(const api::HttpAnswer& answer, const io::Address& address);

}  // namespace sp::stats
