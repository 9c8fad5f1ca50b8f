#include "tools/plan/drive_list.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "platform/base/limits.h"
#include "platform/base/text.h"
#include "platform/base/units.h"
#include "tools/plan/amounts.h"

namespace sp::plan {
namespace {

constexpr size_t title_rows_max = 10;  // above the header

struct ListRow {
  uint32_t line = 0;
  std::vector<std::string> cells;  // the last one is not empty
};

Error at_line(uint32_t line, const std::string& what) {
  return {Code::invalid, fmt::format("line {}: {}", line, what)};
}

bool is_header(const ListRow& row);

// RFC 4180, with any ends of lines. A space as `separator` stands for any run of blanks.
class RowReader {
 public:
  RowReader(std::string_view text, char separator) : text_(text), separator_(separator) {}

  // Without empty rows and comments.
  Result<std::vector<ListRow>> rows() {
    std::vector<ListRow> all;
    while (!text_.empty()) {
      ListRow row{line_, {}};
      // Spreadsheets often number their rows in a first column with this heading.
      const bool may_be_header =
          separator_ != ' ' && text_.starts_with(std::string{'#', separator_});
      if (text_.starts_with('#') && !may_be_header)
        text_.remove_prefix(std::min(text_.find_first_of("\r\n"), text_.size()));
      do {
        SP_TRY(std::string cell, next_cell());
        if (separator_ != ' ' || !cell.empty()) row.cells.push_back(std::move(cell));
      } while (!ends_row());
      while (!row.cells.empty() && row.cells.back().empty()) row.cells.pop_back();
      if (may_be_header ? is_header(row) : !row.cells.empty()) all.push_back(std::move(row));
    }
    return all;
  }

 private:
  Result<std::string> next_cell() {
    std::string cell;
    const uint32_t first_line = line_;
    bool quoted = false, blank = true;
    for (; !text_.empty(); text_.remove_prefix(1)) {
      const char c = text_.front();
      if (!quoted && (c == separator_ || c == '\r' || c == '\n')) break;
      if (!quoted && separator_ == ' ' && c == '\t') break;
      if (quoted && text_.starts_with("\"\"")) {
        cell += c;
        text_.remove_prefix(1);
      } else if (c == '"' && (quoted || blank)) {
        quoted = !quoted;
      } else {
        cell += c;
        line_ += c == '\n' ? 1 : 0;
      }
      blank = blank && c == ' ';
    }
    if (quoted) return at_line(first_line, "a quotation mark is not closed");
    return std::string(trimmed(cell));
  }

  // Takes what follows a cell.
  bool ends_row() {
    if (text_.empty()) return true;
    const bool ends = text_.front() == '\r' || text_.front() == '\n';
    text_.remove_prefix(text_.starts_with("\r\n") ? 2 : 1);
    line_ += ends ? 1 : 0;
    return ends;
  }

  std::string_view text_;
  char separator_;
  uint32_t line_ = 1;
};

enum Field : uint8_t { node_field, rack_field, count_field, size_field, no_field };

struct Heading {
  Field field = no_field;
  std::string unit;
};

// "Size (TB)" and "size_tb" are a size with a unit.
Heading heading_of(std::string_view cell) {
  std::vector<std::string> words(1);
  for (const char c : lower_case(cell)) {
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))
      words.back() += c;
    else if (!words.back().empty())
      words.emplace_back();
  }
  if (words.back().empty()) words.pop_back();
  Heading heading;
  if (words.size() > 1 && is_unit_of_bytes(words.back())) {
    heading.unit = words.back();
    words.pop_back();
  }
  std::string name;
  for (const std::string& word : words) name += word;
  const auto is = [&name](std::initializer_list<std::string_view> names) {
    return std::find(names.begin(), names.end(), name) != names.end();
  };
  if (is({"size", "capacity", "drivesize", "disksize"})) heading.field = size_field;
  if (!heading.unit.empty()) return heading;
  if (is({"node", "nodename", "host", "hostname", "server"})) heading.field = node_field;
  if (is({"rack", "faultset"})) heading.field = rack_field;
  if (is({"count", "drives", "disks", "quantity", "qty"})) heading.field = count_field;
  return heading;
}

