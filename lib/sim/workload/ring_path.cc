#include "sim/workload/ring_path.h"

#include "platform/base/probe.h"

namespace sp::sim {

RingPath::RingPath(io::Host& host, client::BlockDevice& volume, const bool& fenced,
                   vhost::GuestShape shape)
    : host_(host),
      volume_(volume),
      fenced_(fenced),
      shape_(shape),
      features_(host.random.below(2) == 0 ? vhost::feature::event_index : 0),
      bytes_(shape_.memory_bytes()),
      guest_(host.reactor, bytes_, shape_, features_, volume.size_bytes(),
             [this] { disk_->kick(0); }),
      migration_(host.reactor),
      interrupt_(host.reactor) {
  memory_.set_regions({{0, bytes_}});
  start_back_end();
}

void RingPath::start_back_end() {
  marks_.assign(vhost::marks_bytes(1), {});  // marks do not migrate
  vhost::format_marks(marks_, {});
  vhost::Disk::Events events;
  events.interrupt = [this](uint32_t) { interrupt_.arm({}, [this] { interrupt(); }); };
  events.drained = [this] { migration_.arm({}, [this] { migrate(); }); };
  events.failed = [](uint32_t, const char*) { SP_UNREACHABLE(); };
  disk_ = std::make_unique<vhost::Disk>(host_.reactor, memory_, marks_,
                                        vhost::DiskOptions{.device = &volume_}, std::move(events));
  disk_->start(0, shape_.layout(), features_);
  migration_.arm(std::chrono::milliseconds(host_.random.below(2000)), [this] { migrate(); });
}

void RingPath::migrate() {
  if (disk_->stop(0)) return start_back_end();
  SP_PROBE(vhost_stop_waits_for_requests);
}

void RingPath::interrupt() {
  if (fenced_) return guest_.close(Error(Code::closed, "the volume is fenced"));
  const Status taken = guest_.interrupt();
  SP_ASSERT(taken.ok());
}

}  // namespace sp::sim
