#include "mgmt/system/courier.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/errors.h"
#include "api/value.h"
#include "cluster/map/tenant_rules.h"

namespace sp::mgmt {

namespace {

constexpr auto tick_gap_max = std::chrono::milliseconds(500);
// Enough to try three dead addresses before that of a successor (http/member_links.cc).
constexpr auto doubt_max = std::chrono::seconds(4);
// With 64 members, the connection must still be reusable (api/client_connection.cc).
constexpr auto news_every_per_member = std::chrono::milliseconds(150);

Value error_in(const MemberAnswer& answer) {
  if (answer.outcome != MemberAnswer::Outcome::answered || answer.status == 200) return {};
  auto body = parse_json(answer.text);
  return body.ok() ? body->take("error") : Value();
}

// The addresses in the order of trying: `known`, which has answered last, is the first.
// A member lists its addresses node by node. So the neighbours of `known` are on other networks,
// and one of them belongs to the same service. If a network fails, only one attempt waits for it.
std::vector<std::string> nearest_first(const std::vector<std::string>& addresses,
                                       const std::string& known) {
  const auto middle = static_cast<size_t>(std::ranges::find(addresses, known) - addresses.begin());
  std::vector<std::string> ordered;
  if (middle < addresses.size()) ordered.push_back(known);
  for (size_t distance = 1; distance <= addresses.size(); ++distance) {
    if (middle + distance < addresses.size()) ordered.push_back(addresses[middle + distance]);
    if (distance <= middle) ordered.push_back(addresses[middle - distance]);
  }
  return ordered;
}

}  // namespace

std::string error_name_of(const MemberAnswer& answer) {
  return error_in(answer)["name"].text_or_empty();
}

io::Duration news_interval(const map::MemberList& list) {
  const auto members =
      std::ranges::count_if(list, [](const auto& row) { return row.second.stays(); });
  return std::max<io::Duration>(news_every_least, news_every_per_member * members);
}

void Courier::expect(const map::SystemMember& member) {
  routes_[member.membership].heard = clock_.now();
}

void Courier::doubt(const map::SystemMember& member) {
  const auto route = routes_.find(member.membership);
  if (route == routes_.end()) return;
  route->second.heard = std::min(route->second.heard, clock_.now() - (silence_max - doubt_max));
}

io::Duration Courier::own_stall() const {
  return std::max<io::Duration>(clock_.now() - ticked_ - tick_gap_max, io::Duration::zero());
}

bool Courier::is_silent(const Route& route) const {
  return clock_.now() - route.heard > silence_max + own_stall();
}

io::Duration Courier::silence_of(const map::SystemMember& member) const {
  const auto route = routes_.find(member.membership);
  return route == routes_.end() ? io::Duration::zero() : clock_.now() - route->second.heard;
}

size_t Courier::open_requests(const map::SystemMember& member) const {
  return static_cast<size_t>(std::ranges::count_if(pending_, [&](const PendingRequest& request) {
    return request.membership == member.membership && !request.question.is_brief;
  }));
}

bool Courier::is_unreachable(const map::SystemMember& member) const {
  const auto route = routes_.find(member.membership);
  return route != routes_.end() && is_silent(route->second);
}

std::string Courier::trouble_of(const map::SystemMember& member) const {
  const auto route = routes_.find(member.membership);
  const bool is_known = route != routes_.end() && !route->second.trouble.empty();
  return is_known ? route->second.trouble : "it does not answer";
}

Task<MemberAnswer> Courier::send(const map::SystemMember& to, Request request, Kind kind) {
  Route& route = routes_.try_emplace(to.membership, Route{clock_.now()}).first->second;
  // The pause is over. Only a tick ends the request, and that must happen within silence_max.
  if (route.heard > clock_.now()) route.heard = clock_.now() - tick_gap_max;
  MemberQuestion question{
      to.id, to.contact.keys, "", std::move(request), kind == Kind::brief, kind != Kind::single};
  return Task<MemberAnswer>::from_callback(
      [&](auto done) { deliveries_.add(deliver(to, std::move(question)), done); });
}

Task<MemberAnswer> Courier::deliver(map::SystemMember to, MemberQuestion question) {
  const bool is_brief = question.is_brief;
  const auto request =
      pending_.insert(pending_.end(), {to.membership, std::move(question), clock_.now()});
  const io::AtExit ended([this, request] { pending_.erase(request); });
  const Route& route = routes_.at(to.membership);
  do {
    const auto addresses = nearest_first(map::listed_words(to.contact.addresses), route.address);
    for (const std::string& address : addresses) {
      SP_AWAIT_VALUE(std::optional<MemberAnswer> answer, try_address(*request, address));
      if (answer) co_return std::move(*answer);
      if (is_brief ? &address == &addresses.back() : is_silent(route))
        co_return MemberAnswer{.text = route.trouble};
    }
    auto next_tick = ticks_.until([this, last = ticked_] { return ticked_ != last; });
    co_await next_tick;
  } while (!is_brief && !is_silent(route) && clock_.now() - request->begun <= silence_max &&
           memberships_.contains(to.membership));
  co_return MemberAnswer{.text = trouble_of(to)};
}

Task<std::optional<MemberAnswer>> Courier::try_address(PendingRequest& request,
                                                       std::string address) {
  MemberQuestion& question = request.question;
  question.address = std::move(address);
  const auto ask = [&](auto done) { request.number = links_->ask(question, done); };
  SP_AWAIT_VALUE(MemberAnswer answer, Task<MemberAnswer>::from_callback(ask));
  request.number = 0;
  Route& route = routes_.at(request.membership);
  const Value error = error_in(answer);
  const std::string name = error["name"].text_or_empty();
  const bool is_turned_away =
      name == names::not_active || name == names::no_quorum || name == names::not_authorised;
  if (answer.outcome == MemberAnswer::Outcome::answered && !is_turned_away) {
    route = {clock_.now(), question.address};
    if (std::ranges::count(pending_, request.membership, &PendingRequest::membership) == 1)
      route.heard = route.heard + pause_;
    co_return answer;
  }
  // A service that only points to the active one knows least.
  if (name != names::not_active || route.trouble.empty())
    route.trouble = fmt::format("{}: {}", question.address,
                                is_turned_away ? error["descr"].text_or_empty() : answer.text);
  if (answer.outcome == MemberAnswer::Outcome::lost && !question.is_brief &&
      question.request.method == "POST")
    co_return MemberAnswer{answer.outcome, 0, route.trouble};
  co_return std::nullopt;
}

void Courier::tick(const map::MemberList& list) {
  const io::Duration stall = own_stall();
  ticked_ = clock_.now();
  pause_ = news_interval(list) - news_every_least;
  for (auto& [membership, route] : routes_)
    if (route.heard < ticked_) route.heard = std::min(route.heard + stall, ticked_);
  memberships_.clear();
  for (const auto& [id, row] : list)
    if (row.stays()) memberships_.insert(row.membership);
  for (PendingRequest& request : pending_) {
    request.begun = std::min(request.begun + stall, ticked_);
    if (request.number == 0 || request.question.is_brief) continue;
    const Route& route = routes_.at(request.membership);
    // A service that hangs may have a successor. The same service on another network would not
    // have been asked, unless this way had failed.
    const bool is_passed_by =
        ticked_ - request.begun > silence_max && route.address != request.question.address;
    if (is_silent(route) || is_passed_by) links_->stop(request.number);
  }
  ticks_.check();
  std::erase_if(routes_, [this](const auto& route) {
    return !memberships_.contains(route.first) &&
           std::ranges::count(pending_, route.first, &PendingRequest::membership) == 0;
  });
}

}  // namespace sp::mgmt