bool is_header(const ListRow& row) {
  const auto has = [&row](Field field) {
    return std::any_of(row.cells.begin(), row.cells.end(), [field](const std::string& cell) {
      return heading_of(cell).field == field;
    });
  };
  return has(node_field) && has(size_field);
}

bool has_drives(const ListRow& row) {
  return std::any_of(row.cells.begin(), row.cells.end(),
                     [](const std::string& cell) { return parse_drives(cell).ok(); });
}

struct ListColumns {
  std::array<std::optional<size_t>, no_field> of;  // by field
  size_t count = 0;
  std::string unit;
  std::vector<std::string> header;  // empty: there is none
};

Result<ListColumns> columns_of_header(const ListRow& row, std::vector<std::string>& notes) {
  ListColumns columns{.count = row.cells.size(), .header = row.cells};
  for (size_t i = 0; i < row.cells.size(); ++i) {
    const Heading heading = heading_of(row.cells[i]);
    if (heading.field == no_field) {
      notes.push_back(fmt::format("column {} ('{}') is ignored", i + 1, row.cells[i]));
      continue;
    }
    if (const auto other = columns.of[heading.field])
      return at_line(row.line, fmt::format("the columns '{}' and '{}' mean the same; rename one",
                                           row.cells[*other], row.cells[i]));
    columns.of[heading.field] = i;
    if (heading.field == size_field) columns.unit = heading.unit;
  }
  return columns;
}

// "8x3.84TB", "960GB", or the "8x" of "8x 3.84TB".
bool looks_like_drives(const std::string& cell) {
  return parse_drives(cell).ok() ||
         ((cell.ends_with('x') || cell.ends_with('X')) && parse_drives(cell + "1TB").ok());
}

Result<ListColumns> columns_without_header(const ListRow& row) {
  const size_t count = row.cells.size();
  if (count < 2 || count > 4 || !has_drives(row)) {
    const auto drives = parse_drives(row.cells.back());
    return at_line(row.line, fmt::format("'{}' is neither a header with the columns node and size, "
                                         "nor a row such as 'node1,rack1,8,3.84TB'{}",
                                         fmt::join(row.cells, ","),
                                         drives.ok() ? "" : ": " + drives.error().message()));
  }
  if (count == 3 && parse_number(row.cells[1], UINT64_MAX).ok())
    return at_line(row.line, fmt::format("'{}' can be a rack or a number of drives; add the header "
                                         "'node,rack,size' or 'node,count,size'",
                                         row.cells[1]));
  ListColumns columns{.count = count};
  columns.of[node_field] = 0;
  columns.of[size_field] = count - 1;
  if (count > 2) columns.of[rack_field] = 1;
  if (count > 3) columns.of[count_field] = 2;
  return columns;
}

struct DriveList {
  std::vector<ListRow> rows;
  bool has_header = false;  // as its first row
};

// The separator is the one that shows a header, or else the first that the first row has.
Result<DriveList> split_list(std::string_view text) {
  std::optional<DriveList> plain;
  std::optional<Error> broken;
  for (const char separator : {'\t', ';', ',', '|', ' '}) {
    auto read = RowReader(text, separator).rows();
    if (!read.ok()) {
      if (!broken) broken = read.error();
      continue;
    }
    std::vector<ListRow>& rows = *read;
    if (rows.empty()) return DriveList{};
    if (separator == ' ' && broken && !plain) break;
    for (size_t i = 0; i < rows.size() && i <= title_rows_max; ++i) {
      if (is_header(rows[i])) {
        rows.erase(rows.begin(), rows.begin() + static_cast<ptrdiff_t>(i));
        return DriveList{std::move(rows), true};
      }
      if (rows[i].cells.size() > 1 && has_drives(rows[i])) break;
    }
    if (!plain && (rows.front().cells.size() > 1 || separator == ' '))
      plain = DriveList{std::move(rows), false};
  }
  if (broken && !(plain && has_drives(plain->rows.front()))) return *broken;
  return plain.value_or(DriveList{});
}

std::string cell_of(const ListRow& row, const ListColumns& columns, Field field) {
  const auto at = columns.of[field];
  return at && *at < row.cells.size() ? row.cells[*at] : "";
}

