// What the management services of members ask each other on their own behalf. Each question is a
// *step* of the call SpSystemStep. Every step may be repeated. A member may also ask itself.
// Thread rule: the reactor's. No callback runs once the Core is closed.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "api/value.h"
#include "cluster/map/command.h"
#include "cluster/map/field_codec.h"
#include "mgmt/core.h"
#include "platform/base/units.h"

namespace sp::api {

inline constexpr std::string_view step_call = "SpSystemStep";

struct PeerStep {
  std::shared_ptr<Core> core;
  ClusterId from = 0;
  Value json;
  std::function<void(Result<std::string>)> done;  // once, with JSON

  const map::Map& map() const { return core->member.map(); }
  // Runs `then` if the command is agreed. Otherwise the step fails.
  void propose(const map::Command& command, std::function<void(uint64_t index)> then) const;
};

// The steps, in the files named after their subjects.
void answer_guests(const PeerStep& step);
void answer_forwards(const PeerStep& step);
void answer_check(const PeerStep& step);
void answer_move(const PeerStep& step);
void answer_departure(const PeerStep& step);
void answer_share(const PeerStep& step);
void answer_entries(const PeerStep& step);
void answer_has(const PeerStep& step);
void answer_host(const PeerStep& step);
void answer_exports(const PeerStep& step);
void answer_marks(const PeerStep& step);
void answer_moved(const PeerStep& step);
void answer_ties(const PeerStep& step);
void answer_tenant(const PeerStep& step);
void run_step(std::string_view name, const PeerStep& step);

// Code::unreachable, and the name of the member, if it does not answer. `done` runs in a later
// turn. See MemberQuestion for `is_periodic`.
using PeerDone = std::function<void(Result<Value>)>;
void ask_peer(Core& core, ClusterId to, std::string_view step, std::string json, PeerDone done,
              bool is_periodic = false);
bool is_silent(const Core& core, ClusterId member);
std::string member_name(const map::Map& map, ClusterId member);

// Whether most disks that keep copies of the state have one that is newer than this index. False
// while no disk reports.
void ask_state_copies(Core& core, uint64_t index, std::function<void(bool)> done);

// Rows and commands travel in their own encoding, as hexadecimal text.
std::optional<std::vector<std::byte>> unpacked_bytes(const Value& text);
template <class T>
std::string packed(const T& value) {
  return to_hex(map::encode_value(value));
}
template <class T>
std::optional<T> unpacked(const Value& text) {
  const auto bytes = unpacked_bytes(text);
  return bytes ? map::decode_value<T>(*bytes) : std::nullopt;
}
inline Error malformed_step() { return {Code::invalid, "a member has sent a malformed message"}; }

}  // namespace sp::api
