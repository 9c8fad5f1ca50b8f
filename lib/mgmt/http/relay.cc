#include "mgmt/http/relay.h"

#include <fmt/format.h>
#include <httplib.h>

#include <future>
#include <thread>

#include "api/client_lookout.h"
#include "api/errors.h"
#include "api/value.h"
#include "platform/base/limits.h"

namespace sp::api {

namespace {

using namespace std::chrono_literals;

constexpr auto successor_within = 10s;
constexpr auto relay_tick = 100ms;
constexpr auto connected_within = 2s;
constexpr auto network_found_within = 500ms;
// A host that stands still takes connections and never answers: so it is asked whether it is there.
constexpr auto presence_interval = 3s, present_within = 5s;
// The active service gives up before that.
constexpr auto relayed_within = limits::api_wait_max + 3 * limits::api_confirm_timeout;

Response relay_error(std::string_view name, const std::string& description) {
  const ErrorKind& kind = *error_kind(name);
  return {kind.http_status, error_body(kind, description)};
}

bool says_not_active(const httplib::Response& answer) {
  if (answer.status == 200) return false;
  const auto body = parse_json(answer.body);
  return body.ok() && (*body)["error"]["name"].text_or_empty() == names::not_active;
}

// The address of the active service on a network that works.
std::string reachable_address(const Response& refusal, const std::string& token) {
  if (refusal.active_elsewhere.empty()) return refusal.active;
  std::vector<std::string> texts{refusal.active};
  texts.insert(texts.end(), refusal.active_elsewhere.begin(), refusal.active_elsewhere.end());
  std::vector<io::Address> addresses;
  std::vector<size_t> order;
  for (const std::string& text : texts) {
    const auto address = io::Address::parse(text);
    if (!address.ok()) continue;
    order.push_back(addresses.size());
    addresses.push_back(*address);
  }
  const auto found = Lookout(addresses, token, network_found_within).find(order);
  return found ? addresses[*found].text() : refusal.active;
}

}  // namespace

Response Relay::pass_on(const Request& request, const std::string& target, Response refusal,
                        const std::function<Response()>& ask_here) {
  if (++on_their_way_ > limits::api_waits_max) {
    --on_their_way_;
    return relay_error(names::busy, fmt::format("{} requests are being passed on to {}: try again",
                                                limits::api_waits_max, refusal.active));
  }
  const auto until = std::chrono::steady_clock::now() + successor_within;
  Response answer = std::move(refusal);
  while (!answer.active.empty() && !stopping_) {
    if (auto theirs = send(request, target, reachable_address(answer, request.token))) {
      answer = std::move(*theirs);
      break;
    }
    if (std::chrono::steady_clock::now() >= until) break;
    std::this_thread::sleep_for(relay_tick);
    answer = ask_here();
  }
  --on_their_way_;
  return answer;
}

std::optional<Response> Relay::send(const Request& request, const std::string& target,
                                    const std::string& address) const {
  const auto active = io::Address::parse(address);
  if (!active.ok()) return std::nullopt;
  httplib::Client http(active->host, active->port);
  http.set_connection_timeout(connected_within);
  http.set_read_timeout(relayed_within);
  http.set_tcp_nodelay(true);
  http.set_url_encode(false);
  const httplib::Headers headers = {{"Authorization", "Storpool v1:" + request.token},
                                    {rules_header, driver_rules},
                                    {passed_on_header, request.from}};
  const bool changes = request.method == "POST";
  auto coming = std::async(std::launch::async, [&] {
    return changes ? http.Post(target, headers, request.json, "application/json")
                   : http.Get(target, headers);
  });
  auto ask_at = std::chrono::steady_clock::now() + presence_interval;
  bool given_up = false;
  while (coming.wait_for(relay_tick) != std::future_status::ready) {
    if (!given_up && !stopping_ && std::chrono::steady_clock::now() >= ask_at) {
      given_up = PresenceQuestion(*active, request.token, present_within).ask() != Presence::there;
      ask_at = std::chrono::steady_clock::now() + presence_interval;
    }
    if (given_up || stopping_) http.stop();
  }
  httplib::Result answer = coming.get();
  if (answer && says_not_active(*answer)) return std::nullopt;
  if (answer) return Response{answer->status, std::move(answer->body)};
  const bool sent = answer.error() != httplib::Error::Connection &&
                    answer.error() != httplib::Error::ConnectionTimeout;
  if (!sent || !changes) return std::nullopt;
  return relay_error(names::timeout,
                     fmt::format("the answer of the active management service, {}, was lost: the "
                                 "change may have been made; look before you repeat it",
                                 address));
}

}  // namespace sp::api
