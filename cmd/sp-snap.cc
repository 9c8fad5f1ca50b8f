// sp-snap: takes, lists, changes and deletes snapshots, makes volumes of them and takes volumes
// back to them, through the control API.
//   sp-snap create VOLUME[@NAME]... | list [VOLUME] | space [VOLUME] | show SNAPSHOT |
//           delete SNAPSHOT... | deleted | undelete SNAPSHOT | purge SNAPSHOT... | rename OLD NEW |
//           tag SNAPSHOT NAME=VALUE... | rollback VOLUME SNAPSHOT | clone SNAPSHOT VOLUME |
//           diff SNAPSHOT [LATER] | send SNAPSHOT [--from SNAPSHOT] | receive NEW | verify FILE
// Exit codes: sp(7); 4 when a snapshot could not be taken now, and 6 when it is not known whether
// it was.
#include <fmt/format.h>

#include "api/calls/volumes.h"
#include "tools/cli/freeze_hook.h"
#include "tools/cli/snapshots.h"
#include "tools/cli/volume_options.h"
#include "tools/volume/space_verbs.h"
#include "tools/volume/stream_verbs.h"
#include "tools/volume/trash_verbs.h"

using namespace sp;

namespace {

struct Values {
  std::string name, name_new, volume, freeze, prefix;
  std::vector<std::string> names, tags;
  cli::SnapshotOptions taken;
  std::optional<uint64_t> size;
  cli::VolumeOptions options;
  cli::Confirmation confirmation;
  cli::TrashValues trash;
};

void add_confirmation(cli::Options& verb, cli::Remote& remote, cli::Confirmation& given) {
  verb.flag("--yes", given.yes, "Confirm that the data written since the snapshot may be lost.");
  remote.changing(verb).check([&]() -> Status {
    if (given.yes || remote.dry_run) return {};
    return Error(Code::invalid, "what was written since is lost: give --yes, or --dry-run to look");
  });
}

int list(cli::Remote& remote, const Values& v) {
  if (v.volume.empty() || !v.prefix.empty())
    return remote.list_everywhere("SnapshotsList", cli::columns::snapshots, "",
                                  {.taken_of = v.volume, .prefix = v.prefix});
  return remote.everywhere().list("VolumeListSnapshots/" + api::path_part(v.volume),
                                  cli::columns::snapshots);
}

int tag(cli::Remote& remote, const Values& v) {
  const api::SnapshotUpdate request{.snapshot = v.name, .tags = *cli::parse_tags(v.tags)};
  return remote.everywhere().change(request, fmt::format("snapshot {} tagged", v.name));
}

int clone(cli::Remote& remote, const Values& v) {
  const api::VolumeCreate request{.name = v.name_new,
                                  .parent = v.name,
                                  .size = v.size,
                                  .limits = v.options.limits.wish(),
                                  .tags = v.options.parsed_tags()};
  return remote.everywhere().change(
      request, fmt::format("volume {} created of snapshot {}", v.name_new, v.name));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-snap", "Create, list, clone, send and delete snapshots of volumes.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("SNAPSHOT", v.name, "Name of the snapshot, or ~ID.");
  };
  auto& creating =
      options.verb("create", "Take snapshots of one or more volumes, all at the same moment.");
  creating.arguments(
      "VOLUME[@NAME]", v.names,
      "Volumes. The snapshot is named VOLUME@NAME (default NAME: the date and time).");
  v.taken.add(creating);
  creating.text(
      "--freeze", "COMMAND", v.freeze,
      "Run 'COMMAND freeze VOLUME...' before the snapshot and 'COMMAND thaw VOLUME...' after it.");
  creating.check([&] { return cli::check_targets(v.names); });
  remote.creating(creating).run([&] {
    return cli::while_frozen(
        "sp-snap", remote.dry_run ? "" : v.freeze, cli::volumes_of(v.names),
        [&] { return cli::take_snapshots(remote.everywhere(), v.names, v.taken); });
  });
  options.verb("list", "List all snapshots, or the snapshots of one volume.")
      .optional_argument("VOLUME", v.volume, "Name of the volume, or ~ID.")
      .text("--prefix", "TEXT", v.prefix, "List only names that begin with this text.")
      .run([&] { return list(remote, v); });
  cli::SpaceValues space;
  cli::add_snapshot_space(options, remote, space);
  verb("show", "Show the properties of one snapshot.").run([&] {
    return remote.everywhere().show("Snapshot/" + api::path_part(v.name), cli::columns::snapshot);
  });
  cli::add_snapshot_trash(options, remote, v.trash);
  remote.changing(verb("rename", "Rename a snapshot."))
      .argument("NEW", v.name_new, "New name.")
      .run([&] {
        return remote.everywhere().change(
            api::SnapshotUpdate{.snapshot = v.name, .rename = v.name_new},
            fmt::format("snapshot {} is now {}", v.name, v.name_new));
      });
  auto& tagging = remote.changing(verb("tag", "Change the tags of a snapshot."));
  tagging.arguments("NAME=VALUE", v.tags, "Tags to set. An empty value removes the tag.");
  tagging.check([&] { return cli::checked(cli::parse_tags(v.tags)); }).run([&] {
    return tag(remote, v);
  });
  auto& keeping = verb("keep", "Change how long a snapshot is kept (default: permanently).");
  v.taken.stay.add(keeping);
  remote.changing(keeping).run(
      [&] { return cli::keep_snapshot(remote.everywhere(), v.name, v.taken.stay); });
  auto& rolling = options.verb("rollback", "Roll a detached volume back to a snapshot.");
  rolling.argument("VOLUME", v.volume, "Name of the volume, or ~ID.");
  rolling.argument("SNAPSHOT", v.name, "Name of the snapshot, or ~ID.");
  add_confirmation(rolling, remote, v.confirmation);
  rolling.run([&] {
    return remote.everywhere().change(
        api::VolumeRevert{v.volume, v.name},
        fmt::format("volume {} is as in snapshot {}", v.volume, v.name));
  });
  auto& cloning = verb("clone", "Create a volume from a snapshot.")
                      .argument("VOLUME", v.name_new, "Name of the new volume.");
  cloning.room("--size", v.size,
               "Size, such as 10G (default and minimum: the size of the snapshot).");
  v.options.add(cloning);
  remote.creating(cloning).run([&] { return clone(remote, v); });
  replicate::StreamValues streams;
  replicate::add_stream_verbs(options, remote, streams);
  return options.execute(argc, argv);
}
