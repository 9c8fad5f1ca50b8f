#include "mgmt/requests/snapshot_inventory.h"

#include "access/client/servers.h"
#include "cluster/map/striping.h"
#include "cluster/wire/block_messages.h"

namespace sp::mgmt {

Task<Result<wire::Message>> SnapshotInventory::send_question(wire::MessageType type,
                                                             uint32_t object, VolumeId since) {
  const map::Map& map = core_.map();
  const auto row = map.volumes.find(snapshot_);
  if (row == map.volumes.end() || (since != 0 && !map.volumes.contains(since)))
    return Error(Code::not_found, "a snapshot was deleted, or has moved, during the request");
  const auto set = map.sets.find(map::striping_of(map, row->second).set_of(object));
  if (set == map.sets.end() || set->second.acting.empty() ||
      !map.disk_serves(set->second.acting.front()))
    return Error(Code::transient, "no server leads the disk set");
  const map::Service& server = *map.server_of(set->second.acting.front());
  const wire::AskBlocks body{set->first, set->second.epoch, {snapshot_, object}, {}, since};
  return Task<Result<wire::Message>>::from_callback([&](auto done) {
    core_.options.servers->request(server, snapshot_, {type, 0, wire::encode(body), {}}, done);
  });
}

template <class Answer>
Task<Result<Answer>> SnapshotInventory::ask(wire::MessageType type, uint32_t object,
                                            VolumeId since) {
  io::Backoff pauses(limits::retry_backoff_min, limits::retry_backoff_max);
  SP_AWAIT_DONE(io::next_turn(core_.host.reactor));  // an Inventory never answers inside the call
  for (;;) {
    SP_AWAIT_VALUE(const Result<wire::Message> message, send_question(type, object, since));
    if (!message.ok()) {
      const Code code = message.error().code();
      if (code == Code::not_found || code == Code::refused) co_return message.error();
    } else if (std::optional<Answer> answer = wire::decode<Answer>(message->body)) {
      if (answer->status == wire::DataStatus::ok) co_return std::move(*answer);
      if (answer->status == wire::DataStatus::damaged) co_return Error(Code::damaged, answer->text);
      if (answer->status == wire::DataStatus::invalid)
        co_return Error(Code::refused, "the snapshots cannot be compared (" + answer->text +
                                           "): read all of the newer one");
    }
    SP_AWAIT_DONE(core_.delay(pauses.next()));
  }
}

void SnapshotInventory::look_up(uint32_t object, VolumeId since, client::ObjectBlocks& into,
                                Done done) {
  using Answer = wire::AskBlocksReply;
  questions_.add(ask<Answer>(wire::MessageType::snapshot_blocks, object, since),
                 [&into, done = std::move(done)](Result<Answer> answer) mutable {
                   if (!answer.ok()) return done.call_once(Status(std::move(answer).error()));
                   into = {answer->content, answer->changed};
                   done.call_once(Status());
                 });
}

void SnapshotInventory::list(uint32_t object, VolumeId since, client::ObjectList& into, Done done) {
  using Answer = wire::AskObjectsReply;
  questions_.add(
      ask<Answer>(wire::MessageType::snapshot_objects, object, since),
      [&into, done = std::move(done)](Result<Answer> answer) mutable {
        if (!answer.ok()) return done.call_once(Status(std::move(answer).error()));
        if (answer->stride == 0)
          return done.call_once(Status(Error(Code::failed, "a server's answer is malformed")));
        into = {answer->stride, std::move(answer->objects), answer->next, answer->any_behind};
        done.call_once(Status());
      });
}

}  // namespace sp::mgmt
