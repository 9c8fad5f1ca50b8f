// The call that restores a virtual machine from a recovery point (sp-vcctl(8)).
#pragma once
#include "api/call.h"

namespace sp::api {

struct SpPointRevert {
  // It takes the lock of VolumeCare, which is in a bucket of the system.
  static constexpr CallInfo call{"POST", "SpPointRevert",
                                 "Revert all volumes of an entity to a recovery point.",
                                 needs(Role::admin)};
  using Answer = Value;
  std::string entity{}, point{};
  void fields(Schema& v) {
    v("entity", entity);
    v("point", point);
  }
};

struct SpPointRevertCheck : SpPointRevert {
  static constexpr CallInfo call{"GET", "SpPointRevertCheck",
                                 "Report what SpPointRevert would do, or why it would refuse.",
                                 needs(Role::viewer)};
};

}  // namespace sp::api
