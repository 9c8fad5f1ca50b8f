#include "tools/cli/detach_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

namespace sp::cli {

namespace {

struct DetachWish {
  std::string name;
  ClientId client = 0;
  std::string home;  // the id of the client's cluster; empty: that of the list, as with --in
  std::string id;    // of the volume that the name means; empty if that is not known
};

// The client of an attachment, as the user would name it.
std::string holder_of(const api::Value& row, const std::string& home) {
  if (home.empty()) return row["client"].text_or_empty();
  // In the list of its owner, a guest has a number that a user there can name.
  const bool is_guest = !row["guestOf"].is_null() && row["clusterId"].text_or_empty() != home;
  const std::string cluster = row[is_guest ? "guestOf" : "clusterId"].text_or_empty();
  const std::string number = row[is_guest ? "guestClient" : "client"].text_or_empty();
  return cluster.empty() || cluster == home ? number : number + " of member ~" + cluster;
}

Status check_holders(const api::Value& attached, const DetachWish& wish) {
  std::vector<std::string> others;
  std::string exported, namesake;
  for (const api::Value& row : attached.elements()) {
    const std::string id = row["globalId"].text_or_empty();
    if (row["volume"].text_or_empty() != wish.name && "~" + id != wish.name) continue;
    const std::string holder = holder_of(row, wish.home);
    const bool is_here = holder == std::to_string(wish.client);
    if (!wish.id.empty() && id != wish.id) {
      if (is_here) namesake = id;
      continue;
    }
    if (is_here) return {};
    exported += row["export"].text_or_empty();
    others.push_back(holder);
  }
  const std::string fact = fmt::format("'{}' is not attached to client {}", wish.name, wish.client);
  if (!namesake.empty())
    return Error(Code::not_found, fmt::format("{}, but a volume of another member has the same "
                                              "name and is: detach that as '~{}'",
                                              fact, namesake));
  if (!exported.empty())
    return Error(Code::refused,
                 fmt::format("{}, but {}: 'sp-target unexport' or 'sp-share delete' ends that",
                             fact, exported));
  if (others.empty()) return {};
  if (std::ranges::any_of(others, [](const auto& one) { return one.find('~') != one.npos; }))
    return Error(Code::not_found,
                 fmt::format("{}, but to {}: run the command in that member, or with --in OWNER "
                             "and the client that 'sp-attach --list --in OWNER' shows",
                             fact, fmt::join(others, ", ")));
  return Error(Code::not_found, fmt::format("{}, but to {}: name that with --client", fact,
                                            fmt::join(others, ", ")));
}

}  // namespace

Status check_detach(Remote& remote, const Reassignment& asked, ClientId client) {
  for (const std::string& name : asked.names) {
    SP_TRY(const api::Value attached, remote.attachments(nullptr, {.name = name}));
    DetachWish wish{name, client};
    const char* const call = asked.snapshots.contains(name) ? "Snapshot/" : "Volume/";
    const auto found = remote.get(call + api::path_part(name));
    std::string owner;
    if (found.ok() && !found->elements().empty()) {  // else the detach itself says why
      wish.id = found->elements().front()["globalId"].text_or_empty();
      owner = found->elements().front()["clusterId"].text_or_empty();
    }
    if (const auto own = remote.config(); own.ok()) wish.home = api::location_id(own->cluster_id);
    SP_CHECK(check_holders(attached, wish));
    if (wish.home.empty() || owner.empty() || owner == wish.home) continue;
    // While any member is down, `attached` has only the rows of this cluster.
    SP_TRY(const api::Value there,
           remote.get_at_least("RemoteCommand/~" + owner + "/SpAttachmentsList", {.name = name}));
    SP_CHECK(check_holders(there, wish));
  }
  return {};
}

}  // namespace sp::cli
