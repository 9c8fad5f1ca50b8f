// The call with which an import or a restore learns whether it can fit. Plain values.
#pragma once
#include <optional>
#include <string>

#include "api/call.h"

namespace sp::api {

struct SpIncomingSpace {
  static constexpr CallInfo call{"GET", "SpIncomingSpace/{volume}",
                                 "Report how much an import or a restore can write to a volume.",
                                 needs(Role::viewer, Scope::platforms)};
  struct Answer {
    std::string template_name{};
    std::optional<uint64_t> free_bytes{};   // none: that is not known
    uint64_t free_without_trash_bytes = 0;  // at least
    bool is_past_trash = false;             // the work need not stop for what is in the trash now
    bool stays_full = false;  // disks are nearly full, and neither the trash nor coding will help
    void fields(Schema& v) {
      v("template", template_name);
      v("free", free_bytes);
      v("freeWithoutTrash", free_without_trash_bytes);
      v("pastTrash", is_past_trash);
      v("staysFull", stays_full);
    }
  };
  std::string volume{};
  void fields(Schema& v) { v.path(volume); }
};

}  // namespace sp::api
