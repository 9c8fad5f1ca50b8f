#include "tools/usage/print.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "platform/base/units.h"

namespace sp::usage {

namespace {

struct Field {
  enum Kind : uint8_t { text, number, size };
  std::string key;
  std::string title;  // empty: not in the table
  Kind kind = text;
  std::optional<std::string> value;
};
using Fields = std::vector<Field>;

// Rounded down: 100 is all.
std::string percent(int64_t part, int64_t whole) {
  const int64_t hundredths = whole == 0 ? 0 : part * 10'000 / whole;
  return fmt::format("{}.{:02}", hundredths / 100, hundredths % 100);
}

// `minutes`: those over which the mean is taken.
void add_space(Fields& fields, int64_t minutes, const Space& space, const std::string& key,
               const std::array<const char*, 3>& titles) {
  std::optional<std::string> mean, peak, hours;
  if (minutes > 0 && (space.minutes_known > 0 || space.minutes_there == 0)) {
    // Minutes without a figure are taken to be as the others were, for the mean alone.
    const long double known = std::max<int64_t>(space.minutes_known, 1);
    const long double all = space.byte_minutes * space.minutes_there / known;
    mean = fmt::format("{:.0f}", std::round(all / minutes));
    peak = std::to_string(space.peak_bytes);
    hours = fmt::format("{:.4f}", space.byte_minutes / 60 / (1 << 30));
  }
  fields.push_back({key + "_mean_bytes", titles[0], Field::size, mean});
  fields.push_back({key + "_peak_bytes", titles[1], Field::size, peak});
  fields.push_back({key + "_gib_hours", titles[2], Field::number, hours});
}

Fields fields_of(const Report& report, const Row& row) {
  Fields fields;
  const auto text = [&](const char* key, const char* title, const std::string& value) {
    fields.push_back(
        {key, title, Field::text, value.empty() ? std::nullopt : std::optional(value)});
  };
  const By by = report.grouping.by;
  if (by == By::volume) {
    text("volume", "VOLUME", row.name);
    text("id", "ID", row.id);
    text("template", "", row.template_name);
  } else {
    if (report.grouping.has_tenants()) text("tenant", "TENANT", row.tenant);
    if (by == By::tag) {
      text("value", "TAG", row.name);
      text("tag", "", report.grouping.tag);
    } else if (by == By::template_name) {
      text("template", "TEMPLATE", row.name);
    }
    fields.push_back({"volumes", "VOLUMES", Field::number, std::to_string(row.volumes)});
  }
  text("from", "", minute_text(report.period.begin));
  text("to", "", minute_text(report.period.end));
  const int64_t minutes = report.mean_minutes;
  add_space(fields, minutes, row.space[provisioned], "provisioned", {"SIZE", "", "SIZE GiB-h"});
  add_space(fields, minutes, row.space[stored], "stored", {"STORED", "PEAK", "STORED GiB-h"});
  add_space(fields, minutes, row.space[in_snapshots], "snapshots", {"", "", "SNAP GiB-h"});
  constexpr std::array<const char*, counter_names.size()> titles{"READS", "WRITES", "READ",
                                                                 "WRITTEN", ""};
  const bool counted = report.operations_minutes > 0 || row.counts != Counts{};
  for (size_t i = 0; i < titles.size(); ++i) {
    const std::string key = counter_names[i];
    fields.push_back({key, titles[i], key.ends_with("bytes") ? Field::size : Field::number,
                      counted ? std::optional(std::to_string(row.counts[i])) : std::nullopt});
  }
  const Space &own = row.space[stored], &snapshots = row.space[in_snapshots];
  const int64_t minutes_there = own.minutes_there + snapshots.minutes_there + row.minutes_in_gaps;
  const bool has_only_backups = minutes_there == 0 && row.space[in_backups].minutes_there > 0;
  fields.push_back({"space_covered_percent", "COVERED %", Field::number,
                    has_only_backups
                        ? percent(report.space_minutes, report.period.minutes())
                        : percent(own.minutes_known + snapshots.minutes_known, minutes_there)});
  fields.push_back({"operations_covered_percent", "", Field::number,
                    percent(report.operations_minutes, report.period.minutes())});
  if (by == By::volume) text("tenant", "TENANT", row.tenant);
  if (!report.grouping.has_backups()) return fields;
  add_space(fields, report.backups_mean_minutes, row.space[in_backups], "backups",
            {"", "", "BACKUP GiB-h"});
  fields.push_back({"backups_covered_percent", "", Field::number,
                    percent(report.backups_minutes, report.period.minutes())});
  return fields;
}

// Spreadsheets make numbers and dates of 007, 1.10, 1e5 and 2026-01-02, in quotes too. A plain
// whole number keeps its digits, up to the 15 that they have.
bool changes_as_number(std::string_view text) {
  constexpr size_t digits_kept = 15;
  if (text.find_first_of("0123456789.") != 0) return false;
  if (text.find_first_not_of("0123456789") != text.npos)
    return text.find_first_not_of("0123456789.:-eE") == text.npos;
  return text.size() > digits_kept || (text.size() > 1 && text[0] == '0');
}

// An apostrophe in front keeps a spreadsheet from computing. One that is there already gets a
// second, so that a program can take the first one off again.
std::string csv_text(const std::string& text) {
  std::string out = "\"";
  const size_t first = text.find_first_not_of(' ');
  const bool computed =
      first != text.npos && std::string_view("=+-@\t\r\n'").find(text[first]) != text.npos;
  if (computed || changes_as_number(text)) out += '\'';
  for (const char letter : text) out.append(letter == '"' ? 2 : 1, letter);
  return out + '"';
}

}  // namespace

std::string as_json(const Report& report) {
  api::Json json;
  json.begin_object().put("cluster", report.cluster);
  json.put("from", minute_text(report.period.begin)).put("to", minute_text(report.period.end));
  json.key("minutes").number(report.period.minutes());
  json.key("space_minutes").number(report.space_minutes);
  json.key("operations_minutes").number(report.operations_minutes);
  if (report.grouping.has_backups()) json.key("backups_minutes").number(report.backups_minutes);
  if (report.grouping.tenant.empty()) {
    json.key("silent_minutes").begin_object();
    for (const auto& [node, minutes] : report.silent_minutes) json.key(node).number(minutes);
    json.end_object();
  } else {
    json.put("tenant", report.grouping.tenant);
  }
  json.key("rows").begin_array();
  for (const Row& row : report.rows) {
    json.begin_object();
    for (const Field& field : fields_of(report, row)) {
      json.key(field.key);
      if (field.kind == Field::text && field.value)
        json.text(*field.value);
      else
        json.raw(field.value.value_or("null"));
    }
    json.end_object();
  }
  return json.end_array().end_object().take();
}

std::string as_text(const Report& report, const cli::OutputOptions& output) {
  if (output.format == cli::Format::json) return as_json(report) + "\n";
  const bool for_people = output.format == cli::Format::table;
  std::vector<cli::Column> columns;
  for (const Field& field : fields_of(report, {}))
    if (!for_people || !field.title.empty()) columns.push_back({field.key, field.title});
  cli::Table table(columns);
  for (const Row& row : report.rows) {
    std::vector<cli::Cell> cells;
    for (const Field& field : fields_of(report, row)) {
      if (for_people && field.title.empty()) continue;
      const std::string value = field.value.value_or(for_people ? "-" : "");
      const auto whole = parse_number(value, UINT64_MAX);
      if (!for_people || field.kind == Field::text || !field.value)
        cells.emplace_back(value);
      else if (!whole.ok())
        cells.emplace_back(std::strtod(value.c_str(), nullptr));
      else
        cells.push_back(field.kind == Field::size ? cli::Cell(cli::Bytes64{*whole}) : *whole);
    }
    table.add(std::move(cells));
  }
  if (!for_people || output.no_header) return table.format(output);
  return fmt::format("{} from {} to {}; covered: space {} %, operations {} %\n{}", report.cluster,
                     minute_text(report.period.begin), minute_text(report.period.end),
                     percent(report.space_minutes, report.period.minutes()),
                     percent(report.operations_minutes, report.period.minutes()),
                     table.format(output));
}

std::string as_csv(const Report& report, bool no_header) {
  std::string out;
  const auto line = [&](const Row& row, const auto& cell) {
    for (const Field& field : fields_of(report, row)) out += cell(field) + ",";
    out.replace(out.size() - 1, 1, "\r\n");
  };
  if (!no_header) {
    out = "\xef\xbb\xbf";
    line({}, [](const Field& field) { return field.key; });
  }
  for (const Row& row : report.rows) {
    line(row, [](const Field& field) {
      return field.kind == Field::text && field.value ? csv_text(*field.value)
                                                      : field.value.value_or("");
    });
  }
  return out;
}

std::string gap_warnings(const Report& report) {
  const int64_t all = report.period.minutes();
  std::string out;
  if (report.space_minutes < all)
    out += fmt::format("sp-usage: space is not known for {} of {} minutes; GiB-hours lack them\n",
                       all - report.space_minutes, all);
  if (report.operations_minutes < all)
    out += fmt::format("sp-usage: operations may be missing for {} of {} minutes\n",
                       all - report.operations_minutes, all);
  for (const auto& [node, minutes] : report.silent_minutes)
    out += fmt::format("sp-usage: node {} did not answer in {} of them\n", node, minutes);
  if (report.grouping.has_backups() && report.backups_minutes < all)
    out += fmt::format("sp-usage: the bytes in stores may be missing for {} of {} minutes\n",
                       all - report.backups_minutes, all);
  const auto lacking = std::count_if(report.rows.begin(), report.rows.end(), [](const Row& row) {
    return std::any_of(row.space.begin(), row.space.end(),
                       [](const Space& s) { return s.minutes_known < s.minutes_there; });
  });
  if (lacking > 0)
    out +=
        fmt::format("sp-usage: in {} of the rows stored space was not counted at times\n", lacking);
  return out;
}

}  // namespace sp::usage
