// VolumesReassign across members. The clients of a request are those of the member that was asked.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/reassign.h"
#include "mgmt/system/routing.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

// What is malformed is left to the call.
std::vector<ClientId> clients_in(const Value& item, const char* key) {
  if (item[key].array() == nullptr) return {};
  return Fields(item).ids(key, servers_client).value_or(std::vector<ClientId>());
}

std::vector<ClientId> attaching_in(const Value& item) {
  std::vector<ClientId> clients = clients_in(item, "rw");
  for (const ClientId client : clients_in(item, "ro")) clients.push_back(client);
  return clients;
}

void set_member_of(Value& item, const std::string& key, Value value) {
  std::erase_if(*item.object(), [&](const auto& member) { return member.first == key; });
  if (!value.is_null()) item.object()->emplace_back(key, std::move(value));
}

void set_clients(Value& item, const char* key, const std::set<ClientId>& clients) {
  Value::Array list;
  for (const ClientId client : clients) list.emplace_back(int64_t{client});
  if (!list.empty() || !clients_in(item, key).empty())
    set_member_of(item, key, Value(std::move(list)));
}

std::string why_no_guest(const map::Map& map, ClientId client) {
  if (map::number_of(map, {map.cluster.id, client}) == 0)
    return fmt::format("client {} does not exist: clients have the numbers of their nodes", client);
  const ServiceId service = map.service_of(client);
  if (service.instance != 1)
    return fmt::format(
        "only sp-block attaches volumes of other members, and client {} is "
        "another process",
        client);
  const auto key = map.node_keys.find(service.node);
  if (key == map.node_keys.end() || key->second.key.empty())
    return fmt::format(
        "client {} needs a node key for volumes of other members; see "
        "'sp-node keys'",
        client);
  return "";
}

// The numbers here. A client that is no guest has nothing to detach.
std::set<ClientId> numbers_here(const map::Map& map, ClusterId asker, const Value& item,
                                const char* key) {
  std::set<ClientId> numbers;
  for (const ClientId client : clients_in(item, key)) {
    const ClientId number = asker == map.cluster.id ? client : map::number_of(map, {asker, client});
    if (number != 0) numbers.insert(number);
  }
  return numbers;
}

Status translate_item(Context& context, ClusterId asker, Value& item, map::ReassignBeside& ended) {
  const map::Map& map = context.map();
  std::set<ClientId> writers = numbers_here(map, asker, item, "rw");
  const std::set<ClientId> detached = numbers_here(map, asker, item, "detach");
  const std::set<ClientId> readers = numbers_here(map, asker, item, "ro");
  const std::string others = item["onRemoteAttached"].text_or_empty();
  const bool is_shared = item["shared"].boolean_or_false();
  const bool attaches = !writers.empty() || !readers.empty();
  const bool detaches_all = item["detach"].text() != nullptr;
  const std::string name = item[item["snapshot"].is_null() ? "volume" : "snapshot"].text_or_empty();
  const map::Volume* const volume = find_any_row(map, context.volume_names(), name);
  const VolumeId id = volume != nullptr && context.sees(volume->id) ? volume->id : 0;
  map::Reassignment foreign{.volume = id};
  for (auto at = map.attachments.lower_bound({id, 0});
       attaches && at != map.attachments.end() && at->first.first == id; ++at) {
    const map::Attachment& row = at->second;
    if (is_shared && row.rights == map::Rights::read_write && !row.leaves())
      writers.insert(row.client);
    if (map::system_client(map, row.client).home == asker || row.device == map::mover_device)
      continue;
    if (others == "fail")
      return Error(Code::refused, fmt::format("'{}' is attached in another member", name));
    if (others == "detach" || others == "detachForce") foreign.detach.push_back(row.client);
  }
  if (!foreign.detach.empty()) ended.volumes.push_back(foreign);
  if (!foreign.detach.empty() && others == "detachForce") ended.forced.insert(id);
  set_member_of(item, "shared", {});
  set_clients(item, "rw", writers);
  set_clients(item, "ro", readers);
  if (!detaches_all) set_clients(item, "detach", detached);
  return {};
}

Task<Status> add_missing_guests(Context& context, ClusterId asker) {
  const map::Map& map = context.map();
  map::AddGuests missing;
  for (const Value& item : reassign_items(context.json()).elements()) {
    for (const ClientId client : attaching_in(item)) {
      if (asker != map.cluster.id && map::number_of(map, {asker, client}) == 0)
        missing.clients.push_back({asker, client});
    }
  }
  if (missing.clients.empty()) co_return {};
  SP_CO_CHECK(check_keys_of_nodes(map));
  if (context.is_dry_run()) {
    SP_CO_CHECK(context.rehearse(missing));
    co_return {};
  }
  // Not through the Context: a guest without attachments is no change that the caller has made.
  SP_AWAIT_VALUE(const Result<uint64_t> index, context.core().propose(missing));
  if (index.ok()) co_return {};
  const bool is_unknown = index.error().code() == Code::timed_out;
  co_return is_unknown ? Error(Code::transient, index.error().message()) : index.error();
}

}  // namespace

const Value& reassign_items(const Value& json) {
  return json.array() != nullptr ? json : json["reassign"];
}

std::string with_reassign_items(const Value& json, const Value::Array& items) {
  if (json.array() != nullptr) return to_json(Value(items));
  Value changed = json;
  set_member_of(changed, "reassign", Value(items));
  return to_json(changed);
}

Status check_own_clients(Context& context) {
  const map::Map& map = context.map();
  for (const Value& item : reassign_items(context.json()).elements()) {
    std::vector<ClientId> clients = attaching_in(item);
    for (const ClientId client : clients) {
      const std::string why = why_no_guest(map, client);
      if (why.empty()) continue;
      const bool is_unknown = map::number_of(map, {map.cluster.id, client}) == 0;
      if (is_unknown && !context.careful()) return no_such_client();
      return Error(Code::invalid, why).because(is_unknown ? Reason::unknown_client : Reason::none);
    }
    for (const ClientId client : clients_in(item, "detach")) clients.push_back(client);
    for (const ClientId client : clients) {
      if (may_attach_at(map, context.caller(), client)) continue;
      return error_named(names::forbidden, fmt::format("token '{}' may not use client {}",
                                                       context.caller().name, client));
    }
  }
  return {};
}

Task<Status> translate_clients(Context& context, const Call* call, ClusterId asker) {
  Value::Array items = reassign_items(context.json()).elements();
  if (items.empty()) co_return {};
  SP_AWAIT_CHECK(add_missing_guests(context, asker));
  // Apart from the request, whose own clients must not be fenced with these.
  map::ReassignBeside ended;
  for (Value& item : items)
    if (item.object() != nullptr) SP_CO_CHECK(translate_item(context, asker, item, ended));
  SP_CO_TRY(Value json, parse_json(with_reassign_items(context.json(), items)));
  context.set_json(std::move(json));
  if (ended.volumes.empty()) co_return {};
  // A request that will be refused must not take a volume from its host first.
  SP_CO_CHECK(check_reassign_call(context, *call));
  SP_AWAIT_RETURN(reassign(context, ended));
}

}  // namespace sp::mgmt
