#include "backup/sites/dr_power.h"

#include <algorithm>

namespace sp::sites {

namespace {

std::string last_was_text(std::string_view mark, Was was) {
  return std::string(mark) + "." + was_text(was);
}

}  // namespace

std::string was_text(Was was) {
  constexpr const char* names[] = {"", "on", "off", "detached"};
  return names[static_cast<size_t>(was)];
}

Was was_of_volume(const care::Row& volume) {
  for (const Was was : {Was::on, Was::off, Was::detached})
    if (volume.tag(was_tag) == was_text(was)) return was;
  return Was::unknown;
}

Was was_of_volumes(const std::vector<care::Row>& volumes) {
  for (const care::Row& volume : volumes)
    if (const Was was = was_of_volume(volume); was != Was::unknown) return was;
  return Was::unknown;
}

care::Tags tags_of_last_point(const std::string& mark, Was was) {
  care::Tags tags{{care::tag::last, mark}};
  if (!mark.empty() && was != Was::unknown) tags[last_was_tag] = last_was_text(mark, was);
  return tags;
}

Was was_of_point(const care::Point& point, const Ledger& ledger) {
  // The switch of an earlier term says nothing of a machine that has run since.
  const std::string& mark = ledger.term.mark;
  const care::Row& first = point.snapshots[0];
  const bool has_run_since = !ledger.owns() && ledger.heard.work_term == ledger.term.number;
  if (!mark.empty() && !has_run_since && first.tag(care::tag::last) == mark) {
    for (const Was was : {Was::on, Was::off, Was::detached})
      if (first.tag(last_was_tag) == last_was_text(mark, was)) return was;
    return Was::unknown;
  }
  const auto is_detached = [&](const care::Row& snapshot) {
    return ledger.heard.detached.contains(std::string(snapshot.tag(care::tag::volume)));
  };
  return std::ranges::all_of(point.disks(), is_detached) ? Was::detached : Was::unknown;
}

}  // namespace sp::sites
