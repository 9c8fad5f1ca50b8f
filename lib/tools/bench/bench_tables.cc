#include "tools/bench/bench_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>

namespace sp::bench {

std::string server_name(ServiceId id) {
  return fmt::format("server {}.{}", static_cast<unsigned>(id.node),
                     static_cast<unsigned>(id.instance));
}

namespace {

cli::Table load_table(const LoadResult& result) {
  cli::Table table({{"operation", "OPERATION"},
                    {"operations", "COUNT"},
                    {"iops", "IOPS"},
                    {"mib_per_second", "MIB/S"},
                    {"mean_us", "MEAN us"},
                    {"p50_us", "P50"},
                    {"p99_us", "P99"},
                    {"p999_us", "P99.9"},
                    {"most_us", "MAX"}});
  const auto add = [&](const char* name, const LoadCounts& counts) {
    if (counts.operations == 0) return;
    const auto at = [&](double share) {
      return static_cast<double>(counts.latency.percentile(share)) / 1e3;
    };
    const double seconds = std::max(result.seconds, 1e-9);
    table.add({std::string(name), counts.operations,
               static_cast<double>(counts.operations) / seconds,
               static_cast<double>(counts.bytes) / 1048576 / seconds, counts.latency.mean() / 1e3,
               at(0.5), at(0.99), at(0.999), static_cast<double>(counts.latency.most()) / 1e3});
  };
  add("read", result.reads);
  add("write", result.writes);
  return table;
}

cli::Table process_table(const Measured& m) {
  cli::Table table({{"process", "PROCESS"},
                    {"cpu_us_per_operation", "CPU us/op"},
                    {"operations_per_wakeup", "OPS/WAKEUP"},
                    {"memory_bytes", "MEMORY"}});
  const auto operations = static_cast<double>(std::max<uint64_t>(m.load.operations(), 1));
  const auto add = [&](std::string name, const Usage& used) {
    table.add({std::move(name), used.cpu_us / operations,
               used.sleeps == 0 ? 0.0 : operations / static_cast<double>(used.sleeps),
               cli::Bytes64{used.memory_bytes}});
  };
  Usage servers;
  for (size_t i = 0; i < m.processes.size(); ++i) {
    const Usage used{m.usage_after[i].cpu_us - m.usage_before[i].cpu_us,
                     m.usage_after[i].sleeps - m.usage_before[i].sleeps,
                     m.usage_after[i].memory_bytes};
    add(m.processes[i].name, used);
    if (!m.processes[i].name.starts_with("server")) continue;
    servers.cpu_us += used.cpu_us;
    servers.sleeps += used.sleeps;
    servers.memory_bytes += used.memory_bytes;
  }
  if (!m.is_over_socket) add("all servers", servers);
  return table;
}

// What each disk has done between the two questions, unless it was opened again meanwhile.
std::map<DiskId, wire::DiskLog> rounds_between(const Measured& m) {
  std::map<uint64_t, std::map<DiskId, wire::DiskLog>> before;
  std::map<DiskId, wire::DiskLog> between;
  for (const auto& server : m.servers_before) {
    for (const wire::DiskLog& log : server.logs) before[log.opening][log.disk] = log;
  }
  for (const auto& server : m.servers_after) {
    for (const wire::DiskLog& log : server.logs) {
      const wire::DiskLog& earlier = before[log.opening][log.disk];
      if (earlier.disk == 0) continue;
      between[log.disk] = {.rounds = log.rounds - earlier.rounds,
                           .round_ns = log.round_ns - earlier.round_ns,
                           .round_bytes = log.round_bytes - earlier.round_bytes};
    }
  }
  return between;
}

cli::Table disk_table(const Measured& m) {
  cli::Table table({{"disk", "DISK"},
                    {"server", "SERVER"},
                    {"writes_per_operation", "WRITES/OP"},
                    {"reads_per_operation", "READS/OP"},
                    {"flushes_per_operation", "FLUSHES/OP"},
                    {"bytes_written", "WRITTEN"},
                    {"bytes_read", "READ"},
                    {"used_percent", "USED %"},
                    {"memory_bytes", "INDEX"},
                    {"durable_us", "DURABLE us"},
                    {"durable_mib_per_second", "DURABLE MIB/S"}});
  std::map<DiskId, wire::DiskLog> rounds = rounds_between(m);
  const auto operations = static_cast<double>(std::max<uint64_t>(m.load.operations(), 1));
  std::map<DiskId, wire::DiskStatistics> before;
  for (const auto& server : m.servers_before) {
    for (const auto& disk : server.reply.disks) before[disk.disk] = disk;
  }
  for (const auto& server : m.servers_after) {
    for (const auto& disk : server.reply.disks) {
      const auto& earlier = before[disk.disk];
      const auto per_operation = [&](uint64_t now, uint64_t then) {
        return static_cast<double>(now - then) / operations;
      };
      const wire::DiskLog& done = rounds[disk.disk];
      const double busy_us = static_cast<double>(done.round_ns) / 1e3;
      table.add({uint64_t{disk.disk}, server_name(server.server),
                 per_operation(disk.device_writes, earlier.device_writes),
                 per_operation(disk.device_reads, earlier.device_reads),
                 per_operation(disk.device_flushes, earlier.device_flushes),
                 cli::Bytes64{disk.device_bytes_written - earlier.device_bytes_written},
                 cli::Bytes64{disk.device_bytes_read - earlier.device_bytes_read},
                 100.0 * static_cast<double>(disk.blocks_used) /
                     static_cast<double>(std::max<uint64_t>(disk.blocks_total, 1)),
                 cli::Bytes64{disk.memory_bytes},
                 busy_us / static_cast<double>(std::max<uint64_t>(done.rounds, 1)),
                 static_cast<double>(done.round_bytes) / 1.048576 / std::max(busy_us, 1.0)});
    }
  }
  return table;
}

}  // namespace

void print(const Measured& measured, const cli::OutputOptions& output) {
  const std::string load = load_table(measured.load).format(output);
  const std::string processes = process_table(measured).format(output);
  const std::string disks = disk_table(measured).format(output);
  if (output.format == cli::Format::json)
    fmt::print("{{\"seconds\":{:.3f},\"errors\":{},\"load\":{},\"processes\":{},\"disks\":{}}}\n",
               measured.load.seconds, measured.load.errors, load, processes, disks);
  else if (measured.is_over_socket)
    fmt::print("{}\n{}", load, processes);
  else
    fmt::print("{}\n{}\n{}", load, processes, disks);
  std::fflush(stdout);
}

}  // namespace sp::bench
