#include <fmt/format.h>
#include <unistd.h>

#include <thread>

#include "tools/stats/sources_linux.h"
#include "tools/stats/top_past.h"
#include "tools/stats/verbs.h"
#include "tools/usage/http_client.h"

namespace sp::stats {

namespace {

constexpr std::chrono::seconds node_patience{3};

struct Round {
  std::chrono::steady_clock::time_point begun;
  std::vector<Result<std::vector<Sample>>> nodes;
};

Round ask_nodes(const cli::Config& config, NodeId own, const std::vector<Source>& hosts) {
  std::vector<Source> sources = node_sources(config, own);
  std::ranges::copy_if(hosts, std::back_inserter(sources), &Source::is_up);
  Round round{std::chrono::steady_clock::now(), {}};
  const auto take = [&](const Source& source, const api::HttpAnswer& answer) {
    auto samples = samples_of(config, source, answer);
    if (!samples.ok()) samples = Error(samples.error()).with(source.text() + " is left out");
    round.nodes.push_back(std::move(samples));
    return true;
  };
  ask_sources(sources, local_metrics_question(node_patience), take);
  return round;
}

void print_top(const std::vector<Interval>& intervals, const std::vector<std::string>& remarks,
               const TopOptions& options, bool redraws) {
  const std::string table = top_table(intervals, options.choice).format(options.output);
  // To the top left, and clear: ECMA-48.
  const std::string text = (redraws ? "\x1b[H\x1b[2J" : "") + table;
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
  for (const std::string& remark : remarks) fmt::print(stderr, "sp-top: {}\n", remark);
}

struct PastSource {
  io::Address address;
  int64_t step_s = 0;  // between two samples
};

// Empty: the database has nothing of that time.
Result<std::vector<Interval>> ask_past(const cli::Config& config, const TopOptions& options,
                                       const PastSource& source, int64_t end_s,
                                       std::vector<std::string>& remarks) {
  constexpr std::chrono::seconds patience{60};
  SP_TRY(const std::string authorization, cli::series_authorization(config));
  const std::string query = past_query(config.cluster_name, options.choice, source.step_s + 4);
  const auto samples_at = [&](int64_t time_s) -> Result<SamplesByNode> {
    // Without nocache the database moves the time.
    const usage::Form form{{"query", query}, {"time", std::to_string(time_s)}, {"nocache", "1"}};
    SP_TRY(const std::string answer,
           usage::post_form(source.address, "/api/v1/query", form, patience, authorization));
    return parse_past(answer);
  };
  const int64_t wanted_s = std::chrono::ceil<std::chrono::seconds>(options.interval).count();
  const int64_t length_s = (wanted_s + source.step_s - 1) / source.step_s * source.step_s;
  SP_TRY(const SamplesByNode before, samples_at(end_s - length_s));
  SP_TRY(const SamplesByNode after, samples_at(end_s));
  return past_intervals(before, after, static_cast<double>(length_s), remarks);
}

Status show_past(const cli::Config& config, const TopOptions& options) {
  std::optional<Error> failure;
  for (const PastSource& source :
       {PastSource{config.second_series, 1}, PastSource{config.minute_series, 60}}) {
    std::vector<std::string> remarks;
    const auto intervals = ask_past(config, options, source, *options.at_ms / 1000, remarks);
    if (!intervals.ok() && !failure)
      failure = Error(intervals.error())
                    .with(fmt::format("--at needs the series of sp-monitoring(7), here at {}",
                                      source.address.text()));
    if (!intervals.ok() || intervals->empty()) continue;
    print_top(*intervals, remarks, options, false);
    if (std::ferror(stdout) != 0) return Error(Code::io, "cannot write to standard output");
    return {};
  }
  if (failure) return *failure;
  return Error(Code::not_found,
               "the series have no samples of that time: choose another, or a shorter --interval");
}

// False: no node has answered.
bool show_between(Round& before, const Round& after, const TopOptions& options, bool redraws) {
  const double seconds = std::chrono::duration<double>(after.begun - before.begun).count();
  std::vector<Interval> intervals;
  std::vector<std::string> remarks;
  for (size_t i = 0; i < after.nodes.size(); ++i) {
    if (!after.nodes[i].ok() || !before.nodes[i].ok()) {
      remarks.push_back((after.nodes[i].ok() ? before.nodes[i] : after.nodes[i]).error().message());
      continue;
    }
    for (std::string& text : silent_services(*after.nodes[i])) remarks.push_back(std::move(text));
    intervals.push_back({std::move(*before.nodes[i]), *after.nodes[i], seconds});
  }
  print_top(intervals, remarks, options, redraws);
  return !intervals.empty();
}

}  // namespace

Status show_top(const cli::Config& config, TopOptions options) {
  if (options.at_ms) return show_past(config, options);
  const bool redraws =
      !options.batch && options.output.format == cli::Format::table && isatty(STDOUT_FILENO) != 0;
  if (!redraws && !options.batch && !options.count) options.count = 1;
  // If the list is missing because a node is silent, each table names that node.
  std::vector<Source> hosts;
  if (auto found = host_sources(config, options.node); found.ok()) hosts = std::move(*found);
  Round before = ask_nodes(config, options.node, hosts);
  bool has_answers = false;
  for (uint64_t shown = 0; shown < options.count.value_or(UINT64_MAX); ++shown) {
    std::this_thread::sleep_until(before.begun + options.interval);
    Round after = ask_nodes(config, options.node, hosts);
    has_answers = show_between(before, after, options, redraws);
    if (std::ferror(stdout) != 0) return Error(Code::io, "cannot write to standard output");
    before = std::move(after);
  }
  if (has_answers) return {};
  return Error(Code::unreachable, "no node answers: run 'systemctl enable --now sp-stat' on each");
}

}  // namespace sp::stats
