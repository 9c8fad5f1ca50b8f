#include "tools/stats/top_past.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "tools/usage/store.h"

namespace sp::stats {

std::string past_query(const std::string& cluster, const TopChoice& choice, int64_t age_s) {
  return fmt::format(R"(last_over_time({{{},__name__=~"{}"}}[{}s]) keep_metric_names)",
                     usage::equals("cluster", cluster), fmt::join(series_of(choice), "|"), age_s);
}

Result<SamplesByNode> parse_past(std::string_view answer) {
  const auto value = api::parse_json(answer, answer.size() + 1);
  if (!value.ok() || (*value)["data"]["result"].array() == nullptr)
    return Error(Code::failed, fmt::format("the answer has no samples: {}", answer.substr(0, 200)));
  SamplesByNode nodes;
  for (const api::Value& series : (*value)["data"]["result"].elements()) {
    Sample sample{.name = series["metric"]["__name__"].text_or_empty(), .value = NAN};
    for (const auto& [name, text] : series["metric"].members())
      sample.labels[name] = text.text_or_empty();
    if (series["value"].elements().size() != 2) continue;
    const std::string number = series["value"].elements()[1].text_or_empty();
    std::from_chars(number.data(), number.data() + number.size(), sample.value);
    const std::string node = sample.label("node");
    if (std::isfinite(sample.value)) nodes[node].push_back(std::move(sample));
  }
  return nodes;
}

std::vector<Interval> past_intervals(const SamplesByNode& before, const SamplesByNode& after,
                                     double seconds, std::vector<std::string>& remarks) {
  const auto leave_out = [&remarks](const std::string& node) {
    remarks.push_back("node " + node + " is left out: a part of this time has no samples of it");
  };
  for (const auto& [node, samples] : before)
    if (!after.contains(node)) leave_out(node);
  std::vector<Interval> intervals;
  for (const auto& [node, samples] : after) {
    if (!before.contains(node)) {
      leave_out(node);
      continue;
    }
    for (std::string& text : silent_services(samples)) remarks.push_back(std::move(text));
    intervals.push_back({before.at(node), samples, seconds});
  }
  return intervals;
}

}  // namespace sp::stats
