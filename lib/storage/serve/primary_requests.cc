// Requests of clients at a primary: what is refused at once, what waits, and for how long.
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/primary.h"
#include "storage/serve/request_checks.h"

namespace sp::serve {

using wire::DataStatus;

void Primary::admit(ClientRequest&& request) {
  if (!request.early.is_zero()) return admit_direct(std::move(request));
  serve(std::move(request));
}

void Primary::serve(ClientRequest&& request) {
  if (phase_ == Phase::stopped)
    return reply(request, DataStatus::stale_epoch, "the set has moved to another epoch");
  if (refuse_bad(request)) return;
  if (phase_ != Phase::active || superseded_) return park(std::move(request));
  if (!grants_.empty()) end_grant_of_others(request);
  if (!request.is_write() && (waits_for_direct(request) || !passes_epoch_check(request)))
    return park(std::move(request));
  switch (request.kind) {
    case ClientRequest::Kind::read: return admit_read(std::move(request));
    case ClientRequest::Kind::write: return admit_write(std::move(request));
    case ClientRequest::Kind::ask_blocks: return admit_blocks(std::move(request));
    case ClientRequest::Kind::ask_objects: return admit_objects(std::move(request));
    case ClientRequest::Kind::ask_permits: SP_UNREACHABLE();
  }
}

bool Primary::is_absent(const ClientRequest& discard) {
  const VolumeFacts& volume = context_.volume(discard.volume());
  if (phase_ != Phase::active || superseded_ || check_sender(context_, discard, volume) ||
      check_range(discard, volume) || needs_epoch_check(discard))
    return false;
  if (SP_PLANTED_BUG(absent_ignores_lower_layers) && !volume.stand.below.empty() &&
      disk_.store->changed({volume.stand.layer, discard.write.object.index}).is_zero())
    return true;
  if (!grants_.empty()) end_grant_of_others(discard);
  // A write that its client has given up must not come after this answer.
  operations_.of(discard.write.attachment)
      .heard(discard.client_start, discard.write.oldest_open_operation);
  return discards_nothing(discard.write) &&
         ((leads() && !holds_reads()) || SP_PLANTED_BUG(absent_without_lease));
}

// Answers what can never be served: true.
bool Primary::refuse_bad(ClientRequest& request) {
  const VolumeFacts& volume = context_.volume(request.volume());
  auto objection = check_sender(context_, request, volume);
  if (!objection) objection = check_range(request, volume);
  if (objection) {
    reply(request, objection->status, objection->text);
    return true;
  }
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
  if (parked_.empty() && undecided_.empty()) return;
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

// The link of an earlier process has closed before the reader's was ready, which has abandoned its
// writes and ended its grants.
bool Primary::has_strays(const wire::AttachmentId& reader, uint64_t first_operation) const {
  if (!is_sure() || fenced_records_ || is_ending_grant() || abandoned_to_ > decided_to_)
    return true;
  const auto is_given_up = [&](const auto& write) {
    return write.attachment.client == reader.client &&
           write.attachment.generation == reader.generation && write.operation < first_operation;
  };
  return std::ranges::any_of(parked_, is_given_up, &ClientRequest::write) ||
         std::ranges::any_of(
             undecided_, [&](const Write* write) { return is_given_up(write->prepare.record); });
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
