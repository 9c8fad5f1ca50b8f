// The tables. Their columns are written as those of cli/columns.h, and promised likewise.
#include "tools/cli/member_scope.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

int groups(cli::Remote& remote, const Values&) {
  return remote.list("SpTargetGroups",
                     "name NAME, protocol PROTOCOL, exports EXPORTS number, servicesUp UP number, "
                     "addresses ADDRESSES numbers, subsystem SUBSYSTEM");
}

int portals(cli::Remote& remote, const Values&) {
  return remote.list("SpTargetPortals",
                     "address ADDRESS, prefix PREFIX number, group GROUP, protocol PROTOCOL, "
                     "home HOME, holder HOLDER, fixed FIXED boolean");
}

int hosts(cli::Remote& remote, const Values&) {
  return remote.list("SpTargetHosts",
                     "name NAME, protocol PROTOCOL, exports EXPORTS number, authentication PROVES, "
                     "user USER, targetUser TARGET_USER, networks NETWORKS numbers");
}

int exports(cli::Remote& remote, const Values&) {
  return cli::of_one_member(remote, remote.list("SpTargetExports", export_columns));
}

int sessions(cli::Remote& remote, const Values& v) {
  if (v.refused)
    return remote.list("SpTargetSessions",
                       "host HOST, protocol PROTOCOL, service SERVICE, volume VOLUME, "
                       "refused REFUSED number, refusedLast LAST",
                       [](const api::Value& row) { return row["refused"].integer_or_zero() > 0; });
  return remote.list("SpTargetSessions",
                     "host HOST, protocol PROTOCOL, service SERVICE, portal PORTAL, peer FROM, "
                     "volume VOLUME, begun SINCE time, open OPEN number, bytesRead READ size, "
                     "bytesWritten WRITTEN size, refused REFUSED number");
}

}  // namespace sp::targetctl
