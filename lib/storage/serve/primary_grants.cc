// Grants at a primary: when they open and end, and who waits for them. See serve/grants.h.
#include <algorithm>
#include <bit>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/complete_writes.h"
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {

bool has_one_writer(const VolumeFacts& volume) {
  const auto further =
      std::ranges::count(volume.attachments_further, true, &VolumeFacts::Attachment::may_write);
  return further + (volume.attachment_first.may_write ? 1 : 0) == 1;
}

// A host that dies silently closes no connection, and its next process keeps the attachment.
bool is_holder_gone(const map::Map& map, const Grant& grant) {
  const auto row = map.services.find(map.service_of(grant.attachment.client));
  return row != map.services.end() &&
         (!row->second.up || row->second.start_id != grant.client_start);
}

bool may_change_read(const wire::CopyRecord& record, const wire::ReadRequest& read,
                     const Stand& stand) {
  const bool overlaps = record.object.index == read.object.index &&
                        record.first_block < read.first_block + read.block_count &&
                        read.first_block < record.first_block + record.block_count;
  if (!overlaps && record.block_count != 0) return false;
  const VolumeId layer = record.object.volume;
  return layer == stand.layer || std::ranges::find(stand.below, layer) != stand.below.end();
}

// A write that the reader knows to be complete, or the end of the reader's own grant.
bool is_known_to_reader(const ClientRequest& request, const OrderedWrite& write) {
  const GrantNumber ended = ended_grant(write.prepare.record);
  if (ended == 0) return vouches_for(request, write);
  return is_early(request.written_to) && ended == grant_of(request.written_to);
}

}  // namespace

// A direct write is ordered at once, or its grant ends and it goes on as an ordinary write.
void Primary::admit_direct(ClientRequest&& request) {
  const VolumeId volume = request.volume();
  const GrantNumber number = grant_of(request.early);
  const auto found = grants_.find(volume);
  const bool is_open = found != grants_.end() && found->second.number == number &&
                       found->second.link == request.link;
  const bool is_next = is_open && !request.write.discard &&
                       request.early == early_version(number, found->second.writes).next();
  if (!is_next || SP_BUGGIFY(serve_declines_direct_write, context_.host)) {
    SP_PROBE(serve_direct_write_without_grant);
    for (Write* const write : undecided_) write->idle_link = 0;  // the copies may hold this one
    if (is_open && !SP_PLANTED_BUG(declined_write_leaves_grant)) end_grant(volume);
    request.early = {};
    return serve(std::move(request));
  }
  const Version before = direct_to_;
  serve(std::move(request));
  if (direct_to_ != before) return;
  SP_PROBE(serve_direct_write_declined);
  if (!SP_PLANTED_BUG(declined_write_leaves_grant)) end_grant(volume);
}

// Requests of the holder's own connection come after all direct writes that it sent before them.
void Primary::end_grant_of_others(const ClientRequest& request) {
  const auto found = grants_.find(request.volume());
  if (found == grants_.end()) return;
  const Grant& grant = found->second;
  const bool is_other =
      request.link != grant.link && !SP_PLANTED_BUG(others_beside_grant) &&
      (request.is_write() || request.read.attachment.client == grant.attachment.client ||
       is_holder_gone(context_.map(), grant));
  // A grant is told only once, so that no two writes get the same early version.
  if (is_other || request.wants_grant) end_grant(request.volume());
}

void Primary::order_direct(const ClientRequest& request, Write& write) {
  ++context_.counters.direct_writes;
  Grant& grant = grants_.at(request.volume());
  ++grant.writes;
  grant.used = write.since;
  write.early = request.early;
  write.has_early = copies_.counted() & ~copies_.find(disk_.id)->bit();
  write.answers_direct = true;
  direct_to_ = write.prepare.record.version;
}

bool Primary::may_grant(const VolumeFacts& volume) {
  const auto counted = static_cast<size_t>(std::popcount(copies_.counted()));
  const auto is_reachable = [this](DiskId disk) {
    const Place place = context_.place(disk);
    return place.local != nullptr || context_.peers.ready(place.server);
  };
  return counted == row_.acting.size() && has_one_writer(volume) &&
         grants_.size() < context_.tuning.grants_max && grant_last_ < grant_number_max &&
         std::ranges::all_of(row_.acting, is_reachable);
}

