#include "tools/usage/digest.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/usage/report.h"

namespace sp::usage {

namespace {

// The database unpacks about six days of a series at once, so a week costs little more than a day.
// Ids times days bound the memory of a question, here and there.
constexpr size_t days_a_question = 7, ids_a_question = 100'000;

constexpr const char *info_metric = "sp_volume_info", *tag_metric = "sp_volume_tag";
constexpr const char* since_metric = "sp_volume_counting_since_seconds";

std::string target_of(const api::Value& labels) {
  return labels["node"].text_or_empty() + " " + labels["instance"].text_or_empty();
}

std::vector<std::string> gauge_metrics() {
  return {info_metric, "sp_volume_provisioned_bytes", "sp_volume_stored_bytes", tag_metric};
}

std::vector<std::string> counter_metrics() {
  std::vector<std::string> metrics{since_metric};
  for (const char* name : counter_names) metrics.push_back(fmt::format("sp_volume_{}_total", name));
  return metrics;
}

bool same_ends(const Summary& a, const Summary& b) {
  return a.first_ms == b.first_ms && a.last_ms == b.last_ms;
}

// The minutes in which a volume is told of, if it has the same labels in all of them.
// Not of a snapshot, whose tag may be that of its volume.
std::optional<Period> settled_minutes(const std::vector<Summary>& gauges) {
  const Summary* info = nullptr;
  std::map<std::string, const Summary*> tags;
  for (const Summary& one : gauges) {
    const std::string metric = one.label("__name__");
    if (metric != info_metric && metric != tag_metric) continue;
    const Summary*& only = metric == info_metric ? info : tags[one.label("tag")];
    if (only != nullptr || !one.usable) return {};
    only = &one;
  }
  if (info == nullptr || info->label("kind") == "snapshot") return {};
  for (const auto& [name, tag] : tags)
    if (!same_ends(*tag, *info) || tag->count != info->count) return {};
  return Period{info->first_ms / ms_a_minute, info->last_ms / ms_a_minute + 1};
}

// Each service has all columns at its first and its last scrape, and they only grow in between.
bool ends_suffice(const std::vector<Summary>& counters, Period settled) {
  std::map<std::string, std::map<std::string, const Summary*>> services;
  for (const Summary& one : counters) {
    auto& columns = services[one.label("node") + " " + one.label("service")];
    const std::string metric = one.label("__name__");
    if (!columns.emplace(metric, &one).second) return false;
    if (!one.usable || one.falls || one.first_ms / ms_a_minute < settled.begin) return false;
    // It may have moved to another member, and have other labels there.
    if (one.last_ms / ms_a_minute >= settled.end) return false;
    if (metric == since_metric && one.least != one.most) return false;
  }
  return std::all_of(services.begin(), services.end(), [](const auto& service) {
    const auto& columns = service.second;
    return columns.size() == counter_names.size() + 1 &&
           std::all_of(columns.begin(), columns.end(), [&](const auto& column) {
             return same_ends(*column.second, *columns.begin()->second);
           });
  });
}

}  // namespace

Status Digest::turn_to(Period day, Period window, size_t ids) {
  window_ = window;
  while (!days_.empty() && days_.front().begin != day.begin) days_.pop_front();
  if (days_.empty() && confined_to_ && ids <= ids_a_question) {
    const auto whole_days = static_cast<size_t>((end_ - day.begin) / minutes_a_day);
    const size_t days = std::min(whole_days, ids_a_question / std::max<size_t>(ids, 1));
    const Status summed = sum_up(day, std::clamp<size_t>(days, 1, days_a_question));
    if (!summed.ok() && summed.error().code() != Code::refused) return summed;
  }
  return days_.empty() ? Status() : read_scrapes();
}

Status Digest::sum_up(Period day, size_t count) {
  std::deque<Day> days(count);
  for (size_t i = 0; i < count; ++i)
    days[i].begin = day.begin + static_cast<int64_t>(i) * minutes_a_day;
  for (const bool counters : {false, true}) {
    for (const auto& selector : selectors_of(counters ? counter_metrics() : gauge_metrics())) {
      const std::string wanted = selector + (confined_to_->empty() ? "" : ",") + *confined_to_;
      SP_TRY(auto all, store_.sum_up(wanted, counters ? day : window_, count, counters));
      for (size_t i = 0; i < count; ++i) {
        for (Summary& one : all[i]) {
          Summaries& own = days[i].by_id[one.label("id")];
          (counters ? own.counters : own.gauges).push_back(std::move(one));
        }
      }
    }
  }
  days_ = std::move(days);
  return {};
}

Status Digest::read_scrapes() {
  SP_TRY(const auto targets, store_.read({R"(__name__="up",job=~"sp|sp-host")"}, window_));
  scrapes_.clear();
  for (const Series& target : targets) {
    auto& times = scrapes_[target_of(target.labels)];
    for (const Sample& sample : target.samples)
      if (sample.value != 0) times.push_back(sample.ms);
    std::sort(times.begin(), times.end());
  }
  return {};
}

std::vector<std::string> Digest::selectors_of(const std::vector<std::string>& metrics) const {
  std::vector<std::string> selectors;
  for (const std::string& metric : metrics) {
    const std::string named = equals("__name__", metric);
    if (metric != tag_metric) {
      selectors.push_back(named);
      continue;
    }
    for (const std::string& tag : tags_) selectors.push_back(named + "," + equals("tag", tag));
  }
  return selectors;
}

std::optional<std::vector<Sample>> Digest::steady_samples(const Summary& summary) const {
  const auto target = scrapes_.find(target_of(*summary.labels));
  if (!summary.usable || summary.least != summary.most || target == scrapes_.end()) return {};
  const auto& times = target->second;
  auto at = std::lower_bound(times.begin(), times.end(), summary.first_ms);
  const auto end = std::upper_bound(at, times.end(), summary.last_ms);
  if (end - at != summary.count || *at != summary.first_ms || end[-1] != summary.last_ms) return {};
  std::vector<Sample> samples(static_cast<size_t>(summary.count));
  for (Sample& sample : samples) sample = {*at++, summary.least};
  return samples;
}

// Gives the metrics that have to be read.
std::set<std::string> Digest::make_series(const Summaries& summaries,
                                          std::vector<Series>& into) const {
  std::set<std::string> to_read;
  const auto settled = settled_minutes(summaries.gauges);
  const bool by_ends = settled && ends_suffice(summaries.counters, *settled);
  for (const Summary& one : summaries.counters) {
    if (by_ends)
      into.push_back({*one.labels, {{one.first_ms, one.least}, {one.last_ms, one.most}}});
    else
      to_read.insert(one.label("__name__"));
  }
  std::vector<Series> made;
  for (const Summary& one : summaries.gauges) {
    if (auto samples = steady_samples(one))
      made.push_back({*one.labels, std::move(*samples)});
    else
      to_read.insert(one.label("__name__"));
  }
  // Reading brings all series of a metric.
  for (Series& series : made)
    if (!to_read.contains(series.label("__name__"))) into.push_back(std::move(series));
  return to_read;
}

Result<std::vector<Series>> Digest::series_of(const std::vector<std::string>& ids) const {
  std::vector<Series> all;
  std::vector<std::string> selectors;
  for (const auto& id : ids) {
    std::set<std::string> to_read;
    if (days_.empty()) {
      for (const auto& metrics : {gauge_metrics(), counter_metrics()})
        to_read.insert(metrics.begin(), metrics.end());
    } else if (const auto own = days_[0].by_id.find(id); own != days_[0].by_id.end()) {
      to_read = make_series(own->second, all);
    }
    const std::string of_id = equals("id", id);
    if (to_read.erase(tag_metric) > 0)
      for (const auto& of_tag : selectors_of({tag_metric}))
        selectors.push_back(of_id + "," + of_tag);
    if (!to_read.empty())
      selectors.push_back(fmt::format(R"({},__name__=~"{}")", of_id, fmt::join(to_read, "|")));
  }
  if (selectors.empty()) return all;
  SP_TRY(auto rest, store_.read(selectors, window_));
  std::move(rest.begin(), rest.end(), std::back_inserter(all));
  return all;
}

}  // namespace sp::usage
