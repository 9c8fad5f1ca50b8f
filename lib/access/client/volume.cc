#include <algorithm>
#include <array>
#include <cstring>

#include "access/client/volume_handle.h"
#include "access/client/volume_impl.h"
#include "cluster/map/tenant_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

namespace {

// From so many numbers behind the oldest open one on, each set is told of its own oldest.
constexpr size_t numbers_open_many = 4096;
// A discard of so many objects first asks which of them hold anything.
constexpr uint64_t absent_objects_min = 2;
// Zeros among other data are discarded from so many blocks on; fewer are not worth a request.
constexpr size_t zero_run_blocks = 16;

bool is_zeros(Bytes bytes) {
  constexpr std::array<std::byte, 64> zeros{};
  return std::memcmp(bytes.data(), zeros.data(), zeros.size()) == 0 &&
         std::memcmp(bytes.data(), bytes.data() + zeros.size(), bytes.size() - zeros.size()) == 0;
}

// How many bytes of a write, which is of whole blocks, go together from its start: zeros, which
// need no room on any disk, or what comes before the next of them.
size_t leading_run(Bytes from, bool& zeros) {
  size_t begin = 0;  // of the zeros that end at `at`
  for (size_t at = 0; at < from.size(); at += limits::block_bytes) {
    if (is_zeros(from.subspan(at, limits::block_bytes))) continue;
    if (at - begin >= zero_run_blocks * limits::block_bytes) {
      zeros = begin == 0;
      return zeros ? at : begin;
    }
    begin = at + limits::block_bytes;
  }
  const size_t run = from.size() - begin;
  zeros = run == from.size();
  return zeros || run < zero_run_blocks * limits::block_bytes ? from.size() : begin;
}

}  // namespace

std::unique_ptr<Volume> Volume::open(io::Host& host, const member::View& member,
                                     std::shared_ptr<Servers> servers,
                                     const VolumeOptions& options) {
  const ServiceId self = servers->self().service;
  const ClientId client = client_of(self.node, self.instance);
  return std::make_unique<VolumeHandle>(
      host, std::make_shared<VolumeImpl>(host, member, std::move(servers), options, client));
}

VolumeImpl::VolumeImpl(io::Host& host, const member::View& member, std::shared_ptr<Servers> servers,
                       const VolumeOptions& options, ClientId client)
    : host_(host),
      member_(&member),
      servers_(std::move(servers)),
      options_(options),
      client_(client),
      room_(options.room_wait),
      timer_(host.reactor) {
  // A process that was started anew under the same attachment must not use the numbers of its
  // predecessor, or its writes would pass for repeated ones: they start at the time of day. The
  // cluster knows it also where a host without a battery begins with the same time at each start.
  constexpr int numbers_per_ms_bits = 20;
  const int64_t now_ms = std::max(host_.clock.wall_ms(), member_->time().now_ms);
  next_number_ = (static_cast<uint64_t>(now_ms) << numbers_per_ms_bits) + 1;
  oldest_open_ = first_operation_ = next_number_;
  servers_->follow_addresses(member_->map());
  follow_moves();
  (void)volume();  // its size stays known when a move takes the row away
}

const VolumeImpl::VolumeRow& VolumeImpl::volume() const {
  const map::Map& map = member_->map();
  if (volume_.map_index == map.index) return volume_;
  volume_.map_index = map.index;
  const auto found = map.volumes.find(options_.volume);
  volume_.exists = found != map.volumes.end();
  if (!volume_.exists) return volume_;
  volume_.size_bytes = found->second.size_bytes / limits::block_bytes * limits::block_bytes;
  volume_.striping = map::striping_of(map, found->second);
  return volume_;
}

uint64_t VolumeImpl::size_bytes() const { return volume().size_bytes; }

