#include "api/client_forward.h"

#include <future>

#include "api/client_lookout.h"
#include "api/value.h"
#include "platform/base/limits.h"

namespace sp::api {

namespace {

constexpr std::chrono::milliseconds forward_tick{100};
// A host that hangs accepts connections and never answers. So it is asked whether it is there.
constexpr std::chrono::seconds presence_interval{3}, present_within{5};
// The active service gives up before that.
constexpr auto forwarded_within = limits::api_wait_max + 3 * limits::api_confirm_timeout;

}  // namespace

HttpAnswer forward(const std::shared_ptr<Transport>& transport, const io::Address& address,
                   HttpQuestion question, const std::atomic<bool>& stopping) {
  const std::string token = question.token;
  question.silence_max = forwarded_within;
  HttpCall call(transport, address, std::move(question));
  auto coming = std::async(std::launch::async, [&] { return call.run(); });
  auto ask_at = std::chrono::steady_clock::now() + presence_interval;
  while (coming.wait_for(forward_tick) != std::future_status::ready) {
    if (stopping) {
      call.stop();
    } else if (std::chrono::steady_clock::now() >= ask_at) {
      if (PresenceQuestion(address, token, present_within, transport).ask() != Presence::there)
        call.stop();
      ask_at = std::chrono::steady_clock::now() + presence_interval;
    }
  }
  return coming.get();
}

std::string error_name_in(const HttpAnswer& answer) {
  if (!answer.ok() || answer.status == 200) return "";
  const auto body = parse_json(answer.body);
  return body.ok() ? (*body)["error"]["name"].text_or_empty() : "";
}

}  // namespace sp::api
