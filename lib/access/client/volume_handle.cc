#include "access/client/volume_handle.h"

#include <algorithm>

#include "access/client/volume_impl.h"
#include "cluster/wire/charge_messages.h"
#include "platform/base/planted.h"

namespace sp::client {

namespace {

constexpr io::Duration wait_counted_every = std::chrono::milliseconds(200);

const char* held_text(const Throttle::Wait& wait) {
  return wait.is_of_tenant ? "held back by the limits of the tenant"
                           : "held back by the limits of the volume";
}

}  // namespace

VolumeHandle::VolumeHandle(io::Host& host, std::shared_ptr<VolumeImpl> engine)
    : host_(host), engine_(std::move(engine)), timer_(host.reactor) {
  engine_->open(*this);
  follow_limits();
}
VolumeHandle::~VolumeHandle() { engine_->close(*this); }

uint64_t VolumeHandle::size_bytes() const { return engine_->size_bytes(); }
bool VolumeHandle::read_only() const { return engine_->read_only(); }
void VolumeHandle::flush(Done done) { engine_->flush(std::move(done)); }
void VolumeHandle::look_up(uint32_t object, VolumeId since, ObjectBlocks& into, Done done) {
  engine_->look_up(object, since, into, std::move(done));
}
void VolumeHandle::list(uint32_t object, VolumeId since, ObjectList& into, Done done) {
  engine_->list(object, since, into, std::move(done));
}
void VolumeHandle::set_room_wait(io::Duration wait) { engine_->set_room_wait(wait); }
void VolumeHandle::set_writer(Writer writer) {
  engine_->set_writer(writer);
  if (follow_limits()) let_go(host_.clock.now());
}
void VolumeHandle::detaching() { engine_->detaching(); }
void VolumeHandle::give_up() { engine_->give_up(); }
void VolumeHandle::on_fenced(Callback<void()> fenced) { engine_->on_fenced(std::move(fenced)); }

void VolumeHandle::read(uint64_t offset, MutableBytes into, Done done) {
  take({Call::Kind::read, offset, into.size(), into, {}, std::move(done), {}});
}
void VolumeHandle::write(uint64_t offset, Bytes from, Done done) {
  take({Call::Kind::write, offset, from.size(), {}, from, std::move(done), {}});
}
void VolumeHandle::write_stored(uint64_t offset, Bytes from, Done done) {
  take({Call::Kind::write_stored, offset, from.size(), {}, from, std::move(done), {}});
}
bool VolumeHandle::takes_parts() const { return engine_->takes_parts(); }
void VolumeHandle::write_parts(uint64_t offset, Bytes from, const BlockParts& parts, Done done) {
  take({Call::Kind::write_parts, offset, from.size(), {}, from, std::move(done), {}, &parts});
}
// What limits hold back is slow anyway.
void VolumeHandle::read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) {
  if (!throttle_.is_on()) return engine_->read_buffer(offset, size, into, std::move(done));
  BlockDevice::read_buffer(offset, size, into, std::move(done));
}
void VolumeHandle::write_buffer(uint64_t offset, const Buffer& from, Done done) {
  if (!throttle_.is_on()) return engine_->write_buffer(offset, from, std::move(done));
  write(offset, from.bytes(), std::move(done));
}
void VolumeHandle::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  discard(offset, size, std::move(done));
}
void VolumeHandle::discard(uint64_t offset, uint64_t size, Done done) {
  take({Call::Kind::discard, offset, size, {}, {}, std::move(done), {}});
}

// Volume::open() creates no other kind.
Urgency& urgency_of(Volume& volume) { return static_cast<VolumeHandle&>(volume); }

bool VolumeHandle::UrgentRange::takes(const Call& call) const {
  const uint64_t end = offset + size, call_end = call.offset + call.size;
  if (call.kind == Call::Kind::read) return offset <= call.offset && call_end <= end;
  return offset < call_end && call.offset < end;
}

auto VolumeHandle::find_urgent(uint64_t offset, uint64_t size)
    -> std::vector<UrgentRange>::iterator {
  return std::ranges::find_if(urgent_ranges_, [&](const UrgentRange& range) {
    return range.offset == offset && range.size == size;
  });
}

