// Where the rule for the last free space (serve/marks.h) meets each write.
#include <fmt/format.h>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {

std::string full_disk_text(DiskId disk, Use use, bool has_trash) {
  if (use > Use::incoming)
    return fmt::format(
        "disk {} is full: delete volumes, add disks, or move disk sets to other disks", disk);
  if (use == Use::incoming_beside_trash && has_trash)
    return fmt::format(
        "disk {} is full for incoming data, which stop at {} % so that the trash is not emptied: "
        "purge entries of the trash, delete volumes with --now, or add disks",
        disk, limits::fill_percent_beside_trash);
  return fmt::format(
      "disk {} is full for incoming data, which stop at {} % so that running volumes can write: "
      "delete volumes or snapshots with --now, or add disks",
      disk, limits::fill_percent_incoming);
}

}  // namespace

// False: the request was refused or parked. `marks`: the holes and notes that a discard writes.
bool Primary::admit_space(ClientRequest& request, const Stand& stand, uint32_t marks) {
  const wire::WriteRequest& w = request.write;
  if (w.discard && marks == 0) return true;
  DiskId disk = 0;
  const Use use = w.discard ? Use::hole : request.use;
  Space::Answer room = room_for(w.discard ? marks : w.block_count, disk, use);
  // Only now, so that a disk with free space costs no look at the blocks.
  if (room != Space::Answer::enough && !w.discard) {
    const std::optional<Use> real = use_of(request, stand);
    room = real ? room_for(w.block_count, disk, *real) : Space::Answer::unknown;
    if (room == Space::Answer::enough) request.use = *real;
  }
  if (room == Space::Answer::enough) return true;
  context_.decisions.hurry();  // a copy frees what was overwritten when it hears of the decision
  // A refusal is final, so no copy may still hold the write as early content.
  const bool may_be_early =
      (!request.early.is_zero() || is_ending_grant()) && !SP_PLANTED_BUG(direct_error_before_end);
  if (room == Space::Answer::unknown) SP_PROBE(serve_write_waits_to_know_of_room);
  if (room == Space::Answer::unknown || may_be_early) {
    park(std::move(request), room == Space::Answer::unknown ? Wait::space : Wait::direct_write);
    return false;
  }
  SP_PROBE(serve_write_refused_for_full_copy);
  reply(request, wire::DataStatus::no_space,
        full_disk_text(disk, use, context_.facts.has_trash(context_.map(), disk)));
  return false;
}

// Every counted copy has the decided blocks that the primary has. An undecided discard changes
// nothing: it frees them before the write is decided. None: holes or notes are being fetched.
std::optional<Use> Primary::use_of(const ClientRequest& request, const Stand& stand) {
  const wire::WriteRequest& w = request.write;
  const ObjectId top{stand.layer, w.object.index};
  Content& content = layers_->content();
  if (content.plain(top, w.first_block, w.block_count).count() == w.block_count)
    return SP_PLANTED_BUG(serve_refuses_overwrites) ? request.use : Use::overwrite;
  const auto frees = upkeep_->frees_as_much(top, w.first_block, w.block_count);
  // The holes of very many clones may never be in memory at once, so this wait has an end.
  if (!frees && context_.now() - request.since < limits::copy_timeout) return std::nullopt;
  if (frees.value_or(false) && !SP_PLANTED_BUG(serve_counts_deleted_snapshots))
    return Use::ghost_overwrite;
  // The heartbeats and locks of hosts must outlive a snapshot.
  if (request.use != Use::growth || w.block_count > 1 || SP_PLANTED_BUG(serve_refuses_rewrites))
    return request.use;
  if (inherits() || !layers_->ready(stand, top.index)) return std::nullopt;
  const Result<Layers::Held> held = layers_->held(stand, top.index, 0);
  return held.ok() && held->content.test(w.first_block) ? Use::rewrite : Use::growth;
}

// Whether every copy has room for so many more blocks; else which disk has not, or has to be asked.
Space::Answer Primary::room_for(uint32_t blocks, DiskId& disk, Use use) {
  if (SP_PLANTED_BUG(serve_orders_without_room)) return Space::Answer::enough;
  for (const Copy& copy : copies_) {
    if (!copy.counted) continue;
    disk = copy.disk;
    const Space::Answer room = context_.room_on(disk, use, blocks);
    if (room == Space::Answer::enough) continue;
    if (room == Space::Answer::unknown) context_.ask_space(disk);
    return room;
  }
  return Space::Answer::enough;
}

}  // namespace sp::serve
