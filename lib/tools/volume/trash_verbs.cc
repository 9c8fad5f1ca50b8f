#include "tools/volume/trash_verbs.h"

#include <fmt/format.h>

#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/cli/snapshots.h"

namespace sp::cli {

namespace {

int undelete(Remote& remote, const TrashValues& v, bool snapshot) {
  const std::string as = v.name_new.empty() ? "" : fmt::format(", as {}", v.name_new);
  return remote.everywhere().change(
      api::SpVolumeUndelete{v.name, snapshot, if_given(v.name_new), v.merge},
      fmt::format("{} {} is back{}", snapshot ? "snapshot" : "volume", v.name, as));
}

void add_undelete(Options& verb, Remote& remote, TrashValues& v, bool snapshot) {
  remote.changing(verb).argument("NAME", v.name, "Name before the deletion, or ~ID.");
  verb.text("--as", "NAME", v.name_new,
            "Restore under this name, for example if the old name is in use.");
  if (!snapshot)
    verb.flag("--merge", v.merge, "Join another virtual machine that has got the same tags since.");
  verb.run([&remote, &v, snapshot] { return undelete(remote, v, snapshot); });
}

Status check_deletion(TrashValues& v, bool is_volume, bool dry_run) {
  if (v.names.size() == 2 && v.names[0] == v.names[1]) {
    v.names.pop_back();
    return {};
  }
  if (v.confirmation.yes || dry_run) return {};
  if (!is_volume)
    return Error(Code::invalid,
                 "what only a deleted snapshot holds is lost before long: give --yes, or --dry-run "
                 "to look first");
  if (v.names.size() == 1)
    return Error(Code::invalid,
                 fmt::format("repeat '{}' as confirmation, or give --yes", v.names[0]));
  return Error(
      Code::invalid,
      fmt::format("'{}' and '{}' differ: nothing was done. To delete several volumes, give --yes",
                  v.names[0], v.names[1]));
}

void add_confirmed_names(Options& verb, Remote& remote, bool snapshots, TrashValues& v) {
  verb.arguments(snapshots ? "SNAPSHOT" : "NAME", v.names,
                 fmt::format("Names of {}, or ~ID. One name twice confirms its deletion.",
                             snapshots ? "snapshots" : "volumes"));
  verb.flag("--yes", v.confirmation.yes, "Confirm the deletion.");
  remote.changing(verb).check(
      [&v, &remote, snapshots] { return check_deletion(v, !snapshots, remote.dry_run); });
}

void add_deletion(Options& verb, Remote& remote, bool snapshots, TrashValues& v) {
  add_confirmed_names(verb, remote, snapshots, v);
  verb.flag("--now", v.confirmation.now, "Delete permanently, without the trash.");
}

// The "~ID" of the one entry that has this name or id.
Result<std::string> id_in(const api::Value& trash, const std::string& name, bool snapshot) {
  std::vector<std::string> ids;
  for (const api::Value& row : trash.elements()) {
    const std::string id = "~" + row["globalId"].text_or_empty();
    if (row["snapshot"].boolean_or_false() == snapshot &&
        (id == name || row["name"].text_or_empty() == name))
      ids.push_back(id);
  }
  if (ids.size() == 1) return ids.front();
  if (ids.empty())
    return Error(Code::not_found,
                 fmt::format("the trash has no {} '{}': the verb 'deleted' lists its entries",
                             snapshot ? "snapshot" : "volume", name));
  return Error(Code::refused,
               fmt::format("{} entries of the trash have the name '{}': give one of the ids {}",
                           ids.size(), name, fmt::join(ids, ", ")));
}

int purge_one(Remote& remote, const api::Value& trash, const std::string& name, bool snapshot) {
  const auto id = id_in(trash, name, snapshot);
  if (!id.ok()) return remote.failed(id.error());
  const std::string done =
      fmt::format("{} {} purged from the trash", snapshot ? "snapshot" : "volume", name);
  return snapshot ? remote.change(api::SnapshotDelete{*id, true}, done)
                  : remote.change(api::VolumeDelete{*id, true}, done);
}

int purge(Remote& remote, const TrashValues& v, bool snapshots) {
  const auto trash = remote.get("SpVolumesDeleted");
  if (!trash.ok()) return remote.failed(trash.error());
  int code = exit_done;
  for (const std::string& name : v.names) {
    const int one = purge_one(remote, *trash, name, snapshots);
    if (code == exit_done) code = one;
  }
  return code;
}

void add_purge(Options& verb, Remote& remote, TrashValues& v, bool snapshots) {
  add_confirmed_names(verb, remote, snapshots, v);
  verb.run([&remote, &v, snapshots] { return purge(remote, v, snapshots); });
}

int delete_volumes(Remote& remote, const std::vector<std::string>& names,
                   const Confirmation& confirmation) {
  int code = exit_done;
  for (const std::string& name : names) {
    const int one = remote.everywhere().change(api::VolumeDelete{name, confirmation.now},
                                               fmt::format("volume {} deleted", name));
    if (code == exit_done) code = one;
  }
  return code;
}

int list(Remote& remote, bool snapshots) {
  const int code =
      remote.list("SpVolumesDeleted", columns::deleted, [snapshots](const api::Value& row) {
        const bool* const is_one = row["snapshot"].boolean();
        return is_one != nullptr && *is_one == snapshots;
      });
  return of_one_member(remote, code);
}

}  // namespace

void add_volume_trash(Options& options, Remote& remote, TrashValues& v) {
  auto& deleting = options.verb(
      "delete", "Move a volume to the trash, from which it can be restored for a limited time.");
  add_deletion(deleting, remote, false, v);
  deleting.run([&] { return delete_volumes(remote, v.names, v.confirmation); });
  options.verb("deleted", "List the deleted volumes that can be restored.").run([&] {
    return list(remote, false);
  });
  add_undelete(options.verb("undelete", "Restore a deleted volume from the trash."), remote, v,
               false);
  add_purge(options.verb("purge", "Delete volumes in the trash permanently."), remote, v, false);
}

void add_snapshot_trash(Options& options, Remote& remote, TrashValues& v) {
  auto& deleting = options.verb(
      "delete", "Move snapshots to the trash, from which they can be restored for a limited time.");
  add_deletion(deleting, remote, true, v);
  deleting.run([&] { return delete_snapshots(remote, v.names, v.confirmation); });
  options.verb("deleted", "List the deleted snapshots that can be restored.").run([&] {
    return list(remote, true);
  });
  add_undelete(options.verb("undelete", "Restore a deleted snapshot from the trash."), remote, v,
               true);
  add_purge(options.verb("purge", "Delete snapshots in the trash permanently."), remote, v, true);
}

}  // namespace sp::cli
