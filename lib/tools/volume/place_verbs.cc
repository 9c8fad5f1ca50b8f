#include "tools/volume/place_verbs.h"

#include <fmt/format.h>

#include "platform/base/units.h"
#include "tools/cli/background_work.h"

namespace sp::cli {

namespace {

int resize(Remote& remote, const PlaceValues& v) {
  const auto change = parse_size_change(v.size_text);  // checked before
  api::VolumeUpdate request{.volume = v.name, .shrink_ok = v.shrink_ok || remote.dry_run};
  (change->relative ? request.size_add : request.size) = change->bytes;
  return remote.change(request, fmt::format("volume {} resized", v.name));
}

api::SpVolumeMove move_request(const PlaceValues& v) {
  return {v.name, if_given(v.to), {v.template_name}, v.pace.wish(), v.force, v.accepted};
}

int move(Remote& remote, const PlaceValues& v) {
  if (v.cancel)
    return remote.change(api::SpVolumeMoveCancel{v.name},
                         fmt::format("volume {} stays where it is", v.name));
  const auto data = remote.call(move_request(v));
  const bool is_there = data.ok() && !has_changed(*data);
  return remote.told(
      data, is_there ? fmt::format("volume {} is in template {} already, or on its way there",
                                   v.name, v.template_name)
                     : fmt::format("volume {} is moving; see sp-volume moving", v.name));
}

int move_to_member(Remote& remote, const PlaceValues& v) {
  const auto data = remote.call(move_request(v));
  if (!data.ok()) return remote.failed(data.error());
  if (!has_changed(*data))
    return remote.told(
        data, fmt::format("volume {} is in '{}' already, or on its way there", v.name, v.to));
  std::vector<std::string> names;
  for (const api::Value& name : (*data)["volumes"].elements())
    names.push_back(name.text_or_empty());
  const std::string what =
      fmt::format("{} with {} snapshots ({}) to '{}'", fmt::join(names, ", "),
                  (*data)["snapshots"].text_or_empty(),
                  format_size(static_cast<uint64_t>((*data)["bytes"].integer_or_zero())), v.to);
  return remote.told(
      data, remote.dry_run ? "move " + what : fmt::format("moving {}; see sp-volume moving", what));
}

Status check_move(const PlaceValues& v, bool wait) {
  const char* fault = nullptr;
  if (v.cancel != (v.template_name.empty() && v.to.empty()))
    fault = "give --template, or --cancel for a volume that is moving";
  if (v.cancel && !v.to.empty()) fault = "--cancel excludes --to";
  if (v.force && !v.to.empty()) fault = "--to excludes --force";
  if ((v.accepted.allow_weaker || v.accepted.merge) && v.to.empty())
    fault = "--allow-weaker and --merge need --to";
  if (v.cancel && wait) fault = "--cancel excludes --wait";
  return fault == nullptr ? Status() : Error(Code::invalid, fault);
}

int rebase(Remote& remote, const PlaceValues& v) {
  return remote.change(api::VolumeRebase{v.name, v.snapshot, v.pace.wish(), v.force},
                       fmt::format("volume {} is being copied; see sp-volume moving", v.name));
}

int rebase_and_wait(Remote& remote, const PlaceValues& v) {
  MoveGoal goal{"parentName", ""};
  if (!v.snapshot.empty()) {  // it may be given as ~ID
    const auto parent = remote.get("Snapshot/" + api::path_part(v.snapshot));
    if (!parent.ok()) return remote.failed(parent.error());
    for (const api::Value& row : parent->elements()) goal.value = row["name"].text_or_empty();
  }
  goal.shared = goal.value;
  return await_move(remote, v.name, goal, [&] { return rebase(remote, v); });
}

}  // namespace

void add_place_verbs(Options& options, Remote& remote, PlaceValues& v) {
  const auto verb = [&](const char* name, const char* help) -> Options& {
    return remote.changing(options.verb(name, help))
        .argument("NAME", v.name, "Name of the volume, or ~ID.");
  };
  auto& resizing = verb("resize", "Change the size of a volume.");
  resizing.argument("SIZE", v.size_text, "New size, or +SIZE to grow the volume by that amount.");
  resizing.check([&v] { return checked(parse_size_change(v.size_text)); });
  resizing.flag("--yes", v.shrink_ok,
                "Allow the volume to shrink. Data beyond the new end is lost.");
  resizing.run([&] { return resize(remote.everywhere(), v); });

  auto& moving =
      verb("move", "Move a volume to another template or member. The volume stays in use.");
  moving.text("--template", "NAME", v.template_name, "Template to move the volume to.");
  moving.text("--to", "MEMBER", v.to,
              "Member of the system to move the volume to, with the rest of its virtual machine.");
  moving.flag("--cancel", v.cancel, "Cancel the move, and leave the volume where it is.");
  moving.flag("--force", v.force, "Start even if the disks may lack the free space for the copy.");
  add_move_options(moving, v.accepted);
  v.pace.add(moving, "of the copying");
  const auto wait = add_wait_flag(moving, "the volume has moved");
  moving.check([&v, wait] { return check_move(v, *wait); });
  moving.run([&, wait] {
    if (!v.to.empty() || v.cancel) {
      remote.everywhere();
    } else if (const Status owner = remote.turn_to_owner_of(v.name); !owner.ok()) {
      return remote.failed(owner.error());
    }
    const auto start = [&] { return v.to.empty() ? move(remote, v) : move_to_member(remote, v); };
    if (!*wait) return start();
    return v.to.empty() ? await_move(remote, v.name, {"templateName", v.template_name}, start)
                        : await_move_to_member(remote, v.name, v.to, start);
  });
  auto& rebasing =
      verb("rebase", "Copy the data of a volume, so that it does not depend on its snapshots.");
  rebasing.text("--snapshot", "NAME", v.snapshot,
                "Keep sharing data with this earlier snapshot, and copy only the rest.");
  rebasing.flag("--force", v.force,
                "Start even if the disks may lack the free space for the copy.");
  v.pace.add(rebasing, "of the copying");
  rebasing.run([&, wait = add_wait_flag(rebasing, "the volume is copied")] {
    if (const Status owner = remote.turn_to_owner_of(v.name); !owner.ok())
      return remote.failed(owner.error());
    return *wait ? rebase_and_wait(remote, v) : rebase(remote, v);
  });
  options.verb("moving", "List the moves and rebases in progress.").run([&] {
    return remote.list_everywhere("SpVolumesMoving", columns::moves, ", to TO_MEMBER");
  });
}

}  // namespace sp::cli
