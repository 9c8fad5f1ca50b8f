#include "storage/serve/client_request.h"

#include "cluster/wire/block_messages.h"

namespace sp::serve {

namespace {

template <class Reply>
wire::Message message_of(const ClientRequest& request, wire::DataStatus status, std::string text,
                         const map::DiskSet* current) {
  Reply body;
  body.status = status;
  body.text = std::move(text);
  if (current != nullptr) body.current = *current;
  wire::Message message;
  message.type = reply_type(request);
  message.request = request.request;
  message.body = encode(body);
  return message;
}

}  // namespace

wire::MessageType reply_type(const ClientRequest& request) {
  using Type = wire::MessageType;
  if (request.kind == ClientRequest::Kind::ask_blocks)
    return request.is_of_mgmt ? Type::snapshot_blocks_reply : Type::ask_blocks_reply;
  if (request.kind == ClientRequest::Kind::ask_objects)
    return request.is_of_mgmt ? Type::snapshot_objects_reply : Type::ask_objects_reply;
  return Type::read_reply;
}

wire::Message refusal(const ClientRequest& request, wire::DataStatus status, std::string text,
                      const map::DiskSet* current) {
  if (request.kind == ClientRequest::Kind::ask_blocks)
    return message_of<wire::AskBlocksReply>(request, status, std::move(text), current);
  if (request.kind == ClientRequest::Kind::ask_objects)
    return message_of<wire::AskObjectsReply>(request, status, std::move(text), current);
  return message_of<wire::ReadReply>(request, status, std::move(text), current);
}

wire::OpenRequest* add_request(wire::RequestNews& news, const ClientRequest& request,
                               io::Instant now) {
  wire::OpenRequest* const row = news.add((now - request.since).count());
  if (row == nullptr) return row;
  const auto fill = [row](const auto& body, wire::RequestKind kind) {
    row->kind = kind;
    row->client = body.attachment.client;
    row->volume = body.object.volume;
    set_range(*row, body.object, body.first_block, body.block_count);
  };
  if (request.is_write())
    fill(request.write,
         request.write.discard ? wire::RequestKind::discard : wire::RequestKind::write);
  else
    fill(request.read, request.kind == ClientRequest::Kind::read ? wire::RequestKind::read
                                                                 : wire::RequestKind::look_up);
  return row;
}

void set_range(wire::OpenRequest& row, ObjectId object, uint16_t first_block,
               uint16_t block_count) {
  row.offset =
      uint64_t{object.index} * limits::object_bytes + uint64_t{first_block} * limits::block_bytes;
  row.size = uint64_t{block_count} * limits::block_bytes;
}

}  // namespace sp::serve
