// sp-usage: space and operations of a period, from the series of minutes.
//   sp-usage [volumes | tenants | tag KEY | templates] [--by-tenant] [--csv | --json]
//            [--day DAY | --month MONTH | --from TIME [--to TIME]] [--with FILE]...
// Exit codes: sp(7).
#include <cstdio>
#include <ctime>
#include <set>

#include "tools/cli/api_access.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/cli/options.h"
#include "tools/cli/tenant_tag.h"
#include "tools/usage/print.h"

using namespace sp;

namespace {

struct Values {
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  usage::PeriodWords when;
  std::string tag;
  std::vector<std::string> others;
  bool csv = false, by_tenant = false;
  std::chrono::milliseconds timeout{60'000};
  usage::Period period;
};

Status choose_period(Values& v) {
  SP_TRY(v.period, usage::parse_period(v.when, std::time(nullptr)));
  return {};
}

Result<std::vector<usage::Source>> sources_of(const Values& v, std::set<ClusterId>& ids) {
  std::vector<cli::ClusterOptions> clusters{v.cluster};
  for (const std::string& path : v.others) {
    if (path.empty()) return Error(Code::invalid, "--with needs the path of an sp.toml");
    clusters.push_back({.config = path});
  }
  std::vector<usage::Source> sources;
  std::set<std::pair<std::string, std::string>> seen;
  for (const cli::ClusterOptions& cluster : clusters) {
    SP_TRY(const auto config, cluster.load());
    if (!seen.emplace(config.minute_series.text(), config.cluster_name).second ||
        !ids.insert(config.cluster_id).second)
      return Error(Code::invalid, cluster.config +
                                      " would count a cluster twice: give each cluster once, with "
                                      "the address of its database in minute_series");
    SP_TRY(const auto authorization, cli::series_authorization(config));
    sources.push_back({config.cluster_name,
                       {config.minute_series, config.cluster_name, v.timeout, authorization}});
  }
  return sources;
}

Status print_report(const Values& v, usage::By by) {
  if (by == usage::By::tag && v.tag.empty()) return Error(Code::invalid, "KEY is empty");
  if (v.tag == cli::tenant_tag) by = usage::By::tenant;
  if (v.csv && v.output.format != cli::Format::table)
    return Error(Code::invalid, "--csv contradicts --json and --format");
  std::set<ClusterId> ids;
  SP_TRY(const auto sources, sources_of(v, ids));
  SP_TRY(const auto report, usage::make_report(sources, v.period, {by, v.tag, v.by_tenant}));
  const auto text =
      v.csv ? usage::as_csv(report, v.output.no_header) : usage::as_text(report, v.output);
  if (std::fwrite(text.data(), 1, text.size(), stdout) != text.size() || std::fflush(stdout) != 0)
    return Error(Code::io, "the report is incomplete: writing it failed");
  std::fputs(usage::gap_warnings(report).c_str(), stderr);
  cli::OutputOptions output = v.output;
  if (v.csv) output.format = cli::Format::tsv;  // both are for programs
  cli::note_left_out(v.cluster, output, "use --with FILE", {ids.begin(), ids.end()});
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-usage", "Report the space and I/O operations used in a period (UTC).");
  v.cluster.add(options);
  v.output.add(options);
  options.flag("--csv", v.csv, "Print CSV for spreadsheets.");
  options.text("--day", "DAY", v.when.day,
               "The day to report: a date such as 2026-12-24, 'today' or 'yesterday'.");
  options.text("--month", "MONTH", v.when.month,
               "The month to report: a month such as 2026-12, 'this' (default) or 'last'.");
  options.text("--from", "TIME", v.when.from,
               "The start of any other period: such as 2026-12-15, 2026-12-15T14:30 or 7d (ago).");
  options.text("--to", "TIME", v.when.to, "The end of that period, not included (default: now).");
  options.flag("--by-tenant", v.by_tenant, "Split each row into one row for each tenant.");
  options.list("--with", "FILE", v.others,
               "Add the usage of the cluster with this sp.toml. May be repeated.");
  options.duration("--timeout", v.timeout,
                   "How long to wait for each answer of the time series database (default 60s).");
  options.check([&] { return choose_period(v); });
  const auto report = [&v](usage::By by) {
    return [&v, by]() -> int {
      const Status done = print_report(v, by);
      return done.ok() ? cli::exit_done : cli::fail("sp-usage", done.error());
    };
  };
  options.verb("volumes", "Print one row for each volume, including its snapshots (default).")
      .run(report(usage::By::volume));
  options.verb("tag", "Print one row for each value of a tag, such as project.")
      .argument("KEY", v.tag, "Name of the tag.")
      .run(report(usage::By::tag));
  options.verb("tenants", "Print one row for each tenant.").run(report(usage::By::tenant));
  options.verb("templates", "Print one row for each template.")
      .run(report(usage::By::template_name));
  options.verb_optional().run(report(usage::By::volume));
  return options.execute(argc, argv);
}
