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
// `outcome` is the answer for the first snapshot, and learns of these changes.
Status clear_dates_of_point(Remote& remote, const api::Value& snapshot, api::Value& outcome) {
  remote.turn_to_owner(snapshot);
  api::ListFilter filter;
  for (const char* const tag : {care::tag::entity, care::tag::slot})
    if (const std::string value = snapshot["tags"][tag].text_or_empty(); !value.empty())
      filter.tags[tag] = value;
  SP_TRY(const api::Value rows,
         remote.get_at_least("SnapshotsList", filter,
                             {"globalId", "tags", "targetDeleteDate", "bound"}));
  const auto is_of_point = [&snapshot](const api::Value& row) {
    return std::ranges::all_of(
        std::array{care::tag::entity, care::tag::slot, care::tag::time, care::tag::from},
        [&](const char* tag) {
          return row["tags"][tag].text_or_empty() == snapshot["tags"][tag].text_or_empty();
        });
  };
  const auto expires = [](const api::Value& row) {
    return !row["targetDeleteDate"].is_null() || row["bound"].boolean_or_false();
  };
  for (const api::Value& row : rows.elements()) {
    const std::string id = row["globalId"].text_or_empty();
    if (!expires(row) || !is_of_point(row) || id == snapshot["globalId"].text_or_empty()) continue;
    SP_TRY(const api::Value answer,
           remote.send(api::SnapshotUpdate{.snapshot = "~" + id, .expiry = {.after_s = 0}}));
    outcome = Remote::with_outcome(std::move(outcome), answer);
  }
  return {};
}

// The name of a snapshot cannot begin like an id ('~'), or like some names of volumes ('#').
api::VolumesGroupSnapshot::Item group_item(const std::string& target) {
  const size_t at = target.find('@');
  if (at == std::string::npos) return {target};
  const bool marked = target.starts_with('~') || target.starts_with('#');
  return {target.substr(0, at), target.substr(marked ? 1 : 0)};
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

api::SnapshotExpiry Stay::expiry() const {
  if (bind) return {.bind = true};
  if (delete_after.count() <= 0) return {};
  return {.after_s = std::chrono::ceil<std::chrono::seconds>(delete_after).count()};
}

void SnapshotOptions::add(Options& verb) {
  verb.list("--tag", "NAME=VALUE", tags, "Add a tag. May be repeated.");
  stay.add(verb);
  verb.check([this] { return checked(parse_tags(tags)); });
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

api::VolumesGroupSnapshot group_snapshot(const std::vector<std::string>& targets,
                                         const SnapshotOptions& options) {
  std::vector<api::VolumesGroupSnapshot::Item> items;
  for (const auto& target : targets) items.push_back(group_item(target));
  return {items, *parse_tags(options.tags), options.stay.expiry()};
}

int freeze_volume(Remote& remote, const std::string& volume,
                  std::chrono::milliseconds delete_after) {
  return remote.change(api::VolumeFreeze{volume, Stay{delete_after}.expiry()},
                       fmt::format("volume {} is a snapshot now", volume));
}

int take_snapshots(Remote& remote, const std::vector<std::string>& targets,
                   const SnapshotOptions& options) {
  const auto data = remote.send(group_snapshot(targets, options));
  if (!data.ok() || remote.dry_run)
    return remote.told(data, fmt::format("snapshot of {} taken", fmt::join(targets, ", ")));
  return remote.print(Remote::with_outcome((*data)["snapshots"], *data), columns::snapshots_taken);
}

int delete_snapshots(Remote& remote, const std::vector<std::string>& names,
                     const Confirmation& confirmation) {
  int code = exit_done;
  for (const auto& name : names) {
    const int one = remote.everywhere().change(api::SnapshotDelete{name, confirmation.now},
                                               fmt::format("snapshot {} deleted", name));
    if (code == exit_done) code = one;
  }
  return code;
}

int keep_snapshot(Remote& remote, const std::string& name, const Stay& stay) {
  api::SnapshotUpdate request{.snapshot = name, .expiry = stay.expiry()};
  if (stay.is_for_good()) request.expiry.after_s = 0;
  const char* const until = stay.bind            ? " while a volume stands on it"
                            : stay.is_for_good() ? ""
                                                 : " for a while";
  // Retention deletes a recovery point that has no date, unless it is held.
  const auto there = remote.get(call_of("Snapshot", name));
  if (!there.ok()) return remote.failed(there.error());
  const api::Value& tags = there->elements().at(0)["tags"];
  const bool keeps_point = stay.delete_after.count() == 0 && !tags[care::tag::slot].is_null();
  const bool holds = keeps_point && tags[care::tag::hold].is_null();
  if (holds) request.tags[care::tag::hold] = "kept";
  // The hold comes first: a point without dates and without a hold is open to retention.
  auto kept = remote.send(request);
  if (kept.ok() && keeps_point) {
    const Status cleared = clear_dates_of_point(remote, there->elements().at(0), *kept);
    if (!cleared.ok()) return remote.failed(cleared.error());
  }
  return remote.told(kept,
                     fmt::format("snapshot {} is kept{}{}", name, until,
                                 holds ? "; its point is held until 'sp-vcctl release'" : ""));
}

}  // namespace sp::cli
