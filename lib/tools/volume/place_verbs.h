// The verbs of sp-volume that change how large a volume is and where it is: their options, and what
// each does.
#pragma once
#include <string>

#include "tools/cli/move_options.h"
#include "tools/cli/volume_options.h"

namespace sp::cli {

struct PlaceValues {
  std::string name, size_text, template_name, snapshot, to;
  LimitOptions pace;
  api::MemberMoveOptions accepted;
  bool shrink_ok = false, cancel = false, force = false;
};

void add_place_verbs(Options& options, Remote& remote, PlaceValues& values);

}  // namespace sp::cli
