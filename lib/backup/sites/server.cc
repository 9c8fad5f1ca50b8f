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

Server::Server(Home& home, std::string site, Pipes pipes, Done done, std::string ticket)
    : home_(home),
      site_{.name = std::move(site)},
      done_(std::move(done)),
      ticket_(std::move(ticket)),
      lanes_(home.host(), std::move(pipes)),
      link_(home.host(), lanes_.session(),
            {.asked =
                 [this](uint32_t number, const api::Value& json) {
                   asked({number, json});
                 },
             .closed =
                 [this](const Error& why) {
                   if (why.code() != Code::closed)
                     done_ = [done = done_, why](const Status&) { done(why); };
                   wind_up(home_.host().clock.now() + wind_up_max);
                 }}),
      quota_(home, site_),
      timer_(home.host().reactor) {
  link_.set_patience(hello_patience);
}

void Server::asked(const Question& question) {
  if (++open_ > questions_open_max)
    return link_.close(Error(Code::invalid, "too many questions at once"));
  if (const Status taken = dispatch(question); !taken.ok()) reply(question.number, taken.error());
}

Status Server::dispatch(const Question& question) {
  static constexpr std::pair<std::string_view, Verb> verbs[] = {
      {"have", &Server::have},     {"receive", &Server::receive},
      {"name", &Server::name},     {"abandon", &Server::abandon},
      {"expire", &Server::expire}, {"list", &Server::list},
      {"kin", &Server::kin},       {"give", &Server::give},
      {"digest", &Server::digest}, {"terms", &Server::terms},
      {"ended", &Server::ended},   {"obstacles", &Server::obstacles}};
  const std::string verb = question.text("verb");
  if (verb == "hello") return hello(question);
  if (!welcomed_) return Error(Code::not_authorised, "a session begins with hello");
  for (const auto& [word, step] : verbs)
    if (word == verb) return (this->*step)(question);
  return Error(Code::invalid, fmt::format("there is no verb {}", care::in_quotes(verb)));
}

void Server::reply(uint32_t number, const Result<std::string>& json) {
  --open_;
  link_.answer(number, json);
  jobs_.erase(number);
}

Done Server::replies(uint32_t number) {
  return life_.guard([this, number](const Status& status) {
    reply(number, status.ok() ? Result<std::string>("{}") : status.error());
  });
}

Status Server::hello(const Question& question) {
  if (std::exchange(greeted_, true)) return Error(Code::invalid, "hello is said once");
  if (question.json["protocol"].integer_or_zero() != site_protocol)
    return Error(Code::refused,
                 fmt::format("this site speaks protocol {}: upgrade the older one", site_protocol));
  if (question.text("to") != home_.id())
    return Error(Code::refused,
                 fmt::format("the cluster that answers is {}, not {}: if it was made anew, change "
                             "'id' in its section",
                             home_.id(), care::in_quotes(question.text("to"))));
  caller_avoids_damaged_ = question.json["avoidsDamaged"].boolean_or_false();
  if (!question.json["lanes"].boolean_or_false()) ticket_.clear();
  if (!ticket_.empty()) lanes_.number_input();
  const auto asked = std::make_shared<Question>(question);
  home_.read_site(site_.name, life_.guard([this, asked](Result<api::Site> site) {
    if (!site.ok()) return reply(asked->number, site.error());
    if (!site->has_id(asked->text("from")))
      return reply(asked->number,
                   Error(Code::refused,
                         fmt::format("site {} is known there as cluster {}, not {}: if it was made "
                                     "anew, change 'id' in its section there",
                                     site_.name, site->id, care::in_quotes(asked->text("from")))));
    site_ = std::move(site).value();
    caller_id_ = asked->text("from");
    // Policies that cannot be read are no reason to refuse copies.
    home_.read_policies(life_.guard([this, asked](const Result<care::Config>& config) {
      welcome(*asked, config.ok() ? *config : care::Config());
    }));
  }));
  return {};
}

void Server::welcome(const Question& question, const care::Config& config) {
  welcomed_ = true;
  link_.set_bandwidth(site_.bytes_per_second);
  link_.set_patience(link_patience);
  if (!link_.is_closed()) watch_site();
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
  const std::string answer = json.end_object().take();
  if (!ticket_.empty()) lanes_.number_output(frame_head_bytes + answer.size());
  reply(question.number, answer);
}

Status Server::terms(const Question& question) {
  answer_terms(home_, site_, question.json,
               life_.guard([this, number = question.number](const Result<std::string>& words) {
                 reply(number, words);
               }));
  return {};
}

Status Server::obstacles(const Question& question) {
  answer_obstacles(home_, site_, question.json,
                   life_.guard([this, number = question.number](const Result<std::string>& json) {
                     reply(number, json);
                   }));
  return {};
}

// A key that is taken away must not live on in a session.
void Server::watch_site() {
  timer_.arm(site_interval, [this] {
    watch_site();
    home_.read_site(site_.name, life_.guard([this](const Result<api::Site>& now) {
      if (now.ok() ? care::text_of(now->section) != care::text_of(site_.section)
                   : now.error().code() == Code::not_found)
        link_.close(Error(Code::transient, "the section of the site has changed"));
    }));
  });
}

// What has arrived is written and noted, so that the next session goes on from there.
void Server::wind_up(io::Instant deadline) {
  if ((open_ > 0 || link_.is_writing()) && home_.host().clock.now() < deadline)
    return timer_.arm(std::chrono::milliseconds(5), [this, deadline] { wind_up(deadline); });
  jobs_.clear();
  std::exchange(done_, nullptr)({});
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

Status Server::check_slot() const {
  if (jobs_.size() < site_.at_once) return {};
  return Error(Code::transient, fmt::format("at most {} streams at once", site_.at_once));
}

}  // namespace sp::sites
