#include "cluster/stripe/worth.h"

#include <algorithm>

#include "cluster/stripe/head.h"
#include "platform/base/assert.h"
#include "platform/base/limits.h"

namespace sp::stripe {

namespace {

bool saves(const Survey& survey, bool with_coded, bool anything) {
  uint32_t all = 0, rows = 0, notes = 0;
  for (const Survey::Member& member : survey.members) {
    const uint32_t blocks = member.quiet + (with_coded ? member.coded : 0);
    all += blocks;
    rows = std::max(rows, blocks);
    if (blocks > 0) ++notes;
  }
  const uint32_t head = head_blocks(static_cast<uint32_t>(survey.members.size()), all);
  const uint32_t raw = all + map::parity_columns * (rows + head) + limits::copies_max * notes;
  return all > 0 && (anything || raw * 10 <= all * limits::copies_max * 9);
}

}  // namespace

uint32_t waste_one_in(uint32_t fill_percent) {
  constexpr uint32_t percent_per_doubling = 2, doublings_max = 3;
  if (fill_percent < limits::fill_percent_warning) return 3;
  const auto beyond = static_cast<uint32_t>(fill_percent - limits::fill_percent_warning);
  return 8U << std::min(beyond / percent_per_doubling, doublings_max);
}

bool is_wasteful(uint32_t stored, uint32_t counts, uint32_t fill_percent) {
  return counts < stored && waste_one_in(fill_percent) * (stored - counts) >= stored;
}

uint8_t minor_waste_percent(uint32_t stored, uint32_t counts) {
  return is_wasteful(stored, counts, 0) ? 0
                                        : static_cast<uint8_t>((stored - counts) * 100 / stored);
}

Worth worth(const Survey& survey, bool anything) {
  uint32_t counts = 0;
  for (const Survey::Member& member : survey.members) counts += member.coded;
  const bool crowded = survey.used.count() >= shelves - 1;
  if (!survey.stuck && (crowded || is_wasteful(survey.stored, counts, survey.fill_percent))) {
    if (!survey.used.all() && saves(survey, true, anything)) return Worth::all;
    // Copies would take more space than a stripe with little waste.
    if (crowded || is_wasteful(survey.stored, counts, 0)) return Worth::thaw;
  }
  return !crowded && saves(survey, false, anything) ? Worth::plain : Worth::nothing;
}

uint8_t free_shelf(const Survey& survey, uint64_t turn) {
  SP_ASSERT(!survey.used.all());
  while (survey.used.test(turn % shelves)) ++turn;
  return static_cast<uint8_t>(turn % shelves);
}

}  // namespace sp::stripe
