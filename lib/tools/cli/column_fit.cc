#include "tools/cli/column_fit.h"

#include <algorithm>
#include <string_view>

namespace sp::cli {

namespace {

enum class Worth { none, detail, usual, needed };

constexpr std::string_view blank_cells[] = {"", "-", "0", "0 B", "unknown"};
constexpr std::string_view detail_titles[] = {"BLOCKS",  "OBJECTS", "OUT",   "RUNS",
                                              "PACKING", "WAY",     "MODEL", "ID",
                                              "CREATED", "SINCE",   "UUID",  "UP"};
constexpr std::string_view needed_titles[] = {
    "STATE", "STATUS", "REASON", "PROBLEM", "WAITS_FOR", "LAST_ERROR", "RISK",
    "STEP",  "NOTE",   "HOLDS",  "USED BY", "SIZE",      "FULL"};

Worth worth_of(const ColumnLook& column, size_t index) {
  if (index < 2) return Worth::needed;
  if (!column.has_content) return Worth::none;
  if (std::ranges::count(needed_titles, column.title) != 0) return Worth::needed;
  return std::ranges::count(detail_titles, column.title) != 0 ? Worth::detail : Worth::usual;
}

}  // namespace

void ColumnLook::add(const std::string& cell, size_t cell_width) {
  width = std::max(width, cell_width);
  has_content = has_content || std::ranges::count(blank_cells, cell) == 0;
}

std::vector<bool> columns_that_fit(const std::vector<ColumnLook>& columns, size_t line_width) {
  constexpr size_t gap = 2;
  std::vector<bool> shown(columns.size());
  size_t used = 0;
  for (const Worth worth : {Worth::needed, Worth::usual, Worth::detail, Worth::none}) {
    for (size_t i = 0; i < columns.size(); ++i) {
      if (worth_of(columns[i], i) != worth) continue;
      shown[i] = worth == Worth::needed || used + columns[i].width <= line_width;
      if (shown[i]) used += columns[i].width + gap;
    }
  }
  return shown;
}

}  // namespace sp::cli
