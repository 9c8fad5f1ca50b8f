// Moving: what calls do about a volume that is on its way to other disks (map/move.h). To the
// drivers of clouds a change of template is over when it is answered, so what they ask next takes
// the place of the move.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "mgmt/requests/context.h"

namespace sp::mgmt {

// The template that the volume will have when nothing else is asked for.
const std::string& destination_of(const map::Map& map, const map::Volume& volume);

// Cancels the volume's move to another member, if it has one. A careful request cancels nothing,
// so its next command is refused.
Task<Status> end_departure_for_driver(Context& context, VolumeId volume);
// Cancels the moves of these volumes, or waits for their end, and runs `change`. If that is
// refused, the moves to other disks begin again.
Reply instead_of_moves(Context& context, std::vector<VolumeId> volumes,
                       std::function<Reply()> change);

// As Context::try_propose. A `forced` move goes on although it may not fit
// (mgmt/planning/forecast.h).
Task<Result<Context::Proposed>> try_propose_move(Context& context, map::MoveVolume move,
                                                 bool forced);
// Answers when the move fits and has begun.
Reply begin_move(Context& context, map::MoveVolume move, bool force);
// Answers when the volume is in this template, or on its way there.
Reply send_to_template(Context& context, VolumeId volume, std::string name, bool force);

}  // namespace sp::mgmt
