#include "tools/cli/snapshots.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "backup/volumecare/point.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

std::string call_of(const char* call, const std::string& name) {
  return std::string(call) + "/" + api::path_part(name);
}

// A hold keeps retention away from a whole point, but each snapshot expires by its own date.
Status clear_dates_of_point(Remote& remote, const api::Value& snapshot, bool ends_bindings) {
  remote.turn_to_owner(snapshot);
  SP_TRY(const api::Value rows,
         remote.get("SnapshotsList", {"globalId", "tags", "targetDeleteDate", "bound"}));
  const auto is_of_point = [&snapshot](const api::Value& row) {
    return std::ranges::all_of(
        std::array{care::tag::entity, care::tag::slot, care::tag::time, care::tag::from},
        [&](const char* tag) {
          return row["tags"][tag].text_or_empty() == snapshot["tags"][tag].text_or_empty();
        });
  };
  const auto expires = [ends_bindings](const api::Value& row) {
    return !row["targetDeleteDate"].is_null() || (ends_bindings && row["bound"].boolean_or_false());
  };
  for (const api::Value& row : rows.elements())
    if (expires(row) && is_of_point(row) &&
        row["globalId"].text_or_empty() != snapshot["globalId"].text_or_empty())
      SP_CHECK(checked(remote.post("SnapshotUpdate/~" + row["globalId"].text_or_empty(),
                                   R"({"deleteAfter":0})")));
  return {};
}

// Into a list of what VolumesGroupSnapshot takes. A name of a snapshot does not begin with what
// ids ('~') and some names ('#') of volumes begin with.
void put_target(api::Json& json, const std::string& target) {
  const size_t at = target.find('@');
  json.begin_object().put("volume", target.substr(0, at));
  const bool marked = target.starts_with('~') || target.starts_with('#');
  if (at != std::string::npos) json.put("name", target.substr(marked ? 1 : 0));
  json.end_object();
}

}  // namespace

void Stay::add(Options& verb) {
  verb.duration("--delete-after", delete_after,
                "Delete the snapshot automatically after this time.");
  verb.flag("--bind", bind,
            "Delete the snapshot automatically with the last volume that is based on it.");
  verb.check([this]() -> Status {
    if (!bind || delete_after.count() == 0) return {};
    return Error(Code::invalid, "--bind and --delete-after exclude each other");
  });
}

void Stay::put(api::Json& json) const {
  if (bind)
    json.put_boolean("bind", true);
  else if (delete_after.count() > 0)
    json.put_number("deleteAfter", static_cast<uint64_t>(delete_after.count() + 999) / 1000);
}

void SnapshotOptions::add(Options& verb) {
  verb.list("--tag", "NAME=VALUE", tags, "Add a tag. May be repeated.");
  stay.add(verb);
  verb.check([this] { return check_tags(tags); });
}

Status check_targets(const std::vector<std::string>& targets) {
  for (const auto& target : targets) {
    const size_t at = target.find('@');
    if (at == 0 || at == target.size() - 1)
      return Error(
          Code::invalid,
          fmt::format("'{}': write VOLUME@NAME, or VOLUME alone for a name that is made", target));
  }
  return {};
}

std::vector<std::string> volumes_of(const std::vector<std::string>& targets) {
  std::vector<std::string> volumes;
  for (const auto& target : targets) volumes.push_back(target.substr(0, target.find('@')));
  return volumes;
}

std::string group_snapshot(const std::vector<std::string>& targets,
                           const SnapshotOptions& options) {
  api::Json json;
  json.begin_object().key("volumes").begin_array();
  for (const auto& target : targets) put_target(json, target);
  json.end_array();
  if (!options.tags.empty()) (void)put_tags(json.key("tags"), options.tags);  // checked before
  options.stay.put(json);
  return json.end_object().take();
}

int freeze_volume(Remote& remote, const std::string& volume,
                  std::chrono::milliseconds delete_after) {
  api::Json json;
  Stay{delete_after}.put(json.begin_object());
  return remote.change(call_of("VolumeFreeze", volume), json.end_object().take(),
                       fmt::format("volume {} is a snapshot now", volume));
}

int take_snapshots(Remote& remote, const std::vector<std::string>& targets,
                   const SnapshotOptions& options) {
  const auto data = remote.post("VolumesGroupSnapshot", group_snapshot(targets, options));
  return data.ok() ? remote.print((*data)["snapshots"], columns::snapshots_taken)
                   : remote.failed(data.error());
}

int delete_snapshots(Remote& remote, const std::vector<std::string>& names,
                     const Confirmation& confirmation) {
  int code = exit_done;
  for (const auto& name : names) {
    const int one = remote.everywhere().destroy(confirmation, call_of("Snapshot", name),
                                                call_of("SnapshotDelete", name),
                                                fmt::format("snapshot {} deleted", name));
    if (code == exit_done) code = one;
  }
  return code;
}

int keep_snapshot(Remote& remote, const std::string& name, const Stay& stay) {
  api::Json json;
  stay.put(json.begin_object());
  if (stay.is_for_good()) json.put_number("deleteAfter", uint64_t{0});
  const char* const until = stay.bind            ? " while a volume stands on it"
                            : stay.is_for_good() ? ""
                                                 : " for a while";
  // Retention deletes a recovery point that has no date, unless it is held.
  const auto there = remote.get(call_of("Snapshot", name));
  if (!there.ok()) return remote.failed(there.error());
  const api::Value& tags = there->elements().at(0)["tags"];
  const bool keeps_point = stay.delete_after.count() == 0 && !tags[care::tag::slot].is_null();
  const bool holds = keeps_point && tags[care::tag::hold].is_null();
  if (holds) json.key("tags").begin_object().put(care::tag::hold, "kept").end_object();
  // The hold comes first: a point without dates and without a hold is open to retention.
  const auto kept = remote.post(call_of("SnapshotUpdate", name), json.end_object().take());
  if (kept.ok() && keeps_point) {
    const Status cleared = clear_dates_of_point(remote, there->elements().at(0), !stay.bind);
    if (!cleared.ok()) return remote.failed(cleared.error());
  }
  return remote.told(kept,
                     fmt::format("snapshot {} is kept{}{}", name, until,
                                 holds ? "; its point is held until 'sp-vcctl release'" : ""));
}

int roll_back(Remote& remote, const std::string& volume, const std::string& snapshot,
              bool dry_run) {
  const std::string what = fmt::format("volume {} is as in snapshot {}", volume, snapshot);
  if (!dry_run)
    return remote.change_text(call_of("VolumeRevert", volume), "toSnapshot", snapshot, what);
  // Both are looked up, so that a wrong name shows before it counts.
  const auto there = remote.get(call_of("Snapshot", snapshot));
  if (!there.ok()) return remote.failed(there.error());
  return remote.destroy({.dry_run = true}, call_of("Volume", volume), "", what);
}

}  // namespace sp::cli