Result<Drives> drives_of(const ListRow& row, const ListColumns& columns) {
  const std::string size = cell_of(row, columns, size_field);
  if (!columns.of[count_field]) return parse_drives(size, columns.unit);
  const std::string given = cell_of(row, columns, count_field);
  const size_t digits = given.size() - (given.ends_with(".0") || given.ends_with(",0") ? 2 : 0);
  const auto count = parse_number(given.substr(0, digits), limits::disks_max - 1);
  if (!count.ok())
    return Error(Code::invalid, fmt::format("'{}' is not a number of drives from 0 to {}", given,
                                            limits::disks_max - 1));
  if (*count == 0) return Drives{0, 0};
  SP_TRY(const Drives drives, parse_drives(size, columns.unit));
  if (drives.count != 1)
    return Error(Code::invalid, fmt::format("'{}' and '{}' both give a number of drives; write "
                                            "only the size of one drive",
                                            given, size));
  return Drives{*count, drives.size_bytes};
}

// A stray character would make two nodes of one, or two racks.
Status check_list_name(const std::string& name) {
  const auto is_plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  const auto is_allowed = [&](char c) {
    return is_plain(c) || std::string_view(" ._:/-").find(c) != std::string_view::npos;
  };
  const std::string lower = lower_case(name);
  if (lower.empty() ||
      (is_plain(lower.back()) && std::all_of(lower.begin(), lower.end(), is_allowed)))
    return {};
  return Error(Code::invalid, fmt::format("'{}' is not a name; use A to Z, digits, spaces and "
                                          "._:/- and end with a letter or digit",
                                          name));
}

Status add_row(const ListRow& row, const ListColumns& columns, bool with_racks,
               Hardware& hardware) {
  if (row.cells.size() > columns.count)
    return Error(Code::invalid, fmt::format("'{}' is beyond the {} columns of the first row; put a "
                                            "value with a comma in quotation marks",
                                            row.cells.back(), columns.count));
  const std::string node = cell_of(row, columns, node_field),
                    rack = cell_of(row, columns, rack_field);
  if (node.empty()) return Error(Code::invalid, "the node is empty; name it in every row");
  if (columns.header.empty() && looks_like_drives(rack))
    return Error(Code::invalid, fmt::format("'{}' stands in the place of a rack; write one row for "
                                            "each kind of drive, such as 'node1,8x3.84TB'",
                                            rack));
  SP_CHECK(check_list_name(node));
  SP_CHECK(check_list_name(rack));
  for (const std::string_view sum : {"total", "totals", "sum", "subtotal", "grand total"})
    if (lower_case(node) == sum)
      return Error(Code::invalid, fmt::format("'{}' is a sum, not a node; remove the row", node));
  SP_TRY(const Drives drives, drives_of(row, columns));
  const auto is_named = [&node](const Hardware::Node& known) { return known.name == node; };
  if (rack.empty() && with_racks &&
      std::none_of(hardware.nodes.begin(), hardware.nodes.end(), is_named))
    return Error(
        Code::invalid,
        fmt::format("node '{}' has no rack, but other nodes have one; name its rack", node));
  return hardware.add(node, rack, drives);
}

}  // namespace

Status add_drive_list(std::string_view text, Hardware& hardware) {
  if (text.find('\0') != std::string_view::npos)
    return Error(Code::invalid, "this is not a text file; save it as CSV in UTF-8");
  SP_TRY(const DriveList list, split_list(text));
  if (list.rows.size() <= (list.has_header ? 1 : 0))
    return Error(Code::invalid, "the file lists no drives");
  SP_TRY(const ListColumns columns, list.has_header
                                        ? columns_of_header(list.rows.front(), hardware.notes)
                                        : columns_without_header(list.rows.front()));
  const bool with_racks = std::any_of(list.rows.begin(), list.rows.end(), [&](const ListRow& row) {
    return row.cells != columns.header && !cell_of(row, columns, rack_field).empty();
  });
  for (const ListRow& row : list.rows) {
    if (row.cells == columns.header) continue;
    if (const Status added = add_row(row, columns, with_racks, hardware); !added.ok())
      return at_line(row.line, added.error().message());
  }
  return {};
}

}  // namespace sp::plan
