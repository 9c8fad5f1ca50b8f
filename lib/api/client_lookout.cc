#include "api/client_lookout.h"

#include <algorithm>

#include "api/client_transport.h"
#include "api/request.h"

namespace sp::api {

using namespace std::chrono_literals;

namespace {
constexpr std::chrono::milliseconds moment = 500ms;  // then the others are asked, too
}

struct PresenceQuestion::Http {
  HttpCall call;
};

PresenceQuestion::PresenceQuestion(const io::Address& address, const std::string& token,
                                   std::chrono::milliseconds patience,
                                   std::shared_ptr<Transport> transport)
    : token_(token) {
  // A call without a token would count as one with a wrong token.
  HttpQuestion question{.target = token_.empty() ? tls_path : std::string(path_prefix),
                        .token = token_,
                        .connect_within = patience,
                        .silence_max = patience};
  http_.reset(new Http{HttpCall(std::move(transport), address, std::move(question))});
}
PresenceQuestion::~PresenceQuestion() = default;

// An untrusted service is there too. The request that follows reports the reason.
Presence PresenceQuestion::ask() {
  const HttpAnswer answer = http_->call.run();
  if (answer.ok() || answer.outcome == HttpAnswer::Outcome::untrusted) return Presence::there;
  return answer.outcome == HttpAnswer::Outcome::refused ? Presence::refuses : Presence::silent;
}

void PresenceQuestion::stop() { http_->call.stop(); }

Lookout::Lookout(std::vector<io::Address> addresses, std::string token,
                 std::chrono::milliseconds patience, std::shared_ptr<Transport> transport)
    : addresses_(std::move(addresses)),
      token_(std::move(token)),
      patience_(patience),
      transport_(std::move(transport)) {}

Lookout::~Lookout() {
  for (auto& [index, asked] : asked_) {
    asked.question->stop();
    asked.thread.join();
  }
}

void Lookout::ask(size_t index) {
  const std::lock_guard lock(mutex_);
  Asked& asked = asked_[index];
  asked.question =
      std::make_unique<PresenceQuestion>(addresses_[index], token_, patience_, transport_);
  asked.thread = std::thread([this, &asked] {
    const Presence answer = asked.question->ask();
    const std::lock_guard lock(mutex_);
    asked.answer = answer;
    answered_.notify_one();
  });
}

bool Lookout::all_answered() {
  const std::lock_guard lock(mutex_);
  return std::all_of(asked_.begin(), asked_.end(),
                     [](const auto& asked) { return asked.second.answer.has_value(); });
}

std::optional<size_t> Lookout::wait(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  std::optional<size_t> found;
  answered_.wait_for(lock, time, [&] {
    bool all = true;
    for (const auto& [index, asked] : asked_) {
      if (asked.answer == Presence::there) found = index;
      all = all && asked.answer.has_value();
    }
    return found.has_value() || all;
  });
  return found;
}

std::optional<size_t> Lookout::find(const std::vector<size_t>& order) {
  std::optional<size_t> found;
  size_t next = 0;
  while (!found && next < order.size() && all_answered()) {
    ask(order[next++]);
    found = wait(std::min(moment, patience_ / 2));
  }
  // Those that were asked for more than a moment; a later one may still answer.
  const size_t slow = next;
  if (!found) {
    while (next < order.size()) ask(order[next++]);
    found = wait(patience_);
  }
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < next; ++i) {
    const auto& answer = asked_.at(order[i]).answer;
    if (answer.value_or(Presence::silent) == Presence::there) continue;
    if (answer || i < slow || !found) absent_[order[i]] = answer.value_or(Presence::silent);
  }
  return found;
}

}  // namespace sp::api
