// Relay: a management service that is not the active one passes a request on to that, so that one
// address is enough for clients.
//
// A request is passed on by one service only: who gets it with `passed_on_header` answers itself.
// It is sent again only where it is known to have done nothing: no connection came about, or the
// answer was `notActive`. When the answer to a change is lost the client gets `timeout`. At most
// limits::api_waits_max requests are on their way, so threads are left for others.
// Thread rule: any thread; it blocks. It outlives its calls.
#pragma once
#include <atomic>
#include <functional>
#include <optional>
#include <string>

#include "api/client_forward.h"
#include "mgmt/requests/api.h"

namespace sp::mgmt {

class Relay {
 public:
  // `stopping` ends what is on its way. `keyring`: null for plain HTTP.
  Relay(const std::atomic<bool>& stopping, const std::shared_ptr<Keyring>& keyring)
      : stopping_(stopping),
        transport_(keyring ? std::make_shared<Transport>(keyring, Purpose::api) : nullptr) {}

  // `target`: path and query as they came. `refusal`: the `notActive` of this service. While
  // another service takes over, this one is asked again by `ask_here`, for some seconds.
  Response pass_on(const Request& request, const std::string& target, Response refusal,
                   const std::function<Response()>& ask_here);

 private:
  // Nothing: it has done nothing there.
  std::optional<Response> send(const Request& request, const std::string& target,
                               const Response& refusal) const;

  const std::atomic<bool>& stopping_;
  const std::shared_ptr<Transport> transport_;
  std::atomic<uint32_t> on_their_way_ = 0;
};

}  // namespace sp::mgmt
