// The space check of calls that move or add data: measures, asks a Forecast
// (mgmt/planning/forecast.h), and goes on in the turn of changes. So the next check sees what this
// one has let pass.
#pragma once
#include <functional>
#include <string>

#include "mgmt/planning/forecast.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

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

// After a success the request has the turn. It may have had it before.
Task<Status> check_space(Context& context, SpaceCheck check);

// For a copy of the volume or snapshot in this template; `parent` as of map::MoveVolume.
SpaceCheck check_of_move(VolumeId volume, VolumeId parent, const std::string& template_name,
                         bool force);

}  // namespace sp::mgmt
