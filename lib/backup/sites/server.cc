#include "backup/sites/server.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/dr_obstacles.h"
#include "backup/sites/dr_talk.h"
#include "platform/base/planted.h"

namespace sp::sites {

namespace {
constexpr size_t questions_open_max = 128;
constexpr auto site_interval = std::chrono::seconds(30);
constexpr auto wind_up_max = std::chrono::seconds(20), hello_patience = std::chrono::seconds(60);
}  // namespace

Task<> close_when_site_changes(Home& home, Link& link, api::Site site) {
  while (true) {
    SP_AWAIT_DONE(io::delay(home.host().reactor, site_interval));
    SP_AWAIT_VALUE(const Result<api::Site> now, home.read_site(site.name));
    if (now.ok() ? care::text_of(now->section) != care::text_of(site.section)
                 : now.error().code() == Code::not_found)
      link.close(Error(Code::transient, "the section of the site has changed"));
  }
}

Server::Server(Home& home, std::string site, Pipes pipes, std::string ticket)
    : home_(home),
      site_{.name = std::move(site)},
      ticket_(std::move(ticket)),
      lanes_(home.host(), std::move(pipes)),
      link_(home.host(), lanes_.session(),
            {.asked = [this](uint32_t number, const api::Value& json) { asked(number, json); },
             .closed = [this](const Error& why) { closed_(why); }}),
      quota_(home, site_),
      session_(run()) {
  link_.set_patience(hello_patience);
}

Task<Status> Server::run() {
  SP_AWAIT_VALUE(const Status why,
                 Task<Status>::from_callback([this](auto resolve) { closed_ = resolve; }));
  watching_.cancel();
  // What has arrived is written and noted, so that the next session goes on from there.
  const io::Instant deadline = home_.host().clock.now() + wind_up_max;
  while ((questions_.size() > 0 || link_.is_writing()) && home_.host().clock.now() < deadline)
    SP_AWAIT_DONE(io::delay(home_.host().reactor, std::chrono::milliseconds(5)));
  questions_.cancel();
  co_return why.error().code() == Code::closed ? Status() : why;
}

void Server::asked(uint32_t number, const api::Value& json) {
  if (questions_.size() >= questions_open_max)
    return link_.close(Error(Code::invalid, "too many questions at once"));
  questions_.add(dispatch({number, json}),
                 [this, number](const Result<std::string>& reply) { link_.answer(number, reply); });
}

Server::Reply Server::dispatch(Question question) {
  static constexpr std::pair<std::string_view, Verb> verbs[] = {
      {"have", &Server::have},     {"receive", &Server::receive},
      {"name", &Server::name},     {"abandon", &Server::abandon},
      {"expire", &Server::expire}, {"list", &Server::list},
      {"kin", &Server::kin},       {"give", &Server::give},
      {"digest", &Server::digest}, {"terms", &Server::terms},
      {"ended", &Server::ended},   {"obstacles", &Server::obstacles}};
  const std::string verb = question.text("verb");
  if (verb == "hello") SP_AWAIT_RETURN(hello(question));
  if (!welcomed_) co_return Error(Code::not_authorised, "a session begins with hello");
  for (const auto& [word, step] : verbs)
    if (word == verb) SP_AWAIT_RETURN((this->*step)(question));
  co_return Error(Code::invalid, fmt::format("there is no verb {}", care::in_quotes(verb)));
}

Server::Reply Server::hello(Question& question) {
  if (std::exchange(greeted_, true)) co_return Error(Code::invalid, "hello is said once");
  if (question.json["protocol"].integer_or_zero() != site_protocol)
    co_return Error(
        Code::refused,
        fmt::format("this site speaks protocol {}: upgrade the older one", site_protocol));
  if (question.text("to") != home_.id())
    co_return Error(Code::refused, fmt::format("the cluster that answers is {}, not {}: if it was "
                                               "created again, change 'id' in its section",
                                               home_.id(), care::in_quotes(question.text("to"))));
  caller_avoids_damaged_ = question.json["avoidsDamaged"].boolean_or_false();
  if (!question.json["lanes"].boolean_or_false()) ticket_.clear();
  if (!ticket_.empty()) lanes_.number_input();
  SP_AWAIT(api::Site site, home_.read_site(site_.name));
  if (!site.has_id(question.text("from")))
    co_return Error(Code::refused,
                    fmt::format("site {} is known there as cluster {}, not {}: if it was created "
                                "again, change 'id' in its section there",
                                site_.name, site.id, care::in_quotes(question.text("from"))));
  site_ = std::move(site);
  caller_id_ = question.text("from");
  // Policies that cannot be read are no reason to refuse copies.
  SP_AWAIT_VALUE(const Result<care::Config> config, home_.read_policies());
  co_return welcome(config.ok() ? *config : care::Config());
}

std::string Server::welcome(const care::Config& config) {
  welcomed_ = true;
  link_.set_bandwidth(site_.bytes_per_second);
  link_.set_patience(link_patience);
  if (!link_.is_closed()) watching_ = close_when_site_changes(home_, link_, site_);
  api::Json json;
  json.begin_object().put_number("protocol", site_protocol).put("you", site_.name);
  json.put_number("now", static_cast<uint64_t>(home_.now_s())).put_number("atOnce", site_.at_once);
  json.key("accept").begin_array();
  for (const std::string& word : site_.accept) json.text(word);
  Pairs policies;
  for (const auto& [name, policy] : config.policies)
    if (api::accepts(site_.accept, name)) policies.emplace(name, kept_there(policy));
  put_pairs(json.end_array(), "policies", policies);
  if (!ticket_.empty()) json.put("ticket", ticket_);
  std::string answer = json.end_object().take();
  if (!ticket_.empty()) lanes_.number_output(frame_head_bytes + answer.size());
  return answer;
}

Server::Reply Server::terms(Question& question) {
  return answer_terms(home_, site_, std::move(question.json));
}

Server::Reply Server::obstacles(Question& question) {
  return answer_obstacles(home_, site_, std::move(question.json));
}

Result<const map::Volume*> Server::shared(const std::string& identity) {
  const std::string whose = SP_PLANTED_BUG(sites_shows_any_snapshot) ? "" : site_.name;
  if (const map::Volume* const row = home_.snapshot(identity, whose)) return row;
  return Error(Code::not_found, fmt::format("no snapshot {} is shared with site {}",
                                            care::in_quotes(identity), site_.name));
}

bool Server::is_callers(std::string_view identity) const {
  const auto is_of = [identity](const std::string& id) { return identity.starts_with(id + "."); };
  return is_of(site_.id) || std::ranges::any_of(site_.members, is_of);
}

// A caller abandons the partial transfers that it is told of and does not know.
bool Server::is_sent_by_caller(const map::Volume& landing) const {
  const std::string_view sender = api::tag_of(landing, api::site_tag::sender);
  return (sender.empty() ? site_.id : sender) == caller_id_;
}

Result<io::AtExit> Server::take_slot() {
  if (streams_ >= site_.at_once)
    return Error(Code::transient, fmt::format("at most {} streams at once", site_.at_once));
  ++streams_;
  return io::AtExit([this] { --streams_; });
}

}  // namespace sp::sites
