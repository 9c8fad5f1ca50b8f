// Notes between iSCSI services (wire/copy_note.h). Each beacon vouches for the senders on its node.
#include "cluster/map/target_rules.h"
#include "cluster/wire/copy_note.h"
#include "consensus/beacon/sessions.h"

namespace sp::beacon {

void Sessions::take_note(const Session& session, const wire::CopyNote& note) {
  if (!session.registration || service_of_client(note.sender) != session.identity.service) return;
  events_.pass_note(service_of_client(note.receiver).node, note);
}

void Sessions::deliver_note(NodeId from, const wire::CopyNote& note) {
  constexpr auto type = wire::MessageType::copy_note;
  if (map_ == nullptr || service_of_client(note.sender).node != from ||
      !map::target_is_up(*map_, map::Protocol::iscsi, note.sender))
    return;
  const LinkId id = link_of(service_of_client(note.receiver));
  if (id != 0) send(id, sessions_.at(id), {type, 0, encode(note), {}});
}

}  // namespace sp::beacon
