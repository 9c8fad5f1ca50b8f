// Notes between target services, which the beacons pass on.
#include "cluster/member/beacon_member.h"
#include "cluster/wire/copy_note.h"

namespace sp::member {

void BeaconMember::send(const wire::CopyNote& note) {
  if (connected()) connection_->send({wire::MessageType::copy_note, 0, encode(note), {}});
}

void BeaconMember::on_copy_note(const wire::Message& message) {
  const auto note = wire::decode<wire::CopyNote>(message.body);
  if (!note) return drop_connection("malformed message");
  if (const auto anchor = anchor_; anchor->events.copy_note) anchor->events.copy_note(*note);
}

}  // namespace sp::member
