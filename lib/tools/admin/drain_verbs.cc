#include "tools/admin/drain_verbs.h"

#include <fmt/format.h>

#include "api/calls/disks.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/background_work.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

constexpr char columns[] =
    "id DISK number, softEject DRAINED, empty EMPTY boolean, setsLeft SETS_LEFT number, "
    "bytesLeft BYTES_LEFT size, secondsLeft SECONDS_LEFT number, columnsLeft COLUMNS_LEFT number, "
    "waitsFor WAITS_FOR";

int drain(Remote& remote, const DrainValues& v) {
  if (v.disk.empty()) return remote.list("SpDisksDraining", columns);
  if (v.pause)
    return remote.change(plain_post("DiskSoftEjectPause", v.disk),
                         fmt::format("disk {} keeps what has not left it", v.disk));
  if (v.cancel)
    return remote.change(api::DiskSoftEjectCancel{v.disk, v.force},
                         fmt::format("disk {} is in use again", v.disk));
  return remote.change(api::DiskSoftEject{v.disk, v.force},
                       fmt::format("disk {} is being drained; see sp-disk drain", v.disk));
}

}  // namespace

void add_drain_verb(Options& options, Remote& remote, DrainValues& v) {
  auto& draining =
      options.verb("drain", "Move all data off a disk. The disk stays in use meanwhile.");
  draining
      .optional_argument("DISK", v.disk,
                         "Number of the disk. Without it, show the progress of all drains.")
      .flag("--pause", v.pause, "Pause the drain. Data that has not moved stays on the disk.")
      .flag("--cancel", v.cancel, "Cancel the drain, and use the disk again.")
      .flag("--force", v.force,
            "Proceed even if disks would become too full, or the disk is down.");
  const auto wait = add_wait_flag(draining, "the disk is empty");
  draining.check([&v, wait]() -> Status {
    if (*wait && (v.pause || v.cancel))
      return Error(Code::invalid, "--wait excludes --pause and --cancel");
    if (v.pause && v.cancel) return Error(Code::invalid, "--pause or --cancel, not both");
    if (v.force && v.pause) return Error(Code::invalid, "--force or --pause, not both");
    if (v.disk.empty())
      return v.pause || v.cancel || v.force || *wait ? Status(Error(Code::invalid, "name the DISK"))
                                                     : Status();
    auto number = parse_number(v.disk, limits::disks_max - 1);
    return number.ok() ? Status() : std::move(number).error().with("DISK");
  });
  remote.changing(draining).run([&remote, &v, wait] {
    const int code = drain(remote, v);
    return *wait && code == exit_done ? await_drain(remote, v.disk) : code;
  });
}

}  // namespace sp::cli
