// Requests of clients at a primary: what is refused at once, what waits, and for how long.
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/primary.h"

namespace sp::serve {

using wire::DataStatus;

void Primary::admit(ClientRequest request) {
  if (!request.early.is_zero()) return admit_direct(std::move(request));
  serve(std::move(request));
}

void Primary::serve(ClientRequest request) {
  if (phase_ == Phase::stopped)
    return reply(request, DataStatus::stale_epoch, "the set has moved to another epoch");
  if (refuse_bad(request)) return;
  if (phase_ != Phase::active || superseded_) return park(std::move(request));
  if (!grants_.empty()) end_grant_of_others(request);
  if (!request.is_write() && waits_for_direct(request)) return park(std::move(request));
  switch (request.kind) {
    case ClientRequest::Kind::read: return admit_read(std::move(request));
    case ClientRequest::Kind::write: return admit_write(std::move(request));
    case ClientRequest::Kind::ask_blocks: return admit_blocks(std::move(request));
    case ClientRequest::Kind::ask_objects: return admit_objects(std::move(request));
  }
}

// Answers what can never be served: true.
bool Primary::refuse_bad(ClientRequest& request) {
  const auto refuse = [&](DataStatus status, const char* text) {
    reply(request, status, text);
    return true;
  };
  const ObjectId object = request.is_write() ? request.write.object : request.read.object;
  const uint32_t first = request.is_write() ? request.write.first_block : request.read.first_block;
  const uint32_t count = request.is_write() ? request.write.block_count : request.read.block_count;
  const wire::AttachmentId& id =
      request.is_write() ? request.write.attachment : request.read.attachment;
  const VolumeFacts& volume = context_.volume(object.volume);
  const VolumeFacts::Attachment* const row = volume.attachment(id.client);
  const bool attached = row != nullptr && row->generation == id.generation;
  if (!attached && !SP_PLANTED_BUG(serve_takes_fenced_writes)) {
    if (id.generation > context_.map().cluster.generation_last)
      return refuse(DataStatus::not_ready, "the attachment is newer than this server's map");
    if (context_.map().forwards.contains({object.volume, id.client}))
      return refuse(DataStatus::not_ready, "the volume has moved to another member");
    return refuse(DataStatus::fenced, "the volume is not attached with this generation any more");
  }
  // A copy of the client's host has its number and its attachments; a process that was replaced has
  // them still. Or our map is behind, and a retry finds it right.
  const uint64_t start_id = context_.facts.start_of(context_.map(), id.client);
  if (start_id != 0 && start_id != request.client_start &&
      !SP_PLANTED_BUG(serve_takes_any_process)) {
    SP_PROBE(serve_request_of_other_process);
    return refuse(DataStatus::not_ready,
                  "another process is this client, as far as this server knows");
  }
  if (request.is_write() && row != nullptr && !row->may_write)
    return refuse(DataStatus::invalid, "the volume is attached read-only");
  if (!volume.exists) return refuse(DataStatus::fenced, "the volume does not exist");
  const uint64_t end =
      uint64_t{object.index} * limits::object_bytes + uint64_t{first + count} * limits::block_bytes;
  const uint32_t count_max = request.is_write() && request.write.discard ? limits::blocks_per_object
                                                                         : limits::io_blocks_max;
  if (count == 0 || count > count_max || first + count > limits::blocks_per_object)
    return refuse(DataStatus::invalid, "the blocks are not within an object");
  // The client keeps to the size that it knows, which may be newer; it looks again.
  if (end > volume.end)
    return refuse(DataStatus::not_ready,
                  "the range ends beyond the end of the volume, as far as this server knows");
  if (request.is_write() && request.write.place != 0 && request.write.place != volume.root) {
    SP_PROBE(serve_write_from_before_move);
    return refuse(DataStatus::not_ready, "the volume has moved, by one of the two maps");
  }
  if (volume.striping.set_of(object.index) != set())
    return refuse(DataStatus::not_ready, "the object is not on this set, by this server's map");
  if (!request.is_write() || request.verified) return false;
  return refuse_content(request);
}

bool Primary::refuse_content(ClientRequest& request) {
  const wire::WriteRequest& w = request.write;
  const Bytes data = request.data ? request.data.bytes() : Bytes();
  std::string wrong = check_content(w.discard, w.first_block, w.block_count, w.crcs, data);
  request.verified = wrong.empty();
  if (request.verified) return false;
  DataStatus status = DataStatus::invalid;
  if (check_shape(w.discard, w.first_block, w.block_count, w.crcs, data).empty()) {
    SP_PROBE(serve_write_garbled);
    context_.links.note_garbled(request.link);
    // An older client does not check its own copy, and would send a wrong one for ever.
    if (context_.links.protocol(request.link) >= wire::protocol_of(wire::MessageType::send_again))
      status = DataStatus::garbled;
  }
  reply(request, status, std::move(wrong));
  return true;
}

void Primary::park(ClientRequest request) {
  if (phase_ == Phase::stopped)
    return reply(request, DataStatus::stale_epoch, "the set has moved to another epoch");
  tell_orders();  // it may wait for their decision
  if (SP_BUGGIFY(serve_lets_nobody_wait, context_.host))
    return reply(request, DataStatus::not_ready, waits_for());
  if (parked_.size() >= context_.tuning.waiting_max) {
    SP_PROBE(serve_too_many_requests_wait);
    return reply(request, DataStatus::busy, "too many requests wait for this set");
  }
  // Others of its client, which may not wait for this set, need not wait with it.
  request.ticket = {};
  parked_.push_back(std::move(request));
}

// Every waiting request has another try, once. Called from inside itself it makes one more round
// instead.
void Primary::retry_parked() {
  if (phase_ == Phase::stopped || parked_.empty()) return;
  if (retrying_) {
    retry_again_ = true;
    return;
  }
  retrying_ = true;
  do {
    retry_again_ = false;
    auto requests = std::move(parked_);
    parked_.clear();
    for (auto& request : requests) admit(std::move(request));
  } while (retry_again_ && phase_ != Phase::stopped);
  retrying_ = false;
}

void Primary::expire_parked() {
  const io::Instant now = context_.now();
  if (!parked_.empty() && now >= context_.member.lease_until())
    SP_PROBE(serve_lease_ends_with_requests_waiting);
  std::deque<ClientRequest> kept;
  for (auto& request : parked_) {
    if (now - request.since < context_.tuning.request_parked_max)
      kept.push_back(std::move(request));
    else
      reply(request, DataStatus::not_ready, waits_for());
  }
  parked_ = std::move(kept);
  for (Write* write : undecided_) {
    if (write->link == 0 || now - write->since < context_.tuning.request_parked_max) continue;
    // It stays ordered; the client's retry finds it.
    reply_write(write->link, write->request, DataStatus::not_ready, waits_for());
    abandon(*write);
  }
}

// The client may be unable to send the write again, because it has died. The next user of the
// volume must not see the block change after a read, so reads wait for it.
void Primary::abandon(Write& write) {
  abandoned_to_ = std::max(abandoned_to_, write.prepare.record.version);
  write.forget_client();
}

void Primary::link_closed(uint64_t link) {
  std::deque<ClientRequest> kept;
  for (auto& request : parked_) {
    if (request.link != link) kept.push_back(std::move(request));
  }
  parked_ = std::move(kept);
  for (Write* write : undecided_) {
    if (write->link == link) abandon(*write);
  }
  end_grants([link](VolumeId, const Grant& grant) {
    return grant.link == link && !SP_PLANTED_BUG(others_beside_grant);
  });
}

void Primary::reply(const ClientRequest& request, DataStatus status, std::string text) {
  if (request.is_write())
    return reply_write(request.link, request.request, status, std::move(text));
  const map::DiskSet* const row = status == DataStatus::stale_epoch ? context_.row(set()) : nullptr;
  context_.links.send(request.link, refusal(request, status, std::move(text), row));
}

void Primary::reply_write(uint64_t link, uint64_t request, DataStatus status, std::string text) {
  wire::WriteReply body;
  body.status = status;
  body.text = std::move(text);
  if (status == DataStatus::stale_epoch) {
    if (const auto* row = context_.row(set())) body.current = *row;
  }
  wire::Message message;
  message.type = wire::MessageType::write_reply;
  message.request = request;
  message.body = encode(body);
  context_.links.send(link, std::move(message));
}

}  // namespace sp::serve
