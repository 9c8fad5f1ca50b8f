#include "tools/check/delivery.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace sp::check {

namespace {

constexpr std::string_view started_metric = "process_start_time_seconds";
constexpr std::string_view tries_metric = "notification_requests_total";
constexpr std::string_view failed_tries_metric = "notification_requests_failed_total";

struct DeliveryWay {
  std::string_view integration, words;
  bool tries_each_message;  // the watchdog's receiver skips those of resolved alarms
};
constexpr DeliveryWay delivery_ways[] = {{"email", "by mail", true},
                                         {"slack", "to Slack", true},
                                         {"webhook", "to the watchdog or a webhook", false}};

// Of the samples whose lines begin so. Newer Alertmanagers split some counters by further labels.
double sum_of_samples(std::string_view text, std::string_view start) {
  double sum = 0;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (!line.starts_with(start)) continue;
    double value = 0;
    std::from_chars(line.data() + line.rfind(' ') + 1, line.data() + line.size(), value);
    sum += value;
  }
  return sum;
}

std::string sample_start(std::string_view metric, const DeliveryWay& way) {
  return fmt::format("alertmanager_{}{{integration=\"{}\"", metric, way.integration);
}

}  // namespace

std::string judge_delivery(std::string_view metrics, std::string_view baseline, Verdict& verdict) {
  const double started = sum_of_samples(metrics, started_metric);
  if (sum_of_samples(baseline, started_metric) != started) baseline = {};  // it counts from 0 again
  std::string next = fmt::format("{} {}\n", started_metric, started);
  for (const DeliveryWay& way : delivery_ways) {
    const auto count = [&way](std::string_view text, std::string_view metric) {
      return sum_of_samples(text, sample_start(metric, way));
    };
    const auto delivered = [&](std::string_view text) {
      return count(text, tries_metric) - count(text, failed_tries_metric);
    };
    const double failures =
        count(metrics, failed_tries_metric) - count(baseline, failed_tries_metric);
    const bool has_delivered = delivered(metrics) > delivered(baseline);
    const bool is_retrying = way.tries_each_message &&
                             count(metrics, "notifications_total") >
                                 count(metrics, "notifications_failed_total") + delivered(metrics);
    if (failures > 0 && (!has_delivered || is_retrying))
      verdict.add(has_delivered ? Level::warning : Level::critical, "Delivery",
                  fmt::format("alarms are not delivered {}: {:.0f} attempts have failed; see "
                              "'journalctl -u sp-alertmanager', then run 'sp-watch trial'",
                              way.words, failures));
    for (const std::string_view metric : {tries_metric, failed_tries_metric})
      next += fmt::format("{}}} {}\n", sample_start(metric, way),
                          count(has_delivered ? metrics : baseline, metric));
  }
  return next;
}

}  // namespace sp::check
