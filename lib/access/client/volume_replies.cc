// Replies to a volume's requests, and the end of its attachment.
#include <algorithm>
#include <cstring>
#include <utility>

#include "access/client/volume_impl.h"
#include "cluster/wire/handshake.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

void VolumeImpl::replied(uint64_t id, Result<wire::Message> message) {
  const auto found = pieces_.find(id);
  if (found == pieces_.end()) return;
  Piece& piece = found->second;
  if (!message.ok()) {
    if (message.error().code() == Code::refused)
      return finish(piece, std::move(message).error());  // by no server of that version
    SP_PROBE(client_loses_connection_with_requests_open);
    servers_->look_for_others(member_->map());
    return rest(piece, piece.attempts == 0, message.error().message());
  }
  if (piece.operation->kind == Kind::look_up) return take_answer(piece, *message);
  if (piece.operation->kind == Kind::read) {
    const auto reply = wire::decode<wire::ReadReply>(message->body);
    if (message->type != wire::MessageType::read_reply || !reply)
      return rest(piece, false, "an answer without sense");
    if (reply->status != wire::DataStatus::ok)
      return outcome(piece, reply->status, reply->current, reply->text);
    if (take_read(piece, *reply, message->data)) return finish_read(piece, piece.has_own_primary);
    ++counters_.checksum_mismatches;
    servers_->note_garbled_reply();
    piece.checksum_failed = true;
    host_.log.warning("a read did not match its checksum", {{"volume", piece.object.volume},
                                                            {"object", piece.object.index},
                                                            {"block", piece.first_block}});
    return rest(piece, false, "the content did not match its checksum");
  }
  const auto reply = wire::decode<wire::WriteReply>(message->body);
  if (message->type != wire::MessageType::write_reply || !reply)
    return rest(piece, false, "an answer without sense");
  if (reply->status == wire::DataStatus::ok) return finish(piece, std::nullopt);
  outcome(piece, reply->status, reply->current, reply->text);
}

void VolumeImpl::outcome(Piece& piece, wire::DataStatus status,
                         const std::optional<map::DiskSet>& current, const std::string& text) {
  switch (status) {
    case wire::DataStatus::stale_epoch:
      if (piece.operation->kind == Kind::read && piece.attempts > 0)
        SP_PROBE(client_retried_read_meets_new_epoch);
      if (current) {
        map::DiskSet& known = newer_rows_[current->id];
        SP_PROBE(client_learns_row_from_refusal);
        if (known.revision < current->revision && !SP_PLANTED_BUG(client_keeps_first_row))
          known = *current;
      }
      if (SP_PLANTED_BUG(client_forgets_refused_request)) return;
      return rest(piece, piece.attempts == 0, text);
    case wire::DataStatus::not_ready:
      if (is_beyond_end(piece))
        return finish(piece, Error(Code::invalid, "the range ends beyond the end of the volume"));
      return rest(piece, false, text);
    case wire::DataStatus::busy:
      if (let_oldest_go(piece)) return;
      piece.crowded = crowded_ = true;
      return rest(piece, false, text);
    case wire::DataStatus::fenced: return fence(text);
    case wire::DataStatus::damaged: return finish(piece, Error(Code::damaged, text));
    case wire::DataStatus::no_space:
      if (piece.number == 0) return rest(piece, false, "an answer without sense");
      return wait_for_room(piece, text);
    case wire::DataStatus::invalid:  // of a read or write, hosts take Code::invalid for the end
      return finish(piece,
                    Error(piece.operation->kind == Kind::look_up ? Code::invalid : Code::io, text));
    case wire::DataStatus::garbled: return write_garbled(piece, text);
    case wire::DataStatus::ok: break;
  }
  SP_UNREACHABLE();
}

// As long as the content is right here, the network is to blame, and an error would not help.
void VolumeImpl::write_garbled(Piece& piece, const std::string& why) {
  for (size_t i = 0; i < piece.crcs.size(); ++i) {
    const Bytes block = piece.data.bytes().subspan(i * limits::block_bytes, limits::block_bytes);
    if (crc64(block) != piece.crcs[i])
      return finish(piece, Error(Code::io, why + ": it has changed in this host's memory"));
  }
  rest(piece, piece.attempts == 0, "garbled on its way: " + why);
}

// The volume has become smaller since the request came.
bool VolumeImpl::is_beyond_end(const Piece& piece) const {
  const uint64_t end = uint64_t{piece.object.index} * limits::object_bytes +
                       (uint64_t{piece.first_block} + piece.block_count) * limits::block_bytes;
  const auto volume = member_->map().volumes.find(options_.volume);
  return volume != member_->map().volumes.end() && end > volume->second.end();
}

