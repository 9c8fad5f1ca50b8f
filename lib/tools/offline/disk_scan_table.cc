#include "tools/offline/disk_scan_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <functional>

#include "platform/io/drive_name.h"
#include "rescue/rebuild/items.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/lost_config.h"

namespace sp {

namespace {

// A number that another disk has, too: a copy of this one, or one that got it by mistake.
std::string doubles_of(const rescue::Seen& one, const std::vector<rescue::Seen>& all) {
  std::string text;
  for (const rescue::Seen& other : all) {
    if (&other == &one || !other.superblock || other.superblock->disk != one.superblock->disk ||
        other.superblock->cluster != one.superblock->cluster)
      continue;
    const bool copy = other.superblock->uuid == one.superblock->uuid;
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ",
                        copy ? "the same disk as" : "has the number of", other.path);
  }
  return text;
}

void add_row(cli::Table& table, const rescue::Seen& one, const std::vector<rescue::Seen>& all) {
  const disk::Superblock& superblock = *one.superblock;
  std::string note = doubles_of(one, all);
  map::Mark mark;
  int64_t written_ms = 0;
  uint64_t epoch = 0;
  std::string closed = "-";
  if (!one.found.ok()) {
    note += (note.empty() ? "" : "; ") + one.found.error().message();
  } else {
    const rescue::Source& source = one.found->sources.front();
    mark = source.mark;
    written_ms = source.written_ms;
    for (const rescue::SetFacts& set : source.disk->sets)
      epoch = std::max<uint64_t>(epoch, set.epoch);
    if (superblock.keys.in_use())
      note += fmt::format("{}{}encrypted", note.empty() ? "" : "; ",
                          superblock.keys.converting != 0 ? "partly " : "");
    closed = source.disk->closed ? "yes" : "no";
  }
  table.add({one.path, uint64_t{superblock.disk}, fmt::format("{:016x}", superblock.cluster),
             fmt::format("{:016x}", superblock.uuid), uint64_t{mark.incarnation},
             uint64_t{mark.era}, mark.index, rescue::date_text(written_ms), epoch, closed, note});
}

}  // namespace

void print_disks(const std::vector<rescue::Seen>& seen, const cli::OutputOptions& output) {
  cli::Table table({{"device", "DEVICE"},
                    {"disk", "DISK"},
                    {"cluster", "CLUSTER"},
                    {"uuid", "UUID"},
                    {"incarnation", "INCARNATION"},
                    {"era", "ERA"},
                    {"index", "INDEX"},
                    {"written", "WRITTEN"},
                    {"epoch", "EPOCH"},
                    {"closed", "CLOSED"},
                    {"note", "NOTE"}});
  for (const rescue::Seen& one : seen)
    if (one.superblock) add_row(table, one, seen);
  table.print(output);
}

int scan_outcome(const std::vector<rescue::Seen>& seen, const std::string& program) {
  int code = cli::exit_done;
  bool any = false;
  for (const rescue::Seen& one : seen) {
    any |= one.superblock.has_value();
    if (one.found.ok()) continue;
    if (!one.superblock)
      code = cli::fail(program, one.found.error());
    else if (one.found.error().code() == Code::damaged)
      code = cli::exit_damaged;
  }
  if (any || code != cli::exit_done) return code;
  return cli::fail(program, Error(Code::not_found, "there is no disk of a cluster"));
}

Result<std::string> toml_of(std::vector<rescue::Seen> seen) {
  std::map<DiskId, cli::FoundDisk> found;
  for (const rescue::Seen& one : seen)
    if (one.superblock)
      found[one.superblock->disk] = {
          io::file_below(one.path) != one.path || one.path.starts_with(io::direct_prefix)
              ? one.path
              : std::filesystem::absolute(one.path).lexically_normal().string(),
          one.superblock->journal.path()};
  // One that tells nothing does not matter while another one does.
  const auto tells = [](const rescue::Seen& one) { return one.found.ok(); };
  if (std::any_of(seen.begin(), seen.end(), tells)) std::erase_if(seen, std::not_fn(tells));
  SP_TRY(const rescue::Evidence evidence, rescue::together(std::move(seen)));
  if (evidence.state) return cli::lost_config(*evidence.state, found);
  return Error(Code::not_found,
               "none of these has a copy of the agreed state, which tells what sp.toml said");
}

}  // namespace sp
