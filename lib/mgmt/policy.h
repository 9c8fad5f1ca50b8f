// Policy: what a request says of how a volume's data are kept, and how much may be done with it.
// How its data are kept is what its template says, so a request chooses a template. Plain values.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "api/fields.h"
#include "api/template_tag.h"

namespace sp::api {

struct Policy {
  std::optional<std::string> template_name, place_all, place_tail, place_head;
  std::optional<uint64_t> copies;
  const map::Tenant* tenant;  // only its templates exist; null: all do

  explicit Policy(Fields& fields, const map::Tenant* of_tenant = nullptr);
  bool allows(const std::string& name) const;
  bool agrees(const map::Template& row) const;
  bool empty() const;
};

// The template to use: the one named, else the first by name that agrees with what is asked for.
// nullptr: a fault says why.
const map::Template* choose_template(Fields& fields, const map::Map& map, const Policy& policy);
// The same for what has a template: the `present` one where that agrees. nullptr: the request says
// nothing of it, or a fault says why.
const map::Template* wanted_template(Fields& fields, const map::Map& map, const Policy& policy,
                                     const std::string& present);

// What a snapshot holds stays where it was taken. Another template for it is one for the volumes
// that are made of it, and is kept in `template_tag`.
std::string template_of_clones(const map::Volume& snapshot);

// Limits that a request may have: iops, bw, limitType, guaranteedIops.
struct LimitsWish {
  std::optional<uint64_t> iops, bandwidth;  // 0: unlimited
  bool iops_in_thousandths = false;
  std::optional<bool> per_gib;
  std::optional<uint64_t> guaranteed;

  explicit LimitsWish(Fields& fields);
  bool empty() const { return !iops && !bandwidth && !per_gib && !guaranteed; }
  // What is not said is as before; unlimited where limits are of another type now.
  map::Limits on(const map::Limits& before) const;
};

}  // namespace sp::api
