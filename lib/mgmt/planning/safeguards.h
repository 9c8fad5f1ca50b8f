// Safeguards: the refusals that --allow-weaker, --merge and --keep-access lift. A driver, a job or
// an old script sends no such option, so a cluster can let them warn instead. Pure; plain values.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::mgmt {

// Whether the safeguards only warn. Members send the numbers.
enum class Leniency : uint8_t { none = 0, by_setting = 2 };
Leniency leniency_of(const map::Map& map);

struct Risk {
  std::string what;    // also the text of the warning
  std::string remedy;  // how to avoid it
  std::string option;  // that accepts it
  Code code = Code::refused;
};

// Of one request.
struct Safeguards {
  // Refuses with each way out, or adds a warning.
  Status check(const Risk& risk);

  Leniency leniency = Leniency::none;
  std::string deciding_member{};  // whose setting counts; empty: it is no move between members
  std::vector<std::string> warnings{};
};

}  // namespace sp::mgmt
