// The verbs of sp-system. Each returns the exit code.
#pragma once
#include <string>

#include "tools/cli/move_options.h"
#include "tools/cli/remote.h"

namespace sp::cli {

struct SystemValues {
  std::string file, name, as, to;
  bool force = false;
  Confirmation confirmation;
  api::MemberMoveOptions accepted;
};

int list_members(Remote& remote);
int print_card(Remote& remote);
int add_member(Remote& remote, const SystemValues& values);
int join_system(Remote& remote, const SystemValues& values);
int leave_system(Remote& remote, const SystemValues& values);
int shadowed_names(Remote& remote, const SystemValues& values);
int forget_member(Remote& remote, const SystemValues& values);

}  // namespace sp::cli
