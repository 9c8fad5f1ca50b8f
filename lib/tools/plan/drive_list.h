// A list of nodes and drives, as a spreadsheet saves it or a person types it. sp-plan(8) describes
// the format. Pure.
#pragma once
#include <string_view>

#include "tools/plan/hardware.h"

namespace sp::plan {

// `text` is UTF-8. Code::invalid names the line and the value; `hardware` then has a part of the
// list.
Status add_drive_list(std::string_view text, Hardware& hardware);

}  // namespace sp::plan
