#include "tools/exports/share_verbs.h"

#include <fmt/format.h>

#include <thread>
#include <utility>

#include "access/client/room_wait.h"
#include "access/client/share_wait.h"
#include "api/calls/volumes.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(100);

api::ShareSwitches switches_of(const ShareValues& values) {
  return {values.read_only.given(), values.no_root_squash.given(), values.any_port.given()};
}

// The share when it is served, or is permanently refused.
Result<api::Value> settled_share(cli::Remote& remote, const ShareValues& values) {
  const auto end = std::chrono::steady_clock::now() + remote.timeout;
  std::string trouble = "it is still starting";
  while (true) {
    SP_TRY(api::Value share, remote.get(values.call("SpShareDescribe")));
    const std::string state = share["state"].text_or_empty();
    if (state == "served" || state == "refused" || values.no_wait) return share;
    if (const std::string text = share["trouble"].text_or_empty(); !text.empty()) trouble = text;
    if (std::chrono::steady_clock::now() >= end)
      return Error(Code::timed_out,
                   fmt::format("share '{}' is there, and is not served yet: {}; the cluster goes "
                               "on trying, and 'sp-share list' shows how it stands",
                               values.name, trouble));
    std::this_thread::sleep_for(look_interval);
  }
}

// `created`: a share that is refused goes again.
int tell_when_served(cli::Remote& remote, const ShareValues& values,
                     const Result<api::Value>& change, bool created) {
  if (!change.ok() || remote.dry_run)
    return remote.told(change,
                       fmt::format("share {} {}", values.name, created ? "created" : "changed"));
  const auto share = settled_share(remote, values);
  if (!share.ok()) return remote.failed(share.error());
  const std::string state = (*share)["state"].text_or_empty();
  if (state == "refused") {
    const bool undone = created && has_changed(*change) &&
                        remote.send(plain_post("SpShareDelete", values.name)).ok();
    return remote.failed(
        Error(Code::refused,
              fmt::format("share '{}' {}{}", values.name, (*share)["trouble"].text_or_empty(),
                          undone ? ". The share is not made, and the volume is as it was" : "")));
  }
  if (const int64_t node = (*share)["node"].integer_or_zero();
      state == "served" && values.to.value_or(0) != 0 && std::cmp_not_equal(node, *values.to))
    return remote.failed(Error(
        Code::refused,
        fmt::format("node {} has not kept share '{}', and node {} serves it: the log of sp-nfs on "
                    "node {} says why",
                    *values.to, values.name, node, *values.to)));
  if (remote.output.format != cli::Format::table)
    return remote.print(Remote::with_outcome(*share, *change), share_columns);
  if (state == "served")
    fmt::print("share {} is served by node {}\n", values.name, (*share)["node"].text_or_empty());
  else
    fmt::print("share {} is not served yet\n", values.name);
  const std::string source = (*share)["source"].text_or_empty();
  const char* const quote = source.starts_with('[') ? "'" : "";
  if (created) fmt::print("mount -t nfs -o vers=4.1,hard {0}{1}{0} /mnt\n", quote, source);
  return cli::exit_done;
}

Result<api::Value> set_room_wait(cli::Remote& remote, const ShareValues& values) {
  SP_TRY(const api::Value described, remote.get(values.call("SpShareDescribe")));
  const std::string value = values.wait_for_room == "forever" ? "" : values.wait_for_room;
  return remote.everywhere().send(api::VolumeUpdate{.volume = described["volume"].text_or_empty(),
                                                    .tags = {{client::share_wait_tag, value}}});
}

}  // namespace

std::string ShareValues::call(const char* name_of_call) const {
  return std::string(name_of_call) + "/" + api::path_part(name);
}

Status ShareValues::check_create() const {
  if (erase.empty() || erase == create.volume) return {};
  return Error(Code::invalid, fmt::format("--erase '{}' and --volume '{}' differ: nothing was done",
                                          erase, create.volume));
}

bool ShareValues::changes_access() const {
  return !clients.empty() || read_only.given() || no_root_squash.given() || any_port.given();
}

Status ShareValues::check_update() const {
  for (const Switch given : {read_only, no_root_squash, any_port})
    if (given.on && given.off) return Error(Code::invalid, "give an option or its opposite");
  if (wait_for_room.empty())
    return changes_access() ? Status() : Error(Code::invalid, "say what is to change");
  if (client::parse_room_wait(wait_for_room).ok()) return {};
  return Error(Code::invalid, "--wait-for-room: give a duration such as 0 or 5s, or 'forever'");
}

int create_share(cli::Remote& remote, const ShareValues& values) {
  api::SpShareCreate request = values.create;
  request.name = values.name;
  request.clients = values.clients;
  request.switches = switches_of(values);
  request.erase = !values.erase.empty();
  return tell_when_served(remote, values, remote.send(request), true);
}

int update_share(cli::Remote& remote, const ShareValues& values) {
  Result<api::Value> tagged = api::Value();
  if (!values.wait_for_room.empty()) {
    tagged = set_room_wait(remote, values);
    if (!tagged.ok() || !values.changes_access())
      return tell_when_served(remote, values, tagged, false);
  }
  api::SpShareUpdate request{.share = values.name, .switches = switches_of(values)};
  if (!values.clients.empty()) request.clients = values.clients;
  const auto updated = remote.send(request);
  const bool only_tag_counts = updated.ok() && (*tagged)["changed"].boolean_or_false();
  return tell_when_served(remote, values, only_tag_counts ? tagged : updated, false);
}

int move_share(cli::Remote& remote, const ShareValues& values) {
  const api::SpShareMove request{values.name, static_cast<NodeId>(values.to.value_or(0))};
  return tell_when_served(remote, values, remote.send(request), false);
}

}  // namespace sp::cli
