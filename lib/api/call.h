// How a call of the control API is declared, for the service and for its clients. The declarations
// are in api/calls. Each is a message (schema.h) with a member `call`, and optionally the type of
// its answer:
//
//   struct VolumeFreeze {
//     static constexpr CallInfo call{"POST", "VolumeFreeze/{volume}", "Summary.", needs(...)};
//     using Answer = ...;  // without this line: Changed for a POST, Value for a GET
//     std::string volume{};
//     void fields(Schema& v) { v.path(volume); }
//   };
//
// Plain values.
#pragma once
#include "api/schema.h"
#include "cluster/map/token_rules.h"

namespace sp::api {

using Role = map::TokenRole;

// Which confined callers may make a call. Such a call lists only what Context::sees.
enum class Scope : uint8_t {
  cluster,  // none
  tenants,
  tenants_and_hosts,
  platforms,  // hosts, and tenants that may attach volumes to nodes
};

struct CallRule {
  std::optional<Role> least_role;  // none: the row lacks its rule, and nobody may make the call
  Scope scope = Scope::cluster;
};

constexpr CallRule needs(Role least_role, Scope scope = Scope::cluster) {
  return {least_role, scope};
}

// What the service must know about a call beside its members. Combine them with |.
enum CallTrait : uint32_t {
  even_without_quorum = 1U << 0,  // any management service answers, whatever the age of its map
  waits_for_clients = 1U << 1,    // so its duration says nothing about the service
  // The others are for routing between members. A call runs in the member that has its subjects:
  // the {volume} or {snapshot} at the end of its path, and whatever is marked as::subject.
  lists_all_members = 1U << 2,  // the answer has the rows of all members
  deletes_subject = 1U << 3,
  subject_in_trash = 1U << 4,  // it runs where it is asked, and may give the old names again
  subject_is_id = 1U << 5,     // the path has a global id, with or without '~'
  reassigns_subjects = 1U << 6,
  chooses_member = 1U << 7,  // by the member "cluster" of the request
  takes_snapshot = 1U << 8,
  updates_snapshot = 1U << 9,
};

struct CallInfo {
  std::string_view method;
  std::string_view path;     // after the prefix; "{x}" takes one part, "{x...}" the rest
  std::string_view summary;  // one sentence, the first of the entry in sp-api(7)
  CallRule rule{};           // who may make the call
  uint32_t traits = 0;

  bool has(CallTrait trait) const { return (traits & trait) != 0; }
  std::string_view name() const { return path.substr(0, path.find('/')); }
};

// The answer of most changes.
struct Changed {
  uint64_t generation = 0;  // a map with this index has the change
  std::string note{};       // a side effect that the caller should know of
  bool ok = true;
  void fields(Schema& v);
};

template <class Request>
struct AnswerType {
  using Type = std::conditional_t<Request::call.method == "POST", Changed, Value>;
};
template <class Request>
requires requires { typename Request::Answer; }
struct AnswerType<Request> {
  using Type = typename Request::Answer;
};
template <class Request>
using AnswerOf = typename AnswerType<Request>::Type;

// A call as a client sends it.
struct EncodedCall {
  std::string path;  // after the prefix, with %XX
  bool is_post = false;
  std::string json{};                  // empty if the request has no members
  std::vector<std::string> members{};  // of the rows of a list; empty: all
};

EncodedCall encode_call(const CallInfo& call, std::span<const std::string> arguments,
                        std::string json);
template <class Request>
EncodedCall encode_call(Request request) {
  Json json;
  Schema writer(json);
  writer.write(request);
  return encode_call(Request::call, writer.path_written(), json.take());
}

// Code::failed, or Code::timed_out for a change, because that may have been made.
Error malformed_answer(const CallInfo& call, const Error& fault);
template <class Answer>
Result<Answer> decode_answer(const CallInfo& call, Result<Value> data) {
  if constexpr (std::is_same_v<Answer, Value>) {
    return data;
  } else {
    if (!data.ok()) return std::move(data).error();
    Result<Answer> answer = decode<Answer>(*data);
    if (!answer.ok()) return malformed_answer(call, answer.error());
    return answer;
  }
}

}  // namespace sp::api
