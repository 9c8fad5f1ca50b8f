#include "tools/usage/timeline.h"

#include <algorithm>

#include "tools/cli/tenant_tag.h"

namespace sp::usage {

namespace {

constexpr size_t since_column = counter_names.size();
constexpr size_t readings_kept = 16;  // of one service

std::optional<size_t> column_of(const std::string& metric) {
  for (size_t i = 0; i < counter_names.size(); ++i)
    if (metric == std::string("sp_volume_") + counter_names[i] + "_total") return i;
  if (metric == "sp_volume_counting_since_seconds") return since_column;
  return {};
}

// The scrapes that have all columns, in order of time.
std::vector<std::pair<int64_t, Reading>> whole_readings(const std::vector<const Series*>& all) {
  const auto earlier = [](const Sample& a, const Sample& b) { return a.ms < b.ms; };
  std::array<std::vector<Sample>, since_column + 1> columns;
  for (const Series* series : all) {
    auto& column = columns[*column_of(series->label("__name__"))];
    const auto added = column.insert(column.end(), series->samples.begin(), series->samples.end());
    std::inplace_merge(column.begin(), added, column.end(), earlier);
  }
  std::vector<std::pair<int64_t, Reading>> readings;
  std::array<size_t, since_column> next{};
  for (const Sample& since : columns[since_column]) {
    Reading reading{since.value, {}};
    bool whole = true;
    for (size_t i = 0; i < since_column && whole; ++i) {
      while (next[i] < columns[i].size() && columns[i][next[i]].ms < since.ms) ++next[i];
      whole = next[i] < columns[i].size() && columns[i][next[i]].ms == since.ms;
      if (whole) reading.counts[i] = static_cast<uint64_t>(columns[i][next[i]].value);
    }
    if (whole) readings.emplace_back(since.ms / ms_a_minute, reading);
  }
  return readings;
}

Counts growth(const Reading& before, const Reading& after) {
  Counts grown{};
  for (size_t i = 0; i < grown.size(); ++i) {
    if (after.counts[i] < before.counts[i]) return after.counts;
    grown[i] = after.counts[i] - before.counts[i];
  }
  return grown;
}

}  // namespace

Timeline::Timeline(Period minutes, const std::vector<const Series*>& series)
    : period_(minutes), minutes_(static_cast<size_t>(minutes.minutes())) {
  for (const Series* one : series) {
    if (one->label("__name__") != "sp_volume_info") continue;
    const Labels& labels = labels_.emplace_back(Labels{one->label("name"), one->label("template"),
                                                       "", "", one->label("kind") == "snapshot"});
    for (const Sample& sample : one->samples)
      if (sample.ms > slot(sample).ms)
        slot(sample) = {&labels, nullptr, nullptr, sample.ms, {}, {}};
  }
  for (const Series* one : series) {
    const std::string metric = one->label("__name__");
    if (column_of(metric)) {
      counters_[one->label("node") + " " + one->label("service")].push_back(one);
      continue;
    }
    const bool is_tag = metric == "sp_volume_tag", is_stored = metric == "sp_volume_stored_bytes";
    if (!is_tag && !is_stored && metric != "sp_volume_provisioned_bytes") continue;
    const std::string* tag = one->labels["value"].text();
    const bool is_tenant = one->label("tag") == cli::tenant_tag;
    for (const Sample& sample : one->samples) {
      Minute& minute = slot(sample);
      if (sample.ms != minute.ms) continue;
      if (is_tag)
        (is_tenant ? minute.tenant : minute.tag) = tag;
      else
        (is_stored ? minute.stored : minute.provisioned) = static_cast<uint64_t>(sample.value);
    }
  }
}

Timeline::Minute& Timeline::slot(const Sample& sample) {
  return minutes_.at(static_cast<size_t>(sample.ms / ms_a_minute - period_.begin));
}

const Timeline::Minute& Timeline::at(int64_t minute) const {
  return minutes_.at(static_cast<size_t>(minute - period_.begin));
}

std::optional<Labels> Timeline::labels_at(int64_t minute) const {
  const Minute& seen = at(minute);
  if (seen.labels == nullptr) return {};
  return Labels{seen.labels->name, seen.labels->template_name, seen.tag ? *seen.tag : "",
                seen.tenant ? *seen.tenant : "", seen.labels->is_snapshot};
}

std::optional<Labels> Timeline::last_by(int64_t minute) const {
  while (minute > period_.begin && at(minute).labels == nullptr) --minute;
  return labels_at(minute);
}

std::optional<Labels> Timeline::first_after(int64_t minute) const {
  while (minute + 1 < period_.end && at(minute).labels == nullptr) ++minute;
  return labels_at(minute);
}

std::vector<std::pair<int64_t, Counts>> Timeline::operations(Readings& readings, int64_t known_from,
                                                             int64_t end) const {
  std::vector<std::pair<int64_t, Counts>> done;
  for (const auto& [service, series] : counters_) {
    for (const auto& [minute, reading] : whole_readings(series)) {
      if (minute >= end) break;
      std::vector<Reading>& earlier = readings[service];
      const auto same = std::ranges::find(earlier, reading.since, &Reading::since);
      Counts grown{};
      if (same != earlier.end()) {
        grown = growth(*same, reading);
        earlier.erase(same);
      } else if (!earlier.empty() || reading.since >= static_cast<double>(known_from * 60)) {
        grown = reading.counts;
      }
      if (grown != Counts{}) done.emplace_back(minute, grown);
      if (earlier.size() == readings_kept) earlier.erase(earlier.begin());
      earlier.push_back(reading);
    }
  }
  return done;
}

}  // namespace sp::usage