void VolumeImpl::read(uint64_t offset, MutableBytes into, Done done) {
  ++counters_.reads;
  start({Kind::read, offset, into, {}, std::move(done)}, into.size());
}
void VolumeImpl::read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) {
  ++counters_.reads;
  into = Buffer::allocate(size);
  start({Kind::read, offset, into.mutable_bytes(), {}, std::move(done), &into}, size);
}
void VolumeImpl::write_buffer(uint64_t offset, const Buffer& from, Done done) {
  ++counters_.writes;
  start({Kind::write, offset, {}, from.bytes(), std::move(done), nullptr, from}, from.size());
}
void VolumeImpl::write(uint64_t offset, Bytes from, Done done) {
  ++counters_.writes;
  start({Kind::write, offset, {}, from, std::move(done)}, from.size());
}
void VolumeImpl::write_stored(uint64_t offset, Bytes from, Done done) {
  ++counters_.writes;
  start({Kind::write_stored, offset, {}, from, std::move(done)}, from.size());
}
bool VolumeImpl::takes_parts() const { return true; }
void VolumeImpl::write_parts(uint64_t offset, Bytes from, const BlockParts& parts, Done done) {
  SP_ASSERT_OP(from.size(), ==, limits::block_bytes);
  ++counters_.writes;
  Operation operation{Kind::write_stored, offset, {}, from, std::move(done)};
  operation.parts = &parts;
  start(std::move(operation), from.size());
}
void VolumeImpl::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  discard(offset, size, std::move(done));
}
void VolumeImpl::discard(uint64_t offset, uint64_t size, Done done) {
  ++counters_.writes;
  start({Kind::discard, offset, {}, {}, std::move(done)}, size);
}
// What was answered is durable.
void VolumeImpl::flush(Done done) {
  auto box = std::make_unique<Done>(std::move(done));
  host_.reactor.post([self = shared_from_this(), box = std::move(box)] {
    if (self->closed_) return;
    if (self->fenced_) return box->call_once(Error(Code::closed, self->fenced_why_));
    box->call_once(Status());
  });
}

void VolumeImpl::open(const VolumeHandle& handle) {
  meter_ = &servers_->meters().open(options_.volume, handle);
  const map::GlobalId born = map::born_of(member_->map(), options_.volume);
  meter_->figures.born_in = born.cluster;
  meter_->figures.born_as = born.serial;
}

void VolumeImpl::close_meter(const VolumeHandle& handle) {
  servers_->meters().close(*std::exchange(meter_, nullptr), handle);
}

std::shared_ptr<VolumeImpl> VolumeImpl::still_at(const std::weak_ptr<VolumeImpl>& weak,
                                                 uint32_t owners) {
  std::shared_ptr<VolumeImpl> self = weak.lock();
  return self && !self->closed_ && self->owners_ == owners ? self : nullptr;
}

void VolumeImpl::close(const VolumeHandle& handle) {
  close_meter(handle);
  closed_ = true;
  end_local_reads();
  if (!pieces_.empty()) servers_->release_bulk();
  pieces_.clear();
  waiting_.clear();
  again_.clear();
  timer_.cancel();
  direct_timer_.cancel();
}

std::optional<Error> VolumeImpl::refusal(Kind kind, uint64_t offset, uint64_t size) const {
  if (fenced_) return Error(Code::closed, fenced_why_);
  if (offset % limits::block_bytes != 0 || size % limits::block_bytes != 0)
    return Error(Code::invalid, "offset and size must be multiples of 4096");
  if (changes(kind) && options_.read_only)
    return Error(Code::refused, "the volume is attached read-only");
  if (offset + size < offset || offset + size > size_bytes())
    return Error(Code::invalid, "the range ends beyond the end of the volume");
  return std::nullopt;
}

void VolumeImpl::start(Operation&& asked, uint64_t size) {
  check_counts();
  const auto operation = std::make_shared<Operation>(std::move(asked));
  const Kind kind = operation->kind;
  const uint64_t offset = operation->offset;
  const Bytes from = operation->from;
  const io::Instant now = host_.clock.now();
  operation->size = size;
  operation->begun = now;
  operation->asked = std::min(now, std::exchange(held_since_, io::Instant::never()));
  operation->error = refusal(kind, offset, size);
  ++operations_open_;
  if (operation->error || size == 0) return end_later(operation);
  if (size <= BulkWindow::small_bytes_max && kind != Kind::discard)
    servers_->note_small_request(now);
  // Not so many pieces that the small requests would wait for a place among them.
  const bool cuts = changes(kind) && servers_->has_small_requests() &&
                    pieces_.size() < servers_->tuning().pieces_started_max / 2;
  const uint64_t piece_bytes_max = cuts ? BulkWindow::piece_bytes : limits::io_bytes_max;
  const uint32_t draw = SP_BUGGIFY(client_pieces_small, host_);
  const uint64_t small = (1 + draw % 8) * uint64_t{limits::block_bytes};
  for (uint64_t at = 0; at < size;) {
    const uint64_t position = offset + at;
    const uint64_t in_object = position % limits::object_bytes;
    uint64_t length = std::min(size - at, limits::object_bytes - in_object);
    Piece piece;
    piece.discards = kind == Kind::discard;
    if (kind == Kind::write) length = leading_run(from.subspan(at, length), piece.discards);
    if (!piece.discards) length = std::min(length, piece_bytes_max);
    if (draw != 0) length = std::min(length, small);
    piece.operation = operation;
    piece.id = ++last_id_;
    piece.object = {options_.volume, static_cast<uint32_t>(position / limits::object_bytes)};
    piece.first_block = static_cast<uint16_t>(in_object / limits::block_bytes);
    piece.block_count = static_cast<uint16_t>(length / limits::block_bytes);
    piece.at = at;
    piece.may_be_absent = kind == Kind::discard && length == limits::object_bytes &&
                          size >= absent_objects_min * limits::object_bytes;
    piece.since = now;
    if (pieces_.empty()) oldest_since_ = piece.since;
    ++operation->pieces_open;
    enqueue(pieces_.emplace(piece.id, std::move(piece)).first->second);
    at += length;
  }
  start_waiting();
}

