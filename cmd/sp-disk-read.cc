// sp-disk-read: what volumes and snapshots hold, out of the disks of stopped servers, without a
// cluster. Writes nothing but the image.
//
//   sp-disk-read --list [--deleted] DISK...
//   sp-disk-read [--size SIZE] [--deleted] [--outdated] [--skip-damaged [--map FILE]] NAME DISK...
//   >IMAGE
//
// Exit codes: 0 done; 3 no such volume or disk; 5 a server holds a disk, or the output is one; 9
// something is damaged; others as in sp(7).
#include "storage/nvme/offline_linux.h"
#include "tools/cli/exit_code.h"
#include "tools/offline/disk_keys.h"
#include "tools/offline/disk_read.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-disk-read",
                       "Read volumes and snapshots from the disks of stopped servers.");
  bare::DiskReadValues v;
  options
      .arguments("NAME|DISK", v.words,
                 "The volume or snapshot (name, ~ID, or layer numbers with commas, newest first), "
                 "then the disks (devices or files). With --list, give only the disks.")
      .flag("--list", v.list, "List the volumes and snapshots on the disks, and write no image.")
      .flag("--deleted", v.request.deleted,
            "Search the logs and slot tables of the disks for blocks of deleted volumes.")
      .flag("--outdated", v.request.outdated,
            "Use an old copy of the data if no disk has a current copy.")
      .flag("--skip-damaged", v.request.skip_damaged,
            "Write zeros in place of lost data, and continue.")
      .text("--map", "PATH", v.map,
            "Record the lost ranges in this ddrescue(1) map file. Needs --skip-damaged.")
      .room("--size", v.request.size_bytes, "Size of the image (default: the size of the volume).")
      .check([&v] { return v.check(); });
  add_recovery_key_option(options, v.request.keys);
  add_journal_options(options, v.request.keys.journals);
  v.output.add(options);
  if (auto code = options.parse(argc, argv)) return *code;
  if (const Status found = nvme::use_offline_paths(v.request.disks); !found.ok())
    return cli::fail("sp-disk-read", found.error());
  return v.list ? bare::list_bare_disks(v) : bare::read_bare_disks(v);
}
