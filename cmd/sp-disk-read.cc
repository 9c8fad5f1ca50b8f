// sp-disk-read: what volumes and snapshots hold, out of the disks of stopped servers, without a
// cluster. Writes nothing but the image.
//
//   sp-disk-read --list [--deleted] DISK...
//   sp-disk-read [--size SIZE] [--deleted] [--outdated] [--skip-damaged [--map FILE]] NAME DISK...
//   >IMAGE
//
// Exit codes: 0 done; 3 no such volume or disk; 5 a server holds a disk, or the output is one; 9
// something is damaged; others as in sp(7).
#include "cli/exit_code.h"
#include "disk_read.h"
#include "nvme/offline_linux.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-disk-read", "Read volumes and snapshots out of bare disks.");
  bare::DiskReadValues v;
  options
      .arguments("NAME|DISK", v.words,
                 "What to read, unless --list: name, ~ID, or numbers of layers, the newest first, "
                 "with commas between them; then the disks: devices or files.")
      .flag("--list", v.list, "Print what the disks have, instead of reading it.")
      .flag("--deleted", v.request.deleted,
            "Look for blocks of deleted volumes, by what logs and tables still say of them.")
      .flag("--outdated", v.request.outdated,
            "Where no disk has an up-to-date copy, take an old one.")
      .flag("--skip-damaged", v.request.skip_damaged,
            "Write zeros where something is lost, and go on.")
      .text("--map", "PATH", v.map, "Note there what is lost, as ddrescue(1) does.")
      .room("--size", v.request.size_bytes, "Size of the image (default: of the volume).")
      .check([&v] { return v.check(); });
  v.output.add(options);
  if (auto code = options.parse(argc, argv)) return *code;
  if (const Status found = nvme::use_offline_paths(v.request.disks); !found.ok())
    return cli::fail("sp-disk-read", found.error());
  return v.list ? bare::list_bare_disks(v) : bare::read_bare_disks(v);
}
