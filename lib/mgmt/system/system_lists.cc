// Lists of all members. Drivers take a missing row for a deleted volume. So a list fails if a
// member is silent, and is made again if a volume has changed its owner meanwhile.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/routing.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto list_within = std::chrono::seconds(5);
constexpr auto list_again_after = std::chrono::milliseconds(100);

void set_in_row(Value::Object& row, const std::string& key, Value value) {
  const auto known = std::ranges::find(row, key, &Value::Object::value_type::first);
  if (known == row.end())
    row.emplace_back(key, std::move(value));
  else
    known->second = std::move(value);
}

// An attachment is listed with the member and the number of its client.
void name_member_in(Value& row, const map::Map& map, ClusterId member) {
  if (row.object() == nullptr) return;
  const Value home = row["guestOf"], number = row["guestClient"];
  Value::Object& members = *row.object();
  set_in_row(members, "clusterId", home.is_null() ? Value(location_id(member)) : home);
  if (!number.is_null()) set_in_row(members, "client", number);
  const map::SystemMember* const of_client =
      find_member(map.system_members, "~" + home.text_or_empty());
  set_in_row(members, "clusterName",
             Value(of_client != nullptr ? of_client->name : member_name(map, member)));
  if (!row["client"].is_null())
    set_in_row(members, "ownClient",
               Value(row["clusterId"].text_or_empty() == location_id(map.cluster.id)));
  set_in_row(members, "member", Value(member_name(map, member)));
}

// A driver that has sent no prefix takes each number for that of one of its own clients. It would
// leave out an attach, because the client with the same number in another member has the volume.
void hide_foreign_client(Value& row) {
  if (!row["ownClient"].is_null() && !row["ownClient"].boolean_or_false())
    set_in_row(*row.object(), "client", Value(int64_t{servers_client}));
}

using ListBodies = std::map<ClusterId, Value>;

// A member that does not know the tenant has nothing of it. One that refuses host tokens, or is
// down, must not keep a host from the volumes in its own member.
bool may_leave_out(const Context& context, ClusterId member, const Response& failure) {
  if (SP_PLANTED_BUG(list_omits_silent_member)) return true;
  return context.caller().is_confined() && member != context.map().cluster.id &&
         (error_name_in(failure) == names::forbidden ||
          !needs_other_members(context.map(), context.caller()));
}

// Whether no volume has changed its owner since these lists, and none is between two members.
Task<bool> are_lists_complete(Core& core, ListBodies& bodies) {
  std::map<ClusterId, Task<Result<HasStep::Answer>>> asked;
  for (const auto& [id, body] : bodies) asked[id] = ask_has(core, id, {.with_transit = true});
  for (auto& [id, task] : asked) co_await task;
  std::set<map::MoveId> handed_over, expected;
  for (auto& [id, task] : asked) {
    const auto& answer = task.value();
    const Result<uint64_t> listed_at = decode<uint64_t>(bodies.at(id)["generation"]);
    if (!answer.ok() || !listed_at.ok() || !answer->transit_index ||
        *answer->transit_index > *listed_at)
      co_return false;
    handed_over.insert(answer->handed_over.value.begin(), answer->handed_over.value.end());
    expected.insert(answer->expected.value.begin(), answer->expected.value.end());
  }
  co_return std::ranges::none_of(handed_over,
                                 [&](map::MoveId id) { return expected.contains(id); });
}

// A list is an array of rows, or an object of rows by name. A name may be in several members.
// VolumesAndSnapshotsList has its array in "volumes".
Response merged_list(const Context& context, const std::string& path, ListBodies& bodies) {
  const bool is_nested = bodies.begin()->second["data"]["volumes"].array() != nullptr;
  const bool is_array = is_nested || bodies.begin()->second["data"].array() != nullptr;
  const bool has_prefix = context.request().path != fmt::format("{}{}", path_prefix, path);
  Json json;
  json.begin_object().put_number("generation", context.map().index).key("data");
  if (is_nested) json.begin_object().key("volumes");
  is_array ? json.begin_array() : json.begin_object();
  std::set<std::string> names;
  const auto put_part = [&](ClusterId id, Value data) {
    if (is_nested) data = data.take("volumes");
    if (is_array && data.array() != nullptr) {
      for (Value& row : *data.array()) {
        name_member_in(row, context.map(), id);
        if (!has_prefix) hide_foreign_client(row);
        json.raw(to_json(row));
      }
    } else if (!is_array && data.object() != nullptr) {
      for (auto& [name, row] : *data.object()) {
        name_member_in(row, context.map(), id);
        const bool is_first = names.insert(name).second;
        json.key(is_first ? name : name + "@" + location_id(id)).raw(to_json(row));
      }
    }
  };
  const ClusterId self = context.map().cluster.id;
  if (const auto own = bodies.find(self); own != bodies.end())
    put_part(self, own->second.take("data"));
  for (auto& [id, body] : bodies) put_part(id, body.take("data"));
  is_array ? json.end_array() : json.end_object();
  if (is_nested) json.end_object();
  return {200, json.end_object().take()};
}

}  // namespace

Reply gather_list(Context& context, std::string path) {
  Core& core = context.core();
  SP_CO_TRY(const auto place, wait_for_members(context));
  const io::Instant deadline = core.now() + list_within;
  while (true) {
    std::map<ClusterId, Task<Response>> parts;
    for (const ClusterId id : map::directory_members(core.map()))
      parts[id] = ask_owner(context, id, path, context.request().json);
    for (auto& [id, part] : parts) co_await part;
    ListBodies bodies;
    for (auto& [id, part] : parts) {
      Response response = part.take();
      if (response.status != 200 && may_leave_out(context, id, response)) continue;
      if (response.status != 200) co_return response;
      SP_CO_TRY(bodies[id], parse_json(response.body, limits::api_answer_bytes_max));
    }
    if (bodies.empty()) co_return Error(Code::transient, "the members have changed");
    SP_AWAIT_VALUE(const bool is_complete, are_lists_complete(core, bodies));
    if (is_complete) co_return merged_list(context, path, bodies);
    if (core.now() >= deadline)
      co_return Error(Code::transient, "volumes are changing their members just now");
    SP_AWAIT_DONE(core.delay(list_again_after));
  }
}

}  // namespace sp::mgmt
