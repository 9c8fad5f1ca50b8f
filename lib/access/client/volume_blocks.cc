// Which objects and blocks a volume has: asked of the primaries as a read is.
#include "access/client/volume_impl.h"
#include "cluster/wire/block_messages.h"

namespace sp::client {

void VolumeImpl::look_up(uint32_t object, VolumeId since, ObjectBlocks& into, Done done) {
  ask(object, {.done = std::move(done), .since = since, .blocks = &into});
}
void VolumeImpl::list(uint32_t object, VolumeId since, ObjectList& into, Done done) {
  ask(object, {.done = std::move(done), .since = since, .objects = &into});
}

void VolumeImpl::ask(uint32_t object, Operation question) {
  const auto operation = std::make_shared<Operation>(std::move(question));
  operation->kind = Kind::look_up;
  operation->offset = uint64_t{object} * limits::object_bytes;
  operation->error = refusal(operation->kind, operation->offset, limits::block_bytes);
  if (operation->error) return end_later(operation);
  Piece piece;
  piece.operation = operation;
  piece.id = ++last_id_;
  piece.object = {options_.volume, object};
  piece.block_count = 1;
  piece.since = host_.clock.now();
  if (pieces_.empty()) oldest_since_ = piece.since;
  ++operation->pieces_open;
  enqueue(pieces_.emplace(piece.id, std::move(piece)).first->second);
  start_waiting();
}

wire::Message VolumeImpl::make_question(const Piece& piece, const Route& route) const {
  wire::AskBlocks body;
  body.set = route.set;
  body.epoch = route.epoch;
  body.object = piece.object;
  body.attachment = {client_, options_.generation};
  body.since = piece.operation->since;
  wire::Message message;
  message.type = piece.operation->blocks != nullptr ? wire::MessageType::ask_blocks
                                                    : wire::MessageType::ask_objects;
  message.body = encode(body);
  return message;
}

void VolumeImpl::take_answer(Piece& piece, const wire::Message& message) {
  const auto end = [&](const auto& reply) {
    if (reply.status == wire::DataStatus::ok) return finish(piece, std::nullopt);
    outcome(piece, reply.status, reply.current, reply.text);
  };
  if (ObjectBlocks* const blocks = piece.operation->blocks; blocks != nullptr) {
    const auto reply = wire::decode<wire::AskBlocksReply>(message.body);
    if (message.type == wire::MessageType::ask_blocks_reply && reply) {
      *blocks = {reply->content, reply->changed};
      return end(*reply);
    }
  } else if (auto reply = wire::decode<wire::AskObjectsReply>(message.body);
             message.type == wire::MessageType::ask_objects_reply && reply && reply->stride > 0) {
    *piece.operation->objects = {reply->stride, std::move(reply->objects), reply->next,
                                 reply->any_behind};
    return end(*reply);
  }
  rest(piece, false, "an answer without sense");
}

}  // namespace sp::client
