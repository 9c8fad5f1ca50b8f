// The options with which a move to another member may change what it otherwise keeps.
#pragma once
#include "api/calls/volumes.h"
#include "tools/cli/options.h"

namespace sp::cli {

inline void add_move_options(Options& verb, api::MemberMoveOptions& options) {
  verb.flag("--allow-weaker", options.allow_weaker,
            "Accept fewer copies or fault sets, or disks without encryption, in the other member.");
  verb.flag("--merge", options.merge,
            "Join a virtual machine with the same tags in the other member.");
}

}  // namespace sp::cli
