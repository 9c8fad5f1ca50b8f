// How each entity stands: its points, and one word for whether it is protected. Pure. Results point
// into the Estate, which outlives them.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backup/volumecare/plan.h"

namespace sp::care {

struct KeptPoint {
  const Point* point = nullptr;
  Why why = Why::none;
};

struct Standing {
  // `state`: ok, new, late, misconfigured, unprotected, gone or received.
  std::string entity, policy, state, problem;
  const Entity* alive = nullptr;
  std::vector<KeptPoint> points;  // from all sites, the newest first
  const Point* newest = nullptr;  // whole
};

// `chosen`: that entity alone; empty: all. Without `judged` it is not said why points are kept.
std::map<std::string, Standing> standings_of(const Estate& estate, const Now& now,
                                             const std::string& chosen, bool judged = true);

// Why a point is held, in the characters of a tag, and back.
std::string reason_tag(std::string_view reason);
std::string reason_of(const Point& point);
std::string reason_from_tag(std::string_view text);
std::string short_reason_tag(std::string_view reason);  // cut to what a tag can hold

}  // namespace sp::care
