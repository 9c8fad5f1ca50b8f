#include "tools/stats/load_history.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "cluster/map/client_host.h"

namespace sp::stats {

namespace {

using meter::LiveCurve;

constexpr int64_t load_step_ms = LiveCurve::step_s * 1000;
constexpr int64_t load_kept_ms = load_step_ms * int64_t{LiveCurve::steps};
constexpr size_t load_volumes_max = 200;  // of the slowest, and of the watched ones
constexpr size_t slowest_lines = 4;       // at the end, and by their peaks
constexpr size_t load_subject_bytes_max = 64;
constexpr std::string_view volume_row = "volume ";

namespace figure {
// Those before oldest_s are counters.
enum Name : uint8_t {
  reads,
  writes,
  read_bytes,
  write_bytes,
  read_s,
  write_s,
  ended,
  ended_s,
  read_pieces,
  local_reads,
  refused,
  write_pieces,
  direct_writes,
  shared_bytes,
  limited_s,
  oldest_s,
  used,
  capacity,
  none
};
}  // namespace figure
static_assert(std::tuple_size_v<LoadHistory::Figures> == figure::none);

struct LoadInput {
  std::string_view series;
  figure::Name into;
  std::string_view op{};  // only with this label
};
constexpr LoadInput load_inputs[] = {
    {"sp_client_latency_seconds_count", figure::reads, "read"},
    {"sp_client_latency_seconds_count", figure::writes, "write"},
    {"sp_client_latency_seconds_sum", figure::read_s, "read"},
    {"sp_client_latency_seconds_sum", figure::write_s, "write"},
    {"sp_client_read_bytes_total", figure::read_bytes},
    {"sp_client_write_bytes_total", figure::write_bytes},
    {"sp_client_read_pieces_total", figure::read_pieces},
    {"sp_client_local_reads_total", figure::local_reads},
    {"sp_client_local_reads_refused_total", figure::refused},
    {"sp_client_local_reads_overdue_total", figure::refused},
    {"sp_client_write_pieces_total", figure::write_pieces},
    {"sp_client_direct_writes_total", figure::direct_writes},
    {"sp_shared_memory_sent_bytes_total", figure::shared_bytes},
    {"sp_volume_read_ops_total", figure::reads},
    {"sp_volume_write_ops_total", figure::writes},
    {"sp_volume_read_bytes_total", figure::read_bytes},
    {"sp_volume_write_bytes_total", figure::write_bytes},
    {"sp_volume_read_seconds_total", figure::read_s},
    {"sp_volume_write_seconds_total", figure::write_s},
    {"sp_volume_read_pieces_total", figure::read_pieces},
    {"sp_volume_local_reads_total", figure::local_reads},
    {"sp_volume_local_reads_refused_total", figure::refused},
    {"sp_volume_local_reads_overdue_total", figure::refused},
    {"sp_volume_write_pieces_total", figure::write_pieces},
    {"sp_volume_direct_writes_total", figure::direct_writes},
    {"sp_volume_limit_wait_seconds_total", figure::limited_s},
    {"sp_volume_oldest_request_seconds", figure::oldest_s},
    {"sp_disk_read_ops_total", figure::reads},
    {"sp_disk_write_ops_total", figure::writes},
    {"sp_disk_read_bytes_total", figure::read_bytes},
    {"sp_disk_write_bytes_total", figure::write_bytes},
    {"sp_disk_latency_seconds_count", figure::ended},
    {"sp_disk_latency_seconds_sum", figure::ended_s},
    {"sp_disk_used_bytes", figure::used},
    {"sp_disk_capacity_bytes", figure::capacity},
};

struct LoadLine {
  const char* name;
  figure::Name value, divisor = figure::none;
};

std::vector<LoadLine> load_lines_of(std::string_view what) {
  using namespace figure;
  if (what == "disk.latency") return {{"mean", ended_s, ended}};
  if (what == "disk.space") return {{"used", used}, {"capacity", capacity}};
  if (what == "cluster.shared") return {{"sent", shared_bytes}};
  if (what.ends_with(".routes")) {
    return {{"local reads", local_reads, read_pieces},
            {"refusals", refused, read_pieces},
            {"direct writes", direct_writes, write_pieces}};
  }
  if (what.ends_with(".iops")) return {{"read", reads}, {"write", writes}};
  if (what.ends_with(".bytes")) return {{"read", read_bytes}, {"write", write_bytes}};
  if (what.ends_with(".latency")) return {{"read", read_s, reads}, {"write", write_s, writes}};
  return {};
}

// Empty: the sample does not count.
std::string load_row_of(NodeId source, const Sample& sample) {
  if (sample.name.starts_with("sp_client_") || sample.name.starts_with("sp_shared_"))
    return "cluster ";
  if (sample.name.starts_with("sp_volume_"))
    return std::string(volume_row) + sample.label("id").substr(0, load_subject_bytes_max);
  return map::is_host(source) ? "" : "disk " + sample.label("disk");
}

// Operations that hang have no latency yet, so their age counts. 0: there were no operations.
double slowness_s(const LoadHistory::Figures& row) {
  using namespace figure;
  const double operations = row[reads] + row[writes];
  return std::max(operations > 0 ? (row[read_s] + row[write_s]) / operations : 0,
                  row[oldest_s] > 1 ? row[oldest_s] : 0);
}

using VolumeRanking = std::multimap<double, std::string, std::greater<>>;

void rank_volumes(VolumeRanking& ranking, const std::map<std::string, LoadHistory::Figures>& rows) {
  for (const auto& [key, row] : rows)
    if (key.starts_with(volume_row)) ranking.emplace(slowness_s(row), key);
}

}  // namespace

void LoadHistory::add(NodeId source, const std::vector<Sample>& samples, int64_t now_ms) {
  Scrape& scrape = scrapes_[source];
  const Scrape before = std::exchange(scrape, {now_ms, {}});
  const double seconds = static_cast<double>(now_ms - before.time_ms) / 1e3;
  const bool has_interval = before.time_ms != 0 && seconds > 0;
  if (has_interval) open_.rows["cluster "];
  for (const Sample& sample : samples) {
    const auto* const input = std::ranges::find_if(load_inputs, [&](const LoadInput& one) {
      return one.series == sample.name && (one.op.empty() || one.op == sample.label("op"));
    });
    if (input == std::end(load_inputs) || !(sample.value >= 0 && sample.value <= 0x1p64)) continue;
    const std::string row = load_row_of(source, sample);
    if (row.empty()) continue;
    std::string key = sample.name;
    for (const auto& [name, value] : sample.labels) key += ' ' + value;
    scrape.counters[key] = sample.value;
    // Nobody knows how much of a counter that was absent is of this interval.
    const auto earlier = before.counters.find(key);
    if (!has_interval || earlier == before.counters.end()) continue;
    double& sum = open_.rows[row][input->into];
    if (input->into >= figure::oldest_s)
      sum = std::max(sum, sample.value);
    else
      sum += (sample.value - (sample.value < earlier->second ? 0 : earlier->second)) / seconds;
  }
}

void LoadHistory::drop_unwatched_volumes() {
  VolumeRanking ranking;
  rank_volumes(ranking, open_.rows);
  size_t place = 0;
  for (const auto& [seconds, key] : ranking)
    if (++place > load_volumes_max && !watched_ms_.contains(key)) open_.rows.erase(key);
}

void LoadHistory::end_round(std::vector<std::string> silent, int64_t now_ms) {
  // The clock may also have been set back.
  const auto is_old = [now_ms](int64_t ms) { return ms < now_ms - load_kept_ms || ms > now_ms; };
  std::erase_if(rounds_, [&](const Round& round) { return is_old(round.to_ms); });
  std::erase_if(watched_ms_, [&](const auto& row) { return is_old(row.second); });
  std::erase_if(scrapes_, [&](const auto& row) { return is_old(row.second.time_ms); });
  drop_unwatched_volumes();
  open_.to_ms = now_ms;
  rounds_.push_back(std::exchange(open_, {.from_ms = now_ms}));
  silent_ = std::move(silent);
}

std::vector<std::string> LoadHistory::slowest_volumes() const {
  VolumeRanking at_end, peaks;
  if (!rounds_.empty()) rank_volumes(at_end, rounds_.back().rows);
  for (const Round& round : rounds_) rank_volumes(peaks, round.rows);
  std::vector<std::string> keys;
  for (const VolumeRanking* const ranking : {&at_end, &peaks}) {
    std::set<std::string> first;
    for (const auto& [seconds, key] : *ranking)
      if (seconds > 0 && first.size() < slowest_lines) first.insert(key);
    keys.insert(keys.end(), first.begin(), first.end());
  }
  return keys;
}

LiveCurve LoadHistory::curve(const std::string& what, const std::string& subject, int64_t now_ms) {
  const int64_t last_ms = rounds_.empty() ? now_ms : rounds_.back().to_ms;
  const int64_t from_ms = (last_ms / load_step_ms + 1) * load_step_ms - load_kept_ms;
  LiveCurve curve{.from_s = from_ms / 1000, .silent = silent_};
  const auto values_of = [&](const std::string& key, const auto& value_of) {
    std::vector<double> values(LiveCurve::steps, NAN);
    for (size_t i = 0; i < values.size(); ++i) {
      const int64_t time_ms = from_ms + static_cast<int64_t>(i) * load_step_ms;
      const auto round = std::ranges::lower_bound(rounds_, time_ms, {}, &Round::to_ms);
      if (round != rounds_.end() && round->from_ms < time_ms && round->rows.contains(key))
        values[i] = value_of(round->rows.at(key));
    }
    return values;
  };
  if (what == "volumes.slowest") {
    const auto latency = [](const Figures& row) {
      return slowness_s(row) > 0 ? slowness_s(row) : std::nan("");
    };
    for (const std::string& key : slowest_volumes())
      curve.lines["~" + key.substr(volume_row.size())] = values_of(key, latency);
    return curve;
  }
  const std::string key = what.substr(0, what.find('.')) + ' ' + subject;
  if (watched_ms_.size() < load_volumes_max || watched_ms_.contains(key)) watched_ms_[key] = now_ms;
  if (what == "volume.limits") {
    curve.lines["waiting"] = values_of(key, [](const Figures& row) {
      const double all_s = row[figure::read_s] + row[figure::write_s];
      return all_s > 0 ? std::min(row[figure::limited_s] / all_s, 1.0) : std::nan("");
    });
  }
  for (const LoadLine& line : load_lines_of(what)) {
    curve.lines[line.name] = values_of(key, [&line](const Figures& row) {
      const double divisor = line.divisor == figure::none ? 1 : row[line.divisor];
      return divisor > 0 ? row[line.value] / divisor : std::nan("");
    });
  }
  return curve;
}

}  // namespace sp::stats
