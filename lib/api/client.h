// Client: the commands' way to the control API. It asks a management service that is there, follows
// a refusal to the active one, and repeats what is refused as transient with growing pauses, until
// the timeout. Blocking; for one thread; no reactor.
//
// A host that stands still takes connections and never answers. So where there are several services
// they are first asked whether they are there (client_lookout.h), with a second of patience, and
// again while an answer takes long. Busy ones get more patience each time.
//
// Errors carry the Code and the Reason of the answer (errors.h). The Code decides the exit code.
// Code::unreachable: nobody answered in time. A change that may have been made is not
// repeated: Code::timed_out, and the message says so.
#pragma once
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/call.h"
#include "api/client_lookout.h"
#include "platform/io/net.h"

namespace sp::api {

struct ClientOptions {
  std::vector<io::Address> addresses;  // of the management services
  std::string token;
  std::chrono::milliseconds timeout{60'000};  // for one call, repetitions included
  std::vector<std::string> names{};           // of those services, for people
  // Told once of a service that does not answer though the call succeeded by another one, and once
  // when it takes long to find any.
  std::function<void(const std::string&)> notice{};
  std::string token_file{};  // where the token is from, for people
  // Told the text of each answer, also of errors: for who passes answers on as they are.
  std::function<void(const std::string&)> answered{};
  bool careful = true;                     // as of Request (api.h)
  std::shared_ptr<Transport> transport{};  // null: plain HTTP
};

class Client {
 public:
  explicit Client(ClientOptions options) : options_(std::move(options)) {}

  // A call of api/calls, with its typed answer.
  template <class Request>
  Result<AnswerOf<Request>> call(Request request) {
    return decode_answer<AnswerOf<Request>>(Request::call, send(encode_call(std::move(request))));
  }
  Result<Value> send(const EncodedCall& call);  // the answer's "data"

  // `call`: name and arguments, each argument passed through path_part(). The answer's "data".
  // `members`: of the rows of a list only these, where the call can (sp-api(7)); empty: all.
  Result<Value> get(const std::string& call, const std::vector<std::string>& members = {});
  Result<Value> post(const std::string& call, const std::string& json);
  const ClientOptions& options() const { return options_; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Attempt;
  struct Question {
    std::string call;
    std::optional<std::string> json;  // of a POST
  };
  struct Round;
  Result<Value> run(const Question& question);
  std::optional<Result<Value>> ask_all(const Question& question, Round& round);
  std::optional<size_t> take_present(std::vector<size_t>& order, Round& round);
  Attempt attempt(size_t index, const Question& question, const Round& round);
  Error read_error(size_t index, const Value& error, Reason sent) const;
  std::string trouble(const Round& round) const;
  Error gave_up(const Round& round) const;
  std::string name_of(size_t index) const;
  void give_notice();
  void tell_waiting(const Round& round);

  ClientOptions options_;
  size_t next_ = 0;  // the service to ask first: it answered last
  Clock::time_point answered_at_{};
  std::map<size_t, Presence> absent_;  // asked last
  std::unique_ptr<Lookout> lookout_;   // the last one: some may not have answered yet
  bool noticed_ = false, told_waiting_ = false;
};

std::string path_part(std::string_view text);  // with %XX for what a path cannot hold

}  // namespace sp::api
