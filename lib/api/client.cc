#include "api/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "api/client_transport.h"
#include "api/errors.h"
#include "api/released_errors.h"
#include "api/request.h"

namespace sp::api {

using namespace std::chrono_literals;

namespace {

constexpr auto pause_first = 100ms, pause_max = 2000ms;
constexpr auto patience_first = 1000ms;
constexpr auto answer_soon = 3000ms;  // else it is asked whether it is still there,
constexpr int patience_within = 5;    // with so many times the patience
constexpr auto relay_after = 8s;      // by then a service that hangs has been replaced
constexpr auto waiting_told_after = 1s;
constexpr auto trust_within = 500ms;  // the beacon may be writing a new list

std::chrono::milliseconds left_until(std::chrono::steady_clock::time_point deadline) {
  const auto left = deadline - std::chrono::steady_clock::now();
  return std::max(std::chrono::duration_cast<std::chrono::milliseconds>(left), 1ms);
}

// Ends a request when the service that it was sent to is not there any more.
class Watch {
 public:
  Watch(HttpCall& request, std::function<bool()> is_there)
      : thread_([this, &request, is_there = std::move(is_there)] {
          std::unique_lock lock(mutex_);
          while (!ended_.wait_for(lock, answer_soon, [this] { return over_; })) {
            lock.unlock();
            const bool there = is_there();
            lock.lock();
            if (!there && !over_) return request.stop();
          }
        }) {}
  ~Watch() {
    {
      const std::lock_guard lock(mutex_);
      over_ = true;
    }
    ended_.notify_one();
    thread_.join();
  }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

 private:
  std::mutex mutex_;
  std::condition_variable ended_;
  bool over_ = false;
  std::thread thread_;
};

struct RowMembers {
  std::vector<std::string> members;
  void fields(Schema& v) { v("members", members); }
};

// A token may be replaced while a command or service runs. False: the file has no other token.
bool take_new_token(ClientOptions& options) {
  if (options.token_file.empty() || !options.transport || !options.transport->stored_token)
    return false;
  const auto stored = options.transport->stored_token();
  return stored.ok() && std::exchange(options.token, *stored) != *stored;
}

}  // namespace

// One time around all services.
struct Client::Round {
  Clock::time_point begun, deadline;
  std::chrono::milliseconds patience{patience_first};
  std::optional<Error> said;  // by a service that answered: it knows better why than who does not
  size_t said_by = 0;
  std::map<size_t, Error> failed;  // those that did not
  Clock::duration longest{};       // that an answer took
  bool asks_for_relay = false;     // the active service is cut off from this computer

