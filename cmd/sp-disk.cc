// sp-disk: the disks of the cluster.
//   sp-disk list | show DISK | describe DISK TEXT | eject DISK | retest DISK | retrim DISK
//   sp-disk drain [DISK] | healing | allow-reads DISK | pack DISK | journal DISK PATH|none
//   sp-disk forget DISK DISK [--accept-loss [--keep DISK]] | accept-outdated --yes
// Exit codes: sp(7). Disks are made with sp-disk-init(8) and checked offline with sp-disk-check(8).
#include <fmt/format.h>

#include "api/calls/disks.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/admin/drain_verbs.h"
#include "tools/admin/healing_verb.h"
#include "tools/admin/loss_preview.h"
#include "tools/cli/remote.h"

using namespace sp;

namespace {

struct Values {
  std::string disk, description, journal;
  cli::Confirmation confirmation;
  bool accept_loss = false, force = false;
  std::optional<uint64_t> keep;
};

// Scripts take the exit code for the state of the disk. A person also needs to find its drive.
int show(cli::Remote& remote, const Values& v) {
  const auto disk = remote.get("DiskDescribe/" + api::path_part(v.disk));
  if (disk.ok()) return remote.print(*disk, cli::columns::disks, true);
  if (disk.error().code() == Code::refused && remote.output.format == cli::Format::table)
    if (const auto all = remote.get("DisksList"); all.ok() && !(*all)[v.disk].is_null())
      remote.print((*all)[v.disk], cli::columns::disks, true);
  return remote.failed(disk.error());
}

int forget(cli::Remote& remote, const Values& v) {
  if (v.accept_loss && remote.dry_run) return cli::preview_loss(remote, v.disk);
  if (v.accept_loss) {
    const auto accepted =
        remote.send(api::DiskIgnore{v.disk, static_cast<DiskId>(v.keep.value_or(0))});
    if (!accepted.ok()) return remote.failed(accepted.error());
  }
  return remote.change(api::DiskForget{v.disk, v.force}, fmt::format("disk {} forgotten", v.disk));
}

int set_journal(cli::Remote& remote, const Values& v) {
  if (v.journal == "none")
    return remote.change(api::SpDiskJournal{v.disk, ""},
                         fmt::format("disk {} has no journal", v.disk));
  return remote.change(api::SpDiskJournal{v.disk, v.journal},
                       fmt::format("disk {} uses the journal {}", v.disk, v.journal));
}

void add_accept_verb(cli::Options& options, cli::Remote& remote, cli::Confirmation& given) {
  options.verb("accept-outdated", "Serve data that is left only on disks with damaged metadata.")
      .flag("--yes", given.yes, "Confirm that some blocks may have older content.")
      .flag("--dry-run", remote.dry_run, "List the ranges that are concerned, and change nothing.")
      .check([&]() -> Status {
        if (given.yes || remote.dry_run) return {};
        return Error(Code::invalid,
                     "some blocks may get older content: see where with --dry-run, and confirm "
                     "with --yes");
      })
      .run([&] {
        if (remote.dry_run) return remote.list("SpOutdatedRanges", cli::columns::losses);
        return remote.change(cli::plain_post("SpOutdatedAccept"),
                             "the damaged disks return with the newest version of each block");
      });
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-disk", "List, drain, eject and forget the disks of the cluster.");
  cli::Remote remote(options);
  cli::DrainValues drained;
  cli::add_drain_verb(options, remote, drained);
  cli::HealingValues healing;
  cli::add_healing_verb(options, remote, healing);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    cli::Options& made = options.verb(name, help).argument("DISK", v.disk, "Number of the disk.");
    return made.check([&]() -> Status {
      auto number = parse_number(v.disk, limits::disks_max - 1);
      return number.ok() ? Status() : std::move(number).error().with("DISK");
    });
  };
  const auto change = [&](const char* name, const char* help) -> cli::Options& {
    return remote.changing(verb(name, help));
  };

  options.verb("list", "List all disks.").run([&] {
    return remote.list("DisksList", cli::columns::disks);
  });
  verb("show", "Show one disk. The command fails if the disk is down.").run([&] {
    return show(remote, v);
  });
  auto& describing = change("describe", "Set the description of a disk.")
                         .argument("TEXT", v.description,
                                   "Description: at most 30 letters, digits, '_', '-' and spaces.");
  describing.run([&] {
    return remote.change(api::DiskSetDescription{v.disk, v.description},
                         fmt::format("disk {} described", v.disk));
  });
  change("eject", "Take a disk out of use at once.").run([&] {
    return remote.change(cli::plain_post("DiskEject", v.disk),
                         fmt::format("disk {} is out of use", v.disk));
  });
  change("retest", "Test a disk that is out of use, and return it to use if it passes.").run([&] {
    return remote.change(cli::plain_post("SpDiskRetest", v.disk),
                         fmt::format("disk {} is being tested", v.disk));
  });
  change("allow-reads", "Let a disk answer reads alone, although its data may be stale.").run([&] {
    return remote.change(
        cli::plain_post("SpDiskAllowReads", v.disk),
        fmt::format("disk {} answers reads until the other copies return", v.disk));
  });
  verb("retrim", "Discard (TRIM) all free space of a disk now.").run([&] {
    return remote.change(cli::plain_post("DiskRetrim", v.disk),
                         fmt::format("the free space of disk {} is being discarded", v.disk));
  });
  verb("pack", "Defragment a disk now, without the daily limit.").run([&] {
    return remote.change(cli::plain_post("DiskPack", v.disk),
                         fmt::format("disk {} is being packed", v.disk));
  });
  verb("journal", "Give a hard disk a journal on flash, or another one, or none.")
      .argument("PATH", v.journal, "A spare journal on the node of the disk, or 'none'.")
      .run([&] { return set_journal(remote, v); });
  auto& forgetting = verb("forget", "Remove a disk from the cluster permanently.");
  v.confirmation.add(forgetting, remote, v.disk);
  forgetting
      .flag(
          "--accept-loss", v.accept_loss,
          "Proceed even if the disk has the only copy of some data. Reads of that data then fail.")
      .flag("--force", v.force, "Proceed even if disks would become too full.")
      .number("--keep", 1, limits::disks_max - 1, v.keep,
              "With --accept-loss: serve the possibly outdated copies on disk N in place of the "
              "lost data.")
      .check([&v]() -> Status {
        if (!v.keep || v.accept_loss) return {};
        return Error(Code::invalid, "--keep is for --accept-loss");
      })
      .run([&] { return forget(remote, v); });
  add_accept_verb(options, remote, v.confirmation);
  return options.execute(argc, argv);
}
