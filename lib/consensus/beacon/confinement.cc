#include "consensus/beacon/confinement.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/node_roles.h"
#include "platform/base/client_id.h"

namespace sp::beacon {

namespace {

// Commands go into the log of every beacon, and the leader passes reports on in its own messages.
constexpr size_t confined_command_bytes_max = size_t{8} << 10;
constexpr size_t confined_device_bytes_max = 1024;
constexpr size_t confined_reports_bytes_max = size_t{900} << 10;

// The node whose own affair the command is, or 0.
NodeId subject_of(const map::Map& map, const map::Command& command) {
  const auto node_of_client = [&map](ClientId client) { return map.service_of(client).node; };
  if (const auto* const up = command.get_if<map::ServiceUp>())
    return up->service.id.kind == ServiceKind::client && up->disks.empty() ? up->service.id.node
                                                                           : 0;
  if (const auto* const down = command.get_if<map::ServiceDown>()) return down->service.node;
  if (const auto* const enrol = command.get_if<map::EnrolKey>()) return enrol->node;
  if (const auto* const finish = command.get_if<map::FinishRotation>()) return finish->node;
  if (const auto* const wiped = command.get_if<map::NoteWiped>()) return wiped->node;
  if (const auto* const loss = command.get_if<map::NoteAuditLoss>()) return loss->row.service.node;
  if (const auto* const ready = command.get_if<map::AttachmentReady>())
    return node_of_client(ready->client);
  if (const auto* const gone = command.get_if<map::AttachmentGone>())
    return node_of_client(gone->client);
  if (const auto* const kept = command.get_if<map::AttachmentKept>())
    return node_of_client(kept->client);
  return 0;
}

// The path stays in the state, and commands print it.
bool has_plain_device(const map::Command& command) {
  const auto* const ready = command.get_if<map::AttachmentReady>();
  return ready == nullptr || (ready->device.size() <= confined_device_bytes_max &&
                              std::ranges::none_of(ready->device, [](unsigned char c) {
                                return c < ' ' || c == '\x7f';
                              }));
}

bool only_detaches_from(const map::Map& map, NodeId node, const map::Reassign& reassign) {
  const auto node_of_client = [&map](ClientId client) { return map.service_of(client).node; };
  return std::ranges::all_of(reassign.volumes, [&](const map::Reassignment& change) {
    return !change.detach_all && change.read_write.empty() && change.read_only.empty() &&
           std::ranges::count(change.detach, node, node_of_client) == std::ssize(change.detach);
  });
}

}  // namespace

Status check_origin(const map::Map& map, NodeId origin, const map::Command& command) {
  const uint32_t roles = map::roles_of(map, origin);
  if (const auto* const up = command.get_if<map::ServiceUp>()) {
    if (const uint32_t missing = map::role_for(up->service) & ~roles; missing != 0)
      return Error(Code::not_authorised,
                   fmt::format("node {} lacks the role {}; see 'sp-node roles'", origin,
                               map::role_names(missing).front()));
  }
  if (!map::is_confined(roles) || (subject_of(map, command) == origin && has_plain_device(command)))
    return {};
  const auto* const reassign = command.get_if<map::Reassign>();
  if (reassign == nullptr)
    return Error(Code::not_authorised,
                 fmt::format("node {} is confined, and may not propose {}; see "
                             "'sp-node roles'",
                             origin, map::name(command)));
  if (only_detaches_from(map, origin, *reassign)) return {};
  return Error(
      Code::not_authorised,
      fmt::format("node {} is confined, so only the management service attaches volumes to "
                  "it. Attach the volume as a device, or run this command on a storage node",
                  origin));
}

bool host_may_propose(const map::Map& map, NodeId host, const map::Command& command) {
  const auto row = map.client_hosts.find(host);
  const bool is_guest = row != map.client_hosts.end() && row->second.home != 0;
  return command.author() == nullptr && subject_of(map, command) == host &&
         has_plain_device(command) &&
         (command.is<map::AttachmentReady, map::AttachmentGone, map::AttachmentKept>() ||
          (command.is<map::EnrolKey, map::FinishRotation>() && !is_guest));
}

bool confined_may_send(const wire::Message& message) {
  using wire::MessageType;
  if (message.type == MessageType::node_lease_request)
    return message.body.size() <= confined_reports_bytes_max;
  return message.body.size() <= confined_command_bytes_max &&
         (message.type == MessageType::raft || message.type == MessageType::forward_command ||
          message.type == MessageType::node_reports_query);
}

bool confined_may_send(const raft::Message& message, raft::Term own_term,
                       raft::Index own_last_index) {
  using Type = raft::MessageType;
  const bool is_answer = message.type == Type::append_answer ||
                         message.type == Type::heartbeat_answer ||
                         message.type == Type::snapshot_answer || message.type == Type::wrong_log;
  // A higher term would depose the leader.
  return is_answer && message.term <= own_term && message.index <= own_last_index;
}

}  // namespace sp::beacon
