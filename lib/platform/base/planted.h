// Planted bugs: mistakes that a careless version of this store would make, each behind a switch, so
// that the simulator can prove that it would notice (`make planted`, docs/testing.md).
//
// Only a build with -DSP_PLANTED=ON has them; `sp-sim --plant NAME,...` chooses before anything
// runs, and the choice stays. In all other builds SP_PLANTED_BUG(name) is the constant false: no
// code, no data. Each bug is one small change at the place where the real code is right:
//
//   if (!durable && !SP_PLANTED_BUG(ack_before_flush)) return;
//
// Thread rule: chosen before the first thread, read-only afterwards.
#pragma once
#include <span>
#include <string_view>
#include <vector>

namespace sp {

struct PlantedBugRow {
  std::string_view name;
  std::string_view what;  // one line: what the careless version does
};

// Those of base/planted_bugs.def, which names each once (`make tidy` holds it to the code).
std::span<const PlantedBugRow> planted_bugs();
// `names` has commas between them. Empty if one of them is unknown.
std::vector<std::string_view> planted_bugs_of(std::string_view names);

#ifdef SP_PLANTED
constexpr bool has_planted_bugs = true;
extern std::vector<std::string_view> planted_now;  // those that are there in this run
bool is_planted(std::string_view name);
#define SP_PLANTED_BUG(name) (!::sp::planted_now.empty() && ::sp::is_planted(#name))
#else
constexpr bool has_planted_bugs = false;
#define SP_PLANTED_BUG(name) false
#endif

}  // namespace sp
