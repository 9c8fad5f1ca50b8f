// sp-system: joins clusters into one system with one management.
//   sp-system list | card | add FILE [--as NAME] | join FILE | leave NAME | forget NAME NAME |
//             drain NAME [--to NAME] | names [--clear NAME]
// Exit codes: sp(7).
#include "cluster/map/system_rules.h"
#include "tools/admin/system_drain.h"
#include "tools/admin/system_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::SystemValues v;
  cli::Options options("sp-system", "List, add and remove the clusters of a system.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return remote.changing(options.verb(name, help));
  };
  const auto check_name = [&]() -> Status {
    if (v.name.empty()) return Error(Code::invalid, "NAME must not be empty");
    return {};
  };
  options.verb("list", "List the members, with their health and space.").run([&] {
    return cli::list_members(remote);
  });
  options.verb("card", "Print the public facts that 'add' needs about this cluster.").run([&] {
    return cli::print_card(remote);
  });
  remote
      .creating(options.verb("add",
                             "Add the cluster of a card to this system, and print its invitation."))
      .argument("FILE", v.file, "The output of 'card', or - for standard input.")
      .text("--as", "NAME", v.as, "Its name in the system (default: the name of the cluster).")
      .check([&] { return v.as.empty() ? Status() : map::check_member_name(v.as); })
      .run([&] { return cli::add_member(remote, v); });
  verb("join", "Join the system of an invitation. Its administrators can then manage this cluster.")
      .argument("FILE", v.file, "The output of 'add', or - for standard input.")
      .run([&] { return cli::join_system(remote, v); });
  verb("leave", "Take a member out of the system, or withdraw its invitation.")
      .argument("NAME", v.name, "Name of the member.")
      .check(check_name)
      .run([&] { return cli::leave_system(remote, v); });
  auto& draining = verb("drain", "Move all volumes and snapshots of a member to the other members.")
                       .argument("NAME", v.name, "Name of the member.")
                       .text("--to", "MEMBER", v.to,
                             "Move all to this member (default: where most space is free).")
                       .check(check_name);
  cli::add_move_options(draining, v.accepted);
  draining.run([&] { return cli::drain_member(remote, v); });
  options.verb("names", "List the names that this cluster and another member both have, or had.")
      .text("--clear", "NAME", v.name, "Let this name mean the volume of another member again.")
      .run([&] { return cli::shadowed_names(remote, v); });
  auto& forgetting =
      options.verb("forget", "Permanently remove a member that is lost.")
          .argument("NAME", v.name, "Name of the member.")
          .flag("--force", v.force, "Forget it even if it answers, or has not joined.")
          .check(check_name);
  v.confirmation.add(forgetting, remote, v.name);
  forgetting.run([&] { return cli::forget_member(remote, v); });
  return options.execute(argc, argv);
}
