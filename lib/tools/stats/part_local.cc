#include "cluster/map/global_id.h"
#include "cluster/meter/names.h"
#include "tools/stats/parts.h"

namespace sp::stats {

namespace {

double of_ns(uint64_t ns) { return static_cast<double>(ns) / 1e9; }
double of_ms(std::integral auto ms) { return static_cast<double>(ms) / 1e3; }

void add_slow(Samples& out, const Labels& labels, const meter::Traffic& traffic) {
  constexpr const char* bounds[] = {"0.01", "0.1", "1"};
  static_assert(std::size(bounds) == meter::Traffic::slow_ns.size());
  for (size_t i = 0; i < std::size(bounds); ++i)
    out.add(Metric::volume_slow, labels.with("over", bounds[i]), traffic.slow[i]);
}

void add_limits(Samples& out, const Labels& labels, const meter::LimitFigures& figures) {
  for (size_t which = 0; which < map::limit::burst_s; ++which) {
    const uint64_t waited_ns = which < map::limit::gauge_count ? figures.waited_ns[which] : 0;
    if (figures.rates[which] == 0 && waited_ns == 0) continue;
    const Labels own = labels.with("limit", map::limit_kinds[which].name);
    if (figures.rates[which] != 0) out.add(Metric::volume_limit, own, figures.rates[which]);
    if (which < map::limit::gauge_count)
      out.add(Metric::volume_limit_wait_seconds, own, of_ns(waited_ns));
  }
}

void add_volume(Samples& out, const Labels& service, ClusterId cluster,
                const meter::Snapshot::Volume& volume) {
  const meter::VolumeFigures& figures = volume.figures;
  const std::string id =
      figures.born_in != 0
          ? map::global_id_text(figures.born_in, static_cast<VolumeId>(figures.born_as))
          : map::global_id_text(cluster, static_cast<VolumeId>(figures.volume));
  const Labels labels = service.with("id", id);
  if (figures.is_open != 0)
    out.add(Metric::volume_open, labels.with("name", volume.name.empty() ? "~" + id : volume.name),
            1);
  out.add(Metric::volume_counting_since_seconds, labels, of_ms(figures.since_ms));
  out.add(Metric::volume_read_ops, labels, figures.reads.operations);
  out.add(Metric::volume_read_bytes, labels, figures.reads.bytes);
  out.add(Metric::volume_read_seconds, labels, of_ns(figures.reads.ns));
  out.add(Metric::volume_write_ops, labels, figures.writes.operations);
  out.add(Metric::volume_write_bytes, labels, figures.writes.bytes);
  out.add(Metric::volume_write_seconds, labels, of_ns(figures.writes.ns));
  out.add(Metric::volume_read_pieces, labels, figures.routes.read_pieces);
  out.add(Metric::volume_local_reads, labels, figures.routes.local_reads);
  out.add(Metric::volume_local_reads_refused, labels, figures.routes.local_refused);
  out.add(Metric::volume_local_reads_overdue, labels, figures.routes.local_overdue);
  out.add(Metric::volume_write_pieces, labels, figures.routes.write_pieces);
  out.add(Metric::volume_direct_writes, labels, figures.routes.direct_writes);
  out.add(Metric::volume_discard_ops, labels, figures.discards);
  out.add(Metric::volume_errors, labels, figures.errors);
  add_slow(out, labels.with("op", "read"), figures.reads);
  add_slow(out, labels.with("op", "write"), figures.writes);
  const std::string tenant = figures.tenant.text(), machine = figures.machine.text();
  if (!tenant.empty() || !machine.empty())
    out.add(Metric::volume_owner, labels.with("tenant", tenant).with("machine", machine), 1);
  add_limits(out, labels.with("of", "volume"), figures.limits);
  add_limits(out, labels.with("of", "tenant"), figures.tenant_limits);
  out.add(Metric::volume_inflight, labels, figures.in_flight);
  out.add(Metric::volume_oldest_request_seconds, labels, of_ms(figures.oldest_ms));
}

void add_client(Samples& out, const Labels& labels, ClusterId cluster,
                const meter::Snapshot& snapshot) {
  const meter::ServiceFigures& figures = snapshot.service;
  uint64_t open = 0, oldest_ms = 0;
  for (const meter::Snapshot::Volume& volume : snapshot.volumes) {
    add_volume(out, labels, cluster, volume);
    open += volume.figures.is_open;
    oldest_ms = std::max(oldest_ms, volume.figures.oldest_ms);
  }
  out.add(Metric::shared_memory_fallbacks, labels, figures.shared_memory.fallbacks);
  out.add(Metric::client_volumes, labels, open);
  for (size_t i = 0; i < std::min<size_t>(figures.threads, figures.thread_cpu_ns.size()); ++i) {
    out.add(Metric::client_thread_cpu_seconds, labels.with("thread", std::to_string(i)),
            of_ns(figures.thread_cpu_ns[i]));
  }
  out.add(Metric::client_read_pieces, labels, figures.routes.read_pieces);
  out.add(Metric::client_local_reads, labels, figures.routes.local_reads);
  out.add(Metric::client_local_reads_refused, labels, figures.routes.local_refused);
  out.add(Metric::client_local_reads_overdue, labels, figures.routes.local_overdue);
  out.add(Metric::client_write_pieces, labels, figures.routes.write_pieces);
  out.add(Metric::client_direct_writes, labels, figures.routes.direct_writes);
  out.add(Metric::client_read_bytes, labels, figures.bytes_read);
  out.add(Metric::client_write_bytes, labels, figures.bytes_written);
  out.add(Metric::client_latency_seconds, labels.with("op", "read"), figures.read_latencies);
  out.add(Metric::client_latency_seconds, labels.with("op", "write"), figures.write_latencies);
  out.add(Metric::client_oldest_request_seconds, labels, of_ms(oldest_ms));
}

void add_disk(Samples& out, const Labels& service, const meter::DiskFigures& disk) {
  const Labels labels = service.with("disk", disk.disk);
  out.add(Metric::disk_read_ops, labels, disk.reads);
  out.add(Metric::disk_read_bytes, labels, disk.bytes_read);
  out.add(Metric::disk_write_ops, labels, disk.writes);
  out.add(Metric::disk_write_bytes, labels, disk.bytes_written);
  out.add(Metric::disk_flush_ops, labels, disk.flushes);
  out.add(Metric::disk_errors, labels, disk.errors);
  out.add(Metric::disk_latency_seconds, labels, disk.latencies);
  out.add(Metric::disk_inflight, labels, disk.in_flight);
  out.add(Metric::disk_oldest_request_seconds, labels, of_ns(disk.oldest_ns));
  out.add(Metric::disk_reads_without_sums, labels, disk.reads_without_sums);
  out.add(Metric::disk_rounds, labels, disk.rounds);
  out.add(Metric::disk_rounds_of_one_command, labels, disk.rounds_of_one_command);
  out.add(Metric::disk_discarded_bytes, labels, disk.bytes_discarded);
  out.add(Metric::disk_packed_bytes, labels, disk.bytes_packed);
  out.add(Metric::disk_runs_per_mib, labels, disk.runs_per_mib);
  out.add(Metric::disk_format_minor, labels, disk.format_minor);
  out.add(Metric::disk_used_bytes, labels, disk.used_bytes);
  out.add(Metric::disk_capacity_bytes, labels, disk.capacity_bytes);
  out.add(Metric::disk_objects, labels, disk.objects);
  out.add(Metric::disk_objects_limit, labels, disk.objects_max);
  out.add(Metric::disk_memory_bytes, labels, disk.memory_bytes);
  out.add(Metric::disk_blocks_repaired, labels, disk.blocks_repaired);
}

void add_server(Samples& out, const Labels& labels, const meter::Snapshot& snapshot) {
  const meter::ServiceFigures& figures = snapshot.service;
  out.add(Metric::server_read_ops, labels, figures.reads);
  out.add(Metric::server_copy_reads, labels, figures.copy_reads);
  out.add(Metric::server_copy_reads_refused, labels, figures.copy_reads_refused);
  out.add(Metric::server_write_ops, labels, figures.writes);
  out.add(Metric::server_direct_writes, labels, figures.direct_writes);
  out.add(Metric::server_direct_writes_forwarded, labels, figures.direct_writes_forwarded);
  out.add(Metric::server_requests_waiting, labels, figures.requests_waiting);
  out.add(Metric::server_recovered_bytes, labels, figures.bytes_recovered);
  out.add(Metric::server_blocks_repaired, labels, figures.blocks_repaired);
  out.add(Metric::server_blocks_lost, labels, figures.blocks_lost);
  for (const meter::DiskFigures& disk : snapshot.disks) add_disk(out, labels, disk);
}

void add_network_traffic(Samples& out, const Labels& labels, const meter::ServiceFigures& figures) {
  out.add(Metric::service_garbled_messages, labels, figures.messages_garbled);
  out.add(Metric::shared_memory_paths, labels, figures.shared_memory.paths);
  out.add(Metric::shared_memory_sent_bytes, labels, figures.shared_memory.bytes_sent);
  out.add(Metric::shared_memory_received_bytes, labels, figures.shared_memory.bytes_received);
  out.add(Metric::network_moves, labels, figures.path_moves);
  out.add(Metric::network_resent_segments, labels, figures.segments_resent);
  for (size_t network = 0; network < figures.network_bytes_sent.size(); ++network) {
    if (network != 0 && figures.network_bytes_sent[network] == 0) continue;
    const Labels own = labels.with("network", network + 1);
    out.add(Metric::network_sent_bytes, own, figures.network_bytes_sent[network]);
    out.add(Metric::network_received_bytes, own, figures.network_bytes_received[network]);
  }
}

void add_process(Samples& out, const Labels& labels, const meter::ServiceFigures& figures) {
  out.add(Metric::service_start_time_seconds, labels, of_ms(figures.started_ms));
  out.add(Metric::service_cpu_seconds, labels, of_ns(figures.cpu_ns));
  out.add(Metric::service_memory_bytes, labels, figures.memory_bytes);
  out.add(Metric::service_snapshot_seconds, labels, of_ns(figures.snapshots_ns));
}

}  // namespace

Samples local_samples(const Labels& labels, ClusterId cluster, const LocalServices& services) {
  Samples out;
  out.add(Metric::stat_info, labels.with("version", SP_VERSION), 1);
  for (const auto& [id, service] : services) {
    const meter::ServiceName name = meter::name_of(id, service.is_target);
    const Labels own = labels.with("service", name.name);
    const meter::ServiceFigures figures =
        service.snapshot ? service.snapshot->service : meter::ServiceFigures();
    out.add(Metric::service_up, own.with("kind", name.kind), service.snapshot.has_value());
    if (id.kind == ServiceKind::beacon) out.add(Metric::beacon_quorum, labels, figures.has_quorum);
    if (id.kind == ServiceKind::mgmt)
      out.add(Metric::mgmt_active, labels, figures.is_active != 0 && figures.has_quorum != 0);
    if (!service.snapshot) continue;
    add_process(out, own, figures);
    if (id.kind == ServiceKind::server || id.kind == ServiceKind::client)
      add_network_traffic(out, own, figures);
    if (id.kind == ServiceKind::server) add_server(out, own, *service.snapshot);
    if (id.kind == ServiceKind::client) add_client(out, own, cluster, *service.snapshot);
    if (id.kind == ServiceKind::mgmt) {
      out.add(Metric::mgmt_requests_pending, labels, figures.requests);
      out.add(Metric::mgmt_oldest_request_seconds, labels, of_ns(figures.oldest_request_ns));
    }
    if (service.is_target) out.add(Metric::target_exports, own, figures.exports);
    if (service.is_target && name.kind != "nfs")
      out.add(Metric::target_sessions, own, figures.sessions);
  }
  return out;
}

}  // namespace sp::stats
