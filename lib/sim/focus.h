// A focus: a named set of knobs with which few seeds reach one kind of fault. Plain values.
#pragma once
#include <span>
#include <string_view>

#include "sim/knobs.h"

namespace sp::sim {

struct Focus {
  std::string_view name, pins, what;  // the pins are separated by spaces
};
std::span<const Focus> focuses();

// Knobs that are pinned already stay. Code::invalid: there is no such focus.
Status add_focus(std::string_view name, Pins& pins);

}  // namespace sp::sim
