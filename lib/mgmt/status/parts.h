// The parts of the answer of SpStatus: each writes its members, and adds what it finds.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/findings.h"
#include "api/value.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/split_plan.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

class Context;
class NetworkMatrix;

using Reports = std::vector<member::ServiceReport>;
// Disks that are nearly full or full, in per cent.
using FullDisks = std::map<DiskId, uint64_t>;

std::string service_text(ServiceId id);  // "server 1 on node 2"
void put_counts(Json& json, std::string_view name, uint64_t up, uint64_t all);

// Of reports that could not be had.
void find_why_no_quorum(const map::Map& map, const Result<Reports>& reports, Findings& findings);
// status/disks.cc
// The chosen disks that have not failed, and ", with disks 1, 2".
std::vector<DiskId> disks_where(const map::Map& map,
                                const std::function<bool(const map::Disk&)>& chosen);
std::string with_disks(const std::vector<DiskId>& disks);
FullDisks put_disks(Json& json, const map::Map& map, const VolumeIndex& index,
                    const Reports& reports, int64_t now_ms, Findings& findings);
// status/data.cc
void put_sets(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms,
              Findings& findings);
void put_waiting(Json& json, const map::Map& map, const Reports& reports, const FullDisks& full,
                 Findings& findings);
// status/bands.cc
void put_bands(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms,
               Findings& findings);
// status/single_points.cc
void single_point_warnings(const map::Map& map, Findings& findings);
// status/two_rooms.cc
// The room that serves nothing while the other one serves. Empty also if that was announced.
std::string_view lost_room(const map::Map& map, int64_t now_ms);
void put_rooms(Json& json, const map::Map& map, const Reports& reports);  // nothing without two
void find_lost_room(const map::Map& map, int64_t now_ms, Findings& findings);
void room_warnings(const map::Map& map, const NetworkMatrix& networks, Findings& findings);
// status/split_warnings.cc
void split_warnings(const map::Map& map, const Reports& reports, const SplitMisfits& misfits,
                    Findings& findings);
// status/token_warnings.cc
void token_warnings(const map::Map& map, int64_t now_ms, Findings& findings);
// status/member_warnings.cc
void put_members(Json& json, Context& context);                     // into an open object
void put_system(Json& json, Context& context, Findings& findings);  // nothing in no system
void job_warnings(Context& context, Findings& findings);
// status/figures.cc
void put_figures(Json& json, Context& context, const Reports& reports, const Findings& findings);

}  // namespace sp::mgmt
