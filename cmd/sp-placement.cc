// sp-placement: placement groups, that is named sets of disks.
//   sp-placement list | show GROUP | add GROUP DISK... | remove GROUP DISK... | rename GROUP NEW |
//   delete GROUP GROUP
// Exit codes: sp(7).
#include <fmt/format.h>

#include "api/calls/disks.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/remote.h"

using namespace sp;

namespace {

struct Values {
  std::string group, rename;
  std::vector<std::string> disks;
  cli::Confirmation confirmation;
  bool force = false;

  std::string call(const char* name_of_call) const {
    return std::string(name_of_call) + "/" + api::path_part(group);
  }
};

Status check_disks(const Values& v) {
  for (const auto& disk : v.disks) {
    if (auto number = parse_number(disk, limits::disks_max - 1); !number.ok())
      return std::move(number).error().with("DISK");
  }
  return {};
}

int change_disks(cli::Remote& remote, const Values& v, bool adds) {
  api::PlacementGroupUpdate request{.group = v.group, .force = v.force};
  std::vector<DiskId>& disks = adds ? request.add : request.remove;
  for (const auto& disk : v.disks)
    disks.push_back(static_cast<DiskId>(*parse_number(disk, limits::disks_max - 1)));
  return remote.change(request, fmt::format("placement group {} changed", v.group));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-placement", "Manage placement groups, which are named sets of disks.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("GROUP", v.group, "Name of the placement group.");
  };
  options.verb("list", "List all placement groups.").run([&] {
    return remote.list("PlacementGroupsList", cli::columns::placement_groups);
  });
  verb("show", "Show the disks of one placement group.").run([&] {
    return remote.show(v.call("PlacementGroupDescribe"), cli::columns::placement_groups);
  });
  auto& adding = verb("add", "Add disks to a group. Creates the group if it does not exist.")
                     .arguments("DISK", v.disks, "Disk numbers.")
                     .flag("--force", v.force, "Proceed even if disks would become too full.");
  remote.creating(adding).check([&] { return check_disks(v); }).run([&] {
    return change_disks(remote, v, true);
  });
  auto& removing = verb("remove", "Remove disks from a group. Their data moves to the other disks.")
                       .arguments("DISK", v.disks, "Disk numbers.")
                       .flag("--force", v.force, "Proceed even if disks would become too full.");
  remote.changing(removing).check([&] { return check_disks(v); }).run([&] {
    return change_disks(remote, v, false);
  });
  auto& renaming = verb("rename", "Rename a group.").argument("NEW", v.rename, "New name.");
  remote.changing(renaming).run([&] {
    return remote.change(api::PlacementGroupUpdate{.group = v.group, .rename = v.rename},
                         fmt::format("placement group {} is now {}", v.group, v.rename));
  });
  auto& deleting = verb("delete", "Delete a group that no template uses.");
  v.confirmation.add(deleting, remote, v.group);
  deleting.run([&] {
    return remote.change(cli::plain_post("PlacementGroupDelete", v.group),
                         fmt::format("placement group {} deleted", v.group));
  });
  return options.execute(argc, argv);
}
