#include "storage/serve/request_checks.h"

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

using wire::DataStatus;

namespace {

bool is_write_of_host(const ClientRequest& request) {
  return request.is_write() && request.use != Use::incoming &&
         request.use != Use::incoming_beside_trash;
}

// Who has attached the volume read-only may look at it, and copy it.
std::optional<Objection> check_writer(const ClientRequest& request, const VolumeFacts& volume) {
  if (volume.gate == map::Gate::waits)
    return Objection{DataStatus::not_ready,
                     "another site may have taken over the plan of the volume: see sp-status"};
  if (volume.gate == map::Gate::closed)
    return Objection{DataStatus::invalid,
                     "another site has taken over the plan of the volume: see sp-status"};
  if (volume.is_being_received && is_write_of_host(request))
    return Objection{DataStatus::invalid, "only its transfer may write to this unfinished volume"};
  return std::nullopt;
}

// No attachment shows that this server's map is as new as that of the sender. But each map in
// which the snapshot is complete gives the same content.
std::optional<Objection> check_complete_snapshot(const VolumeFacts& volume) {
  if (volume.is_snapshot && !volume.is_held) return std::nullopt;
  return Objection{DataStatus::not_ready, "it is no complete snapshot, by this server's map"};
}

}  // namespace

std::optional<Objection> check_sender(Context& context, const ClientRequest& request,
                                      const VolumeFacts& volume) {
  if (request.is_of_mgmt) return check_complete_snapshot(volume);
  const wire::AttachmentId& id =
      request.is_write() ? request.write.attachment : request.read.attachment;
  const VolumeFacts::Attachment* const row = volume.attachment(id.client);
  const bool attached = row != nullptr && row->generation == id.generation;
  if (!attached && !SP_PLANTED_BUG(serve_takes_fenced_writes)) {
    if (id.generation > context.map().cluster.generation_last)
      return Objection{DataStatus::not_ready, "the attachment is newer than this server's map"};
    if (context.map().forwards.contains({request.volume(), id.client}))
      return Objection{DataStatus::not_ready, "the volume has moved to another member"};
    return Objection{DataStatus::fenced,
                     "the volume is not attached with this generation any more"};
  }
  // A copy of the client's host has its number and its attachments; a process that was replaced has
  // them still. Or our map is behind, and a retry finds it right.
  const uint64_t start_id = context.facts.start_of(context.map(), id.client);
  if (start_id != 0 && start_id != request.client_start &&
      !SP_PLANTED_BUG(serve_takes_any_process)) {
    SP_PROBE(serve_request_of_other_process);
    return Objection{DataStatus::not_ready,
                     "another process is this client, as far as this server knows"};
  }
  if (request.is_write() && row != nullptr && !row->may_write)
    return Objection{DataStatus::invalid, "the volume is attached read-only"};
  if (!volume.exists) return Objection{DataStatus::fenced, "the volume does not exist"};
  return row != nullptr && row->may_write ? check_writer(request, volume) : std::nullopt;
}

std::optional<Objection> check_range(const ClientRequest& request, const VolumeFacts& volume) {
  const ObjectId object = request.is_write() ? request.write.object : request.read.object;
  const uint32_t first = request.is_write() ? request.write.first_block : request.read.first_block;
  const uint32_t count = request.is_write() ? request.write.block_count : request.read.block_count;
  const uint64_t end =
      uint64_t{object.index} * limits::object_bytes + uint64_t{first + count} * limits::block_bytes;
  const uint32_t count_max = request.is_write() && request.write.discard ? limits::blocks_per_object
                                                                         : limits::io_blocks_max;
  if (count == 0 || count > count_max || first + count > limits::blocks_per_object)
    return Objection{DataStatus::invalid, "the blocks are not within an object"};
  // The client keeps to the size that it knows, which may be newer; it looks again.
  if (end > volume.end)
    return Objection{DataStatus::not_ready,
                     "the range ends beyond the end of the volume, as far as this server knows"};
  if (request.is_write() && request.write.place != 0 && request.write.place != volume.root) {
    SP_PROBE(serve_write_from_before_move);
    return Objection{DataStatus::not_ready, "the volume has moved, by one of the two maps"};
  }
  if (volume.striping.set_of(object.index) != request.set())
    return Objection{DataStatus::not_ready, "the object is not on this set, by this server's map"};
  return std::nullopt;
}

bool lacks_freeze(const Context& context, LocalDisk& disk, VolumeId id, const VolumeFacts& volume) {
  return volume.is_snapshot && disk.keeper && context.map().lineages.at(id).source == id &&
         disk.keeper->holds_back(id, volume.stand.layer);
}

}  // namespace sp::serve
