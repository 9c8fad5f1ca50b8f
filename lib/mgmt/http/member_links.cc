#include "mgmt/http/member_links.h"

#include <future>
#include <thread>

#include "api/client.h"
#include "api/client_forward.h"
#include "mgmt/planning/forms.h"
#include "platform/base/lifetime.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// The member gives up before that. The Courier stops a request to a member that hangs.
constexpr auto member_answers_within = limits::api_wait_max + 3 * limits::api_confirm_timeout;
// Linux repeats a lost SYN after a second. Three addresses on a dead network must cost less than
// Courier::silence_max.
constexpr auto member_connects_within = std::chrono::milliseconds(1200);
// Periodic questions come from timers that may run in step. One waits so long for the connection of
// the one before it, because a handshake costs several times as much as a question.
constexpr auto connection_awaited_for = std::chrono::milliseconds(100);

HttpQuestion http_question_of(const MemberQuestion& asked) {
  const Request& request = asked.request;
  HttpQuestion question;
  question.connect_within = member_connects_within;
  for (const char c : request.path) question.target += c == '/' ? "/" : path_part({&c, 1});
  if (request.method == "POST")
    question.json = request.json;
  else if (!request.json.empty())
    question.target += "?json=" + path_part(request.json);
  question.headers = {{member_header, claim_text(*request.member)},
                      {rules_header, request.careful ? careful_rules : driver_rules},
                      {forward_header, "no"}};
  if (!request.source.empty()) question.headers[passed_on_header] = request.source;
  question.is_periodic = asked.is_periodic;
  if (!asked.is_brief) question.silence_max = member_answers_within;
  return question;
}

MemberAnswer member_answer_of(HttpAnswer answer) {
  using enum MemberAnswer::Outcome;
  if (answer.ok()) return {answered, answer.status, std::move(answer.body), answer.reason};
  if (answer.outcome == HttpAnswer::Outcome::untrusted)
    return {not_sent, 0, "it proves none of the keys in the member list"};
  return {answer.outcome == HttpAnswer::Outcome::lost ? lost : not_sent, 0, answer.failure()};
}

class HttpsLinks final : public MemberLinks {
 public:
  HttpsLinks(std::shared_ptr<Keyring> keyring, HttpServer::Post post)
      : keyring_(std::move(keyring)), post_(std::move(post)) {}
  ~HttpsLinks() override {
    for (auto& [number, open] : open_) open.call->stop();
    for (auto& [number, open] : open_) open.thread.join();
  }

  uint64_t ask(MemberQuestion question, std::function<void(MemberAnswer)> done) override {
    const uint64_t number = ++number_last_;
    const auto address = io::Address::parse(question.address);
    Open& open = open_[number];
    open.done = std::move(done);
    Way& way = way_for(question);
    open.call = std::make_unique<HttpCall>(way.transport, address.ok() ? *address : io::Address(),
                                           http_question_of(question));
    if (question.is_periodic) open.before = std::exchange(way.periodic_end, open.end.get_future());
    open.thread = std::thread(
        [&open, post = post_, ended = lifetime_.guard([this, number] { finish(number); })] {
          if (open.before.valid()) open.before.wait_for(connection_awaited_for);
          open.answer = member_answer_of(open.call->run());
          open.end.set_value();
          post(ended);
        });
    return number;
  }

  void stop(uint64_t number) override {
    if (const auto open = open_.find(number); open != open_.end()) open->second.call->stop();
  }

 private:
  struct Open {
    std::unique_ptr<HttpCall> call;
    std::function<void(MemberAnswer)> done;
    MemberAnswer answer;  // the thread's, until it has ended
    std::future<void> before;
    std::promise<void> end;
    std::thread thread;
  };
  struct Way {
    std::string keys;
    std::shared_ptr<Transport> transport;
    std::future<void> periodic_end{};  // of the last periodic question
  };

  Way& way_for(const MemberQuestion& question) {
    Way& way = ways_[question.cluster];
    if (!way.transport || way.keys != question.keys) {
      auto trust =
          std::make_shared<const wire::TrustList>(trust_in(question.cluster, question.keys));
      way = {question.keys, std::make_shared<Transport>(keyring_, std::move(trust))};
    }
    return way;
  }

  void finish(uint64_t number) {
    open_.at(number).thread.join();
    Open open = std::move(open_.extract(number).mapped());
    open.done(std::move(open.answer));
  }

  const std::shared_ptr<Keyring> keyring_;
  const HttpServer::Post post_;
  std::map<ClusterId, Way> ways_;
  std::map<uint64_t, Open> open_;
  uint64_t number_last_ = 0;
  Lifetime lifetime_;
};

}  // namespace

// In hexadecimal, because the HTTP library changes or drops some values of headers.
std::string claim_text(const MemberClaim& claim) {
  Json json;
  json.begin_object()
      .put("cluster", hex_text(claim.cluster))
      .put("membership", hex_text(claim.membership));
  json.put("yourMembership", hex_text(claim.own_membership)).put("role", claim.role);
  json.put("tenant", claim.tenant).put("token", claim.token_name);
  if (claim.host_token != 0) json.put_number("hostToken", claim.host_token);
  return to_hex(as_bytes(json.end_object().take()));
}

MemberClaim read_claim(const std::string& text) {
  std::string plain(text.size() / 2, ' ');
  if (!from_hex(text, std::as_writable_bytes(std::span(plain)))) return {};
  const auto parsed = parse_json(plain);
  if (!parsed.ok()) return {};
  const Value& json = *parsed;
  return {read_hex(json["cluster"]).value_or(0),
          read_hex(json["membership"]).value_or(0),
          read_hex(json["yourMembership"]).value_or(0),
          json["role"].text_or_empty(),
          json["tenant"].text_or_empty(),
          json["token"].text_or_empty(),
          false,
          static_cast<uint32_t>(json["hostToken"].integer_or_zero())};
}

std::shared_ptr<MemberLinks> make_member_links(std::shared_ptr<Keyring> keyring,
                                               HttpServer::Post post) {
  return std::make_shared<HttpsLinks>(std::move(keyring), std::move(post));
}

}  // namespace sp::mgmt