  size_t count_untrusted() const {
    return std::ranges::count(failed, Code::not_authorised,
                              [](const auto& one) { return one.second.code(); });
  }
};

struct Client::Attempt {
  enum class Kind { answered, not_sent, lost, transient };
  Kind kind = Kind::answered;
  Presence presence = Presence::there;
  Result<Value> result = Error(Code::unreachable, "");
  std::string active;  // where the active service listens, if the answer said so
};

std::string path_part(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                       std::string_view("-_.~:").find(c) != std::string_view::npos;
    if (plain)
      out += c;
    else
      out += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

std::string Client::name_of(size_t index) const {
  const std::string address = options_.addresses[index].text();
  return index < options_.names.size() ? fmt::format("{} ({})", options_.names[index], address)
                                       : address;
}

// Takes the first one of `order` out of it that is there, and with it those that are not.
std::optional<size_t> Client::take_present(std::vector<size_t>& order, Round& round) {
  const bool known = order.front() == next_ && Clock::now() - answered_at_ < patience_first;
  std::optional<size_t> found;
  if (options_.addresses.size() == 1 || known) {
    found = order.front();
  } else {
    const auto patience = std::min(round.patience, left_until(round.deadline) / 2 + 1ms);
    lookout_ =
        std::make_unique<Lookout>(options_.addresses, options_.token, patience, options_.transport);
    found = lookout_->find(order);
    for (const auto& [index, presence] : lookout_->absent()) {
      absent_[index] = presence;
      round.failed.insert_or_assign(
          index,
          Error(Code::unreachable,
                fmt::format("{}: {}", name_of(index),
                            presence == Presence::silent ? "does not answer" : "cannot connect")));
      std::erase(order, index);
    }
  }
  if (found) std::erase(order, *found);
  return found;
}

Client::Attempt Client::attempt(size_t index, const Question& question, const Round& round) {
  const io::Address& address = options_.addresses[index];
  const bool others = options_.addresses.size() > 1;
  Attempt attempt;
  const std::chrono::milliseconds left = left_until(round.deadline);
  HttpQuestion asked{.target = std::string(path_prefix) + question.call,
                     .json = question.json,
                     .token = options_.token,
                     .headers = {{rules_header, options_.careful ? careful_rules : driver_rules}},
                     .connect_within = std::min<std::chrono::milliseconds>(left, 2000ms),
                     .silence_max = left,
                     .guards_token = options_.careful};
  if (round.asks_for_relay) asked.headers.emplace(forward_header, "yes");
  HttpCall http(options_.transport, address, std::move(asked));
  const HttpAnswer answer = [&] {
    std::optional<Watch> watch;
    if (others)
      watch.emplace(http, [&] {
        PresenceQuestion question(address, options_.token, patience_within * round.patience,
                                  options_.transport);
        return question.ask() == Presence::there;
      });
    return http.run();
  }();
  if (!answer.ok()) {
    using enum HttpAnswer::Outcome;
    attempt.kind = answer.outcome == lost ? Attempt::Kind::lost : Attempt::Kind::not_sent;
    attempt.presence =
        answer.outcome == lost || answer.outcome == silent ? Presence::silent : Presence::refuses;
    attempt.result = Error(answer.outcome == untrusted ? Code::not_authorised : Code::unreachable,
                           fmt::format("{}: {}", name_of(index), answer.failure()));
    return attempt;
  }
  auto body = parse_json(answer.body, limits::api_answer_bytes_max);
  const Value* error =
      body.ok() && body->object() != nullptr && (*body)["error"].object() != nullptr
          ? &(*body)["error"]
          : nullptr;
  if (!body.ok() || (error == nullptr && answer.status != 200)) {
    attempt.result =
        Error(Code::failed,
              fmt::format("{}: this is not the answer of a management service (HTTP status {})",
                          address.text(), answer.status));
    return attempt;
  }
  if (options_.answered) options_.answered(answer.body);
  if (error == nullptr) {
    attempt.result = body->take("data");
    return attempt;
  }
  attempt.result = read_error(index, *error, answer.reason);
  attempt.active = (*error)["active"].text_or_empty();
  // The service has waited for that cluster already, and the other services know no more.
  if (attempt.result.error().reason() == Reason::cluster_unreachable) return attempt;
  if ((*error)["transient"].boolean_or_false()) attempt.kind = Attempt::Kind::transient;
  return attempt;
}

Error Client::read_error(size_t index, const Value& error, Reason sent) const {
  const std::string name = error["name"].text_or_empty();
  Error received = received_error(name, error["descr"].text_or_empty(), sent);
  const bool is_unknown = name == names::not_authorised && !names_known_token(received);
  if (is_unknown && !options_.token_file.empty() && !options_.token.starts_with("sp_"))
    return {received.code(), fmt::format("{} does not know the token in {}: copy that file from a "
                                         "management node, or create a token with sp-token",
                                         name_of(index), options_.token_file)};
  return received;
}

// Nothing: none of them could answer now.
std::optional<Result<Value>> Client::ask_all(const Question& question, Round& round) {
  std::vector<size_t> order;  // those that were absent last
  for (const bool absent : {false, true}) {
    for (size_t i = 0; i < options_.addresses.size(); ++i) {
      const size_t index = (next_ + i) % options_.addresses.size();
      if (absent_.contains(index) == absent) order.push_back(index);
    }
  }
  round.failed.clear();
  for (bool first = true; !order.empty() && (first || Clock::now() < round.deadline);
       first = false) {
    const auto begun = Clock::now();
    const std::optional<size_t> index = take_present(order, round);
    if (!index) continue;
    Attempt attempt = this->attempt(*index, question, round);
    round.longest = std::max(round.longest, Clock::now() - begun);
    if (attempt.kind == Attempt::Kind::not_sent || attempt.kind == Attempt::Kind::lost) {
      absent_[*index] = attempt.presence;
      round.failed.insert_or_assign(*index, attempt.result.error());
      if (attempt.kind == Attempt::Kind::lost && question.json)
        return Error(Code::timed_out,
                     attempt.result.error().message() +
                         ": the change may have been made; look before you repeat it");
      continue;
    }
    absent_.erase(*index);
    next_ = *index;
    answered_at_ = Clock::now();
    if (attempt.kind == Attempt::Kind::answered) return std::move(attempt.result);
    const auto active = io::Address::parse(attempt.active);
    // Who only points to the active one knows less than that has said.
    if (!round.said || !active.ok() || options_.addresses[round.said_by] != *active) {
      round.said = attempt.result.error();
      round.said_by = *index;
    }
    const auto is_named = [&](const auto& absent) {
      return active.ok() && options_.addresses[absent.first] == *active;
    };
    round.asks_for_relay =
        Clock::now() - round.begun > relay_after && std::ranges::any_of(absent_, is_named);
    // The active one is asked next, unless it was asked just now.
    const auto named = std::find_if(order.begin(), order.end(), [&](size_t other) {
      return active.ok() && options_.addresses[other] == *active;
    });
    if (named != order.end()) std::rotate(order.begin(), named, named + 1);
  }
  return std::nullopt;
}

Result<Value> Client::run(const Question& question) {
  if (options_.addresses.empty())
    return Error(
        Code::invalid,
        "no node of the configuration has mgmt = true: there is no management service to ask");
  Round round{.begun = Clock::now(), .deadline = Clock::now() + options_.timeout};
  std::chrono::milliseconds pause = pause_first;
  while (true) {
    if (auto answer = ask_all(question, round)) {
      if (!answer->ok() && answer->error().code() == Code::not_authorised &&
          take_new_token(options_))
        continue;
      give_notice();
      return std::move(*answer);
    }
    if (round.count_untrusted() == options_.addresses.size() &&
        Clock::now() - round.begun > trust_within)
      return round.failed.begin()->second;
    // Nor is it asked again when it would be left without an answer.
    if (Clock::now() + pause + round.longest >= round.deadline) return gave_up(round);
    tell_waiting(round);
    std::this_thread::sleep_for(pause);
    pause = std::min<std::chrono::milliseconds>(pause * 2, pause_max);
    round.patience *= 2;
  }
}

std::string Client::trouble(const Round& round) const {
  std::string text;
  if (round.said) text = round.said->message();
  for (const auto& [index, error] : round.failed)
    text += (text.empty() ? "" : "; ") + error.message();
  if (!round.said && round.count_untrusted() == 0) text += ": start sp-mgmt on one of these nodes";
  return text;
}

Error Client::gave_up(const Round& round) const {
  return Error(round.said ? round.said->code() : Code::unreachable, trouble(round))
      .because(round.said ? round.said->reason() : Reason::none)
      .with(fmt::format("gave up after {} ms", options_.timeout.count()));
}

void Client::tell_waiting(const Round& round) {
  const auto now = Clock::now();
  if (told_waiting_ || now - round.begun < waiting_told_after || !options_.notice) return;
  told_waiting_ = true;
  options_.notice(
      fmt::format("no answer yet, trying for {} s more: {}",
                  std::chrono::duration_cast<std::chrono::seconds>(round.deadline - now).count(),
                  trouble(round)));
}

void Client::give_notice() {
  std::string names;
  for (const auto& [index, presence] : absent_) {
    if (presence == Presence::silent) names += (names.empty() ? "" : ", ") + name_of(index);
  }
  if (noticed_ || names.empty() || !options_.notice) return;
  noticed_ = true;
  options_.notice(fmt::format("no answer from {}; {} answered", names, name_of(next_)));
}

Result<Value> Client::send(const EncodedCall& call) {
  if (call.is_post) return run({call.path, call.json});
  SP_ASSERT(call.json.empty() || call.members.empty());
  const std::string json = call.members.empty() ? call.json : encode(RowMembers{call.members});
  return run({json.empty() ? call.path : call.path + "?json=" + path_part(json), std::nullopt});
}

Result<Value> Client::get(const std::string& call, const std::vector<std::string>& members) {
  return send({.path = call, .members = members});
}

Result<Value> Client::post(const std::string& call, const std::string& json) {
  return send({call, true, json});
}

}  // namespace sp::api
