#include "tools/admin/token_verbs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "api/calls/tenants.h"
#include "platform/base/units.h"
#include "platform/os/os_linux.h"
#include "tools/admin/listed_values.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/whole_file.h"

namespace sp::cli {

namespace {

constexpr char token_columns[] =
    "name NAME, role ROLE, tenant TENANT, node HOST, state STATE, expires EXPIRES time, "
    "lastUsed LAST_USED time, lastFrom FROM, plainHttp PLAIN_HTTP boolean";
constexpr char token_details[] =
    ", networks NETWORKS numbers, rules RULES, volumes VOLUMES numbers, created CREATED time, "
    "oldValidUntil OLD_UNTIL time, oldLastUsed OLD_USED time";
constexpr char token_last_column[] = ", computer COMPUTER";

api::TokenSettings token_settings(const TokenValues& values) {
  api::TokenSettings settings{.networks = parse_comma_list(values.networks),
                              .volumes = parse_comma_list(values.volumes),
                              .rules = if_given(values.rules)};
  if (!values.expires.empty()) settings.expires_in_s = *parse_expiry(values.expires);
  if (!values.plain_http.empty()) settings.plain_http = values.plain_http == "yes";
  return settings;
}

// It gets the owner and the mode of the file that it replaces, so the same programs can read it.
Result<os::Fd> open_token_file(const std::string& path, const std::string& replaced) {
  os::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return os::system_error("create " + replaced, errno);
  struct stat old {};
  if (stat(replaced.c_str(), &old) != 0) return file;
  if (fchown(file.number(), old.st_uid, old.st_gid) != 0 ||
      fchmod(file.number(), old.st_mode & 0660) != 0)
    return os::system_error("keep the owner and mode of " + replaced, errno);
  return file;
}

// The file is opened first, because the cluster tells a secret only once.
Result<api::Value> save_secret(Remote& remote, const AnyCall& call, const std::string& path,
                               const std::string& replaced) {
  SP_TRY(const os::Fd file, open_token_file(path, replaced));
  SP_TRY(const api::Value answer, remote.send(call));
  if (answer["token"].is_null()) return answer;
  const std::string line = answer["token"].text_or_empty() + "\n";
  if (::write(file.number(), line.data(), line.size()) != std::ssize(line) ||
      fsync(file.number()) != 0)
    return os::system_error("the new secret is lost, so replace the token: write " + replaced,
                            errno);
  return answer;
}

// With --exist-ok, the file may be that of an earlier run. Then the token must exist too.
int keep_token_file(Remote& remote, const AnyCall& call, const Error& file_exists) {
  const bool is_dry_run = std::exchange(remote.dry_run, true);
  auto answer = remote.send(call);
  remote.dry_run = is_dry_run;
  if (answer.ok() && has_changed(*answer)) return remote.failed(file_exists);
  if (answer.ok() && !is_dry_run)
    std::erase_if(*answer->object(), [](const auto& member) { return member.first == "dryRun"; });
  return remote.told(answer, "");
}

int ask_for_secret(Remote& remote, const TokenValues& values, const AnyCall& call) {
  if (values.output.empty() || values.output == "-") {
    const auto answer = remote.send(call);
    if (!answer.ok() || remote.dry_run)
      return remote.told(answer, fmt::format("token {} gets a secret", values.name));
    return remote.told(answer, (*answer)["token"].text_or_empty());
  }
  const auto file = replicate::WholeFile::of(values.output, values.overwrite);
  if (!file.ok() && remote.exist_ok && file.error().code() == Code::exists)
    return keep_token_file(remote, call, file.error());
  if (!file.ok()) return remote.failed(file.error());
  const auto answer = save_secret(remote, call, file->path(), values.output);
  const Status named = file->end(answer.ok() && !(*answer)["token"].is_null());
  if (!answer.ok()) return remote.failed(answer.error());
  if (!named.ok()) return remote.failed(named.error());
  if (!has_changed(*answer) && access(values.output.c_str(), F_OK) != 0)
    return remote.failed(Error(
        Code::exists, fmt::format("token '{0}' exists already, but {1} does not: 'sp-token rotate "
                                  "{0} --output {1}' writes a new secret",
                                  values.name, values.output)));
  api::Json told;
  told.begin_object().put_boolean("ok", true).put("name", values.name).put("file", values.output);
  return remote.told(Remote::with_outcome(*api::parse_json(told.end_object().take()), *answer),
                     fmt::format("token {} written to {}", values.name, values.output));
}

// The newest one of this name.
Result<api::Value> find_token(Remote& remote, const std::string& name) {
  SP_TRY(const api::Value all, remote.get("SpTokensList"));
  const auto found =
      std::find_if(all.elements().rbegin(), all.elements().rend(),
                   [&](const auto& row) { return row["name"].text_or_empty() == name; });
  if (found != all.elements().rend()) return *found;
  return Error(Code::not_found, "no token has this name; 'sp-token list' shows the names");
}

bool is_host_number(const std::string& host) {
  return !host.empty() && host.find_first_not_of("-0123456789") == std::string::npos;
}

Result<uint64_t> token_host_number(Remote& remote, const std::string& host) {
  if (is_host_number(host)) return parse_number(host, map::host_number_last);
  SP_TRY(const api::Value nodes, remote.get("SpNodesList"));
  for (const auto& [id, row] : nodes.members())
    if (row["name"].text_or_empty() == host && row["status"].text_or_empty() != "removed")
      return static_cast<uint64_t>(row["id"].integer_or_zero());
  SP_TRY(const api::Value hosts, remote.get("SpHostsList"));
  for (const api::Value& row : hosts.elements())
    if (row["name"].text_or_empty() == host)
      return static_cast<uint64_t>(row["id"].integer_or_zero());
  return Error(
      Code::not_found,
      fmt::format("no node or host has the name '{}'; see 'sp-node list' and 'sp-host list'",
                  host));
}

}  // namespace

Status check_token_host(const char* option, const std::string& host) {
  const auto number = parse_number(host, map::host_number_last);
  if (!is_host_number(host) || (number.ok() && *number != 0)) return {};
  return Error(Code::invalid, fmt::format("{}: give a name, or a number from 1 to {}", option,
                                          map::host_number_last));
}

Result<uint64_t> parse_expiry(const std::string& text) {
  if (text == "never") return uint64_t{0};
  const auto duration = parse_duration(text);
  if (!duration.ok() || *duration < std::chrono::seconds(1))
    return Error(Code::invalid, "--expires: give a duration of at least 1s, like 90d, or 'never'");
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(*duration).count());
}

