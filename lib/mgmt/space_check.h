// The space check of calls that move or add data: measures, asks a Forecast (mgmt/forecast.h), and
// goes on in the turn of changes. So the next check sees what this one has let pass.
#pragma once
#include <functional>
#include <string>

#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/forecast.h"

namespace sp::api {

struct SpaceCheck {
  std::string refusal;  // "disk 7 cannot be drained"
  // The map may have changed since the request was read. Code::refused: it does not fit.
  std::function<Status(Forecast&, const map::Map&)> judge;
  bool force = false;         // the member "force" of the request: nothing is checked
  bool may_be_forced = true;  // the call has that member
  bool needs_all = false;     // tryAgain while a disk set cannot be counted; else that is estimated
  bool sizes_may_do = false;  // of a move: nothing is counted where the whole size fits
  // Of a move, which waits by itself until it fits. Drivers expect that it is never refused.
  bool spares_drivers = false;
};

inline bool read_force(Fields& fields) { return fields.boolean("force").value_or(false); }

// Runs `then` with the turn, or fails the request. `then` proposes a command, or answers.
void check_space(const ContextPtr& context, SpaceCheck check, std::function<void()> then);

// For a copy of the volume or snapshot in this template; `parent` as of map::MoveVolume.
SpaceCheck check_of_move(VolumeId volume, VolumeId parent, const std::string& template_name,
                         bool force);

}  // namespace sp::api
