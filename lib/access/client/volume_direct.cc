// Direct writes of a volume (storage/serve/grants.h). Only the first try of a write is direct.
// Whatever goes wrong with it, the write goes on as an ordinary one with the same number.
#include <algorithm>
#include <array>

#include "access/client/volume_impl.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

namespace {

constexpr size_t direct_copies_max = 8;

wire::Message message_of(const wire::DirectWrite& body, const Buffer& data) {
  return {.type = wire::MessageType::direct_write, .body = encode(body), .data = data};
}

template <class Reply>
std::optional<Reply> body_of(const Result<wire::Message>& message, wire::MessageType type) {
  if (!message.ok() || message->type != type) return std::nullopt;
  return wire::decode<Reply>(message->body);
}

}  // namespace

// Without a copy to spare, the loss of one would keep acknowledged writes undecided, and reads of
// their blocks would hang.
bool VolumeImpl::gains_from_direct(const Piece& piece, const Route& to, HeldGrant& grant) {
  const map::Map& map = member_->map();
  const io::Instant now = host_.clock.recent();
  if (!direct_gain_.suits_load(pieces_.size(), piece.block_count, now)) return false;
  // An ordinary write to a primary in the other room crosses the link twice.
  if (!grant.is_open() && !grant.is_written_again(now) && !is_far(to.server->id)) return false;
  const auto group = map.groups.find(to.set.group);
  if (group == map.groups.end() || to.row->acting.size() <= group->second.min_copies) return false;
  return direct_gain_.suits_hard_disks() || std::ranges::all_of(to.row->acting, [&map](DiskId id) {
           const auto disk = map.disks.find(id);
           return disk != map.disks.end() && disk->second.solid_state;
         });
}

void VolumeImpl::note_write_ended(const Piece& piece, bool has_failed) {
  if (!has_failed && !piece.discards && piece.block_count <= limits::direct_blocks_max)
    direct_gain_.note_small_write(host_.clock.recent() - piece.since);
  if (!has_failed || !piece.was_direct) return;
  for (auto& [set, grant] : grants_) grant.forget();
}

wire::Message VolumeImpl::read_at_primary(const Piece& piece, const wire::ReadRequest& read) {
  const HeldGrant* const grant = grant_at(read.set, read.epoch);
  if (grant == nullptr || grant->written_to().is_zero() || read.checksum_failed ||
      (open_writes_.touches(piece.range()) && !SP_PLANTED_BUG(holder_reads_open_write)))
    return {.type = wire::MessageType::read, .body = encode(read)};
  return {.type = wire::MessageType::holder_read,
          .body = encode(wire::HolderRead{read, grant->written_to()})};
}

bool VolumeImpl::send_direct(Piece& piece, const Route& to) {
  const DirectWrites setting = options_.shortcuts.direct_writes;
  if (setting == DirectWrites::off || options_.writer != Writer::host) return false;
  const map::Map& map = member_->map();
  const std::vector<DiskId>& acting = to.row->acting;
  if (!changes(piece.operation->kind) || piece.discards || piece.operation->parts != nullptr ||
      piece.block_count > limits::direct_blocks_max ||
      (piece.attempts > 0 && !SP_PLANTED_BUG(client_retries_directly)))
    return false;
  if (acting.size() < 2 || acting.size() > direct_copies_max) return false;
  HeldGrant& grant = grants_[to.set];
  grant.follow(to.epoch);
  if (setting == DirectWrites::automatic && !gains_from_direct(piece, to, grant)) return false;
  std::array<const map::Service*, direct_copies_max> servers{};
  for (size_t i = 0; i < acting.size(); ++i) {
    servers[i] = i == 0 ? to.server : map.server_of(acting[i]);
    if (servers[i] == nullptr || !servers[i]->up || !servers_->takes_direct_write(*servers[i]))
      return false;
  }
  if (!grant.is_open()) {
    if (!grant.asks(host_.clock.now())) return false;
    ask_for_grant(piece, to);
    return true;
  }
  wire::DirectWrite body{make_write(piece, to), grant.next_write()};
  piece.direct = DirectTry{to.set, to.epoch, body.early, static_cast<uint8_t>(acting.size() - 1)};
  piece.was_direct = true;
  // The primary comes last, so that its order seldom reaches a copy before the content.
  for (size_t i = acting.size(); i-- > 0;) {
    body.copy = i == 0 ? DiskId{0} : acting[i];
    if (i != 0 && SP_BUGGIFY(client_leaves_copy_out, host_) != 0) continue;
    servers_->request(*servers[i], options_.volume, message_of(body, piece.data),
                      [weak = weak_from_this(), owners = owners_, id = piece.id,
                       i](Result<wire::Message> message) {
                        const auto self = still_at(weak, owners);
                        if (!self) return;
                        if (i == 0) return self->primary_replied(id, std::move(message));
                        self->copy_replied(id, message);
                      });
  }
  return true;
}

