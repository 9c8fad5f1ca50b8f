#include "place_verbs.h"

#include <fmt/format.h>

namespace sp::cli {

namespace {

int resize(Remote& remote, const PlaceValues& v) {
  const auto change = parse_size_change(v.size_text);  // checked before
  api::Json json;
  json.begin_object().put_number(change->relative ? "sizeAdd" : "size", change->bytes);
  json.put_boolean("shrinkOk", v.shrink_ok).end_object();
  return remote.change(v.call("VolumeUpdate"), json.take(),
                       fmt::format("volume {} resized", v.name));
}

int move(Remote& remote, const PlaceValues& v) {
  if (v.cancel)
    return remote.change(v.call("SpVolumeMoveCancel"), "{}",
                         fmt::format("volume {} stays where it is", v.name));
  api::Json json;
  v.pace.put(json.begin_object().put("template", v.template_name));
  if (v.force) json.put_boolean("force", true);
  return remote.change(v.call("SpVolumeMove"), json.end_object().take(),
                       fmt::format("volume {} is moving; see sp-volume moving", v.name));
}

int rebase(Remote& remote, const PlaceValues& v) {
  api::Json json;
  json.begin_object();
  if (!v.snapshot.empty()) json.put("parentName", v.snapshot);
  v.pace.put(json);
  if (v.force) json.put_boolean("force", true);
  return remote.change(v.call("VolumeRebase"), json.end_object().take(),
                       fmt::format("volume {} is being copied; see sp-volume moving", v.name));
}

}  // namespace

std::string PlaceValues::call(const char* name_of_call) const {
  return std::string(name_of_call) + "/" + api::path_part(name);
}

void add_place_verbs(Options& options, Remote& remote, PlaceValues& v) {
  const auto verb = [&](const char* name, const char* help) -> Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the volume, or ~ID.");
  };
  auto& resizing = verb("resize", "Change a volume's size.");
  resizing.argument("SIZE", v.size_text, "New size, or +SIZE to grow by.");
  resizing.check([&v] { return checked(parse_size_change(v.size_text)); });
  resizing.flag("--yes", v.shrink_ok, "Let it shrink: what is beyond the new end is lost.");
  resizing.run([&] { return resize(remote, v); });

  auto& moving = verb("move", "Move a volume to the disks of another template, while it is used.");
  moving.text("--template", "NAME", v.template_name, "Where it goes.");
  moving.flag("--cancel", v.cancel, "Let it stay where it is.");
  moving.flag("--force", v.force, "Begin though the copy may not fit.");
  v.pace.add(moving, "of copying");
  moving.check([&v]() -> Status {
    if (v.cancel != v.template_name.empty())
      return Error(Code::invalid, "give --template, or --cancel for a volume that is moving");
    return {};
  });
  moving.run([&] { return move(remote, v); });
  auto& rebasing = verb("rebase", "Give a volume content of its own, away from its snapshots.");
  rebasing.text("--snapshot", "NAME", v.snapshot, "Share what this one holds, an earlier one.");
  rebasing.flag("--force", v.force, "Begin though the copy may not fit.");
  v.pace.add(rebasing, "of copying");
  rebasing.run([&] { return rebase(remote, v); });
  options.verb("moving", "Volumes that are moving, and how far they are.").run([&] {
    return remote.list("SpVolumesMoving", columns::moves);
  });
}

}  // namespace sp::cli
