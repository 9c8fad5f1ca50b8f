// Calls a function with the command that a Command holds. The function is compiled for every type
// of command, so include this only where all of them are handled alike.
#pragma once
#include <cstdlib>

#include "cluster/map/command.h"

namespace sp::map {

template <class F>
decltype(auto) visit(const Command& command, const F& f) {
  switch (command.number()) {
#define SP_COMMAND(TYPE, NUMBER, LEVEL) \
  case NUMBER:                          \
    return f(command.get<TYPE>());
#include "cluster/map/commands.def"
#undef SP_COMMAND
    default: std::abort();  // it was moved from
  }
}

}  // namespace sp::map
