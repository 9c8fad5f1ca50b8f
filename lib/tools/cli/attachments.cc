#include "tools/cli/attachments.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "api/client.h"
#include "tools/cli/detach_check.h"

namespace sp::cli {

namespace {

// Those with '@' are; about the others management is asked.
Result<bool> is_snapshot(Remote& remote, const std::string& name) {
  if (name.find('@') != std::string::npos) return true;
  const auto found = remote.get("Snapshot/" + api::path_part(name));
  if (found.ok()) return true;
  const Code code = found.error().code();
  if (code == Code::not_found || code == Code::invalid) return false;
  return found.error();
}

Result<bool> is_in_other_member(Remote& remote, const std::string& name) {
  if (!remote.member().empty()) return false;
  const auto found = remote.get("Volume/" + api::path_part(name));
  if (!found.ok() || found->elements().empty()) return false;  // the request itself says why
  SP_TRY(const Config config, remote.config());
  return found->elements().front()["clusterId"].text_or_empty() !=
         api::location_id(config.cluster_id);
}

}  // namespace

Status Reassignment::look_up(Remote& remote, bool perhaps_snapshots, bool shared) {
  for (const auto& name : names) {
    if (!perhaps_snapshots) break;
    SP_TRY(const bool is_one, is_snapshot(remote, name));
    if (is_one) snapshots.insert(name);
  }
  if (!shared) return {};
  for (const auto& name : names) {
    SP_TRY(const bool is_away, is_in_other_member(remote, name));
    if (is_away) shared_elsewhere.insert(name);
  }
  SP_TRY(const api::Value services, remote.get("ServicesList"));
  for (const auto& name : names) {
    SP_TRY(const api::Value attached, remote.get_at_least("SpAttachmentsList", {.name = name}));
    for (const api::Value& row : attached.elements()) {
      // One that has gone, or is about to, would be given the volume anew.
      const std::string client = row["client"].text_or_empty();
      const std::string state = row["state"].text_or_empty();
      const bool stays = state == "ready" || state == "requested";
      const bool runs = services["clients"][client]["status"].text_or_empty() == "running";
      if (!stays || row["rights"].text_or_empty() != "rw") continue;
      if (row["volume"].text_or_empty() != name && "~" + row["globalId"].text_or_empty() != name)
        continue;
      if (runs)
        writers[name].push_back(static_cast<ClientId>(row["client"].integer_or_zero()));
      else
        fmt::print(
            stderr,
            "warning: client {0} has '{1}' and is down: start it before you migrate a virtual "
            "machine. If it stays down: sp-attach {1} --client {0} --detach --force\n",
            client, name);
    }
  }
  return {};
}

api::VolumesReassign Reassignment::request(ClientId client, std::string_view what) const {
  api::VolumesReassign request;
  for (const auto& name : names) {
    api::ReassignItem item{.force = force, .shared = shared_elsewhere.contains(name)};
    (snapshots.contains(name) ? item.snapshot.emplace() : item.volume) = name;
    if (what == "rw" && writers.contains(name)) item.rw = writers.at(name);
    auto& clients = what == "rw" ? item.rw : what == "ro" ? item.ro : item.detach;
    if (std::ranges::count(clients, client) == 0) clients.push_back(client);
    request.reassign.push_back(std::move(item));
  }
  return request;
}

int Reassignment::change(Remote& remote, ClientId client, const char* what) const {
  const bool detaches = std::string_view(what) == "detach";
  const Status there = detaches ? check_detach(remote, *this, client) : Status();
  if (!there.ok()) return remote.failed(there.error());
  // The service gives up first, and says what is missing. 0 would be not to wait.
  const int64_t timeout_s = std::max<int64_t>(remote.timeout.count() / 1000 - 1, 1);
  return remote.change(api::VolumesReassignWait{request(client, what).reassign, timeout_s},
                       fmt::format("{} {} client {}", fmt::join(names, ", "),
                                   detaches ? "detached from" : "attached to", client));
}

}  // namespace sp::cli