void VolumeImpl::ask_for_grant(Piece& piece, const Route& to) {
  const wire::DirectWrite body{make_write(piece, to)};
  auto answered = [weak = weak_from_this(), owners = owners_, id = piece.id, set = to.set,
                   epoch = to.epoch](Result<wire::Message> message) {
    const auto self = still_at(weak, owners);
    if (!self) return;
    const auto reply = body_of<wire::DirectReply>(message, wire::MessageType::direct_reply);
    const GrantNumber number = reply ? reply->grant : 0;
    if (HeldGrant* const grant = self->grant_at(set, epoch))
      grant->answered(number, self->host_.clock.now());
    if (number == 0) return self->replied(id, std::move(message));
    if (const auto found = self->pieces_.find(id); found != self->pieces_.end())
      self->finish(found->second, std::nullopt);
  };
  servers_->request(*to.server, options_.volume, message_of(body, piece.data), std::move(answered));
}

HeldGrant* VolumeImpl::grant_at(SetId set, uint32_t epoch) {
  const auto found = grants_.find(set);
  return found != grants_.end() && found->second.epoch() == epoch ? &found->second : nullptr;
}

void VolumeImpl::primary_replied(uint64_t id, Result<wire::Message> message) {
  const auto found = pieces_.find(id);
  if (found == pieces_.end()) return;
  Piece& piece = found->second;
  DirectTry& direct = *piece.direct;
  if (body_of<wire::DirectReply>(message, wire::MessageType::direct_reply)) {
    direct.is_ordered = true;
    return settle_direct(piece);
  }
  if (HeldGrant* const grant = grant_at(direct.set, direct.epoch)) grant->ended(direct.early);
  piece.direct.reset();
  replied(id, std::move(message));
}

void VolumeImpl::copy_replied(uint64_t id, const Result<wire::Message>& message) {
  const auto found = pieces_.find(id);
  if (found == pieces_.end() || !found->second.direct) return;
  DirectTry& direct = *found->second.direct;
  const auto reply = body_of<wire::WriteReply>(message, wire::MessageType::write_reply);
  if (reply && reply->status == wire::DataStatus::ok)
    --direct.copies_open;
  else if (reply && reply->status == wire::DataStatus::busy)
    direct.was_overtaken = true;
  else
    direct.has_failed = true;
  settle_direct(found->second);
}

// Nothing follows from the answers of the copies before the primary has ordered the write.
void VolumeImpl::settle_direct(Piece& piece) {
  const DirectTry& direct = *piece.direct;
  if (!direct.is_ordered) return;
  if (direct.copies_open <= (SP_PLANTED_BUG(client_takes_direct_majority) ? 1 : 0)) {
    ++counters_.direct_writes;
    servers_->meters().count_route(meter_, &meter::Routes::direct_writes);
    return finish(piece, std::nullopt);
  }
  if (!direct.has_failed && !direct.was_overtaken) {
    if (!direct_timer_.armed())
      direct_timer_.arm(servers_->tuning().copy_patience, [this] { look_at_direct(); });
    return;
  }
  SP_PROBE(client_direct_write_goes_on_as_ordinary);
  HeldGrant* const grant = grant_at(direct.set, direct.epoch);
  // Beside many ordinary writes, orders often overtake. The pause then lets all writes be ordinary.
  const bool pauses =
      direct.has_failed || options_.shortcuts.direct_writes == DirectWrites::automatic;
  if (grant != nullptr && pauses) grant->failed(direct.early, host_.clock.now());
  piece.direct.reset();
  piece.refusal = "a copy has not taken it directly";
  ++piece.attempts;
  send(piece);  // the primary knows the operation, and answers when it is decided
}

void VolumeImpl::look_at_direct() {
  for (auto& [id, piece] : pieces_) {
    if (!piece.direct || !piece.direct->is_ordered) continue;
    piece.direct->has_failed = std::exchange(piece.direct->is_late, true);
    settle_direct(piece);
  }
}

}  // namespace sp::client
