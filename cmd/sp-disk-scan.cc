// sp-disk-scan: what bare disks are: of which cluster, of which day; and the sp.toml that they had.
// Needs no configuration and no cluster, and writes nothing.
//
//   sp-disk-scan [--toml | --journals] [DEVICE|FILE|FOLDER ...]
//
// Exit codes: 0 disks were found; 3 none; 9 one is damaged; others as in sp(7).
#include <cstdio>

#include "storage/disk/discover.h"
#include "tools/cli/exit_code.h"
#include "tools/offline/disk_keys.h"
#include "tools/offline/disk_scan_table.h"
#include "tools/offline/journal_scan.h"
#include "tools/offline/rescue_places.h"

using namespace sp;

namespace {

constexpr const char* program = "sp-disk-scan";

// Those of this host that hold a disk of ours.
Result<std::vector<std::string>> devices_here() {
  SP_TRY(const auto devices, disk::discover_devices());
  std::vector<std::string> paths;
  for (const disk::Device& device : devices)
    for (const disk::Holding& holding : device.holds)
      if (holding.ours) paths.push_back(device.path);
  return paths;
}

int scan(std::vector<std::string> paths, const disk::Keyring& keys, bool toml,
         const cli::OutputOptions& output) {
  if (paths.empty()) {
    auto found = devices_here();
    if (!found.ok()) return cli::fail(program, found.error());
    paths = std::move(found).value();
  }
  auto seen = look_at_places(program, paths, keys);
  if (!seen.ok()) return cli::fail(program, seen.error());
  if (toml) {
    const auto text = toml_of(std::move(seen).value());
    if (!text.ok()) return cli::fail(program, text.error());
    std::fputs(text->c_str(), stdout);
    return cli::exit_done;
  }
  rescue::name_open_disks(*seen);
  print_disks(*seen, output);
  return scan_outcome(*seen, program);
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options(program, "Identify disks without a cluster, and recover sp.toml from them.");
  std::vector<std::string> paths;
  bool toml = false, journals = false;
  cli::OutputOptions output;
  options
      .optional_arguments("DEVICE|FILE|FOLDER", paths,
                          "Disks or directories to scan (default: all block devices of this host).")
      .flag("--toml", toml,
            "Print an sp.toml that is reconstructed from the disks, instead of the table.")
      .flag("--journals", journals, "List the journals of hard disks, instead of the disks.");
  disk::Keyring keys;
  add_recovery_key_option(options, keys);
  add_journal_options(options, keys.journals);
  output.add(options);
  options.check([&]() -> Status {
    if (!toml || !journals) return {};
    return Error(Code::invalid, "give either --toml or --journals: the sp.toml lists journals too");
  });
  if (auto code = options.parse(argc, argv)) return *code;
  if (journals) {
    const Status listed = list_journals(std::move(paths), output);
    return listed.ok() ? cli::exit_done : cli::fail(program, listed.error());
  }
  return scan(std::move(paths), keys, toml, output);
}
