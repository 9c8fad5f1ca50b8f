#include "access/client/volume_handle.h"

#include <algorithm>

#include "access/client/volume_impl.h"
#include "platform/base/planted.h"

namespace sp::client {

VolumeHandle::VolumeHandle(io::Host& host, std::shared_ptr<VolumeImpl> engine)
    : host_(host), engine_(std::move(engine)), limits_(engine_->limits()), timer_(host.reactor) {
  engine_->open(*this);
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
void VolumeHandle::set_writer(Writer writer) { engine_->set_writer(writer); }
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
  if (limits_ == map::Limits{}) return engine_->read_buffer(offset, size, into, std::move(done));
  BlockDevice::read_buffer(offset, size, into, std::move(done));
}
void VolumeHandle::write_buffer(uint64_t offset, const Buffer& from, Done done) {
  if (limits_ == map::Limits{}) return engine_->write_buffer(offset, from, std::move(done));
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
  for (Call& call : held_)
    if (is_taken(call)) urgent_.push_back(std::move(call));
  if (std::erase_if(held_, is_taken) > 0) let_go();
}

void VolumeHandle::relax(uint64_t offset, uint64_t size) {
  const auto range = find_urgent(offset, size);
  SP_ASSERT(range != urgent_ranges_.end());
  if (--range->count == 0) urgent_ranges_.erase(range);
}

void VolumeHandle::take(Call call) {
  if (limits_ == map::Limits{}) return begin(std::move(call));
  call.since = host_.clock.now();
  const auto takes_it = [&call](const UrgentRange& range) { return range.takes(call); };
  std::deque<Call>& queue = std::ranges::any_of(urgent_ranges_, takes_it) ? urgent_ : held_;
  queue.push_back(std::move(call));
  if (queue.size() == 1) let_go();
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

void VolumeHandle::begin_first(std::deque<Call>& queue) {
  limiter_.begin(limits_, queue.front().bytes(), queue.front().since);
  engine_->held_since(queue.front().since);
  begin(std::move(queue.front()));
  queue.pop_front();
}

// Completions never run inside a call, so nothing here changes under us.
void VolumeHandle::let_go() {
  const io::Instant now = host_.clock.now();
  const auto is_free = [&](const Limiter& limiter) {
    return limiter.free_at(limits_) <= now || engine_->fenced();
  };
  while (!urgent_.empty() && is_free(urgent_limiter_)) {
    // Paying twice leaves half of the limit to the others.
    for (int times = held_.empty() ? 1 : 2; times > 0; --times)
      urgent_limiter_.begin(limits_, urgent_.front().bytes(), urgent_.front().since);
    begin_first(urgent_);
  }
  while (!held_.empty() && is_free(limiter_)) begin_first(held_);
  io::Instant next = io::Instant::never();
  if (!held_.empty()) next = limiter_.free_at(limits_);
  if (!urgent_.empty()) next = std::min(next, urgent_limiter_.free_at(limits_));
  if (held_count() > 0) timer_.arm(next - now, [this] { let_go(); });
}

void VolumeHandle::map_changed() {
  engine_->map_changed();
  if (const map::Limits now = engine_->limits(); now != limits_) {
    limits_ = now;
    limiter_.changed(host_.clock.now());
    urgent_limiter_.changed(host_.clock.now());
  } else if (!engine_->fenced()) {
    return;
  }
  let_go();
}

void VolumeHandle::follow(const member::View& member, std::shared_ptr<Servers> servers,
                          const VolumeOptions& options) {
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
  if (SP_PLANTED_BUG(client_counts_wait_for_limit) && !held_.empty())
    counters.standstill_ms = counters.oldest_request_ms = static_cast<uint64_t>(
        (host_.clock.now() - held_.front().since) / std::chrono::milliseconds(1));
  return counters;
}

void VolumeHandle::add_requests(wire::RequestNews& news) const {
  engine_->add_requests(news);
  const auto add = [&](const Call& call) {
    wire::OpenRequest* const row = news.add((host_.clock.now() - call.since).count());
    if (row == nullptr) return;
    engine_->name_owner(*row);
    row->kind = call.kind == Call::Kind::read ? wire::RequestKind::read : wire::RequestKind::write;
    if (call.kind == Call::Kind::discard) row->kind = wire::RequestKind::discard;
    row->offset = call.offset, row->size = call.size;
    row->waits_for = "held back by the limits of the volume";
  };
  std::ranges::for_each(held_, add);
  std::ranges::for_each(urgent_, add);
}

std::string VolumeHandle::waits_for() const {
  std::string text = engine_->waits_for();
  if (held_count() > 0)
    text += (text.empty() ? "" : "; ") + std::to_string(held_count()) +
            " held back by the limits of the volume";
  return text;
}

}  // namespace sp::client
