#include "tools/check/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdio>

#include "tools/check/delivery.h"
#include "tools/check/judge.h"
#include "tools/check/outside.h"
#include "tools/cli/api_access.h"
#include "tools/cli/exit_code.h"
#include "tools/usage/http_client.h"

namespace sp::check {

namespace {

std::optional<uint64_t> number_in(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

bool has_quorum(const api::Value& status) { return status["cluster"]["quorum"].boolean_or_false(); }

bool is_silence(const Error& error) {
  return error.code() == Code::unreachable || error.code() == Code::timed_out ||
         error.code() == Code::transient;
}

// What is wrong with the whole is told once, by `cluster`: the state of its parts is unknown.
Result<Verdict> ask_cluster(cli::Remote& remote, const Values& v) {
  Hardware hardware;
  const bool is_of_care = v.verb == "care" || v.verb == "sites";
  SP_TRY(hardware.status, remote.get(is_of_care ? "SpStatus" : "SpFigures"));  // with all findings
  if (!has_quorum(hardware.status))
    return v.verb == "cluster"
               ? judge_cluster(hardware)
               : verdict_of(Level::unknown, "NO-QUORUM", "the cluster has no quorum");
  if (is_of_care) {
    SP_TRY(const CareFacts facts, look_at_care(remote));
    return v.verb == "care" ? judge_care(facts) : judge_sites(facts);
  }
  if (v.verb == "cluster" && hardware.status["cluster"]["activeMgmt"].integer_or_zero() == 0)
    return judge_cluster(hardware);
  SP_TRY(hardware.nodes, remote.get("SpNodesList"));
  if (v.verb == "cluster") return judge_cluster(hardware);
  SP_TRY(hardware.services, remote.get("ServicesList"));
  SP_TRY(hardware.disks, remote.get("DisksList"));
  const uint64_t number = number_in(v.number).value_or(0);
  return v.verb == "node" ? judge_node(hardware, number) : judge_disk(hardware, number);
}

Result<std::string> ask_part(const cli::Remote& remote, const std::string& address,
                             const std::string& path) {
  std::string authorization;
  if (const auto config = remote.config(); config.ok()) {
    SP_TRY(authorization, cli::series_authorization(*config));
  }
  SP_TRY(const io::Address server, io::Address::parse(address));
  return usage::http_get(server, path, remote.timeout, authorization);
}

// One that runs, and cannot read the series, raises no alarm either.
Status ask_vmalert(const std::string& address, const cli::Remote& remote) {
  SP_TRY(const std::string text, ask_part(remote, address, "/api/v1/rules"));
  SP_TRY(const api::Value answer, api::parse_json(text, text.size()));
  const auto& groups = answer["data"]["groups"].elements();
  if (groups.empty()) return Error(Code::failed, address + " has no rules");
  for (const api::Value& group : groups)
    for (const api::Value& rule : group["rules"].elements())
      if (const std::string error = rule["lastError"].text_or_empty(); !error.empty())
        return Error(Code::failed, fmt::format("rule {}: {}", rule["name"].text_or_empty(), error));
  return {};
}

Status ask_alertmanager(const Values& v, const cli::Remote& remote, Verdict& verdict) {
  SP_CHECK(ask_part(remote, v.alertmanager, "/-/healthy"));
  SP_TRY(const std::string metrics, ask_part(remote, v.alertmanager, "/metrics"));
  // Without a baseline it is judged by the counters alone. mail_change() tells of a bad folder.
  const std::string path = v.state + ".delivery";
  const auto baseline = v.state.empty() ? Result(std::string()) : read_state(path);
  const std::string next = judge_delivery(metrics, baseline.ok() ? *baseline : "", verdict);
  if (!v.state.empty()) (void)write_state(path, next);
  return {};
}

Verdict ask_monitor(cli::Remote& remote, const Values& v) {
  Verdict verdict;
  verdict.well = "the cluster answers";
  if (const auto status = remote.get("SpStatus"); !status.ok())
    verdict.add(Level::critical, "ManagementInactive",
                "the cluster cannot be asked: " + status.error().message());
  else if (!has_quorum(*status))
    verdict.add(Level::call, "NO-QUORUM", "the cluster has no quorum: see 'sp-status'");
  if (!v.vmalert.empty()) {
    verdict.well += ", vmalert works";
    if (const Status status = ask_vmalert(v.vmalert, remote); !status.ok())
      verdict.add(Level::critical, "vmalert",
                  "no alarm is raised: vmalert: " + status.error().message());
  }
  if (!v.alertmanager.empty()) {
    verdict.well += ", Alertmanager answers";
    if (const Status answer = ask_alertmanager(v, remote, verdict); !answer.ok())
      verdict.add(Level::critical, "Alertmanager",
                  "no alarm is delivered: Alertmanager: " + answer.error().message());
  }
  return verdict;
}

Verdict ask(cli::Remote& remote, const Values& v) {
  if (v.verb == "monitor") return ask_monitor(remote, v);
  auto verdict = ask_cluster(remote, v);
  if (verdict.ok()) return std::move(verdict).value();
  const bool silent = is_silence(verdict.error());
  return verdict_of(silent && v.verb == "cluster" ? Level::critical : Level::unknown,
                    silent ? "ManagementInactive" : "setup",
                    "the cluster cannot be asked: " + verdict.error().message());
}

// The state has three lines: this mark, the kind of verdict that was mailed last, and how many runs
// in a row have found another one.
constexpr std::string_view state_mark = "sp-check state\n";

Status mail_change(cli::Remote& remote, const Values& v, const Verdict& verdict) {
  SP_TRY(std::string state, read_state(v.state));
  if (state.empty()) state = std::string(state_mark) + "OK\n0\n";
  const size_t end = state.find('\n', state_mark.size());
  if (!state.starts_with(state_mark) || end == std::string::npos)
    return Error(Code::invalid, v.state + " is not a state of sp-check: name another file");
  const std::string told = state.substr(state_mark.size(), end - state_mark.size());
  const uint64_t before = number_in(state.substr(end + 1, state.size() - end - 2)).value_or(0);
  const auto keep = [&](const std::string& kind, uint64_t runs) {
    return write_state(v.state, fmt::format("{}{}\n{}\n", state_mark, kind, runs));
  };
  if (verdict.kind() == told) return keep(told, 0);
  // First: where nothing can be kept, each run would send the mail again.
  SP_CHECK(keep(told, before + 1));
  if (before + 1 < v.attempts.value_or(1)) return {};
  const auto config = remote.config();
  const std::string where =
      fmt::format("{}sp-check {}{} on {}", config.ok() ? config->cluster_name + ", " : "", v.verb,
                  v.number.empty() ? "" : " " + v.number, host_name());
  SP_CHECK(send_mail(v.sendmail, v.mail, mail_of(verdict, v.mail, where)));
  return keep(verdict.kind(), 0);
}

}  // namespace

Status check_number(const Values& v) {
  if (number_in(v.number)) return {};
  return Error(Code::invalid, fmt::format("'{}' is not a number", v.number));
}

Status check_addresses(const Values& v) {
  for (const std::string& address : {v.vmalert, v.alertmanager})
    if (!address.empty()) SP_CHECK(io::Address::parse(address));
  return {};
}

Status check_mail(const Values& v) {
  if (v.mail.empty() != v.state.empty() || (v.attempts && v.mail.empty()))
    return Error(Code::invalid, "--mail and --state go together, and --attempts needs them");
  const auto is_plain = [](char c) { return c > ' ' && c < 0x7f && c != '|' && c != '/'; };
  if (!v.mail.starts_with('-') && std::ranges::all_of(v.mail, is_plain)) return {};
  return Error(Code::invalid, "--mail: give one address, like ops@example.com");
}

int run(cli::Remote& remote, const Values& v) {
  Verdict verdict;
  without_notices([&] { verdict = ask(remote, v); });
  if (!v.quiet || verdict.level() != Level::ok) {
    const std::string text = text_of(verdict, remote.output);
    std::fwrite(text.data(), 1, text.size(), stdout);
  }
  if (std::fflush(stdout) != 0 && verdict.level() == Level::ok) return exit_unknown;
  if (v.mail.empty()) return verdict.exit_code();
  const Status mailed = mail_change(remote, v, verdict);
  if (mailed.ok()) return verdict.exit_code();
  cli::fail("sp-check", mailed.error());
  return exit_unknown;
}

}  // namespace sp::check