void VolumeImpl::end_later(const std::shared_ptr<Operation>& operation) {
  host_.reactor.post([self = shared_from_this(), operation] {
    if (!self->closed_) self->end(*operation);
  });
}

void VolumeImpl::end(Operation& operation) {
  if (operation.kind != Kind::look_up && meter_ != nullptr) {
    --operations_open_;
    const bool was_withdrawn = operation.error && operation.error->code() == Code::interrupted;
    if (operation.error && !was_withdrawn) ++meter_->figures.errors;
    if (operation.kind == Kind::discard)
      ++meter_->figures.discards;
    else if (!was_withdrawn)
      servers_->meters().count(*meter_, changes(operation.kind),
                               operation.error ? 0 : operation.size, operation.asked,
                               operation.begun);
  }
  if (operation.error)
    operation.done.call_once(std::move(*operation.error));
  else
    operation.done.call_once(Status());
}

void VolumeImpl::enqueue(Piece& piece) {
  bool free = true;
  if (changes(piece.operation->kind)) {
    free = open_writes_.add(piece.id, piece.range());
    // What is held gets its number when it is sent: the one that it waits for may have to be
    // numbered anew (volume_room.cc), and would not be the oldest one of its set any more.
    if (free) {
      piece.number = next_number_++;
      answered_.push_back(false);
    }
  }
  piece.state = free ? PieceState::waiting : PieceState::held;
  if (free) waiting_.push_back(piece.id);
  if (!free) SP_PROBE(client_write_waits_for_another);
}

void VolumeImpl::start_waiting() {
  while (has_waiting() && started_ < servers_->tuning().pieces_started_max) {
    turn_of_again_ = !again_.empty() && (waiting_.empty() || !turn_of_again_);
    auto& queue = turn_of_again_ ? again_ : waiting_;
    Piece& piece = pieces_.at(queue.front());
    queue.pop_front();
    ++started_;
    send(piece);
  }
}

void VolumeImpl::stop_waiting(uint64_t id) {
  std::erase(waiting_, id);
  std::erase(again_, id);
}

// sending

// Below this number nothing of the set is sent again. That of all sets is as good, and nearer at
// hand; but a set that does not answer must not make the others remember all that follows.
uint64_t VolumeImpl::oldest_open_of(const Piece& piece, SetId set) const {
  if (piece.attempts == 0 && answered_.size() < numbers_open_many) return oldest_open_;
  const Piece* const oldest = const_cast<VolumeImpl*>(this)->oldest_of(set);
  return oldest == nullptr ? piece.number : oldest->number;
}

// The write of this set that servers may know of for the longest time.
VolumeImpl::Piece* VolumeImpl::oldest_of(SetId set) {
  const map::Striping& striping = volume().striping;
  const auto is_of_set = [&](const Piece& piece) {
    return piece.number != 0 && striping.set_of(piece.object.index) == set;
  };
  // Numbers rise with the pieces, but for those that were given anew.
  Piece* oldest = nullptr;
  for (auto& [id, piece] : pieces_) {
    if (!is_of_set(piece) || renumbered_.contains(piece.number)) continue;
    oldest = &piece;
    break;
  }
  for (const auto& [number, id] : renumbered_) {
    if (oldest != nullptr && number > oldest->number) break;
    if (Piece& piece = pieces_.at(id); is_of_set(piece)) return &piece;
  }
  return oldest;
}

