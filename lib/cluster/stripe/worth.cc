#include "cluster/stripe/worth.h"

#include <algorithm>

#include "cluster/stripe/head.h"
#include "platform/base/assert.h"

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

Worth worth(const Survey& survey, bool anything) {
  uint32_t counts = 0;
  for (const Survey::Member& member : survey.members) counts += member.coded;
  const bool crowded = survey.used.count() >= shelves - 1;
  if (!survey.stuck && (crowded || is_wasteful(survey.stored, counts)))
    return !survey.used.all() && saves(survey, true, anything) ? Worth::all : Worth::thaw;
  return !crowded && saves(survey, false, anything) ? Worth::plain : Worth::nothing;
}

uint8_t free_shelf(const Survey& survey, uint64_t turn) {
  SP_ASSERT(!survey.used.all());
  while (survey.used.test(turn % shelves)) ++turn;
  return static_cast<uint8_t>(turn % shelves);
}

}  // namespace sp::stripe
