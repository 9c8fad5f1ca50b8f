#include "mgmt/planning/erasure.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "mgmt/planning/band_state.h"
#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

// A disk that has moved or is down is still in the last report of its old server.
template <class Function>
void for_each_column_news(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                          Function each) {
  for (const auto& service : reports)
    for (const wire::ColumnNews& news : service.report.news.coding.columns)
      if (map.disk_serves(news.disk) && map.disks.at(news.disk).server == service.service)
        each(news);
}

// Why not more of it is coded, or brought back to copies; empty: nothing holds it up.
std::string coding_waits_for(const map::Map& map, const map::Coding& coding,
                             const CodedFigures& figures) {
  if (coding.bytes_per_second == 0) return "paused";
  uint64_t all = 0, held_up = 0;
  std::map<std::string, uint64_t> reasons;
  for_each_band(map, coding.group, [&](const map::Band& band) {
    ++all;
    std::string why = map::why_not_whole(map, band);
    if (coding.ending != 0) why = state_of(map, band).down ? "too few columns can be read" : "";
    if (why.empty()) return;
    ++held_up;
    ++reasons[why];
  });
  if (held_up == 0 && coding.ending != 0 && figures.stripes_lost > 0) return lost_blocks_in_the_way;
  if (held_up == 0) return figures.trouble;
  const auto most = std::max_element(reasons.begin(), reasons.end(),
                                     [](auto& a, auto& b) { return a.second < b.second; });
  return fmt::format("{} of {} bands: {}{}", held_up, all, most->first,
                     reasons.size() > 1 ? ", and the like" : "");
}

void put_coded_figures(Json& json, const CodedFigures& figures) {
  const uint64_t stored = figures.plain + figures.coded;
  const uint64_t percent =
      stored == 0 ? 0 : figures.coded / limits::block_bytes * 100 / (stored / limits::block_bytes);
  for (const auto& [name, value] : {std::pair{"codedPercent", percent},
                                    {"coded", figures.coded},
                                    {"plain", figures.plain},
                                    {"warm", figures.warm},
                                    {"wasted", figures.wasted}})
    figures.known ? json.put_number(name, value) : json.key(name).null();
  figures.raw ? json.put_number("raw", *figures.raw) : json.key("raw").null();
  json.key("rawPerByte");
  if (!figures.raw)
    json.null();
  else if (stored == 0)
    json.text("-");
  else
    json.raw(
        fmt::format("{:.2f}", static_cast<double>(*figures.raw) / static_cast<double>(stored)));
}

}  // namespace

Codings codings_of(const map::Map& map, const std::vector<member::ServiceReport>& reports) {
  Codings codings;
  if (map.codings.empty()) return codings;
  for (const auto& [group, coding] : map.codings) codings[group];
  std::map<GroupId, uint64_t> sets;
  std::set<DiskId> heard;
  for (const auto& service : reports) {
    const auto row = map.services.find(service.service);
    if (row == map.services.end() || !row->second.up) continue;
    for (const auto& disk : service.report.disks) heard.insert(disk.disk);
    for (const wire::CodedNews& news : service.report.news.coding.groups) {
      if (!codings.contains(news.group)) continue;
      CodedFigures& sum = codings[news.group];
      sets[news.group] += news.sets;
      sum.plain += news.blocks_plain * limits::block_bytes;
      sum.warm += news.blocks_warm * limits::block_bytes;
      sum.coded += news.blocks_coded * limits::block_bytes;
      sum.wasted += news.blocks_wasted * limits::block_bytes;
      sum.noted += news.blocks_noted * limits::block_bytes;
      if (sum.trouble.empty() || news.trouble == wire::no_room_for_copies)
        sum.trouble = news.trouble;
    }
  }
  for_each_column_news(map, reports, [&](const wire::ColumnNews& news) {
    if (!codings.contains(news.group)) return;
    CodedFigures& sum = codings[news.group];
    sum.columns[news.disk] = news.blocks * limits::block_bytes;
    sum.stripes_lost = std::max(sum.stripes_lost, news.stripes_lost);
    sum.stripes_wrong = std::max(sum.stripes_wrong, news.stripes_wrong);
  });
  for (auto& [id, sum] : codings) {
    const map::AllocationGroup& group = map.groups.at(id);
    sum.known = sets[id] == group.set_count;
    bool all_heard = true;
    for_each_band(map, id, [&](const map::Band& band) {
      for (const DiskId disk : band.columns)
        all_heard = all_heard && (disk == 0 || (heard.contains(disk) && map.disk_serves(disk)));
    });
    if (!sum.known || !all_heard) continue;
    sum.raw = (sum.plain + sum.noted) * group.copies;
    for (const auto& [disk, bytes] : sum.columns) *sum.raw += bytes;
  }
  return codings;
}