bool VolumeImpl::route(const Piece& piece, Route& route) const {
  if (!volume().exists) return false;
  const map::Map& map = member_->map();
  route.set = volume().striping.set_of(piece.object.index);
  const auto agreed = map.sets.find(route.set);
  const map::DiskSet* row = agreed == map.sets.end() ? nullptr : &agreed->second;
  if (SP_PLANTED_BUG(client_keeps_first_row) && row != nullptr)
    row = &newer_rows_.emplace(route.set, *row).first->second;
  else if (const auto newer = newer_rows_.find(route.set); newer != newer_rows_.end()) {
    if (row == nullptr || newer->second.revision > row->revision)
      row = &newer->second;
    else
      newer_rows_.erase(newer);
  }
  if (row == nullptr || row->acting.empty()) return false;
  route.row = row;
  route.epoch = row->epoch;
  route.disk = row->acting.front();
  route.server = map.server_of(row->acting.front());
  return route.server != nullptr && route.server->up && !route.server->address.empty();
}

void VolumeImpl::send(Piece& piece) {
  Route to;
  if (!route(piece, to)) return rest(piece, false, "no server leads the set");
  if (piece.number == 0 && changes(piece.operation->kind)) number_anew(piece);
  piece.state = PieceState::sent;
  piece.operation->was_sent = true;
  piece.crowded = false;
  if (host_.log.enabled(LogLevel::debug))
    trace(piece, piece.attempts == 0 ? "sent" : "sent again",
          "set " + std::to_string(to.set.index) + " epoch " + std::to_string(to.epoch) +
              " server " + std::to_string(to.server->id.node));
  if (std::exchange(piece.may_be_absent, false)) return ask_absent(piece, to);
  if (send_direct(piece, to)) return;
  if (piece.operation->kind == Kind::read && send_local(piece, to)) return;
  piece.has_own_primary = is_own(to.server->id);
  auto answered = [weak = weak_from_this(), owners = owners_,
                   id = piece.id](Result<wire::Message> message) {
    if (const auto self = still_at(weak, owners)) self->replied(id, std::move(message));
  };
  if (piece.operation->size < BulkWindow::piece_bytes || piece.attempts > 0)
    return servers_->request(*to.server, options_.volume, make_request(piece, to), answered);
  using Bulk = Servers::Bulk;
  const Bulk kind = changes(piece.operation->kind) ? Bulk::write : Bulk::read;
  servers_->request_bulk(
      *to.server, options_.volume, make_request(piece, to), piece.discards ? Bulk::discard : kind,
      piece.discards ? BulkWindow::piece_bytes : piece.block_count * limits::block_bytes, answered);
}

wire::Message VolumeImpl::make_request(Piece& piece, const Route& route) {
  wire::Message message;
  const Operation& operation = *piece.operation;
  if (operation.kind == Kind::look_up) return make_question(piece, route);
  if (operation.kind == Kind::read) {
    wire::ReadRequest body;
    body.set = route.set;
    body.epoch = route.epoch;
    body.object = piece.object;
    body.first_block = piece.first_block;
    body.block_count = piece.block_count;
    body.attachment = {client_, options_.generation};
    body.checksum_failed = piece.checksum_failed;
    return read_at_primary(piece, body);
  }
  if (operation.parts != nullptr) {
    message.type = wire::MessageType::partial_write;
    message.body = encode(wire::PartialWrite{make_write(piece, route), *operation.parts});
  } else if (options_.writer != Writer::host) {
    message.type = wire::MessageType::incoming_write;
    message.body =
        encode(wire::IncomingWrite{make_write(piece, route), options_.writer == Writer::incoming});
  } else {
    message.type = wire::MessageType::write;
    message.body = encode(make_write(piece, route));
  }
  message.data = piece.data;
  return message;
}

wire::WriteRequest VolumeImpl::make_write(Piece& piece, const Route& route) {
  const Operation& operation = *piece.operation;
  if (!piece.discards && !piece.data) {
    const size_t size = size_t{piece.block_count} * limits::block_bytes;
    piece.data = operation.from_buffer.size() == size
                     ? operation.from_buffer
                     : Buffer::copy_of(operation.from.subspan(piece.at, size));
    piece.crcs.reserve(piece.block_count);
    for (size_t i = 0; i < piece.block_count; ++i)
      piece.crcs.push_back(
          crc64(piece.data.bytes().subspan(i * limits::block_bytes, limits::block_bytes)));
  }
  wire::WriteRequest body;
  body.set = route.set;
  body.epoch = route.epoch;
  body.object = piece.object;
  body.first_block = piece.first_block;
  body.block_count = piece.block_count;
  body.attachment = {client_, options_.generation};
  SP_ASSERT(is_open_number(piece.number));
  body.operation = piece.number;
  if (SP_PLANTED_BUG(client_numbers_retries_anew)) body.operation += uint64_t{piece.attempts} << 32;
  body.oldest_open_operation = oldest_open_of(piece, route.set);
  body.place = root_;
  body.discard = piece.discards;
  body.crcs = piece.crcs;
  return body;
}

