#include "tools/stats/catalogue.h"

#include <algorithm>

namespace sp::stats {

namespace {

constexpr Description descriptions[] = {
#define SP_METRIC(name, type, part, labels, help) \
  {"sp_" #name, Type::type, Part::part, labels, help},
#include "tools/stats/metrics.def"
#undef SP_METRIC
};
constexpr std::string_view type_names[] = {"gauge", "counter", "histogram"};
constexpr std::string_view part_names[] = {"local", "cluster", "space", "care"};

}  // namespace

std::span<const Description> catalogue() { return descriptions; }
const Description& description(Metric metric) { return descriptions[static_cast<size_t>(metric)]; }
std::string_view type_text(Type type) { return type_names[static_cast<size_t>(type)]; }
std::string_view part_text(Part part) { return part_names[static_cast<size_t>(part)]; }

std::string series_name(Metric metric) {
  const Description& about = description(metric);
  return std::string(about.name) + (about.type == Type::counter ? "_total" : "");
}

Result<Parts> Parts::parse(std::string_view text) {
  Parts parts;
  if (text.empty()) parts.chosen_.set();
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(','));
    const auto* const found = std::ranges::find(part_names, word);
    if (found == std::end(part_names))
      return Error(Code::invalid, "parts are local, cluster, space and care, with commas between");
    parts.chosen_.set(static_cast<size_t>(found - part_names));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
  }
  return parts;
}

}  // namespace sp::stats