uint64_t bytes_on_disks(const map::Map& map, GroupId group, uint64_t stored,
                        const CodedFigures* figures) {
  if (figures != nullptr && figures->raw) return *figures->raw;
  const auto row = map.groups.find(group);
  if (row == map.groups.end()) return 0;
  const map::Coding* const coding = map::coding_of(map, group);
  if (coding == nullptr || figures == nullptr) return stored * row->second.copies;
  const uint64_t coded = std::min(stored, figures->coded);
  return (stored - coded) * row->second.copies + coded + coded * map::parity_columns / coding->data;
}

std::map<DiskId, ColumnTask> column_tasks(const map::Map& map,
                                          const std::vector<member::ServiceReport>& reports) {
  std::map<DiskId, ColumnTask> tasks;
  for (const auto& [id, band] : map.bands)
    for (size_t position = 0; position < band.wanted.size(); ++position)
      if (const DiskId disk = band.wanted[position];
          disk != band.columns[position] && map.disk_serves(disk))
        ++tasks[disk].columns;
  for_each_column_news(map, reports, [&](const wire::ColumnNews& news) {
    if (!tasks.contains(news.disk)) return;
    ColumnTask& task = tasks[news.disk];
    task.stripes_all += news.stripes_all;
    task.stripes_made += news.stripes_made;
    task.bytes_made += news.bytes_made;
    if (task.waits_for.empty()) task.waits_for = news.waits_for;
  });
  return tasks;
}

void put_erasure(Json& json, const map::Map& map, GroupId group, const CodedFigures* figures) {
  const map::Coding* const coding = map::coding_of(map, group);
  if (coding == nullptr) return;
  json.key("erasure").begin_object();
  json.put("scheme", map::scheme_text(coding->data) + (coding->ending != 0 ? ">none" : ""));
  json.put_boolean("undoing", coding->ending != 0);
  json.put_number("afterMs", coding->after_ms).put_number("rate", coding->bytes_per_second);
  if (figures != nullptr) {
    put_coded_figures(json, *figures);
    BandCounts counts;
    for_each_band(map, group, [&](const map::Band& band) { counts.add(state_of(map, band)); });
    json.put_number("bands", counts.all).put_number("stands", counts.stands);
    json.put("waits", coding_waits_for(map, *coding, *figures));
  }
  json.end_object();
}

DiskUsage after_undoing(const map::Map& map, const Codings& codings, DiskUsage usage,
                        GroupId also) {
  for (const auto& [group, figures] : codings) {
    if (!figures.known || (group != also && map.codings.at(group).ending == 0)) continue;
    std::map<DiskId, uint64_t> copies;
    for (auto at = map.sets.lower_bound({group, 0});
         at != map.sets.end() && at->first.group == group; ++at)
      for (const DiskId disk : at->second.target) ++copies[disk];
    const uint64_t blocks = figures.coded / limits::block_bytes;
    for (auto& [disk, report] : usage) {
      report.blocks_used += blocks * copies[disk] / map.groups.at(group).set_count;
      if (const auto held = figures.columns.find(disk); held != figures.columns.end())
        report.blocks_used -= std::min(report.blocks_used, held->second / limits::block_bytes);
    }
  }
  return usage;
}

std::map<SetId, uint64_t> bytes_that_move(const map::Map& map, const Codings& codings,
                                          const Usage& usage, bool with_columns) {
  std::map<SetId, uint64_t> sets = usage.sets;
  for (auto& [id, bytes] : sets) {
    const auto found = codings.find(id.group);
    if (found == codings.end() || !found->second.known || found->second.coded == 0) continue;
    const CodedFigures& figures = found->second;
    if (with_columns && !figures.raw) continue;
    const uint64_t moves =
        with_columns ? *figures.raw / map.groups.at(id.group).copies : figures.plain;
    bytes = static_cast<uint64_t>(static_cast<double>(bytes) * static_cast<double>(moves) /
                                  static_cast<double>(figures.plain + figures.coded));
  }
  return sets;
}

}  // namespace sp::mgmt
