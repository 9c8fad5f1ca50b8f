#include "access/client/meters.h"

#include "access/client/volume_handle.h"
#include "cluster/map/machine_tags.h"
#include "cluster/wire/networks.h"

namespace sp::client {

namespace {

void put_names(meter::Snapshot::Volume& volume, const map::Volume& row) {
  volume.name = row.name;
  volume.figures.tenant.set(row.tenant);
  const auto value_of = [&row](std::string_view key) {
    const auto tag = row.tags.find(std::string(key));
    return tag == row.tags.end() ? std::string_view() : std::string_view(tag->second);
  };
  volume.figures.machine.set(map::machine_label(map::usual_machine_groups, value_of));
}

}  // namespace

Meter& Meters::open(VolumeId volume, const VolumeHandle& handle) {
  const io::Instant now = clock_.now();
  if (now >= sweep_next_) {
    std::erase_if(meters_, [&](const auto& entry) { return is_over(entry.second, now); });
    sweep_next_ = now + kept;
  }
  const auto [at, is_new] = meters_.try_emplace(volume);
  Meter& meter = at->second;
  if (is_new || is_over(meter, now))
    meter.figures = {.volume = volume, .since_ms = clock_.wall_ms()};
  meter.handles.push_back(&handle);
  return meter;
}

void Meters::close(Meter& meter, const VolumeHandle& handle) {
  std::erase(meter.handles, &handle);
  meter.closed = clock_.now();
}

void Meters::count(Meter& meter, bool is_write, uint64_t bytes, io::Instant asked,
                   io::Instant begun) {
  const io::Instant now = clock_.now();
  const auto ns = static_cast<uint64_t>((now - asked).count());
  meter::Traffic& traffic = is_write ? meter.figures.writes : meter.figures.reads;
  ++traffic.operations;
  traffic.bytes += bytes;
  traffic.ns += ns;
  for (size_t i = 0; i < traffic.slow.size() && ns > meter::Traffic::slow_ns[i]; ++i)
    ++traffic.slow[i];
  (is_write ? bytes_written_ : bytes_read_) += bytes;
  (is_write ? writes_ : reads_).add(static_cast<uint64_t>((now - begun).count()));
}

wire::RequestNews Meters::requests() const {
  wire::RequestNews news;
  news.is_told = true;
  for (const auto& [id, meter] : meters_)
    for (const VolumeHandle* const handle : meter.handles) handle->add_requests(news);
  return news;
}

void Meters::describe(const map::Map& map, meter::Snapshot& snapshot) const {
  snapshot.service.messages_garbled = garbled_;
  if (networks_ != nullptr) {
    const wire::NetworkTraffic& traffic = networks_->traffic();
    snapshot.service.network_bytes_sent = traffic.bytes_sent;
    snapshot.service.network_bytes_received = traffic.bytes_received;
    snapshot.service.path_moves = traffic.moves;
    snapshot.service.segments_resent = traffic.segments_resent;
    snapshot.service.shared_memory = {traffic.shared_paths, traffic.shared_bytes_sent,
                                      traffic.shared_bytes_received, traffic.shared_fallbacks};
  }
  snapshot.service.routes = routes_;
  snapshot.service.bytes_read = bytes_read_;
  snapshot.service.bytes_written = bytes_written_;
  snapshot.service.read_latencies = reads_;
  snapshot.service.write_latencies = writes_;
  snapshot.volumes.reserve(meters_.size());
  const io::Instant now = clock_.now();
  for (const auto& [id, meter] : meters_) {
    if (is_over(meter, now)) continue;
    meter::Snapshot::Volume& volume = snapshot.volumes.emplace_back();
    volume.figures = meter.figures;
    if (meter.handles.empty()) continue;
    volume.figures.is_open = 1;
    if (const auto row = map.volumes.find(id); row != map.volumes.end())
      put_names(volume, row->second);
    volume.figures.limits.rates = meter.handles.back()->throttle().rates();
    volume.figures.tenant_limits.rates = meter.handles.back()->throttle().tenant_rates();
    for (const VolumeHandle* const handle : meter.handles) {
      const uint64_t open = handle->operations_open();
      if (open == 0) continue;
      volume.figures.in_flight += open;
      volume.figures.oldest_ms =
          std::max(volume.figures.oldest_ms, handle->counters().oldest_request_ms);
    }
  }
}

}  // namespace sp::client
