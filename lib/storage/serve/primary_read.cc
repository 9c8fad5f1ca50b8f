// Reads: decided data only, and only while nobody else can lead.
#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/complete_writes.h"
#include "storage/serve/primary.h"
#include "storage/serve/request_checks.h"
#include "storage/serve/trace.h"

namespace sp::serve {

namespace {
bool touches(const wire::CopyRecord& record, ObjectId object, uint32_t first, uint32_t count) {
  return record.object == object && record.first_block < first + count &&
         first < uint32_t{record.first_block} + record.block_count;
}
}  // namespace

struct Primary::ReadCall {
  ClientRequest request;
  Buffer data;
  VolumeId layer = 0;    // where the volume's newest content was when it began
  bool careful = false;  // with repair, see careful_read
  CompleteWrites complete;
};

// Ordered, though the store of this disk may not have come to it yet.
bool Primary::writes_open_to(ObjectId object, uint32_t first, uint32_t count) const {
  if (SP_PLANTED_BUG(serve_open_writes_not_seen)) return false;
  return std::any_of(undecided_.begin(), undecided_.end(), [&](const Write* write) {
    return touches(write->prepare.record, object, first, count);
  });
}

// Whose outcome a reader would see.
bool Primary::changes_open_to(ObjectId object, uint16_t first, uint16_t count) const {
  bool neutral = false;
  for (const Write* write : undecided_) {
    const wire::CopyRecord& record = write->prepare.record;
    if (!touches(record, object, first, count) || SP_PLANTED_BUG(serve_open_writes_not_seen))
      continue;
    if (!is_neutral(record)) return true;
    neutral = true;
  }
  return !neutral && disk_.store->has_undecided(object, first, count);
}

// To any layer that the read may look at. Writes to the lower ones were decided when the snapshot
// was taken, but it may be that only the primary of that time knew.
bool Primary::writes_open_below(const Stand& stand, const wire::ReadRequest& r) const {
  const auto open_to = [&](VolumeId layer) {
    const ObjectId object{layer, r.object.index};
    const stripe::NotePlace note = layers_->content().notes().place(object);
    return changes_open_to(object, r.first_block, r.block_count) ||
           changes_open_to(holes_of(object), 0, 1) || changes_open_to(note.object, note.block, 1);
  };
  if (open_to(stand.layer)) return true;
  return !SP_PLANTED_BUG(serve_reads_undecided_parents) &&
         std::any_of(stand.below.begin(), stand.below.end(), open_to);
}

// While the set may not decide, a copy that is away may hold a write that nobody here knows, and
// bring it back. This copy is complete, so that write was never decided, answered or read. As long
// as its attachment lasts it is merely open, and may take effect after any read that began by then.
// It must not after a read that began when its fence was confirmed. So a volume is read only if, of
// each writer that it has lost by our map, one of these holds (serve/fences.h):
//  - The fence is settled. A primary that could decide had it in its map, and no write of that
//  writer undecided: they are all here, or will never be decided.
//  - The set could not decide under any map that had the attachment, so nobody ordered a write.
//  - A write is known to be decided whose attachment came no earlier than the fence. It was ordered
//  under a map that had the fence, so what the lost writer has ordered has a lower version.
// A detach counts as a fence: the map does not say whether its client had ended all writes. So does
// the end of a writer's process, until a later epoch could decide.
//
// Fences from before this process began, or between two of its maps, are not known by volume. Until
// they are settled, they hold for all volumes. Nobody writes to a snapshot, so nobody is fenced
// from it.
//
// A drive may lose its newest writes when it is switched off, and only another copy can show that.
// So a copy answers nothing alone before it was compared, if there is a copy to compare it with.
bool Primary::may_read_alone(VolumeId id, const VolumeFacts& volume) const {
  if (row_.base.size() == row_.acting.size()) return true;
  const uint64_t compared_at = replica_.compared_at();
  if (compared_at == 0 && SP_PLANTED_BUG(serve_reads_from_uncompared_copy)) return true;
  if (compared_at == 0) {
    SP_PROBE(serve_read_waits_for_second_copy);
    return false;
  }
  if (volume.is_snapshot) return true;
  if (fences_->is_open(id, generation_decided_)) {
    SP_PROBE(serve_read_waits_for_fence);
    return false;
  }
  const auto is_dead_writer = [&](const VolumeFacts::Attachment& attachment) {
    return attachment.client != 0 && attachment.may_write &&
           fences_->may_have_written(attachment.generation) &&
           context_.client_ends.has_ended(context_.map().service_of(attachment.client),
                                          attachment.generation, compared_at) &&
           !SP_PLANTED_BUG(serve_reads_after_death_of_writer);
  };
  if (is_dead_writer(volume.attachment_first) ||
      std::ranges::any_of(volume.attachments_further, is_dead_writer)) {
    SP_PROBE(serve_read_waits_for_dead_writer);
    return false;
  }
  if (fences_->knows_all() || SP_PLANTED_BUG(serve_forgets_fences)) return true;
  SP_PROBE(serve_read_waits_for_unknown_fence);
  return false;
}

bool Primary::are_stale_reads_allowed() const {
  if (may_decide()) return false;
  const auto care = context_.map().disk_care.find(disk_.id);
  return care != context_.map().disk_care.end() && care->second.reads_allowed_at != 0 &&
         care->second.reads_allowed_at >= fences_->undecidable_since();
}

// While the set may not decide, no block gets a new record, so one list of them stays right.
Layers& Primary::layers_to_read() {
  if (!are_stale_reads_allowed() || SP_PLANTED_BUG(serve_allowed_read_is_old)) return *layers_;
  if (newest_layers_) return *newest_layers_;
  auto records = std::make_shared<BlockSource::Records>();
  for (const Write* write : undecided_) records->push_back(write->prepare.record);
  newest_layers_ = std::make_shared<Layers>(BlockSource(context_, disk_, set(), std::move(records)),
                                            [this] { retry_parked(); });
  return *newest_layers_;
}

std::optional<Wait> Primary::wait_to_read(const wire::ReadRequest& r,
                                          const VolumeFacts& volume) const {
  const bool is_allowed = are_stale_reads_allowed();
  // A move ends only when its new sets may decide. They have all content, and nobody writes.
  if (volume.is_switched && (!is_allowed || map::is_in_doubt(context_.map(), r.object.volume)))
    return Wait::move;
  const bool has_abandoned =
      abandoned_to_ > decided_to_ && !SP_PLANTED_BUG(serve_reads_beside_abandoned);
  const bool perhaps_decided = !may_decide() || inherits() || has_abandoned;
  const bool unsure =
      fenced_records_ || (perhaps_decided && !SP_PLANTED_BUG(serve_reads_beside_undecided));
  if (unsure && (!is_allowed || SP_PLANTED_BUG(serve_allowed_read_waits)) &&
      writes_open_below(volume.stand, r)) {
    SP_PROBE(serve_read_waits_for_decision);
    return Wait::decision;
  }
  if (!may_decide() && !is_allowed && !may_read_alone(r.object.volume, volume))
    return Wait::second_copy;
  if (lacks_freeze(context_, disk_, r.object.volume, volume)) return Wait::state_copy;
  return std::nullopt;
}

void Primary::admit_read(ClientRequest&& request) {
  const wire::ReadRequest& r = request.read;
  const VolumeFacts& volume = context_.volume(r.object.volume);
  if (const auto wait = wait_to_answer()) return park(std::move(request), *wait);
  if (const auto wait = wait_to_read(r, volume)) return park(std::move(request), *wait);
  if (!layers_to_read().ready(volume.stand, r.object.index, r.first_block, r.block_count))
    return park(std::move(request), Wait::metadata);
  ++context_.counters.reads;
  auto call = std::make_unique<ReadCall>();
  call->data =
      context_.links.reply_buffer(request.link, size_t{r.block_count} * limits::block_bytes);
  call->request = std::move(request);
  const bool compare = call->request.read.checksum_failed;
  call->careful = compare;
  start_read(std::move(call), compare);
}

// `compare`: the client's checksum has failed.
void Primary::start_read(std::unique_ptr<ReadCall> call, bool compare) {
  const wire::ReadRequest& r = call->request.read;
  const Stand& stand = context_.volume(r.object.volume).stand;
  call->layer = stand.layer;
  const ObjectId object{stand.layer, r.object.index};
  const auto first = r.first_block, count = r.block_count;
  call->complete = CompleteWrites(call->request, stand.layer, undecided_);
  if (call->complete.covers_read())
    return read_done(call.release(), std::vector<store::BlockRead>(count));
  const MutableBytes into = call->data.mutable_bytes();
  const bool careful = call->careful;
  if (careful) tell_decided();  // so that the others can show the same versions
  auto done = [weak = weak_from_this(), call = std::move(call),
               &context = context_](Result<std::vector<store::BlockRead>> read) mutable {
    if (const auto self = weak.lock()) return self->read_done(call.release(), std::move(read));
    // The epoch ended meanwhile.
    if (call->careful) SP_PROBE(serve_epoch_ends_while_read_is_repaired);
    wire::ReadReply stale;
    stale.status = wire::DataStatus::stale_epoch;
    if (const auto* row = context.row(call->request.read.set)) stale.current = *row;
    wire::Message message;
    message.type = wire::MessageType::read_reply;
    message.request = call->request.request;
    message.body = encode(stale);
    context.links.send(call->request.link, std::move(message));
  };
  if (!stand.below.empty())
    return layers_to_read().read(stand, object.index, first, count, into, careful, compare,
                                 std::move(done));
  layers_to_read().content().read(object, first, count, into, careful, compare, std::move(done));
}

void Primary::read_done(ReadCall* raw, Result<std::vector<store::BlockRead>> read) {
  std::unique_ptr<ReadCall> call(raw);
  if (call->careful && phase_ == Phase::stopped) SP_PROBE(serve_epoch_ends_while_read_is_repaired);
  if (phase_ == Phase::stopped)
    return reply(call->request, wire::DataStatus::stale_epoch,
                 "the set has moved to another epoch");
  // Lease, epoch and fences are looked at after the versions were chosen: nobody can have decided
  // newer ones before.
  if (const auto wait = wait_to_answer()) {
    SP_PROBE(serve_read_overtaken);
    return park(std::move(call->request), *wait);
  }
  if (read.ok()) {
    call->complete.lay_over(call->data.mutable_bytes(), *read);
  } else if (!call->complete.empty()) {
    call->request.written_to = {};  // the damage may be in a block that is overwritten
    return park(std::move(call->request), Wait::read_again);
  }
  // A volume that has moved, or was taken back, left layers that may be gone by now: what is not
  // there is no answer, here or at other copies.
  const bool damaged = !read.ok() && read.error().code() == Code::damaged;
  if (damaged || call->careful) {
    const VolumeId volume = call->request.read.object.volume;
    if (context_.volume(volume).stand.layer != call->layer) {
      SP_PROBE(serve_read_of_layer_that_was_left);
      return park(std::move(call->request), Wait::read_again);
    }
  }
  const bool repairs = !call->careful && !disk_.failed && !SP_PLANTED_BUG(serve_answers_damage);
  if (damaged && repairs) {
    SP_PROBE(serve_read_meets_damage);
    call->careful = true;
    const wire::ReadRequest& r = call->request.read;
    const Stand& stand = context_.volume(r.object.volume).stand;
    if (!layers_to_read().ready(stand, r.object.index, r.first_block, r.block_count))
      return park(std::move(call->request), Wait::metadata);
    return start_read(std::move(call), false);
  }
  if (!read.ok()) {
    if (damaged) return reply(call->request, wire::DataStatus::damaged, read.error().message());
    // The disk has failed and the epoch is about to end, or a copy that may help does not answer.
    return park(std::move(call->request), Wait::read_again);
  }
  wire::ReadReply body;
  body.crcs.reserve(read->size());
  for (const auto& block : *read) body.crcs.push_back(block.crc);
  if (traces(context_.host)) {
    const wire::ReadRequest& r = call->request.read;
    std::string versions;
    for (const auto& block : *read)
      versions += (versions.empty() ? "" : ",") +
                  (block.version == store::version_unknown ? "?" : version_text(block.version));
    trace_read(context_.host, set(), r.object, r.first_block, r.block_count, versions);
  }
  wire::Message message;
  message.type = wire::MessageType::read_reply;
  message.request = call->request.request;
  message.body = encode(body);
  message.data = std::move(call->data);
  context_.links.send(call->request.link, std::move(message));
}

}  // namespace sp::serve
