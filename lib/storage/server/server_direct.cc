// What a server checks of a direct write before one of its copies takes it (serve/grants.h).
#include "platform/base/planted.h"
#include "storage/serve/records.h"
#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

bool fits_early(serve::Context& context, const LocalDisk& disk, const wire::WriteRequest& write,
                VolumeId layer) {
  const auto fits = [&](serve::Use use) {
    return context.room_on(disk.id, use, write.block_count) == serve::Space::Answer::enough;
  };
  if (fits(serve::Use::growth)) return true;
  store::BlockSet present;
  disk.store->add_present({layer, write.object.index}, write.first_block, write.block_count,
                          present);
  return present.count() == write.block_count && fits(serve::Use::overwrite);
}

}  // namespace

// Early content takes no turn in Admission: the client also needs the answer of the primary, where
// the write waits for its turn. A refusal is no error. The primary then sends the content itself.
void ServerImpl::take_early(const Links::Peer& from, const wire::DirectWrite& request,
                            const wire::Message& message) {
  const uint64_t link = from.link;
  const auto reply = [this, link, number = message.request](wire::DataStatus status) {
    context_.links.send(link, {.type = wire::MessageType::write_reply,
                               .request = number,
                               .body = encode(wire::WriteReply{status})});
  };
  const wire::WriteRequest& write = request.write;
  LocalDisk* const disk = context_.disk(request.copy);
  const serve::VolumeFacts& volume = context_.volume(write.object.volume);
  if (disk == nullptr || !volume.exists || volume.striping.set_of(write.object.index) != write.set)
    return reply(wire::DataStatus::not_ready);
  // A fence is confirmed without a primary that has lost its lease, so the grant may still be open.
  // It is not confirmed without a server that has a lease.
  const auto* const holder = volume.attachment(write.attachment.client);
  const bool is_holder = holder != nullptr && holder->generation == write.attachment.generation;
  if ((!is_holder || !context_.serves(request.copy)) && !SP_PLANTED_BUG(early_content_of_fenced))
    return reply(wire::DataStatus::not_ready);
  const uint64_t start_id = context_.facts.start_of(context_.map(), write.attachment.client);
  if (start_id != 0 && start_id != from.identity.start_id)
    return reply(wire::DataStatus::not_ready);
  const Bytes data = message.data ? message.data.bytes() : Bytes();
  if (!serve::check_content(false, write.first_block, write.block_count, write.crcs, data)
           .empty()) {
    context_.links.note_garbled(link);
    return reply(wire::DataStatus::garbled);
  }
  if (!fits_early(context_, *disk, write, volume.stand.layer))
    return reply(wire::DataStatus::no_space);
  disk->replica(host_, write.set).take_early(request, message.data, reply);
}

void ServerImpl::open_grant(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::OpenGrant>(message.body);
  if (!body || from.identity.service.kind != ServiceKind::server)
    return context_.links.close(from.link);
  if (LocalDisk* const disk = context_.disk(body->disk))
    disk->replica(host_, body->set).open_grant(*body);
}

}  // namespace sp::server
