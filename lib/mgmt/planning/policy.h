// Which template a request chooses. For a tenant, only its own templates exist. Pure functions.
#pragma once
#include "api/calls/volume_members.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

bool is_template_allowed(const map::Tenant* tenant, const std::string& name);  // null: no tenant

// The template to use: the one named, else the first by name that agrees with what is asked for.
// nullptr: a fault says why.
const map::Template* choose_template(Fields& faults, const map::Map& map,
                                     const TemplateChoice& choice,
                                     const map::Tenant* tenant = nullptr);
// The same for what has a template. Returns `present` if that agrees with the choice, or if a fault
// was added.
std::string wanted_template(Fields& faults, const map::Map& map, const TemplateChoice& choice,
                            const map::Tenant* tenant, const std::string& present);

// What a snapshot holds stays where it was taken. Another template for it is one for the volumes
// that are made of it, and is kept in map::template_tag.
std::string template_of_clones(const map::Volume& snapshot);

// Adds a fault if the wish leaves a guarantee above the limit of operations. `after` is its result.
void check_guarantee(Fields& faults, const LimitsWish& wish, const map::Limits& after);

}  // namespace sp::mgmt
