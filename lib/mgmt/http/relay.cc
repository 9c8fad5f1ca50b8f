#include "mgmt/http/relay.h"

#include <fmt/format.h>

#include <thread>

#include "api/client_lookout.h"
#include "api/errors.h"
#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;

constexpr auto successor_within = 10s;
constexpr auto relay_tick = 100ms;
constexpr auto network_found_within = 500ms;

Response relay_error(std::string_view name, const std::string& description) {
  const ErrorKind& kind = *error_kind(name);
  return {kind.http_status, error_body(kind, description)};
}

const char* first_hop_of(const Request& request) {
  if (request.is_local_root) return hop_of_root;
  return request.is_encrypted ? hop_by_tls : hop_in_clear;
}

// The address of the active service on a network that works.
std::string reachable_address(const Response& refusal,
                              const std::shared_ptr<Transport>& transport) {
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
  const auto found = Lookout(addresses, "", network_found_within, transport).find(order);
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
    if (auto theirs = send(request, target, answer)) {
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
                                    const Response& refusal) const {
  const std::string address = reachable_address(refusal, transport_);
  const auto active = io::Address::parse(address);
  if (!active.ok()) return std::nullopt;
  HttpQuestion question{
      .target = target, .token = request.token, .guards_token = request.is_encrypted};
  question.headers = {
      {rules_header, request.careful || refusal.careful ? careful_rules : driver_rules},
      {passed_on_header, request.from},
      {first_hop_header, first_hop_of(request)}};
  const bool changes = request.method == "POST";
  if (changes) question.json = request.json;
  HttpAnswer answer = forward(transport_, *active, std::move(question), stopping_);
  const std::string error = error_name_in(answer);
  if (error == names::not_active) return std::nullopt;
  if (error == names::not_authorised && request.is_local_root)
    return relay_error(error, fmt::format("the active management service, {}, does not know the "
                                          "key of this node: run the command there, or use a token",
                                          address));
  if (answer.ok())
    return Response{
        .status = answer.status, .body = std::move(answer.body), .reason = answer.reason};
  if (answer.outcome != HttpAnswer::Outcome::lost || !changes) return std::nullopt;
  return relay_error(names::timeout,
                     fmt::format("the answer of the active management service, {}, was lost: the "
                                 "change may have been made; look before you repeat it",
                                 address));
}

}  // namespace sp::mgmt
