// How a request begins a move to another member of the system (map/departure.h).
#pragma once
#include <string>

#include "mgmt/requests/context.h"
#include "mgmt/system/move_steps.h"

namespace sp::mgmt {

struct DepartureWish {
  VolumeId volume = 0;  // or snapshot
  ClusterId to = 0;
  std::string template_name{};
  map::Limits pace{};
  bool is_dry_run = false;  // begin_departure() takes it from the request
  // What becomes of attachments at clients that do not belong to the destination: "export" keeps
  // them, "fail" refuses the move, and "detach" and "detachForce" end them first.
  std::string on_attached = "export";
  // The caller only wants to use it at the destination. So it is no fault if it is there already,
  // or if a guard (move_guards.h) keeps it here.
  bool may_stay = false;
  bool with_remains = false;  // a snapshot takes along what else is left of its deleted volume
  bool allows_weaker = false, merges = false;
  bool is_for_cloud = false;  // the volumes follow a virtual machine that a cloud has moved
};

struct PlannedDeparture {
  map::Departure row;  // a dry run has no id
  map::Manifest manifest;
  uint64_t bytes = 0;
  // By template at the destination, and without the images, which other moves may share.
  BytesByTemplate own_bytes;
  CheckStep question;  // by which the destination may refuse it
};
// Refuses what this cluster cannot hand over. With a `tenant`, all volumes must be that tenant's.
Result<PlannedDeparture> plan_departure(Core& core, const DepartureWish& wish,
                                        const std::string& tenant, const Usage& usage);

// Asks the destination, and makes sure that no other member owns the volume.
Task<Result<CheckStep::Answer>> confirm_departure(Core& core, PlannedDeparture plan);

// Answers the request when the move has begun. A move that cannot succeed changes nothing.
Reply begin_departure(Context& context, DepartureWish wish);

// By its name in the system, or by its id with or without '~'.
Result<const map::SystemMember*> named_member(Context& context, const std::string& name);

// The rows of SpVolumesMoving, into an open array.
void put_departures(Json& json, Context& context);

}  // namespace sp::mgmt
