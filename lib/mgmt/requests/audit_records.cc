#include "mgmt/requests/audit_records.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "audit/query.h"
#include "audit/store.h"
#include "cluster/map/global_id.h"
#include "mgmt/planning/prefixes.h"
#include "mgmt/requests/audit.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

// The prefix of a call that runs elsewhere stays, so that it is not taken for a change here.
audit::Record record_of_caller(const Request& request, const Caller& caller,
                               std::string_view outcome, bool is_elsewhere = false) {
  std::string_view path = request.path;
  if (path.starts_with(path_prefix)) path.remove_prefix(path_prefix.size());
  if (!is_elsewhere) const Prefixes skipped(path);
  const size_t slash = path.find('/');
  audit::Record record;
  record.kind = "refusal";
  record.call = path.substr(0, slash);
  if (slash != path.npos) record.object = path.substr(slash + 1);
  record.outcome = outcome;
  record.token = caller.name;
  if (caller.token_id != 0) record.token_id = std::to_string(caller.token_id);
  record.tenant = caller.tenant;
  record.source = request.source.empty() ? "local" : request.source;
  record.relay = request.relay;
  return record;
}

void add_audited_volume(audit::Record& record, Context& context, const std::string& name) {
  if (name.empty() || record.volumes.size() >= audit::named_volumes_max) return;
  const map::Map& map = context.map();
  auto found = find_volume(map, context.volume_names(), name);
  if (!found.ok()) found = find_snapshot(map, context.volume_names(), name);
  if (found.ok())
    record.volumes.push_back({(*found)->name, map::global_id_text(map, (*found)->id)});
  else if (name.starts_with('~'))
    record.volumes.push_back({"", name.substr(1)});
  else
    record.volumes.push_back({name, ""});
}

// By the usual places. The records of the commands have the exact list.
void add_audited_volumes(audit::Record& record, Context& context) {
  const auto call_has = [&record](const char* word) {
    return record.call.find(word) != std::string::npos;
  };
  const Value& json = context.json();
  if ((call_has("Volume") || call_has("Snapshot")) && !call_has("Template")) {
    add_audited_volume(record, context, record.object);
    for (const char* member : {"name", "rename", "parent", "baseOn"})
      add_audited_volume(record, context, json[member].text_or_empty());
  }
  add_audited_volume(record, context, json["volume"].text_or_empty());
  for (const Value& element : (json.array() != nullptr ? json : json["reassign"]).elements())
    for (const char* member : {"volume", "snapshot"})
      add_audited_volume(record, context, element[member].text_or_empty());
}

audit::Record record_of_request(Context& context, const std::string& id, std::string_view outcome,
                                bool is_elsewhere) {
  audit::Record record =
      record_of_caller(context.request(), context.caller(), outcome, is_elsewhere);
  if (outcome != names::forbidden) record.kind = "request";
  record.time_ms = context.host().clock.wall_ms();
  record.request = id;
  record.index = context.map().index;
  record.arguments = arguments_without_secrets(context.request(), context.json());
  if (!is_elsewhere) add_audited_volumes(record, context);
  return record;
}

}  // namespace

void RequestTrail::begins(Context& context) {
  const auto& store = context.core().options.access.audit;
  if (!store || !id_.empty()) return;
  id_ = fmt::format("{:016x}", context.host().random.number());
  audit::Record record = record_of_request(context, id_, "begun", is_elsewhere_);
  volumes_ = record.volumes;
  store->append(audit::Chain::refusals, std::move(record));
}

void RequestTrail::goes_elsewhere(Context& context, bool is_change) {
  is_elsewhere_ = true;
  if (is_change) begins(context);
}

void RequestTrail::proposes(Context& context, map::Command& command) {
  if (!context.core().options.access.audit) return;
  begins(context);
  const audit::Record who = record_of_caller(context.request(), context.caller(), "");
  command.set_author(
      {context.self(), 0, id_, who.call, who.token, who.token_id, who.tenant, who.source});
}

void RequestTrail::ends(Context& context, std::string_view outcome) const {
  const auto& store = context.core().options.access.audit;
  if (!store) return;
  if (outcome == names::not_authorised && id_.empty())
    return record_stranger(*store, context.request(), context.caller(), outcome);
  audit::Record record = record_of_request(context, id_, outcome, is_elsewhere_);
  audit::add_volumes(record, std::exchange(record.volumes, volumes_));
  record.volumes.resize(std::min(record.volumes.size(), audit::named_volumes_max));
  store->append(outcome == "ok" ? audit::Chain::changes : audit::Chain::refusals,
                std::move(record));
}

void record_stranger(audit::Store& store, const Request& request, const Caller& caller,
                     std::string_view error) {
  // A token that has ended is worth more than a guess, so guesses must not push it out.
  store.tally(caller.name.empty() ? audit::Chain::outsiders : audit::Chain::refusals,
              record_of_caller(request, caller, error));
}

}  // namespace sp::mgmt
