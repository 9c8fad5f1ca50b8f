#include "storage/serve/copy_reads.h"

#include <algorithm>

#include "cluster/map/field_codec.h"
#include "cluster/map/rows.h"
#include "cluster/wire/copy_read_messages.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/primary.h"
#include "storage/serve/repair.h"
#include "storage/serve/request_checks.h"

namespace sp::serve {

using wire::DataStatus;

bool CopyReads::is_readable(const VolumeFacts& volume, ClientId reader, GroupId group) const {
  const map::Map& map = context_.map();
  return !map.codings.contains(group) &&
         (!volume.has_writer_besides(reader) || SP_PLANTED_BUG(copy_reads_beside_writer));
}

void CopyReads::give_permits(const ClientRequest& request) {
  const map::Map& map = context_.map();
  const VolumeFacts& volume = context_.volume(request.volume());
  const wire::AttachmentId& reader = request.read.attachment;
  const GroupId group = volume.exists ? volume.striping.set_of(0).group : GroupId{0};
  wire::PermitsReply reply{.map_index = map.index};
  if (!check_sender(context_, request, volume) && is_readable(volume, reader.client, group)) {
    context_.permitted.try_emplace(request.volume(), map.cluster.generation_last);
    for (auto at = primaries_.lower_bound({group, 0});
         at != primaries_.end() && at->first.group == group &&
         reply.permits.size() < wire::permits_max;
         ++at) {
      if (at->second->has_strays(reader, request.first_operation) &&
          !SP_PLANTED_BUG(permit_beside_strays))
        SP_PROBE(serve_permit_withheld);
      else
        reply.permits.push_back({at->first, at->second->epoch()});
    }
  }
  context_.links.send(request.link,
                      {wire::MessageType::permits_reply, request.request, encode(reply), {}});
}

void CopyReads::map_changed(const std::vector<map::Change>& changes) {
  const uint64_t index = context_.map().index;
  std::erase_if(maps_ahead_, [index](const auto& told) { return told.second <= index; });
  if (changes.empty() || all_changed_at_ == 0) {
    changed_at_.clear();
    all_changed_at_ = index;
  }
  const auto& attachments = context_.map().attachments;
  for (const map::Change& change : changes) {
    if (change.table != map::Table::attachment) continue;
    const auto key = map::decode_value<map::AttachmentKey>(change.key);
    if (!key) continue;
    const auto first = attachments.lower_bound({key->first, 0});
    if (first != attachments.end() && first->first.first == key->first) {
      changed_at_[key->first] = index;
    } else {
      changed_at_.erase(key->first);
      context_.permitted.erase(key->first);
    }
  }
  follow_confirmations();
}

void CopyReads::follow_confirmations() {
  const map::Map& map = context_.map();
  const uint32_t generation = map.cluster.generation_last;
  if (generation == context_.generation_confirmed || std::exchange(is_confirming_, true)) return;
  context_.member.confirm(map.index, limits::request_timeout,
                          lifetime_.guard([this, generation](const Status& status) {
                            is_confirming_ = false;
                            if (status.ok()) note_confirmed(generation);
                            follow_confirmations();
                          }));
}

// Writes may wait for it, by rule 6.
void CopyReads::note_confirmed(uint32_t generation) {
  context_.generation_confirmed = generation;
  if (context_.permitted.empty()) return;
  for (const auto& [set, primary] : primaries_) primary->layers_changed();
}

void CopyReads::note_map_of(const wire::Identity& server, uint64_t index) {
  if (index <= context_.map().index) return;
  uint64_t& known = maps_ahead_[server.start_id];
  known = std::max(known, index);
}

bool CopyReads::is_behind(DiskId primary) const {
  if (maps_ahead_.empty() || SP_PLANTED_BUG(copy_reads_with_old_map)) return false;
  const map::Service* const server = context_.map().server_of(primary);
  if (server == nullptr) return true;
  // An entry of the log that changes no row raises the index without a call of map_changed().
  const auto told = maps_ahead_.find(server->start_id);
  return told != maps_ahead_.end() && told->second > context_.map().index;
}

// All but rule 1.
DataStatus CopyReads::check(const ClientRequest& request, LocalDisk& disk) {
  const wire::ReadRequest& read = request.read;
  const map::Map& map = context_.map();
  const map::DiskSet* const row = context_.row(read.set);
  const auto replica = disk.replicas.find(read.set);
  if (row == nullptr || row->epoch != read.epoch || std::ranges::count(row->acting, disk.id) == 0 ||
      !map::may_decide(*row, map.groups.at(read.set.group).min_copies) ||
      replica == disk.replicas.end() || !replica->second->stands_by(read.epoch) ||
      replica->second->is_changing() || replica->second->revision() == 0) {
    SP_PROBE(serve_copy_read_of_other_epoch);
    return DataStatus::not_ready;
  }
  if (map.index < request.permit_index || is_behind(row->acting.front())) {
    SP_PROBE(serve_copy_read_with_old_map);
    return DataStatus::not_ready;
  }
  const VolumeFacts& volume = context_.volume(request.volume());
  if (check_sender(context_, request, volume) || check_range(request, volume) ||
      volume.is_switched || lacks_freeze(context_, disk, request.volume(), volume))
    return DataStatus::not_ready;
  const auto changed = changed_at_.find(request.volume());
  const uint64_t changed_at = changed == changed_at_.end() ? all_changed_at_ : changed->second;
  if ((changed_at > request.permit_index && !SP_PLANTED_BUG(permit_outlives_writer)) ||
      !is_readable(volume, read.attachment.client, read.set.group)) {
    SP_PROBE(serve_copy_read_with_old_permit);
    return DataStatus::stale_epoch;
  }
  if (context_.serves(disk.id) || SP_PLANTED_BUG(copy_reads_without_lease)) return DataStatus::ok;
  SP_PROBE(serve_copy_read_without_lease);
  return DataStatus::not_ready;
}

void CopyReads::read(ClientRequest request) {
  Call& call = *calls_.take();
  call.request = std::move(request);
  call.loads = 0;
  start(call);
}

void CopyReads::start(Call& call) {
  const wire::ReadRequest& read = call.request.read;
  LocalDisk* const disk = context_.disk(call.request.copy);
  const DataStatus status = disk == nullptr ? DataStatus::not_ready : check(call.request, *disk);
  if (status != DataStatus::ok) return end(call, status);
  call.disk = disk->shared_from_this();
  const Stand& stand = context_.volume(read.object.volume).stand;
  const LayerWalk walk = find_layers(context_, *disk, stand, read, call.layers);
  if (walk.unknown_holes && call.loads++ < stand.below.size()) {
    SP_PROBE(serve_copy_loads_holes);
    return load_holes(context_, *disk, read, *walk.unknown_holes, [this, &call](bool is_loaded) {
      is_loaded ? start(call) : end(call, DataStatus::damaged);
    });
  }
  if (!walk.is_complete) {
    SP_PROBE(serve_copy_read_of_undecided);
    return end(call, DataStatus::busy);
  }
  call.data = context_.links.reply_buffer(call.request.link,
                                          size_t{read.block_count} * limits::block_bytes);
  disk->store->read_from_layers(
      call.layers, read.object.index, read.first_block, call.data.mutable_bytes(),
      [this, &call](const BlocksRead& blocks) { read_done(call, blocks); });
}

void CopyReads::read_done(Call& call, const BlocksRead& blocks) {
  if (!blocks.ok()) {
    if (blocks.error().code() == Code::damaged) mend(call);
    return end(call, DataStatus::damaged);
  }
  call.reply.crcs.resize(blocks->size());
  std::ranges::transform(*blocks, call.reply.crcs.begin(), &store::BlockRead::crc);
  end(call, DataStatus::ok);
}

// The damage may be in any layer of the read.
void CopyReads::mend(const Call& call) {
  SP_PROBE(serve_copy_read_meets_damage);
  LocalDisk* const disk = context_.disk(call.request.copy);
  if (disk == nullptr) return;
  const wire::ReadRequest& read = call.request.read;
  for (uint16_t at = 0, end = 0; at < read.block_count; at = end) {
    while (end < read.block_count && call.layers[end] == call.layers[at]) ++end;
    mend_block(context_, *disk, read.set, {call.layers[at], read.object.index},
               static_cast<uint16_t>(read.first_block + at), static_cast<uint16_t>(end - at));
  }
}

void CopyReads::end(Call& call, DataStatus status) {
  call.reply.status = status;
  if (status == DataStatus::ok) {
    SP_PROBE(serve_copy_answers_read);
    ++context_.counters.reads;
    ++context_.counters.copy_reads;
  } else {
    ++context_.counters.copy_reads_refused;
    call.reply.crcs.clear();
    call.data = {};
  }
  context_.links.send(call.request.link, {wire::MessageType::read_reply, call.request.request,
                                          encode(call.reply), std::exchange(call.data, {})});
  call.request.ticket = {};
  call.disk.reset();
  calls_.release(&call);
}

}  // namespace sp::serve
