// Lookup: which machine and which point people mean by what they type. Where a word fits several,
// the error lists them and says how to name one. Pure. Results point into the Estate.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "backup/volumecare/estate.h"

namespace sp::care {

// An entity as it is printed, or a volume by name or "~ID", which stands for the entity that it
// belongs or belonged to. Code::not_found; Code::invalid when several fit.
Result<std::string> find_entity(const Estate& estate, std::string_view text);

// `text`: a time as time_text() has it, a slot, or "latest": the newest whole point of the machine,
// whichever site took it. "before:" with a slot or any time of RFC 3339 is the newest such point
// that is older. "SITE:" in front chooses among those that came from that site.
// `called`: what find_entity() was given. A volume there chooses among machines of one name.
// Code::not_found; Code::invalid when several fit.
Result<const Point*> find_point(const Estate& estate, const std::string& entity,
                                std::string_view text, std::string_view called = {});
// As find_point(); "all" is every point of the machine that "latest" is of.
Result<std::vector<const Point*>> find_points(const Estate& estate, const std::string& entity,
                                              std::string_view text, std::string_view called);

bool is_before_time(std::string_view text);  // the point is named by "before:"
// Code::invalid for "before:", which would mean another point at each repetition.
Status check_fit_to_delete(std::string_view text);

// Whether what find_entity() was given is a volume, and not a machine.
bool names_a_volume(std::string_view called);

// What a revert to this point is about. `entity` and `called` are as for find_point().
struct PointPart {
  const Entity* machine = nullptr;    // null: it has no volume here
  std::vector<const Row*> snapshots;  // of disks, without those of other machines with the label
  bool is_one_volume = false;  // of an instance (estate.h), whose other volumes are not meant
};
// Code::invalid if the point has several machines, and `called` means none of them alone.
// Code::not_found if it means one volume of an instance, and the point lacks that.
Result<PointPart> find_part(const Estate& estate, const std::string& entity, const Point& point,
                            std::string_view called);

// Points that have a volume in common, or do so by way of others, are of one machine.
struct MachinePoints {
  VolumeSet volumes;
  std::vector<const Point*> points;  // in the order in which they were given
};
std::vector<MachinePoints> machines_among(const std::vector<const Point*>& points);

// Whether the point is of the machine that has these volumes here today.
bool is_point_of(const Estate& estate, const Entity& entity, const Point& point);

}  // namespace sp::care
