// sp-volume: lists, creates, changes and deletes volumes, through the control API.
//   sp-volume list | show NAME | status [NAME] | space [NAME] | info NAME | create NAME |
//             resize NAME SIZE | move NAME | rebase NAME | moving | rename NAME NEW | update NAME |
//             freeze NAME | delete NAME NAME | deleted | undelete NAME | purge NAME NAME |
//             export NAME [FILE] | import NAME [FILE | --from SOURCE] | sparsify NAME
// Exit codes: sp(7). A change is reported as done when every server has it in force.
#include <fmt/format.h>

#include "api/calls/volumes.h"
#include "tools/cli/filter_options.h"
#include "tools/cli/member_scope.h"
#include "tools/cli/snapshots.h"
#include "tools/cli/volume_options.h"
#include "tools/volume/image_verbs.h"
#include "tools/volume/place_verbs.h"
#include "tools/volume/space_verbs.h"
#include "tools/volume/trash_verbs.h"

using namespace sp;

namespace {

struct Values {
  std::string name, name_new;
  api::VolumeCreate create;
  api::ListFilter filter;
  std::chrono::milliseconds delete_after{0}, limits_for{-1};
  cli::VolumeOptions options;
  cli::FilterOptions chosen;
  cli::SpaceValues space;
  cli::PlaceValues place;
  cli::TrashValues trash;

  std::string call(const char* name_of_call) const {
    return std::string(name_of_call) + "/" + api::path_part(name);
  }
};

int create(cli::Remote& remote, const Values& v) {
  api::VolumeCreate request = v.create;
  request.name = v.name;
  request.limits = v.options.limits.wish();
  request.tags = v.options.parsed_tags();
  if (remote.member() == "any") {
    request.cluster = "any";
    remote.set_member("");
  }
  return remote.everywhere().change(request, fmt::format("volume {} created", v.name));
}

int update(cli::Remote& remote, const Values& v) {
  api::VolumeUpdate request{
      .volume = v.name, .limits = v.options.limits.wish(), .tags = v.options.parsed_tags()};
  if (v.limits_for.count() >= 0) request.limits_for_s = v.limits_for.count() / 1000;
  return remote.everywhere().change(request, fmt::format("volume {} updated", v.name));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-volume", "List, create, change and delete volumes.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the volume, or ~ID.");
  };
  auto& list = options.verb("list", "List all volumes.");
  list.text("--prefix", "TEXT", v.filter.prefix, "List only names that begin with this text.");
  v.chosen.add(list, v.filter);
  list.run([&] {
    cli::note_unknown_names(remote, v.filter);
    return remote.list_everywhere("VolumesList", cli::columns::volumes, "", v.filter);
  });
  verb("show", "Show the properties of one volume.").run([&] {
    return remote.everywhere().show(v.call("Volume"), cli::columns::volume);
  });
  auto& status =
      options.verb("status", "Show whether volumes are available and have all their copies.");
  status.optional_argument("NAME", v.name, "Show only this volume.");
  status.run([&] {
    if (const Status owner = remote.turn_to_owner_of(v.name); !owner.ok())
      return remote.failed(owner.error());
    const int code =
        remote.list_named("VolumesGetStatusQuick", cli::columns::volume_status, v.name);
    return v.name.empty() ? cli::of_one_member(remote, code) : code;
  });
  cli::add_volume_space(options, remote, v.space);
  auto& info = verb("info", "Show which disks hold a volume.");
  info.run([&] {
    return remote.everywhere().list_inside(v.call("VolumeGetInfo"), "objectsPerChain",
                                           cli::columns::chains);
  });
  auto& creating = verb("create", "Create a volume.");
  creating.text("--template", "NAME", v.create.placement.template_name,
                "Template that sets how the volume is stored.");
  creating.text("--snapshot", "NAME", v.create.parent,
                "Create the volume as a clone of this snapshot, stored like the snapshot.");
  creating.room("--size", v.create.size,
                "Size, such as 10G (default: the size of the template or snapshot).");
  v.options.add(creating);
  remote.creating(creating);
  creating.check([&]() -> Status {
    if (!v.create.placement.template_name.empty() || !v.create.parent.empty()) return {};
    return Error(Code::invalid, "give --template, or --snapshot to make it of one");
  });
  creating.run([&] { return create(remote, v); });
  cli::add_place_verbs(options, remote, v.place);
  auto& renaming = verb("rename", "Rename a volume.").argument("NEW", v.name_new, "New name.");
  remote.changing(renaming).run([&] {
    return remote.everywhere().change(api::VolumeUpdate{.volume = v.name, .rename = v.name_new},
                                      fmt::format("volume {} is now {}", v.name, v.name_new));
  });
  auto& updating = verb("update", "Change the I/O limits and tags of a volume.");
  v.options.add(updating);
  updating
      .duration("--for", v.limits_for,
                "The given limits end by themselves after this time. 0 ends such limits now.")
      .check([&] { return cli::check_seconds("--for", v.limits_for, map::temporary_s_max); });
  remote.changing(updating).run([&] { return update(remote, v); });
  auto& freezing = verb("freeze", "Turn a detached volume into a snapshot of the same name.");
  freezing.duration("--delete-after", v.delete_after,
                    "Delete the snapshot automatically after this time (default: never).");
  remote.changing(freezing).run(
      [&] { return cli::freeze_volume(remote.everywhere(), v.name, v.delete_after); });
  cli::add_volume_trash(options, remote, v.trash);
  replicate::ImageValues images;
  replicate::add_image_verbs(options, remote, images);
  return options.execute(argc, argv);
}
