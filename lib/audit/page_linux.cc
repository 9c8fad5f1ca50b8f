// Reads one page of records, from all chains of a directory in the order of their times.
#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <set>
#include <sstream>

#include "audit/files_linux.h"

namespace sp::audit {

namespace {

constexpr uint64_t scanned_bytes_max = 16u << 20, page_bytes_max = 2u << 20;
// Times in a chain come from several clocks, and a clock may be set back. So the search passes
// Query::since_ms by this many lines in a row.
constexpr uint32_t early_lines_max = 2000;

struct Strand {
  std::string chain;
  BackwardLines lines;
  int64_t time_ms = INT64_MAX;  // of the line; that of an unreadable line is its successor's
  uint32_t early_lines = 0;
};

// A cursor has three words for each chain that is not exhausted.
Result<std::map<std::string, BackwardLines::Place>> parse_cursor(const std::string& cursor) {
  std::map<std::string, BackwardLines::Place> places;
  std::istringstream words(cursor);
  for (std::string chain; words >> chain;)
    if (!(words >> places[chain].file >> places[chain].offset))
      return Error(Code::invalid, "cursor must be the member 'next' of an earlier answer");
  return places;
}

Result<bool> advance_strand(Strand& strand, const Query& query) {
  SP_TRY(const bool has_line, strand.lines.step());
  if (!has_line) return false;
  strand.time_ms = time_of_line(strand.lines.line()).value_or(strand.time_ms);
  strand.early_lines = strand.time_ms < query.since_ms ? strand.early_lines + 1 : 0;
  return strand.early_lines <= early_lines_max;
}

Result<std::list<Strand>> open_strands(const std::string& directory, const Query& query) {
  SP_TRY(auto places, parse_cursor(query.cursor));
  SP_TRY(auto chains, list_chains(directory));
  std::list<Strand> strands;
  for (auto& [chain, files] : chains) {
    if (!query.cursor.empty() && !places.contains(chain)) continue;
    Strand strand{chain, BackwardLines(std::move(files), places[chain])};
    SP_TRY(const bool has_line, advance_strand(strand, query));
    if (has_line) strands.push_back(std::move(strand));
  }
  return strands;
}

std::optional<Record> selected_record(const Strand& strand, const Query& query, Page& page) {
  const std::string_view line = strand.lines.line();
  const bool is_in_time = strand.time_ms >= query.since_ms && strand.time_ms < query.until_ms;
  const bool tells_of_loss = line.find(R"("kind":"lost")") != std::string_view::npos;
  if (time_of_line(line) && !(is_in_time && (tells_of_loss || query.may_select(line))))
    return std::nullopt;
  std::optional<Record> record = parse_line(line);
  if (!record && strand.lines.is_complete()) ++page.unreadable;
  if (!record || query.selects(*record)) return record;
  if (record->kind == "lost") page.lost += record->count;
  return std::nullopt;
}

}  // namespace

Result<Page> read_page(const std::string& directory, const Query& query) {
  SP_TRY(std::list<Strand> strands, open_strands(directory, query));
  Page page;
  uint64_t scanned_bytes = 0, taken_bytes = 0;
  std::set<std::string> keys;
  while (!strands.empty() && scanned_bytes < scanned_bytes_max && taken_bytes < page_bytes_max) {
    const auto newest = std::ranges::max_element(strands, {}, &Strand::time_ms);
    const size_t bytes = newest->lines.line().size() + 1;
    scanned_bytes += bytes;
    if (std::optional<Record> record = selected_record(*newest, query, page)) {
      keys.insert(query.is_folded ? folding_key(*record) : record->hash);
      if (keys.size() > query.limit) break;
      page.records.push_back(std::move(*record));
      taken_bytes += bytes;
    }
    SP_TRY(const bool has_line, advance_strand(*newest, query));
    if (!has_line) strands.erase(newest);
  }
  for (const Strand& strand : strands)
    page.next += fmt::format("{}{} {} {}", page.next.empty() ? "" : " ", strand.chain,
                             strand.lines.place().file, strand.lines.place().offset);
  if (query.is_folded) page.records = fold(std::move(page.records));
  return page;
}

}  // namespace sp::audit
