// Exports: made, ended, and given to other services.
#include <fmt/format.h>

#include <cstdio>

#include "access/client/room_wait.h"
#include "api/calls/targets.h"
#include "api/calls/volumes.h"
#include "api/target_words.h"
#include "tools/cli/exit_code.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

namespace {

constexpr char move_columns[] = "volume VOLUME, protocol PROTOCOL, from FROM, to TO";

void warn(const std::string& text) {
  std::fputs(fmt::format("sp-target: warning: {}\n", text).c_str(), stderr);
}

std::string joined(const api::Value& list) {
  std::string text;
  for (const api::Value& one : list.elements())
    text += (text.empty() ? "" : " ") + one.text_or_empty();
  return text;
}

bool has_hosts(const api::Value& row) {
  return row["allHosts"].boolean_or_false() || !row["hosts"].elements().empty();
}

// What a host needs to reach it.
std::string export_text(const api::Value& row) {
  const auto text = [&row](const char* key) { return row[key].text_or_empty(); };
  const bool nvme = text("protocol") == "nvmf";
  std::string lines =
      fmt::format("{} is exported{} by group {}{}\n", text("volume"),
                  row["readOnly"].boolean_or_false() ? " read-only" : "", text("group"),
                  text("owner").empty() ? "" : ", at " + text("owner"));
  const auto add = [&lines](const char* what, const std::string& value) {
    lines += fmt::format("  {:<10} {}\n", what, value.empty() ? "-" : value);
  };
  add(nvme ? "NQN" : "IQN", text("name"));
  add(nvme ? "NSID" : "LUN", text("number"));
  add("UUID", text("uuid"));
  add("sectors", fmt::format("512 bytes, in physical blocks of {}", text("physicalBlock")));
  add("addresses", joined(row["addresses"]));
  add("hosts", row["allHosts"].boolean_or_false() ? "all" : joined(row["hosts"]));
  return lines;
}

// An export without owner is served as soon as a service is up; one with an owner should be now.
int judge(cli::Remote& remote, const api::Value& answer) {
  for (const api::Value& trouble : answer["troubles"].elements()) warn(trouble.text_or_empty());
  int code = cli::exit_done;
  for (const api::Value& row : answer["exports"].elements()) {
    const auto text = [&row](const char* key) { return row[key].text_or_empty(); };
    if (text("owner").empty())
      warn(
          fmt::format("no service is up that could serve {}: start sp-{} on a node with a portal "
                      "of group {}",
                      text("volume"), text("protocol"), text("group")));
    else if (!row["serving"].boolean_or_false())
      code = remote.failed(
          Error(Code::timed_out,
                fmt::format("{} is given to {} {}, which does not serve it yet; see sp-status",
                            text("volume"), text("protocol"), text("owner"))));
  }
  return code;
}

// False: it is for people, and still to be printed.
bool print_for_programs(cli::Remote& remote, const api::Value& answer) {
  if (remote.output.format == cli::Format::table) return false;
  const bool json = remote.output.format == cli::Format::json;
  remote.print(json ? answer : answer["exports"], export_columns);
  return true;
}

api::ExportAccess access_of(const Values& v) {
  return {.volumes = v.volumes, .hosts = v.hosts, .all_hosts = v.all_hosts, .force = v.force};
}

// After the export, so that a refused one changes nothing.
// `outcome` is the answer of the export, and learns of these changes.
int set_room_wait(cli::Remote& remote, const Values& v, api::Value& outcome) {
  int code = cli::exit_done;
  if (v.wait_for_room.empty()) return code;
  const std::string value = v.wait_for_room == "default" ? "" : v.wait_for_room;
  for (const std::string& volume : v.volumes) {
    auto answer = remote.everywhere().send(
        api::VolumeUpdate{.volume = volume, .tags = {{client::export_wait_tag, value}}});
    if (!answer.ok())
      code = remote.failed(
          std::move(answer).error().with(volume + " is exported, but --wait-for-room is not set"));
    else if (cli::has_changed(*answer))
      outcome = cli::Remote::with_outcome(std::move(outcome), *answer);
  }
  return code;
}

}  // namespace

