#include "tools/exports/share_verbs.h"

#include <fmt/format.h>

#include <thread>

#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(100);

api::Json settings_of(const ShareValues& values) {
  api::Json json;
  json.begin_object();
  if (!values.clients.empty()) {
    json.key("clients").begin_array();
    for (const std::string& client : values.clients) json.text(client);
    json.end_array();
  }
  const auto put = [&json](const char* member, ShareValues::Switch given) {
    if (given.on || given.off) json.put_boolean(member, given.on);
  };
  put("readOnly", values.read_only);
  put("noRootSquash", values.no_root_squash);
  put("anyPort", values.any_port);
  return json;
}

// The share when it is served, or is refused for good.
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
  if (!change.ok()) return remote.failed(change.error());
  const auto share = settled_share(remote, values);
  if (!share.ok()) return remote.failed(share.error());
  const std::string state = (*share)["state"].text_or_empty();
  if (state == "refused") {
    const bool undone = created && remote.post(values.call("SpShareDelete"), "").ok();
    return remote.failed(
        Error(Code::refused,
              fmt::format("share '{}' {}{}", values.name, (*share)["trouble"].text_or_empty(),
                          undone ? ". The share is not made, and the volume is as it was" : "")));
  }
  if (remote.output.format != cli::Format::table) return remote.print(*share, share_columns);
  if (state == "served")
    fmt::print("share {} is served by node {}\n", values.name, (*share)["node"].text_or_empty());
  else
    fmt::print("share {} is not served yet\n", values.name);
  const std::string source = (*share)["source"].text_or_empty();
  const char* const quote = source.starts_with('[') ? "'" : "";
  if (created) fmt::print("mount -t nfs -o vers=4.1,hard {0}{1}{0} /mnt\n", quote, source);
  return cli::exit_done;
}

}  // namespace

std::string ShareValues::call(const char* name_of_call) const {
  return std::string(name_of_call) + "/" + api::path_part(name);
}

Status ShareValues::check_create() const {
  if (erase.empty() || erase == volume) return {};
  return Error(Code::invalid, fmt::format("--erase '{}' and --volume '{}' differ: nothing was done",
                                          erase, volume));
}

Status ShareValues::check_update() const {
  bool any = !clients.empty();
  for (const Switch given : {read_only, no_root_squash, any_port}) {
    if (given.on && given.off) return Error(Code::invalid, "give an option or its opposite");
    any = any || given.on || given.off;
  }
  return any ? Status() : Error(Code::invalid, "say what is to change");
}

int create_share(cli::Remote& remote, const ShareValues& values) {
  api::Json json = settings_of(values);
  json.put("name", values.name).put("volume", values.volume).put("address", values.address);
  if (!values.file_system.empty()) json.put("fileSystem", values.file_system);
  if (values.trust_content) json.put_boolean("trustContent", true);
  json.put_boolean("erase", !values.erase.empty()).put_boolean("force", values.force);
  return tell_when_served(remote, values, remote.post("SpShareCreate", json.end_object().take()),
                          true);
}

int update_share(cli::Remote& remote, const ShareValues& values) {
  const std::string json = settings_of(values).end_object().take();
  return tell_when_served(remote, values, remote.post(values.call("SpShareUpdate"), json), false);
}

int move_share(cli::Remote& remote, const ShareValues& values) {
  api::Json json;
  json.begin_object();
  if (values.to) json.put_number("node", *values.to);
  return tell_when_served(remote, values,
                          remote.post(values.call("SpShareMove"), json.end_object().take()), false);
}

}  // namespace sp::cli
