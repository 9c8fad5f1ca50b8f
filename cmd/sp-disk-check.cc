// sp-disk-check: reads everything that a disk holds, with its server stopped, and says what is
// wrong, where, and what to do. Writes nothing.
//
//   sp-disk-check [--no-data] [--summary|--digest] DEVICE
//   sp-disk-check --locate VOLUME:OBJECT:BLOCK DEVICE
//
// Exit codes: 0 clean; 3 no such device, no such block; 5 a server holds the device; 9 something is
// damaged; others as in sp(7).
#include <fmt/format.h>

#include "platform/io/linux/real_host.h"
#include "storage/store/check.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/output.h"
#include "tools/cli/progress.h"
#include "tools/offline/disk_check_tables.h"
#include "tools/offline/disk_keys.h"

using namespace sp;

namespace {

constexpr const char* program = "sp-disk-check";
int print_location(const Result<store::Location>& found, const cli::OutputOptions& output) {
  if (!found.ok()) return cli::fail(program, found.error());
  cli::Table table({{"offset", "OFFSET"}, {"version", "VERSION"}, {"crc64", "CRC64"}});
  table.add({found->device_offset,
             fmt::format("{}.{}", found->version.epoch(), found->version.sequence()),
             fmt::format("{:016x}", found->crc)});
  table.print(output);
  return cli::exit_done;
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options(program, "Verify a disk whose server is stopped.");
  std::string device, where;
  bool no_data = false, summary = false, digest = false;
  cli::OutputOptions output;
  options.argument("DEVICE", device, "Device or file of the disk. Its server must be stopped.")
      .flag("--no-data", no_data,
            "Verify only the superblocks, the log and the tables. Do not read data blocks.")
      .flag("--summary", summary, "Print only the summary, not the findings.")
      .flag("--digest", digest,
            "Print a digest of each disk set on the disk, for comparing copies.")
      .text("--locate", "VOLUME:OBJECT:BLOCK", where,
            "Print the offset of this block on the device, instead of verifying the disk.");
  disk::Keyring keys;
  add_recovery_key_option(options, keys);
  add_journal_options(options, keys.journals);
  output.add(options);
  if (auto code = options.parse(argc, argv)) return *code;

  auto block =
      where.empty() ? Result<store::BlockName>(store::BlockName{}) : store::parse_block_name(where);
  if (!block.ok()) return cli::fail(program, block.error());
  auto real = io::RealHost::create({.name = program, .log_least = LogLevel::warning});
  if (!real.ok()) return cli::fail(program, real.error());
  io::Host& host = (*real)->host();
  auto disk = open_offline(**real, device, io::OpenOptions::Mode::read_only);
  if (!disk.ok()) return cli::fail(program, disk.error());
  if (const Status unlocked = unlock_for_reading(**real, **disk, keys).status; !unlocked.ok())
    return cli::fail(program, unlocked.error());
  constexpr auto long_enough = std::chrono::hours(24 * 365);
  if (!where.empty()) {
    std::optional<Result<store::Location>> found;
    store::locate(host, std::move(*disk), *block,
                  [&found](Result<store::Location> result) { found = std::move(result); });
    (*real)->run_until([&found] { return found.has_value(); }, long_enough);
    return print_location(*found, output);
  }
  store::CheckOptions how;
  how.read_data = !no_data;
  how.digests = digest;
  cli::show_progress("reading the log and the tables");
  if (cli::progress_wanted())
    how.progress = [&host, next = io::Instant{}](uint64_t done, uint64_t total) mutable {
      if (host.clock.now() < next) return;  // it is called for each read
      next = host.clock.now() + std::chrono::milliseconds(250);
      cli::show_progress("verified " + cli::progress_text(done, total));
    };
  std::optional<Result<store::Report>> report;
  store::check(host, std::move(*disk), how,
               [&report](Result<store::Report> result) { report = std::move(result); });
  (*real)->run_until([&report] { return report.has_value(); }, long_enough);
  cli::clear_progress();
  if (!report->ok()) return cli::fail(program, report->error());
  if (digest)
    print_digests(**report, output);
  else
    print_report(device, **report, summary, output);
  return (*report)->worst() == store::Severity::damage ? cli::exit_damaged : cli::exit_done;
}