void VolumeHandle::hurry(uint64_t offset, uint64_t size) {
  if (const auto known = find_urgent(offset, size); known != urgent_ranges_.end()) {
    ++known->count;
    return;
  }
  const UrgentRange range{offset, size, 1};
  urgent_ranges_.push_back(range);
  const auto is_taken = [&range](const Call& call) { return range.takes(call); };
  size_t count = 0;
  for (const auto name : {Throttle::changes, Throttle::small_reads, Throttle::large_reads}) {
    for (Call& call : lane(name).calls)
      if (is_taken(call)) lane(Throttle::urgent).calls.push_back(std::move(call));
    if (std::erase_if(lane(name).calls, is_taken) == 0) continue;
    lane(Throttle::urgent).last_wait = lane(name).last_wait;
    ++count;
  }
  if (count > 0) let_go(host_.clock.now());
}

void VolumeHandle::relax(uint64_t offset, uint64_t size) {
  const auto range = find_urgent(offset, size);
  SP_ASSERT(range != urgent_ranges_.end());
  if (--range->count == 0) urgent_ranges_.erase(range);
}

void VolumeHandle::take(Call call) {
  if (!throttle_.is_on()) return begin(std::move(call));
  call.since = host_.clock.now();
  const auto takes_it = [&call](const UrgentRange& range) { return range.takes(call); };
  Throttle::Lane name = Throttle::changes;
  if (call.kind == Call::Kind::read)
    name = call.size <= Throttle::small_bytes_max ? Throttle::small_reads : Throttle::large_reads;
  if (std::ranges::any_of(urgent_ranges_, takes_it)) name = Throttle::urgent;
  std::deque<Call>& calls = lane(name).calls;
  calls.push_back(std::move(call));
  if (calls.size() == 1) let_go(calls.front().since);
}

void VolumeHandle::begin(Call call) {
  switch (call.kind) {
    case Call::Kind::read: return engine_->read(call.offset, call.into, std::move(call.done));
    case Call::Kind::write: return engine_->write(call.offset, call.from, std::move(call.done));
    case Call::Kind::write_stored:
      return engine_->write_stored(call.offset, call.from, std::move(call.done));
    case Call::Kind::write_parts:
      return engine_->write_parts(call.offset, call.from, *call.parts, std::move(call.done));
    case Call::Kind::discard: engine_->discard(call.offset, call.size, std::move(call.done));
  }
}

Throttle::Operation VolumeHandle::Lane::first() const {
  const Call& call = calls.front();
  return {name, meter::amounts_of(call.kind == Call::Kind::read, call.bytes()), call.since};
}

size_t VolumeHandle::held_count() const {
  size_t count = 0;
  for (const Lane& one : lanes_) count += one.calls.size();
  return count;
}

// The waits are a part of the times of the volume's reads and writes.
void VolumeHandle::count_wait(const Lane& lane, Call& call, io::Instant now) {
  if (call.kind == Call::Kind::discard) return;
  const io::Duration waited = now - call.since;
  engine_->count_wait(lane.last_wait, waited - std::exchange(call.counted, waited));
}

void VolumeHandle::begin_first(Lane& lane, io::Instant now) {
  const auto charge = throttle_.begin(lane.first(), held_count() > lane.calls.size(), now);
  Call& call = lane.calls.front();
  count_wait(lane, call, now);
  engine_->held_since(call.since);
  begin(std::move(call));
  lane.calls.pop_front();
  if (charge) report(*charge, now);
}

void VolumeHandle::report(const TenantDebt::Report& charge, io::Instant now) {
  constexpr size_t open_charges_max = 64;
  const auto take_reply = [this, id = charge.id](const Result<wire::Message>& message) {
    std::erase(open_charges_, id);
    std::optional<meter::Terms> terms;
    if (message.ok() && message->type == wire::MessageType::charge_reply) {
      const auto reply = wire::decode<wire::ChargeReply>(message->body);
      if (reply && reply->users != 0) terms = meter::Terms{reply->wait_ns, reply->users};
    }
    throttle_.settle(id, terms, host_.clock.now());
    let_go(host_.clock.now());
  };
  if (open_charges_.size() < open_charges_max &&
      engine_->charge_tenant(charge.amounts, lifetime_.guard(take_reply)))
    open_charges_.push_back(charge.id);
  else
    throttle_.settle(charge.id, std::nullopt, now);
}

