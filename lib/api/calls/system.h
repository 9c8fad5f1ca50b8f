// The calls about the system that a cluster is a member of (sp-system(7)).
#pragma once
#include "api/call.h"

namespace sp::api {

struct SpSystemAdd {
  static constexpr CallInfo call{"POST", "SpSystemAdd",
                                 "Add a cluster to the system, and return its invitation.",
                                 needs(Role::admin)};
  using Answer = Value;
  Value card{};
  std::optional<std::string> name{};
  bool dry_run = false;
  void fields(Schema& v) {
    v("card", card);
    v("as", name);
    v("dryRun", dry_run, as::optional);
  }
};

struct SpSystemJoin {
  static constexpr CallInfo call{
      "POST", "SpSystemJoin", "Join the system that has invited this cluster.", needs(Role::admin)};
  using Answer = Value;
  Value invitation{};
  bool dry_run = false;
  void fields(Schema& v) {
    v("invitation", invitation);
    v("dryRun", dry_run, as::optional);
  }
};

struct SpSystemLeave {
  static constexpr CallInfo call{"POST", "SpSystemLeave/{member}",
                                 "Take a member out of the system.", needs(Role::admin)};
  using Answer = Value;
  std::string member{};
  bool dry_run = false;
  void fields(Schema& v) {
    v.path(member);
    v("dryRun", dry_run, as::optional);
  }
};

struct SpSystemForget {
  static constexpr CallInfo call{"POST", "SpSystemForget/{member}",
                                 "Permanently remove a member that is lost.", needs(Role::admin)};
  using Answer = Value;
  std::string member{};
  bool force = false, dry_run = false;
  void fields(Schema& v) {
    v.path(member);
    v("force", force, as::optional);
    v("dryRun", dry_run, as::optional);
  }
};

}  // namespace sp::api
