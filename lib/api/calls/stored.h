// The call that tells how much some volumes store.
#pragma once
#include "api/calls/page.h"

namespace sp::api {

struct SpVolumesStored {
  static constexpr CallInfo call{"GET", "SpVolumesStored",
                                 "Report how much some volumes and their snapshots store.",
                                 needs(Role::viewer, Scope::tenants)};
  std::vector<std::string> volumes{};
  void fields(Schema& v) {
    v("volumes", volumes, as::optional | as::local | as::texts(PageQuery::rows_max));
  }
};

}  // namespace sp::api
