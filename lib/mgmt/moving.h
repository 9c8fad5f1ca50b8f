// Moving: what calls do about a volume that is on its way to other disks (map/move.h). To the
// drivers of clouds a change of template is over when it is answered, so what they ask next takes
// the place of the move.
#pragma once
#include <functional>
#include <string>

#include "mgmt/calls.h"

namespace sp::api {

// The template that the volume will have when nothing else is asked for.
const std::string& destination_of(const map::Map& map, const map::Volume& volume);

// Runs `then` when the move, if there is one, was cancelled or is over; else fails the request. A
// careful request cancels nothing: the command that follows is refused then.
void when_at_rest(const ContextPtr& context, VolumeId volume, std::function<void()> then);

// The same, but only for a move to another member.
void when_not_departing(const ContextPtr& context, VolumeId volume,
                        const std::function<void()>& then);

// Proposes the move, and runs `then` when it has begun. The mover lets one that is `forced` go on
// though it may not fit (mgmt/forecast.h). `copes`: as of Context::command_or.
void propose_move(const ContextPtr& context, const map::MoveVolume& move, bool forced,
                  const std::function<void()>& then,
                  std::function<bool(const Error&)> copes = nullptr);
// Answers the request when the move fits and has begun.
void begin_move(const ContextPtr& context, const map::MoveVolume& move, bool force);

// Answers the request when the volume is in this template, or on its way there.
void send_to_template(const ContextPtr& context, VolumeId volume, const std::string& name,
                      bool force);

}  // namespace sp::api
