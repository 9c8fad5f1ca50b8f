#include "mgmt/system/courier.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/errors.h"
#include "api/value.h"
#include "cluster/map/tenant_rules.h"

namespace sp::api {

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

// The addresses in the reverse order of trying: `known`, which has answered last, is at the end.
// A member lists its addresses node by node. So the neighbours of `known` are on other networks,
// and one of them belongs to the same service. If a network fails, only one attempt waits for it.
std::vector<std::string> nearest_last(const std::vector<std::string>& addresses,
                                      const std::string& known) {
  const auto middle = static_cast<size_t>(std::ranges::find(addresses, known) - addresses.begin());
  std::vector<std::string> ordered;
  for (size_t distance = addresses.size(); distance > 0; --distance) {
    if (distance <= middle) ordered.push_back(addresses[middle - distance]);
    if (middle + distance < addresses.size()) ordered.push_back(addresses[middle + distance]);
  }
  if (middle < addresses.size()) ordered.push_back(known);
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
  return static_cast<size_t>(std::ranges::count_if(errands_, [&](const Errand& errand) {
    return errand.membership == member.membership && !errand.question.is_brief;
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

void Courier::send(const map::SystemMember& to, Request request, Kind kind, Done done) {
  Route& route = routes_.try_emplace(to.membership, Route{clock_.now()}).first->second;
  // The pause is over. Only a tick ends the request, and that must happen within silence_max.
  if (route.heard > clock_.now()) route.heard = clock_.now() - tick_gap_max;
  errands_.push_back(
      {to.membership,
       {to.id, to.contact.keys, "", std::move(request), kind == Kind::brief, kind != Kind::single},
       std::move(done),
       clock_.now(),
       map::listed_words(to.contact.addresses)});
  begin_round(std::prev(errands_.end()));
}

void Courier::begin_round(Errands::iterator errand) {
  errand->untried = nearest_last(errand->addresses, routes_.at(errand->membership).address);
  if (!errand->untried.empty()) try_next(errand);
}

void Courier::try_next(Errands::iterator errand) {
  errand->question.address = std::move(errand->untried.back());
  errand->untried.pop_back();
  errand->number =
      links_->ask(errand->question, lifetime_.guard([this, errand](MemberAnswer answer) {
        take_answer(errand, std::move(answer));
      }));
}

void Courier::take_answer(Errands::iterator errand, MemberAnswer answer) {
  errand->number = 0;
  Route& route = routes_.at(errand->membership);
  const MemberQuestion& question = errand->question;
  const Value error = error_in(answer);
  const std::string name = error["name"].text_or_empty();
  const bool is_turned_away =
      name == names::not_active || name == names::no_quorum || name == names::not_authorised;
  if (answer.outcome == MemberAnswer::Outcome::answered && !is_turned_away) {
    route = {clock_.now(), question.address};
    if (std::ranges::count(errands_, errand->membership, &Errand::membership) == 1)
      route.heard = route.heard + pause_;
    return finish(errand, std::move(answer));
  }
  // A service that only points to the active one knows least.
  if (name != names::not_active || route.trouble.empty())
    route.trouble = fmt::format("{}: {}", question.address,
                                is_turned_away ? error["descr"].text_or_empty() : answer.text);
  if (answer.outcome == MemberAnswer::Outcome::lost && !question.is_brief &&
      question.request.method == "POST")
    return finish(errand, {answer.outcome, 0, route.trouble});
  if (!errand->untried.empty() && (question.is_brief || !is_silent(route))) return try_next(errand);
  if (question.is_brief || is_silent(route)) finish(errand, {.text = route.trouble});
}

void Courier::finish(Errands::iterator errand, MemberAnswer answer) {
  const Done done = std::move(errand->done);
  errands_.erase(errand);
  done(std::move(answer));
}

void Courier::tick(const map::MemberList& list) {
  const io::Duration stall = own_stall();
  ticked_ = clock_.now();
  pause_ = news_interval(list) - news_every_least;
  for (auto& [membership, route] : routes_)
    if (route.heard < ticked_) route.heard = std::min(route.heard + stall, ticked_);
  for (Errand& errand : errands_) errand.begun = std::min(errand.begun + stall, ticked_);
  std::set<uint64_t> used;
  for (const auto& [id, row] : list)
    if (row.stays()) used.insert(row.membership);
  std::vector<Errands::iterator> failed;
  for (auto errand = errands_.begin(); errand != errands_.end(); ++errand) {
    const Route& route = routes_.at(errand->membership);
    const bool is_old = clock_.now() - errand->begun > silence_max;
    if (errand->number != 0) {
      // A service that hangs may have a successor. The same service on another network would not
      // have been asked, unless this way had failed.
      const bool is_passed_by = is_old && route.address != errand->question.address;
      if (!errand->question.is_brief && (is_silent(route) || is_passed_by))
        links_->stop(errand->number);
    } else if (errand->question.is_brief || is_silent(route) || is_old ||
               !used.contains(errand->membership)) {
      failed.push_back(errand);
    } else {
      begin_round(errand);
    }
  }
  for (const auto errand : failed) {
    const std::string& trouble = routes_.at(errand->membership).trouble;
    finish(errand, {.text = trouble.empty() ? "it does not answer" : trouble});
  }
  for (const Errand& errand : errands_) used.insert(errand.membership);
  std::erase_if(routes_, [&](const auto& route) { return !used.contains(route.first); });
}

}  // namespace sp::api
