// Which columns of a table to show on a terminal that is too narrow for all of them. Pure.
#pragma once
#include <string>
#include <vector>

namespace sp::cli {

struct ColumnLook {
  std::string title;
  size_t width = 0;
  bool has_content = false;  // a cell is more than empty, 0 or unknown
  void add(const std::string& cell, size_t cell_width);
};

// No cell is cut. The first two columns and those that tell a state, a size or a cause always stay,
// so the result can still be too wide.
std::vector<bool> columns_that_fit(const std::vector<ColumnLook>& columns, size_t line_width);

}  // namespace sp::cli