// The copies hear of the grant before they acknowledge `write`, and the client hears of it after.
// A copy that misses the message refuses early content, and the client asks for a new grant.
void Primary::open_grant(const ClientRequest& request, Write& write) {
  const VolumeFacts& volume = context_.volume(request.volume());
  if (!may_grant(volume)) return;
  SP_PROBE(serve_grant_opened);
  const wire::CopyRecord& record = write.prepare.record;
  write.grant = ++grant_last_;
  grants_[request.volume()] = {.number = write.grant,
                               .link = request.link,
                               .client_start = request.client_start,
                               .attachment = record.attachment,
                               .object = record.object,
                               .end = volume.end,
                               .used = write.since};
  for (const DiskId disk : std::span(row_.acting).subspan(1)) {
    const wire::OpenGrant message{.set = set(),
                                  .disk = disk,
                                  .epoch = epoch(),
                                  .grant = write.grant,
                                  .attachment = record.attachment,
                                  .volume = request.volume(),
                                  .layer = record.object.volume,
                                  .end = volume.end};
    if (const Place place = context_.place(disk); place.local != nullptr)
      place.local->replica(context_.host, set()).open_grant(message);
    else
      context_.peers.send(place.server, wire::MessageType::open_grant, encode(message));
  }
}

// The end changes no block, so it needs neither a lease nor free space.
void Primary::end_grant(VolumeId volume, uint64_t idle_link) {
  const auto ended = grants_.extract(volume);
  if (ended.empty()) return;
  SP_PROBE(serve_grant_ended);
  Write& end = new_write(true, ended.mapped().object, 0, 0);
  end.prepare.record.operation = early_version(ended.mapped().number, 0).packed();
  end.idle_link = idle_link;
  ended_to_ = end.prepare.record.version;
  send_ordered(end);
}

void Primary::end_grants(const std::function<bool(VolumeId, const Grant&)>& is_over) {
  std::vector<VolumeId> over;
  for (const auto& [volume, grant] : grants_) {
    if (is_over(volume, grant)) over.push_back(volume);
  }
  for (const VolumeId volume : over) end_grant(volume);
}

// The holder's reads follow all its direct writes on one connection. While the primary has ordered
// each of these, no read of the holder can be overtaken by one, and so none waits for the end.
void Primary::end_idle_grants() {
  std::vector<std::pair<VolumeId, uint64_t>> idle;
  for (const auto& [volume, grant] : grants_) {
    if (context_.now() - grant.used >= context_.tuning.grant_idle_max)
      idle.emplace_back(volume, grant.link);
  }
  for (const auto& [volume, link] : idle) end_grant(volume, link);
}

// After each change of the map, before anything is reported or ordered under it.
void Primary::end_outdated_grants() {
  end_grants([this](VolumeId id, const Grant& grant) {
    const VolumeFacts& volume = context_.volume(id);
    const VolumeFacts::Attachment* const holder = volume.attachment(grant.attachment.client);
    const bool is_fenced = holder == nullptr || !holder->may_write ||
                           holder->generation != grant.attachment.generation;
    const bool has_changed =
        volume.is_held || volume.stand.layer != grant.object.volume || volume.end != grant.end;
    return !may_decide() || (is_fenced && !SP_PLANTED_BUG(fence_leaves_grant)) ||
           (has_changed && !SP_PLANTED_BUG(cut_leaves_grant));
  });
}

// A request waits only for what was ordered before it came, so a busy writer cannot starve it.
// While the set may not decide, no end is decided either, and may_read says who waits.
bool Primary::waits_for_direct(ClientRequest& request) {
  const Version newest = std::max(direct_to_, ended_to_);
  if (newest <= decided_to_ || !may_decide() || SP_PLANTED_BUG(direct_reads_not_held)) return false;
  if (request.direct_before.is_zero()) request.direct_before = newest;
  if (request.kind != ClientRequest::Kind::read) return request.direct_before > decided_to_;
  const Stand& stand = context_.volume(request.volume()).stand;
  for (const Write* const write : undecided_) {
    const wire::CopyRecord& record = write->prepare.record;
    if (record.version > request.direct_before) break;
    if (write->early.is_zero() && ended_grant(record) == 0) continue;
    if (write->idle_link != 0 && write->idle_link == request.link) continue;
    if (!may_change_read(record, request.read, stand)) continue;
    if (record.object.volume == stand.layer && is_known_to_reader(request, *write)) continue;
    SP_PROBE(serve_read_waits_for_order);
    return true;
  }
  return false;
}

void Primary::reply_direct(const Write& write) {
  context_.links.send(write.link, {.type = wire::MessageType::direct_reply,
                                   .request = write.request,
                                   .body = encode(wire::DirectReply{write.grant})});
}

}  // namespace sp::serve
