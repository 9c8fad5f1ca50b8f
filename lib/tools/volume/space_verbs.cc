#include "tools/volume/space_verbs.h"

#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"

namespace sp::cli {

void add_volume_space(Options& options, Remote& remote, SpaceValues& v) {
  auto& space = options.verb(
      "space", "Show how much each volume stores, and how much deleting it would free.");
  space.optional_argument("NAME", v.name, "Show only this volume.");
  space.flag("--total", v.total,
             "Show the totals of all volumes and snapshots, and the disk space that they use.");
  space.check([&v]() -> Status {
    if (!v.total || v.name.empty()) return {};
    return Error(Code::invalid, "--total is of all volumes: leave out the name");
  });
  space.run([&remote, &v] {
    if (v.total) return remote.show("SpSpaceTotal", columns::space_total);
    if (const Status owner = remote.turn_to_owner_of(v.name); !owner.ok())
      return remote.failed(owner.error());
    const int code = remote.list_named("VolumesSpace", columns::volume_space, v.name);
    return v.name.empty() ? of_one_member(remote, code) : code;
  });
}

void add_snapshot_space(Options& options, Remote& remote, SpaceValues& v) {
  auto& space = options.verb(
      "space", "Show how much each snapshot stores, and how much deleting it would free.");
  space.optional_argument("VOLUME", v.name,
                          "Show only the snapshots of the volume with this name.");
  space.run([&remote, &v] {
    Result<api::Value> volume = api::Value();
    if (!v.name.empty()) volume = remote.get("Volume/" + api::path_part(v.name));
    bool found = false;
    const auto is_chosen = [&](const api::Value& row) {
      const bool is_of = v.name.empty() || row["onVolume"].text_or_empty() == v.name;
      found = found || is_of;
      return is_of;
    };
    // Snapshots can outlive their volume.
    const int code = remote.list("SnapshotsSpace", columns::snapshot_space, is_chosen,
                                 {.taken_of = volume.ok() ? v.name : ""});
    if (v.name.empty()) return of_one_member(remote, code);
    if (code != exit_done || found) return code;
    return volume.ok() ? exit_done : remote.failed(volume.error());
  });
}

}  // namespace sp::cli
