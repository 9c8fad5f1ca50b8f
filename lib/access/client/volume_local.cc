// Reads from the copy on the own node, or else in the own room (storage/serve/copy_reads.h). Only
// the first try of a read goes there. Of the copy's answers, only verified data counts. All else is
// for the primary to say.
#include "access/client/volume_impl.h"
#include "cluster/map/rooms.h"
#include "cluster/wire/copy_read_messages.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

// 0: there is none, or the primary is as near, or on a faster kind of drive.
DiskId VolumeImpl::local_copy(const map::DiskSet& row) const {
  if (row.acting.size() < 2) return 0;
  if (servers_->tuning().reads_any_copy)
    return row.acting[1 + host_.random.below(row.acting.size() - 1)];
  const auto& disks = member_->map().disks;
  const auto primary = disks.find(row.acting.front());
  if (primary == disks.end() || is_own(primary->second.server)) return 0;
  const bool is_primary_far = is_far(primary->second.server);
  DiskId in_room = 0;
  for (const DiskId id : std::span(row.acting).subspan(1)) {
    const auto copy = disks.find(id);
    if (copy == disks.end() || (!copy->second.solid_state && primary->second.solid_state)) continue;
    if (is_own(copy->second.server)) return id;
    if (is_primary_far && in_room == 0 && !is_far(copy->second.server)) in_room = id;
  }
  return SP_PLANTED_BUG(client_reads_in_other_room) ? DiskId{0} : in_room;
}

bool VolumeImpl::is_far(ServiceId server) const {
  const std::string_view own = map::room_of_node(member_->map(), servers_->self().service.node);
  return !own.empty() && map::room_of_node(member_->map(), server.node) != own;
}

bool VolumeImpl::send_local(Piece& piece, const Route& to) {
  const map::Map& map = member_->map();
  if (!options_.shortcuts.local_reads || piece.attempts > 0 || piece.local.choice) return false;
  const Permits::Held* const permit = permits_.find(to.set, to.epoch);
  if (permit == nullptr) {
    const DiskId disk = local_copy(*to.row);
    if (disk == 0 || !permits_.asks(to.server->id, host_.clock.recent())) return false;
    ask_for_permits(to);
    if (const map::Service* const server = map.server_of(disk)) servers_->load_of(*server);
    return false;
  }
  const map::Service* const server = map.server_of(permit->disk);
  const auto load = server == nullptr ? std::nullopt : servers_->load_of(*server);
  const std::shared_ptr<ReadChoice>& choice =
      servers_->read_choice(permit->disk, is_far(to.server->id));
  if (!load || (choice->is_local() && choice->is_stalled())) return false;
  piece.local = {choice, {choice->is_local(), piece.block_count, *load + 1, host_.clock.recent()}};
  if (!choice->is_local()) return false;
  piece.local.is_open = true;
  const wire::CopyRead body{{to.set, to.epoch, piece.object, piece.first_block, piece.block_count,
                             wire::AttachmentId{client_, options_.generation}},
                            permit->disk,
                            permit->map_index};
  servers_->request(*server, options_.volume, {wire::MessageType::copy_read, 0, encode(body), {}},
                    [weak = weak_from_this(), owners = owners_, round = permits_.round(),
                     id = piece.id](const Result<wire::Message>& message) {
                      if (const auto self = still_at(weak, owners))
                        self->local_replied(id, round, message);
                    });
  watch_local();
  return true;
}

void VolumeImpl::ask_for_permits(const Route& to) {
  const wire::AskPermits body{options_.volume, {client_, options_.generation}, first_operation_};
  servers_->request(
      *to.server, options_.volume, {wire::MessageType::ask_permits, 0, encode(body), {}},
      [weak = weak_from_this(), owners = owners_, round = permits_.round(), server = to.server->id,
       wanted = wire::Permit{to.set, to.epoch}](const Result<wire::Message>& message) {
        const auto self = still_at(weak, owners);
        if (!self) return;
        if (message.ok() && round == self->permits_.round()) self->take_permits(*message);
        self->permits_.answered(server, self->permits_.find(wanted.set, wanted.epoch) != nullptr,
                                self->host_.clock.recent());
      });
}

void VolumeImpl::take_permits(const wire::Message& message) {
  const auto reply = wire::decode<wire::PermitsReply>(message.body);
  if (message.type != wire::MessageType::permits_reply || !reply) return;
  const auto& sets = member_->map().sets;
  for (const wire::Permit& permit : reply->permits) {
    const auto row = sets.find(permit.set);
    if (row == sets.end() || row->second.epoch != permit.epoch) continue;
    if (const DiskId disk = local_copy(row->second); disk != 0)
      permits_.add(permit.set, {permit.epoch, disk, reply->map_index});
  }
}

void VolumeImpl::local_replied(uint64_t id, uint32_t round, const Result<wire::Message>& message) {
  if (const auto overdue = overdue_reads_.extract(id)) overdue.mapped()->end_overdue();
  const auto found = pieces_.find(id);
  if (found == pieces_.end()) return;
  Piece& piece = found->second;
  const bool is_only_try = std::exchange(piece.local.is_open, false);
  const bool is_reply = message.ok() && message->type == wire::MessageType::read_reply;
  const auto reply = is_reply ? wire::decode<wire::ReadReply>(message->body) : std::nullopt;
  if (reply && reply->status == wire::DataStatus::ok) {
    if (take_read(piece, *reply, message->data)) return finish_read(piece, true);
    ++counters_.checksum_mismatches;
    servers_->note_garbled_reply();
  }
  if (reply && reply->status == wire::DataStatus::stale_epoch && round == permits_.round())
    permits_.give_up();
  if (!is_only_try || fenced_) return;
  servers_->meters().count_route(meter_, &meter::Routes::local_refused);
  send(piece);
}

void VolumeImpl::finish_read(Piece& piece, bool is_local) {
  servers_->meters().count_route(meter_, &meter::Routes::read_pieces);
  if (is_local) servers_->meters().count_route(meter_, &meter::Routes::local_reads);
  if (piece.local.choice) piece.local.choice->note_read(piece.local.sample, host_.clock.recent());
  finish(piece, std::nullopt);
}

void VolumeImpl::watch_local() {
  if (local_timer_.armed()) return;
  const bool is_hasty = SP_BUGGIFY(client_asks_primary_too, host_) != 0;
  local_timer_.arm(is_hasty ? io::Duration(0) : ReadChoice::patience_min / 2,
                   [this, is_hasty] { look_at_local(is_hasty); });
}

void VolumeImpl::look_at_local(bool is_hasty) {
  const io::Instant now = host_.clock.now();
  for (auto& [id, piece] : pieces_) {
    LocalTry& local = piece.local;
    if (!local.is_open) continue;
    if (now - local.sample.sent < local.choice->patience() && !is_hasty) {
      watch_local();
      continue;
    }
    SP_PROBE(client_local_read_overdue);
    servers_->meters().count_route(meter_, &meter::Routes::local_overdue);
    local.is_open = false;
    local.choice->note_overdue();
    overdue_reads_.emplace(id, local.choice);
    send(piece);
  }
}

// No answer of a copy or about permits arrives here any more.
void VolumeImpl::end_local_reads() {
  local_timer_.cancel();
  for (const auto& [id, choice] : std::exchange(overdue_reads_, {})) choice->end_overdue();
  for (auto& [id, piece] : pieces_) piece.local = {};
  permits_ = {};
}

}  // namespace sp::client
