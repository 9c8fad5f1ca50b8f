#include "platform/base/planted.h"

#include <algorithm>

namespace sp {

namespace {

constexpr PlantedBugRow rows[] = {
#define SP_BUG(name, what) {#name, what},
#include "platform/base/planted_bugs.def"
#undef SP_BUG
    {"", ""},
};

}  // namespace

#ifdef SP_PLANTED
std::vector<std::string_view> planted_now;

bool is_planted(std::string_view name) {
  return std::ranges::find(planted_now, name) != planted_now.end();
}
#endif

std::span<const PlantedBugRow> planted_bugs() { return std::span(rows).first(std::size(rows) - 1); }

std::vector<std::string_view> planted_bugs_of(std::string_view names) {
  const auto all = planted_bugs();
  std::vector<std::string_view> bugs;
  for (size_t from = 0; from <= names.size(); from += bugs.back().size() + 1) {
    const std::string_view name = names.substr(from, names.find(',', from) - from);
    const auto row = std::ranges::find(all, name, &PlantedBugRow::name);
    if (row == all.end()) return {};
    bugs.push_back(row->name);
  }
  return bugs;
}

}  // namespace sp
