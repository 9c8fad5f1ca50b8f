// The options with which a move to another member may change what it otherwise keeps.
#pragma once
#include "api/value.h"
#include "tools/cli/options.h"

namespace sp::cli {

struct MoveOptions {
  bool allow_weaker = false, merge = false;

  void add(Options& verb) {
    verb.flag(
        "--allow-weaker", allow_weaker,
        "Accept fewer copies or fault sets, or disks without encryption, in the other member.");
    verb.flag("--merge", merge, "Join a virtual machine with the same tags in the other member.");
  }
  void put(api::Json& json) const {
    if (allow_weaker) json.put_boolean("allowWeaker", true);
    if (merge) json.put_boolean("merge", true);
  }
};

}  // namespace sp::cli