// Into the caller's memory if every block is what its writer made it.
bool VolumeImpl::take_read(Piece& piece, const wire::ReadReply& reply, const Buffer& data) {
  const size_t size = size_t{piece.block_count} * limits::block_bytes;
  if (reply.crcs.size() != piece.block_count || !data || data.size() != size) return false;
  for (size_t i = 0; i < piece.block_count; ++i) {
    if (crc64(data.bytes().subspan(i * limits::block_bytes, limits::block_bytes)) !=
            reply.crcs[i] &&
        !SP_PLANTED_BUG(client_reads_unverified))
      return false;
  }
  Operation& operation = *piece.operation;
  if (operation.into_buffer != nullptr && operation.into.size() == size)
    *operation.into_buffer = data;
  else
    std::memcpy(operation.into.data() + piece.at, data.data(), size);
  return true;
}

void VolumeImpl::finish(Piece& piece, std::optional<Error> error) {
  const auto keep = shared_from_this();
  const auto operation = piece.operation;
  trace(piece, "answered", error ? error->message() : "ok");
  leave_queue(piece);
  const uint32_t object = piece.object.index;
  const bool numbered = piece.number != 0;
  if (error && changes(operation->kind)) {  // an earlier try may have been ordered
    first_operation_ = next_number_;
    permits_.give_up();
  }
  if (changes(operation->kind)) note_write_ended(piece, error.has_value());
  if (piece.lacks_room) found_room();
  if (piece.id == pieces_.begin()->first) oldest_since_ = host_.clock.recent();
  pieces_.erase(piece.id);
  if (pieces_.empty()) crowded_ = false;
  if (numbered) hurry_oldest(object);
  if (!error && changes(operation->kind) && operation->kind != Kind::discard)
    servers_->meters().count_route(meter_, &meter::Routes::write_pieces);
  if (error && !operation->error) operation->error = std::move(error);
  if (--operation->pieces_open == 0) end(*operation);
  if (!closed_ && !fenced_) start_waiting();
}

void VolumeImpl::leave_queue(const Piece& piece) {
  switch (piece.state) {
    case PieceState::held: break;
    case PieceState::waiting: stop_waiting(piece.id); break;
    case PieceState::roomless: room_.remove(piece.id); break;
    case PieceState::resting:
    case PieceState::sent: --started_; break;
  }
  if (!changes(piece.operation->kind)) return;
  if (piece.number != 0) forget_number(piece.number);
  for (const uint64_t id : open_writes_.remove(piece.id, piece.range())) {
    pieces_.at(id).state = PieceState::waiting;
    waiting_.push_back(id);
  }
}

void VolumeImpl::forget_number(uint64_t number) {
  renumbered_.erase(number);
  answered_[number - oldest_open_] = true;
  while (!answered_.empty() && answered_.front()) {
    answered_.pop_front();
    ++oldest_open_;
  }
}

// What is open when the volume has moved becomes new operations: the sets that it is sent to now
// may have been told, for other objects, that all with its number are answered. If it was applied
// where the volume was, it is applied a second time, which does no harm (open_writes.h).
void VolumeImpl::follow_moves() {
  const auto row = member_->map().volumes.find(options_.volume);
  if (row == member_->map().volumes.end() || row->second.root == root_) return;
  if (std::exchange(root_, row->second.root) == 0 || SP_PLANTED_BUG(client_keeps_numbers)) return;
  number_all_again();
}

void VolumeImpl::number_all_again() {
  for (auto& [id, piece] : pieces_) {
    if (piece.number == 0) continue;
    SP_PROBE(client_write_open_when_moved);
    answered_.push_back(false);
    forget_number(std::exchange(piece.number, next_number_++));
  }
  renumbered_.clear();
}

// The former owner orders no write any more, and the new one has all that it has ordered.
void VolumeImpl::follow(const member::View& member, std::shared_ptr<Servers> servers,
                        const VolumeOptions& options) {
  ++owners_;
  end_local_reads();
  member_ = &member;
  servers_ = std::move(servers);
  options_ = options;
  client_ = client_of(servers_->self().service.node, servers_->self().service.instance);
  servers_->follow_addresses(member.map());
  volume_.map_index = ~uint64_t{0};
  (void)volume();
  root_ = 0;
  newer_rows_.clear();
  grants_.clear();
  absent_questions_.clear();
  number_all_again();
  for (auto& [id, piece] : pieces_) {
    piece.object.volume = options.volume;
    piece.direct.reset();
    piece.checksum_failed = false;
    piece.attempts = std::min(piece.attempts, 1u);
    if (piece.state == PieceState::sent) piece.state = PieceState::resting;
  }
}

