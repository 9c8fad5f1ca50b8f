#include "access/client/volume_handle.h"

#include "access/client/volume_impl.h"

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

void VolumeHandle::take(Call call) {
  if (limits_ == map::Limits{}) return begin(std::move(call));
  call.since = host_.clock.now();
  held_.push_back(std::move(call));
  if (held_.size() == 1) let_go();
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

// Completions never run inside a call, so nothing here changes under us.
void VolumeHandle::let_go() {
  const io::Instant now = host_.clock.now();
  while (!held_.empty()) {
    const io::Instant at = limiter_.free_at(limits_);
    if (at > now && !engine_->fenced()) return timer_.arm(at - now, [this] { let_go(); });
    limiter_.begin(limits_, held_.front().bytes(), held_.front().since);
    engine_->held_since(held_.front().since);
    begin(std::move(held_.front()));
    held_.pop_front();
  }
}

void VolumeHandle::map_changed() {
  engine_->map_changed();
  if (const map::Limits now = engine_->limits(); now != limits_) {
    limits_ = now;
    limiter_.changed(host_.clock.now());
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

uint64_t VolumeHandle::operations_open() const { return held_.size() + engine_->operations_open(); }

VolumeCounters VolumeHandle::counters() const {
  VolumeCounters counters = engine_->counters();
  if (!held_.empty()) {
    const auto age = host_.clock.now() - held_.front().since;
    const auto age_ms =
        static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(age).count());
    // While none is in flight the first that is held back is the oldest one.
    if (counters.in_flight == 0) counters.standstill_ms = age_ms;
    counters.oldest_request_ms = std::max(counters.oldest_request_ms, age_ms);
    counters.in_flight += held_.size();
  }
  return counters;
}

void VolumeHandle::add_requests(wire::RequestNews& news) const {
  engine_->add_requests(news);
  for (const Call& call : held_) {
    wire::OpenRequest* const row = news.add((host_.clock.now() - call.since).count());
    if (row == nullptr) continue;
    engine_->name_owner(*row);
    row->kind = call.kind == Call::Kind::read ? wire::RequestKind::read : wire::RequestKind::write;
    if (call.kind == Call::Kind::discard) row->kind = wire::RequestKind::discard;
    row->offset = call.offset, row->size = call.size;
    row->waits_for = "held back by the limits of the volume";
  }
}

std::string VolumeHandle::waits_for() const {
  std::string text = engine_->waits_for();
  if (!held_.empty())
    text += (text.empty() ? "" : "; ") + std::to_string(held_.size()) +
            " held back by the limits of the volume";
  return text;
}

}  // namespace sp::client
