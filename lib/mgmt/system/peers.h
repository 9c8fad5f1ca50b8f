// What the management services of members ask each other on their own behalf. Each question is a
// *step* of the call SpSystemStep. Every step may be repeated. A member may also ask itself.
//
// A step is a message (api/schema.h) with a name `step` and a type `Answer`. A file of handlers
// ends with a function `StepRows NAME_steps()`, which the build finds. Thread rule: the reactor's.
#pragma once
#include <functional>
#include <string>
#include <string_view>

#include "api/schema.h"
#include "cluster/map/command.h"
#include "cluster/map/field_codec.h"
#include "mgmt/planning/forms.h"
#include "mgmt/requests/job.h"
#include "platform/base/units.h"

namespace sp::mgmt {

inline constexpr std::string_view step_call = "SpSystemStep";

// Rows and commands travel in their own encoding, as hexadecimal text.
template <class T>
struct Packed {
  std::string to_text() const { return to_hex(map::encode_value(value)); }
  bool from_text(const std::string& text) {
    std::vector<std::byte> bytes(text.size() / 2);
    auto decoded = from_hex(text, bytes) ? map::decode_value<T>(bytes) : std::nullopt;
    if (decoded) value = std::move(*decoded);
    return decoded.has_value();
  }
  T value{};
};

struct PackedCommand {
  std::string to_text() const { return to_hex(map::encode(value)); }
  bool from_text(const std::string& text);
  map::Command value{};
};

struct HexNumber {
  std::string to_text() const { return hex_text(value); }
  bool from_text(const std::string& text);
  uint64_t value = 0;
};

struct EmptyAnswer {
  void fields(Schema&) {}
};

inline Error malformed_step() { return {Code::invalid, "a member has sent a malformed message"}; }

class Step {
 public:
  // The handler yields encode() of its Answer.
  using Reply = Task<Result<std::string>>;
  template <class Question>
  Step(Reply (*handler)(Core&, ClusterId from, Question))  // NOLINT(google-explicit-constructor)
      : name(Question::step),
        run([handler](Core& core, ClusterId from, const Value& json) -> Reply {
          Result<Question> question = decode<Question>(json);
          if (!question.ok()) return malformed_step();
          return handler(core, from, std::move(question).value());
        }) {}

  std::string_view name;
  std::function<Reply(Core&, ClusterId, const Value&)> run;
};
using StepRows = std::vector<Step>;  // the Core shares all of them
Step::Reply run_step(Core& core, ClusterId from, std::string_view name, const Value& json);

// Code::unreachable, and the name of the member, if it does not answer. The task is done in a later
// turn. See MemberQuestion for `is_periodic`.
Task<Result<Value>> send_step(Core& core, ClusterId to, std::string name, std::string json,
                              bool is_periodic);
template <class Question, class Answer = typename Question::Answer>
Task<Result<Answer>> ask_peer(Core& core, ClusterId to, Question question,
                              bool is_periodic = false) {
  SP_AWAIT(const Value data, send_step(core, to, std::string(Question::step),
                                       encode(std::move(question)), is_periodic));
  Result<Answer> answer = decode<Answer>(data);
  if (!answer.ok()) co_return malformed_step();
  co_return answer;
}
bool is_silent(Core& core, ClusterId member);
std::vector<ClusterId> active_peers(const map::Map& map);
// Why a call for this member fails, and what to do about it.
std::string unreachable_text(const map::SystemMember& member, const std::string& reason);

// Of an answer that is a list of `count` booleans.
Result<std::vector<bool>> flags_in(const Value& answer, size_t count);

// For a job that must not wait for one silent member. At each interval of the job, it starts `work`
// for each key that has no open task, and cancels the tasks of keys that are gone. It never ends.
Task<Status> run_for_each(Job& job, std::vector<uint64_t> (*keys)(const map::Map&),
                          Task<Status> (*work)(Job&, uint64_t key));
Task<> report_error(Job& job, Task<Status> task);
// The success of one task says nothing about the others. So a job with several tasks has recovered
// when none has failed for some seconds.
void report_if_recovered(Job& job);
bool is_in_system(Core& core);  // or has been

// Whether most disks that keep copies of the state have one that is newer than this index. False
// while no disk reports.
Task<bool> ask_state_copies(Core& core, uint64_t index);

}  // namespace sp::mgmt
