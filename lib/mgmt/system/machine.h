// What moves together to another member: the volumes that VolumeCare counts as one virtual machine,
// and what the destination needs in order to go on with their recovery points. Pure.
#pragma once
#include <map>
#include <span>
#include <string>

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "cluster/map/map.h"
#include "mgmt/planning/usage.h"
#include "mgmt/system/move_steps.h"

namespace sp::mgmt {

using api::shown_name;
std::string shown_name(const map::MovedRow& row);  // "~GLOBALID" if it has no name

// A departure of this volume with the rest of its virtual machine, or of this snapshot. It has no
// id and no destination yet. `with_remains`: see map::moves_remains().
Result<map::Departure> departure_for(const map::Map& map, VolumeId volume,
                                     bool with_remains = false);

// Code::refused if a plan of disaster recovery has these volumes.
Status check_in_no_plan(const map::Map& map, const map::Departure& departure);

// Code::refused if a site or a tenant may use one of the snapshots, and would not find it after
// the move.
Status check_not_offered(const map::Map& map, const map::Manifest& manifest);

// What the copies will hold.
struct BytesToMove {
  BytesByTemplate all;  // by the templates at the destination
  ImageBytes images;    // the part of that which is not needed where the image is already
  // What the other moves to that member have yet to copy.
  BytesByMove under_way{};
  bool is_new = false;  // the move has not begun, so it must fit beside all others
};
BytesToMove bytes_to_move(const map::Map& map, const map::Departure& departure,
                          const map::Manifest& manifest, const Usage& usage);

// The step "check" for the destination. With `bytes`, that checks its free space too.
CheckStep check_request(const map::Map& map, const map::Departure& departure,
                        const map::Manifest& manifest, int64_t now_ms, const BytesToMove* bytes,
                        bool counts_acting = false);

// At the destination. Code::refused if a volume would get other recovery points here.
Status check_same_care(const map::Map& map, const CheckStep& step);

}  // namespace sp::mgmt