void VolumeImpl::trace(const Piece& piece, std::string_view event, std::string_view text) {
  if (!host_.log.enabled(LogLevel::debug)) return;
  const std::string_view name =
      piece.discards ? "discard" : kind_names[static_cast<size_t>(piece.operation->kind)];
  host_.log.debug(std::string(name) + " " + std::string(event),
                  {{"volume", piece.object.volume},
                   {"object", piece.object.index},
                   {"first", piece.first_block},
                   {"count", piece.block_count},
                   {"operation", piece.number != 0 ? piece.number : piece.id},
                   {"text", text}});
}

// Tries again later: `soon` when the answer says where or why, else with a growing pause.
void VolumeImpl::rest(Piece& piece, bool soon, std::string why) {
  piece.refusal = std::move(why);
  trace(piece, "not answered", piece.refusal);
  ++counters_.retries;
  ++piece.attempts;
  const uint32_t doublings = std::min<uint32_t>(soon ? 0 : piece.attempts, 8);
  const io::Duration pause = std::min<io::Duration>(limits::retry_backoff_min * (1 << doublings),
                                                    limits::retry_backoff_max);
  piece.state = PieceState::resting;
  piece.due = host_.clock.now() + pause / 2 +
              io::Duration(host_.random.below(static_cast<uint64_t>(pause.count() / 2 + 1)));
  if (piece.is_abandoned) withdraw_soon(piece.id);
  arm();
}

// A server that remembers as many operations as it may takes the oldest one of the set: that one
// gets the place of this one, where it waits for one. False: it does not.
bool VolumeImpl::let_oldest_go(Piece& piece) {
  if (piece.number == 0 || !volume().exists) return false;
  Piece* const oldest = oldest_of(volume().striping.set_of(piece.object.index));
  if (oldest == nullptr || oldest->state != PieceState::waiting) return false;
  stop_waiting(oldest->id);
  ++piece.attempts;
  piece.state = PieceState::waiting;
  again_.push_back(piece.id);
  send(*oldest);
  return true;
}

// One write of the set was answered: the one that is the oldest now is taken, also by a server that
// has refused it because it remembers too many.
void VolumeImpl::hurry_oldest(uint32_t object) {
  if (!crowded_) return;
  if (!volume().exists) return;
  Piece* const oldest = oldest_of(volume().striping.set_of(object));
  if (oldest == nullptr || !oldest->crowded || oldest->state != PieceState::resting) return;
  oldest->due = host_.clock.now();
  arm();
}

void VolumeImpl::arm() {
  io::Instant first = room_.due();
  for (const auto& [id, piece] : pieces_) {
    if (piece.state == PieceState::resting) first = std::min(first, piece.due);
  }
  if (first == io::Instant::never()) return timer_.cancel();
  timer_.arm(std::max<io::Duration>(first - host_.clock.now(), io::Duration(0)),
             [this] { wake(); });
}

void VolumeImpl::wake() {
  check_invariants();
  const auto keep = shared_from_this();
  const io::Instant now = host_.clock.now();
  for (auto& [id, piece] : pieces_) {
    if (piece.state != PieceState::resting || piece.due > now) continue;
    if (!has_waiting()) {
      send(piece);
      continue;
    }
    // Those that wait get its place: one of them may be what it is refused for.
    --started_;
    piece.state = PieceState::waiting;
    again_.push_back(id);
  }
  try_roomless();
  start_waiting();
  arm();
}

void VolumeImpl::map_changed() {
  check_invariants();
  servers_->map_changed(member_->map());
  (void)volume();
  follow_moves();
  check_attachment();
  if (closed_ || fenced_) return;
  const io::Instant now = host_.clock.now();
  bool any = false;
  for (auto& [id, piece] : pieces_) {
    if (piece.state == PieceState::resting) piece.due = now, any = true;
  }
  if (room_.size() > 0) room_.hurry(now), any = true;
  if (any) arm();
}

}  // namespace sp::client
