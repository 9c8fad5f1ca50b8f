#include "tools/offline/disk_read.h"

#include <fmt/format.h>

#include <cstdio>
#include <filesystem>
#include <set>

#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/progress.h"
#include "tools/offline/disk_read_notes.h"
#include "tools/volume/damage_report.h"

namespace sp::bare {

namespace {

constexpr const char* program = "sp-disk-read";

std::string numbers(const std::vector<VolumeId>& layers) {
  std::string text;
  for (const VolumeId layer : layers) text += (text.empty() ? "" : ",") + std::to_string(layer);
  return text;
}

// A folder like /dev/disk/by-id has several links to each device.
std::vector<std::string> each_disk_once(std::vector<std::string> paths) {
  std::set<std::filesystem::path> seen;
  std::erase_if(paths, [&seen](const std::string& path) {
    std::error_code error;
    const std::filesystem::path real = std::filesystem::canonical(path, error);
    return !error && !seen.insert(real).second;
  });
  return paths;
}

struct ReadRun {
  explicit ReadRun(cli::Daemon& daemon) : progress(daemon.host().reactor) {}
  io::Timer progress;
  std::unique_ptr<Reading> reading;
};

int write_map(const DiskReadValues& v, const replicate::DamageMap& damage, int code) {
  if (v.map.empty() || damage.ranges().empty()) return code;
  const Status written = replicate::write_damage_map(v.map, damage, program);
  return written.ok() ? code : cli::fail(program, written.error());
}

}  // namespace

Status DiskReadValues::check() {
  if (list && (request.size_bytes || request.outdated || request.skip_damaged || !map.empty()))
    return Error(Code::invalid, "--list takes no option but --deleted, and those of tables");
  if (!map.empty() && !request.skip_damaged)
    return Error(Code::invalid, "--map is for --skip-damaged");
  request.disks = each_disk_once(words);
  if (list) return {};
  if (words.size() < 2) return Error(Code::invalid, "a name and at least one disk are needed");
  request.name = words.front();
  request.disks = each_disk_once({words.begin() + 1, words.end()});
  return {};
}

int list_bare_disks(const DiskReadValues& v) {
  cli::DaemonOptions options;
  options.once = true;
  std::optional<Listing> listing;
  const int code =
      cli::run_daemon(program, options, [&](cli::Daemon& daemon) -> Result<std::shared_ptr<void>> {
        list_disks(
            daemon.host(), v.request.disks, v.request.deleted,
            [&daemon, &listing](Result<Listing> found) {
              if (!found.ok()) return daemon.finish(std::move(found).error());
              listing = std::move(found).value();
              daemon.finish();
            },
            v.request.keys);
        // Stores go before the host that they were opened with.
        return std::shared_ptr<void>(nullptr, [&listing](void*) {
          if (!listing) return;
          print_notes(listing->disks.get());
          listing->disks.reset();
        });
      });
  if (code != cli::exit_done || !listing) return code;
  cli::Table table({{"name", "NAME"},
                    {"id", "ID"},
                    {"layers", "LAYERS"},
                    {"size", "SIZE"},
                    {"objects", "OBJECTS"},
                    {"kind", "KIND"}});
  for (const Listed& row : listing->rows)
    table.add({row.name, "~" + std::to_string(row.id), numbers(row.layers),
               cli::Bytes64{row.size_bytes}, row.objects,
               std::string(row.is_deleted    ? "deleted"
                           : row.is_snapshot ? "snapshot"
                                             : "volume")});
  table.print(v.output);
  return code;
}

int read_bare_disks(const DiskReadValues& v) {
  if (const Status good = check_output(v.request.disks); !good.ok())
    return cli::fail(program, good.error());
  if (const Status good = replicate::check_map_path(v.map, "-"); !good.ok())
    return cli::fail(program, good.error());
  cli::DaemonOptions options;
  options.once = true;
  replicate::DamageMap damage;
  const int code =
      cli::run_daemon(program, options, [&](cli::Daemon& daemon) -> Result<std::shared_ptr<void>> {
        daemon.on_stop = [&daemon] { daemon.finish(Error(Code::interrupted, "interrupted")); };
        auto run = std::make_shared<ReadRun>(daemon);
        ReadRun* const raw = run.get();
        const auto open = [&daemon, raw]() -> Result<std::unique_ptr<replicate::ByteSink>> {
          cli::clear_progress();
          print_notes(raw->reading->disks());
          return replicate::open_sink(daemon.host(), daemon.real().watcher(), "-", true);
        };
        run->reading = std::make_unique<Reading>(daemon.host(), v.request, open,
                                                 [&daemon, raw, &damage](Status done) {
                                                   if (raw->progress.armed()) cli::clear_progress();
                                                   raw->progress.cancel();
                                                   damage = raw->reading->damage();
                                                   daemon.finish(std::move(done));
                                                 });
        if (cli::progress_wanted()) print_progress(*run->reading, run->progress);
        return std::shared_ptr<void>(std::move(run));
      });
  if (code != cli::exit_done) return write_map(v, damage, code);
  return write_map(v, damage, replicate::print_damage(program, v.request.name, damage));
}

}  // namespace sp::bare