int list_tokens(Remote& remote, const TokenValues& values) {
  const std::string columns = fmt::format(
      "{}{}{}", token_columns, values.name.empty() ? "" : token_details, token_last_column);
  if (values.name.empty())
    return remote.list("SpTokensList", columns.c_str(), [&](const api::Value& row) {
      return values.all || row["state"].text_or_empty() != "revoked";
    });
  const auto row = find_token(remote, values.name);
  if (!row.ok()) return remote.failed(row.error());
  return remote.print(*row, columns.c_str(), true);
}

int show_own_token(Remote& remote) {
  return remote.show(
      "SpWhoAmI",
      "name NAME, role ROLE, tenant TENANT, node HOST, expires EXPIRES time, rules RULES");
}

int create_token(Remote& remote, const TokenValues& values) {
  api::SpTokenCreate request{.name = values.name,
                             .role = values.role,
                             .tenant = if_given(values.tenant),
                             .settings = token_settings(values)};
  for (const auto& [given, member] :
       {std::pair(values.host, &request.node), std::pair(values.computer, &request.computer)}) {
    if (given.empty()) continue;
    const auto number = token_host_number(remote, given);
    if (!number.ok()) return remote.failed(number.error());
    *member = static_cast<NodeId>(*number);
  }
  return ask_for_secret(remote, values, request);
}

int update_token(Remote& remote, const TokenValues& values) {
  return remote.change(
      api::SpTokenUpdate{
          .name = values.name, .settings = token_settings(values), .force = values.force},
      fmt::format("token {} updated", values.name));
}

int rotate_token(Remote& remote, const TokenValues& values) {
  const auto grace = std::chrono::ceil<std::chrono::seconds>(values.grace);
  return ask_for_secret(remote, values, api::SpTokenRotate{values.name, grace.count()});
}

int revoke_token(Remote& remote, const TokenValues& values) {
  const std::string done =
      fmt::format("{}token {} revoked", values.old ? "old secret of " : "", values.name);
  return remote.change(
      api::SpTokenRevoke{.name = values.name, .old = values.old, .force = values.force}, done);
}

int resume_tokens(Remote& remote, const TokenValues& values) {
  std::vector<std::string> names = values.names;
  if (values.all) {
    const auto all = remote.get("SpTokensList");
    if (!all.ok()) return remote.failed(all.error());
    for (const api::Value& row : all->elements())
      if (row["state"].text_or_empty() == "suspended") names.push_back(row["name"].text_or_empty());
  }
  for (const std::string& name : names) {
    const int code = remote.change(api::SpTokenUpdate{.name = name, .resume = true},
                                   fmt::format("token {} resumed", name));
    if (code != exit_done) return code;
  }
  return exit_done;
}

}  // namespace sp::cli
