#include "consensus/beacon/surveyor.h"

#include <algorithm>

namespace sp::beacon {

namespace {

constexpr size_t first_tries = 3, tries_max = 8;
constexpr auto try_interval = std::chrono::milliseconds(50);
// Shorter than TCP's first retransmission, so one lost packet is one failure.
constexpr auto try_timeout = std::chrono::milliseconds(500);

}  // namespace

Surveyor::Surveyor(io::Host& host, wire::Networks& networks, Answer answer)
    : host_(host), networks_(networks), answer_(std::move(answer)), timer_(host.reactor) {}

void Surveyor::start(NodeId leader, const wire::LinkSurvey& survey) {
  leader_ = leader;
  number_ = survey.number;
  targets_.clear();
  for (const wire::LinkTarget& target : survey.targets) {
    if (const auto address = io::Address::parse(target.address); address.ok())
      targets_.push_back({*address, {target.service, 0, 0, UINT32_MAX}, 0, {}});
  }
  ticked_ = host_.clock.now();
  timer_.arm(try_interval, [this] { tick(); });
  for (size_t round = 0; round < first_tries; ++round) {
    for (size_t place = 0; place < targets_.size(); ++place) dial(place);
  }
  finish_if_done();
}

void Surveyor::dial(size_t place) {
  Target& target = targets_[place];
  ++target.open;
  target.attempts.push_back(networks_.dial(
      target.result.service, target.address, try_timeout,
      [this, place, begun = host_.clock.now()](Result<std::unique_ptr<io::Socket>> socket) {
        take(targets_[place], socket, begun);
        finish_if_done();
      }));
}

void Surveyor::take(Target& target, const Result<std::unique_ptr<io::Socket>>& socket,
                    io::Instant begun) {
  --target.open;
  // A lack of descriptors or memory here says nothing of the link.
  if (!socket.ok() && socket.error().code() != Code::timed_out &&
      socket.error().code() != Code::unreachable && socket.error().code() != Code::not_authorised)
    return;
  ++target.result.tries;
  if (!socket.ok()) {
    ++target.result.failures;
    return;
  }
  const auto time_us = (host_.clock.now() - begun) / std::chrono::microseconds(1);
  target.result.quickest_us = std::min(target.result.quickest_us, static_cast<uint32_t>(time_us));
}

void Surveyor::tick() {
  timer_.arm(try_interval, [this] { tick(); });
  finish_if_done();
  if (!timer_.armed()) return;
  ticked_ = host_.clock.now();
  for (size_t place = 0; place < targets_.size(); ++place) {
    const Target& target = targets_[place];
    if (target.attempts.size() < tries_max && (target.open != 0 || target.result.failures != 0))
      dial(place);
  }
}

void Surveyor::finish_if_done() {
  const auto is_done = [](const Target& target) {
    return target.open == 0 && (target.result.failures == 0 || target.attempts.size() == tries_max);
  };
  // A process that has stood still may see a timeout before the connection that came in time.
  const bool has_stood_still = host_.clock.now() - ticked_ > try_timeout / 2;
  if (!has_stood_still && !std::ranges::all_of(targets_, is_done)) return;
  wire::LinkRow row{number_, {}};
  for (const Target& target : targets_) {
    if (!has_stood_still && target.result.tries != 0) row.results.push_back(target.result);
  }
  timer_.cancel();
  targets_.clear();
  answer_(leader_, row);
}

}  // namespace sp::beacon