auto VolumeHandle::find_free_lane(io::Instant now) -> Lane* {
  for (const Throttle::Lane name : throttle_.turns()) {
    Lane& one = lane(name);
    if (one.calls.empty()) continue;
    const Throttle::Wait wait = throttle_.wait_of(one.first());
    if (wait.until <= now || engine_->fenced()) return &one;
    one.last_wait = wait;
  }
  return nullptr;
}

// Completions never run inside a call, so nothing here changes under us.
void VolumeHandle::let_go(io::Instant now) {
  while (Lane* const free = find_free_lane(now)) begin_first(*free, now);
  io::Instant next = io::Instant::never();
  for (const Lane& one : lanes_)
    if (!one.calls.empty()) next = std::min(next, one.last_wait.until);
  if (next == io::Instant::never()) return;
  // Otherwise a volume that a limit has stalled would look idle.
  if (now - counted_at_ >= wait_counted_every) {
    counted_at_ = now;
    for (Lane& one : lanes_)
      for (Call& call : one.calls) count_wait(one, call, now);
  }
  timer_.arm(std::min(next - now, wait_counted_every), [this] { let_go(host_.clock.now()); });
}

bool VolumeHandle::follow_limits() {
  const auto [own, of_tenant] = engine_->rates();
  return throttle_.set(own, of_tenant, host_.clock.now());
}

void VolumeHandle::map_changed() {
  engine_->map_changed();
  if (follow_limits() || engine_->fenced()) let_go(host_.clock.now());
}

void VolumeHandle::follow(const member::View& member, std::shared_ptr<Servers> servers,
                          const VolumeOptions& options) {
  // The former servers may never answer.
  for (const uint64_t id : std::exchange(open_charges_, {}))
    throttle_.settle(id, std::nullopt, host_.clock.now());
  engine_->close_meter(*this);
  engine_->follow(member, std::move(servers), options);
  engine_->open(*this);
  map_changed();
}

uint64_t VolumeHandle::operations_open() const { return held_count() + engine_->operations_open(); }

// Somebody has ordered the wait for a limit. So the ages, which raise findings, leave it out.
VolumeCounters VolumeHandle::counters() const {
  VolumeCounters counters = engine_->counters();
  counters.in_flight += held_count();
  for (const Lane& one : lanes_) {
    if (one.calls.empty() || !SP_PLANTED_BUG(client_counts_wait_for_limit)) continue;
    const auto age_ms = static_cast<uint64_t>((host_.clock.now() - one.calls.front().since) /
                                              std::chrono::milliseconds(1));
    counters.standstill_ms = counters.oldest_request_ms =
        std::max(counters.oldest_request_ms, age_ms);
  }
  return counters;
}

void VolumeHandle::add_requests(wire::RequestNews& news) const {
  engine_->add_requests(news);
  const auto add = [&](const Call& call, const Throttle::Wait& wait) {
    wire::OpenRequest* const row = news.add((host_.clock.now() - call.since).count());
    if (row == nullptr) return;
    engine_->name_owner(*row);
    row->kind = call.kind == Call::Kind::read ? wire::RequestKind::read : wire::RequestKind::write;
    if (call.kind == Call::Kind::discard) row->kind = wire::RequestKind::discard;
    row->offset = call.offset, row->size = call.size;
    row->waits_for = held_text(wait);
  };
  for (const Lane& one : lanes_)
    for (const Call& call : one.calls) add(call, one.last_wait);
}

std::string VolumeHandle::waits_for() const {
  std::string text = engine_->waits_for();
  const auto held =
      std::ranges::find_if(lanes_, [](const Lane& one) { return !one.calls.empty(); });
  if (held != lanes_.end())
    text += (text.empty() ? "" : "; ") + std::to_string(held_count()) + " " +
            held_text(held->last_wait);
  return text;
}

}  // namespace sp::client
