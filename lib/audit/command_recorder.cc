#include "audit/command_recorder.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/errors.h"
#include "cluster/map/command_text.h"
#include "cluster/map/global_id.h"
#include "cluster/map/node_roles.h"
#include "cluster/wire/handshake.h"

namespace sp::audit {

namespace {

void name_volume(Record& record, const map::Map& map, VolumeId id) {
  const auto row = map.volumes.find(id);
  const NamedVolume named{row == map.volumes.end() ? "" : row->second.name,
                          map::global_id_text(map, id)};
  const bool is_known = std::ranges::any_of(record.volumes, [&named](const NamedVolume& other) {
    return other.id == named.id && (named.name.empty() || other.name == named.name);
  });
  if (!is_known) record.volumes.push_back(named);
}

Record record_of_command(const map::Map& map, const map::Command& command) {
  map::CommandText text = map::describe(command);
  Record record;
  record.call = record.command = map::name(command);
  record.arguments = std::move(text.arguments);
  for (const VolumeId volume : text.volumes) name_volume(record, map, volume);
  return record;
}

// Only the origin is proven. A node cannot speak for another one, or for a role that it lacks.
const map::Author* credible_author(const map::Map& map, const map::Command& command,
                                   NodeId origin) {
  const map::Author* const author = command.author();
  if (author == nullptr || !author->service) return nullptr;
  // A host speaks through the beacon of any node that is not confined.
  if (map::is_host(author->service->node) && author->service->kind == ServiceKind::client)
    return map::is_confined(map::roles_of(map, origin)) ? nullptr : author;
  if (author->service->node != origin) return nullptr;
  const uint32_t role = map::role_for(author->service->kind);
  return (map::roles_of(map, origin) & role) == role ? author : nullptr;
}

void name_author(Record& record, const map::Author& author) {
  record.service = wire::service_text(*author.service);
  if (author.service->kind != ServiceKind::mgmt || author.request.empty()) return;
  record.request = author.request;
  record.call = author.call;
  record.token = author.token;
  record.token_id = author.token_id;
  record.tenant = author.tenant;
  record.source = author.source;
}

}  // namespace

CommandRecorder::CommandRecorder(io::Host& host, std::shared_ptr<Store> store, NodeId self,
                                 bool always)
    : host_(host),
      store_(std::move(store)),
      self_(self),
      always_(always),
      monitor_(host, *store_, {ServiceKind::beacon, self, 1}) {}

bool CommandRecorder::is_recording(const map::Map& map) const {
  const auto node = map.nodes.find(self_);
  return always_ || (node != map.nodes.end() && node->second.voting);
}

void CommandRecorder::applying(const map::Map& map, const map::Command& command) {
  if (is_recording(map) && map::is_audited(command)) begun_ = record_of_command(map, command);
}

void CommandRecorder::applied(const map::Map& map, const map::Command& command, NodeId origin,
                              const Status& status, const std::vector<map::Change>& changes) {
  if (!begun_) return;
  Record record = *std::exchange(begun_, std::nullopt);
  const map::Author* const author = credible_author(map, command, origin);
  const bool is_confined = map::is_confined(map::roles_of(map, origin));
  const bool is_of_client =
      is_confined || (author != nullptr && author->service->kind == ServiceKind::client);
  const Chain chain = !status.ok()   ? Chain::refusals
                      : is_of_client ? Chain::outsiders
                                     : Chain::changes;
  // A start applies the Raft log again. What a release without an audit log has put there has no
  // time, and must not look as if it had just happened.
  if (map.index <= replayed_through_ &&
      (command.author() == nullptr || map.index <= store_->last_index(chain)))
    return;
  record.kind = "command";
  // A confined node must not be able to date its commands back.
  record.time_ms = author != nullptr && !is_confined ? author->time_ms : host_.clock.wall_ms();
  record.outcome = status.ok() ? "ok" : api::error_kind(status.error().code()).name;
  record.index = map.index;
  if (!map.eras.empty()) record.era = fmt::format("{:016x}", map.eras.rbegin()->second.id);
  record.service = fmt::format("node {}", origin);
  if (author != nullptr) name_author(record, *author);
  for (const map::Change& change : changes)
    if (change.table == map::Table::volume && record.volumes.size() < named_volumes_max)
      name_volume(record, map, load<VolumeId>(change.key));
  make_printable(record);
  if (origin == self_ && record.request.empty())  // sp-mgmt logs its requests itself
    host_.log.info("command", {{"by", record.service},
                               {"command", record.command},
                               {"outcome", record.outcome},
                               {"arguments", record.arguments}});
  store_->append(chain, std::move(record));
}

void CommandRecorder::skipped_to(const map::Map& map) {
  replayed_through_ = 0;
  if (!is_recording(map)) return;
  Record record;
  record.time_ms = host_.clock.wall_ms();
  record.kind = "gap";
  record.index = map.index;
  store_->append(Chain::changes, std::move(record));
}

void CommandRecorder::refused(const map::Map& map, const map::Command& command, ServiceId service) {
  Record record = record_of_command(map, command);
  record.kind = "refusal";
  record.outcome = api::names::not_authorised;
  record.service = wire::service_text(service);
  store_->tally(Chain::refusals, std::move(record));
}

}  // namespace sp::audit
