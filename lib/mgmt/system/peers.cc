#include "mgmt/system/peers.h"

#include <fmt/format.h>

#include "api/errors.h"
#include "api/fields.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/passing.h"

namespace sp::api {

namespace {

Result<Value> value_of_answer(const map::SystemMember& member, const MemberAnswer& answer) {
  if (answer.outcome != MemberAnswer::Outcome::answered)
    return Error(Code::unreachable, unreachable_text(member, answer.text));
  auto body = parse_json(answer.text, limits::api_answer_bytes_max);
  if (!body.ok()) return malformed_step();
  if (answer.status == 200) return body->take("data");
  const Value& error = (*body)["error"];
  const std::string name = error["name"].text_or_empty();
  const ErrorKind* const kind = error_kind(name);
  // Only a step may say that something does not exist.
  const bool is_known = kind != nullptr && name != names::no_such_call && name != names::not_member;
  return Error(is_known ? kind->code : Code::failed,
               fmt::format("in cluster '{}': {}", member.name, error["descr"].text_or_empty()));
}

void post_result(Core& core, PeerDone done, Result<Value> result) {
  const auto both =
      std::make_shared<std::pair<PeerDone, Result<Value>>>(std::move(done), std::move(result));
  core.host.reactor.post([kept = core.shared_from_this(), both] {
    if (!kept->closed) both->first(std::move(both->second));
  });
}

void ask_self(Core& core, std::string_view name, const std::string& json, PeerDone done) {
  auto parsed = parse_json(json, limits::api_answer_bytes_max);
  SP_ASSERT(parsed.ok());
  if (!core.active())
    return post_result(core, std::move(done),
                       Error(Code::transient, "this management service is not the active one"));
  run_step(name, {core.shared_from_this(), core.member.map().cluster.id, std::move(parsed).value(),
                  [&core, done = std::move(done)](const Result<std::string>& text) {
                    post_result(core, done,
                                text.ok() ? parse_json(*text, limits::api_answer_bytes_max)
                                          : Result<Value>(text.error()));
                  }});
}

}  // namespace

void PeerStep::propose(const map::Command& command, std::function<void(uint64_t)> then) const {
  const auto both =
      std::make_shared<std::pair<decltype(then), decltype(done)>>(std::move(then), done);
  core->member.command(command, [kept = core, both](const Result<uint64_t>& index) {
    if (kept->closed) return;
    index.ok() ? both->first(*index) : both->second(index.error());
  });
}

void run_step(std::string_view name, const PeerStep& step) {
  static constexpr std::pair<std::string_view, void (*)(const PeerStep&)> steps[] = {
      {"guests", answer_guests},       {"forwards", answer_forwards},
      {"check", answer_check},         {"move", answer_move},
      {"departure", answer_departure}, {"share", answer_share},
      {"entries", answer_entries},     {"has", answer_has},
      {"exports", answer_exports},     {"marks", answer_marks},
      {"moved", answer_moved},         {"ties", answer_ties},
      {"tenant", answer_tenant},       {"host", answer_host}};
  for (const auto& [known, answer] : steps) {
    if (known == name) return answer(step);
  }
  step.done(Error(Code::refused, "this member does not know that step; upgrade it"));
}

void ask_peer(Core& core, ClusterId to, std::string_view step, std::string json, PeerDone done,
              bool is_periodic) {
  const map::Map& map = core.member.map();
  if (to == map.cluster.id) return ask_self(core, step, json, std::move(done));
  const auto found = map.system_members.find(to);
  if (!core.options.access.links || found == map.system_members.end() || !found->second.stays())
    return post_result(
        core, std::move(done),
        Error(Code::unreachable, fmt::format("cluster '{}' is no member", member_name(map, to))));
  const map::SystemMember& member = found->second;
  Courier& courier = core.system->courier();
  if (courier.is_unreachable(member))
    return post_result(
        core, std::move(done),
        Error(Code::unreachable, unreachable_text(member, courier.trouble_of(member))));
  courier.send(member,
               core.system->request_for(member, "POST", fmt::format("{}/{}", step_call, step),
                                        std::move(json)),
               is_periodic ? Courier::Kind::periodic : Courier::Kind::single,
               [member, done = std::move(done)](const MemberAnswer& answer) {
                 done(value_of_answer(member, answer));
               });
}

bool is_silent(const Core& core, ClusterId member) {
  const map::MemberList& list = core.member.map().system_members;
  const auto found = list.find(member);
  return found != list.end() && core.system->courier().is_unreachable(found->second);
}

std::string member_name(const map::Map& map, ClusterId member) {
  const auto found = map.system_members.find(member);
  return found != map.system_members.end() ? found->second.name : "~" + location_id(member);
}

void ask_state_copies(Core& core, uint64_t index, std::function<void(bool)> done) {
  core.member.reports([kept = core.shared_from_this(), index, done = std::move(done)](
                          const Result<std::vector<member::ServiceReport>>& reports) {
    if (kept->closed) return;
    if (!reports.ok()) return done(false);
    size_t reporting = 0, newer = 0, older = 0;
    for (const member::ServiceReport& service : *reports) {
      for (const wire::DiskNews& disk : service.report.news.disks) {
        if (!kept->member.map().disk_serves(disk.disk)) continue;
        ++reporting;
        if (disk.state_index != 0) ++(disk.state_index > index ? newer : older);
      }
    }
    done(reporting > 0 && newer >= older);
  });
}

std::optional<std::vector<std::byte>> unpacked_bytes(const Value& text) {
  if (text.text() == nullptr) return std::nullopt;
  std::vector<std::byte> bytes(text.text()->size() / 2);
  if (!from_hex(*text.text(), bytes)) return std::nullopt;
  return bytes;
}

}  // namespace sp::api