void VolumeImpl::check_attachment() {
  const map::Map& map = member_->map();
  if (fenced_ || map.index == 0) return;
  if (options_.generation > map.cluster.generation_last)
    return;  // our map is older than our attachment
  if (map.forwards.contains({options_.volume, client_}) && !SP_PLANTED_BUG(client_ignores_forward))
    return;
  const map::Attachment* row = map.attachment(options_.volume, client_);
  if (row == nullptr || row->generation != options_.generation) give_up();
}

void VolumeImpl::give_up() { fence("the volume is not attached here any more"); }

void VolumeImpl::fence(const std::string& why) {
  if (fenced_) return;
  if (!pieces_.empty()) SP_PROBE(client_fenced_with_requests_open);
  fenced_ = true;
  fenced_why_ = why.empty() ? "the volume was attached elsewhere" : why;
  if (!detaching_)
    host_.log.warning("volume is fenced",
                      {{"volume", options_.volume}, {"generation", options_.generation}});
  host_.reactor.post([self = shared_from_this()] {
    if (self->closed_) return;
    self->timer_.cancel();
    while (!self->pieces_.empty() && !self->closed_)
      self->finish(self->pieces_.begin()->second, Error(Code::closed, self->fenced_why_));
    if (!self->closed_ && self->on_fenced_) self->on_fenced_.call_once();
  });
}

void VolumeImpl::on_fenced(Callback<void()> fenced) {
  on_fenced_ = std::move(fenced);
  if (!fenced_) return;
  host_.reactor.post([self = shared_from_this()] {
    if (!self->closed_ && self->on_fenced_) self->on_fenced_.call_once();
  });
}

std::string VolumeImpl::waits_for() const {
  constexpr size_t named_max = 8;  // the oldest ones
  std::string text;
  size_t named = 0;
  for (const auto& [id, piece] : pieces_) {
    if (named++ == named_max) return text + "; and " + std::to_string(pieces_.size() - named_max);
    text += (text.empty() ? "" : "; ") + wait_text(piece);
  }
  return text;
}

std::string VolumeImpl::wait_text(const Piece& piece) const {
  std::string text = std::string(kind_names[static_cast<size_t>(piece.operation->kind)]) +
                     " of object " + std::to_string(piece.object.index) + " of volume " +
                     std::to_string(piece.object.volume) + ", blocks " +
                     std::to_string(piece.first_block) + "+" + std::to_string(piece.block_count);
  Route to;
  const bool routed = route(piece, to);
  text += ", set " + std::to_string(to.set.index);
  if (routed)
    text += " epoch " + std::to_string(to.epoch) + " at " + wire::service_text(to.server->id);
  return text + ": " + state_text(piece);
}

void VolumeImpl::add_requests(wire::RequestNews& news) const {
  const io::Instant now = host_.clock.now();
  for (const auto& [id, piece] : pieces_) {
    wire::OpenRequest* const row = news.add((now - piece.since).count());
    if (row == nullptr) continue;
    name_owner(*row);
    const Kind kind = piece.operation->kind;
    row->kind = piece.discards ? wire::RequestKind::discard : wire::RequestKind::write;
    if (!changes(kind))
      row->kind = kind == Kind::read ? wire::RequestKind::read : wire::RequestKind::look_up;
    row->offset = piece.operation->offset + piece.at;
    row->size = uint64_t{piece.block_count} * limits::block_bytes;
    Route to;
    route(piece, to);
    if (to.disk != 0) row->peers.push_back(to.disk);
    row->waits_for = state_text(piece);
  }
}

std::string VolumeImpl::state_text(const Piece& piece) {
  std::string text = piece.state == PieceState::sent      ? "sent, not answered"
                     : piece.state == PieceState::waiting ? "not sent, others are before it"
                     : piece.state == PieceState::held
                         ? "not sent, it touches a block of an open write"
                     : piece.state == PieceState::roomless ? "waits for free space"
                                                           : "to be asked again";
  if (piece.attempts > 0)
    text += " after " + std::to_string(piece.attempts) + " tries (" + piece.refusal + ")";
  return text;
}

VolumeCounters VolumeImpl::counters() const {
  VolumeCounters out = counters_;
  out.in_flight = pieces_.size();
  out.requests_open = servers_->open_requests();
  if (!pieces_.empty()) {
    const auto ms_since = [now = host_.clock.now()](io::Instant then) {
      const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(now - then);
      return static_cast<uint64_t>(passed.count());
    };
    out.oldest_request_ms = ms_since(pieces_.begin()->second.since);
    out.standstill_ms = ms_since(oldest_since_);
  }
  return out;
}

}  // namespace sp::client