Status check_export(const Values& v) {
  if (v.read_only && v.read_write)
    return Error(Code::invalid, "--read-only and --read-write exclude each other");
  if (!v.wait_for_room.empty() && v.wait_for_room != "default" &&
      !client::parse_room_wait(v.wait_for_room).ok())
    return Error(Code::invalid,
                 "--wait-for-room: give a duration such as 0 or 5s, 'forever' or 'default'");
  return v.to.empty() ? Status() : cli::checked(api::parse_service(v.to));
}

int export_volumes(cli::Remote& remote, const Values& v) {
  api::SpTargetExport request{access_of(v), cli::if_given(v.group)};
  if (v.read_only || v.read_write) request.read_only = v.read_only;
  if (!v.physical_block.empty())
    request.physical_block_bytes = v.physical_block == "512" ? 512 : 4096;
  auto answer = remote.call(request);
  if (!answer.ok()) return remote.failed(answer.error());
  const int of_wait = set_room_wait(remote, v, *answer);
  if (remote.dry_run && of_wait != cli::exit_done) return of_wait;
  if (remote.dry_run)
    return remote.told(answer, fmt::format("{} exported", fmt::join(v.volumes, ", ")));
  const bool printed = print_for_programs(remote, *answer);
  for (const api::Value& row : (*answer)["exports"].elements()) {
    if (!printed) std::fputs(export_text(row).c_str(), stdout);
    if (!has_hosts(row))
      warn(fmt::format("no host may use {} yet: export it again with --host or --all-hosts",
                       row["volume"].text_or_empty()));
  }
  const int of_export = judge(remote, *answer);
  return of_wait != cli::exit_done ? of_wait : of_export;
}

int unexport(cli::Remote& remote, const Values& v) {
  const auto answer = remote.call(api::SpTargetUnexport{access_of(v)});
  if (!answer.ok() || remote.dry_run)
    return remote.told(answer, fmt::format("{} unexported", fmt::join(v.volumes, ", ")));
  if (print_for_programs(remote, *answer)) return cli::exit_done;
  const auto& left = (*answer)["exports"].elements();
  if (left.empty())
    for (const std::string& volume : v.volumes) std::puts((volume + " is unexported").c_str());
  for (const api::Value& row : left) {
    const std::string to = row["allHosts"].boolean_or_false() ? "all hosts"
                           : has_hosts(row)                   ? joined(row["hosts"])
                                            : "no host; unexport without options ends that";
    std::puts(fmt::format("{} stays exported, to {}", row["volume"].text_or_empty(), to).c_str());
  }
  return cli::exit_done;
}

int move_export(cli::Remote& remote, const Values& v) {
  api::SpTargetMove request{v.volume};
  if (const auto to = api::parse_service(v.to); to.ok()) request.to = {to->node, to->instance};
  const auto answer = remote.call(request);
  if (!answer.ok() || remote.dry_run) return remote.told(answer, v.volume + " moved");
  if (!print_for_programs(remote, *answer)) {
    const auto& rows = (*answer)["exports"].elements();  // of a share none
    const std::string at = rows.empty() ? "moved" : "at " + rows[0]["owner"].text_or_empty();
    std::puts(fmt::format("{} is {}", v.volume, at).c_str());
  }
  return judge(remote, *answer);
}

int balance(cli::Remote& remote, const Values& v) {
  if (v.dry_run) return remote.list("SpTargetBalance", move_columns);
  const auto answer = remote.send(cli::plain_post("SpTargetBalance"));
  if (!answer.ok()) return remote.failed(answer.error());
  remote.print(cli::Remote::with_outcome((*answer)["moves"], *answer), move_columns);
  return judge(remote, *answer);
}

}  // namespace sp::targetctl
