#include "tools/backup/choice.h"

#include <fmt/format.h>

#include "backup/sites/link.h"
#include "backup/stores/in_use.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/lookup.h"
#include "cluster/map/snapshot_tags.h"

namespace sp::backup {

namespace {

using stores::StoredPoint;

// Clusters that share a store can have different machines of one name, or one has a test copy.
Status check_one_cluster(const stores::Catalogue& catalogue, const StoredPoint& latest) {
  std::map<std::string, std::string> newest;
  for (const StoredPoint& point : catalogue.points())
    if (point.entity() == latest.entity()) newest[point.index->cluster()] = point.slot();
  if (newest.size() == 1) return {};
  std::string text =
      fmt::format("several clusters have points of {}: give one of", latest.entity());
  for (const auto& [cluster, slot] : newest)
    text += fmt::format("\n  --cluster {}  (its latest point is {})", cluster, slot);
  return Error(Code::invalid, text);
}

// No point of its machine that can be read was stored between the two.
bool is_next_after(const stores::Catalogue& catalogue, const StoredPoint& point, uint64_t serial) {
  return std::ranges::none_of(catalogue.points(), [&](const StoredPoint& other) {
    return other.index == point.index && other.name.entity == point.name.entity &&
           other.name.key != point.name.key && other.name.serial > point.name.serial &&
           other.name.serial < serial;
  });
}

}  // namespace

std::string volume_of(const stores::StoredSnapshot& snapshot) {
  const std::string name = care::volume_name_of(snapshot.row());
  return name.empty() ? "~" + care::volume_id_of(snapshot.row()) : name;
}

bool is_of_definition(const stores::Chain& chain) {
  return care::is_definition(chain.back().row());
}

std::string tags_text(std::span<const stores::StoredSnapshot> snapshots) {
  std::set<std::string> tags;
  for (const stores::StoredSnapshot& snapshot : snapshots)
    for (const auto& [name, value] : snapshot.tags)
      if (!name.starts_with("vc-") && name != map::template_tag)
        tags.insert(fmt::format("{}={}", name, value));
  return fmt::format("{}", fmt::join(tags, ","));
}

std::string unfrozen_reason_of(const StoredPoint& point) {
  for (const stores::StoredSnapshot& snapshot : point.file.snapshots)
    if (std::string why = care::unfrozen_reason_of(snapshot.row()); !why.empty()) return why;
  return "";
}

Result<const StoredPoint*> point_meant(Session& session, stores::Catalogue& catalogue,
                                       const Values& values, const std::string& own) {
  if (values.entity.empty() || values.point == "all")
    return Error(Code::invalid, "name one machine and one point: see 'sp-backup list'");
  SP_CHECK(session.wait(catalogue.read({values.cluster, values.entity})));
  const bool wants_latest = values.point.empty() || values.point == "latest";
  const auto found = catalogue.find(values.entity, wants_latest ? "latest" : values.point);
  const bool wants_newest = wants_latest || care::is_before_time(values.point);
  // An older point must not pass for the newest one.
  for (const stores::Catalogue::Unreadable& one : catalogue.unreadable()) {
    if (!found.ok() && stores::is_withheld(one.why) && one.name.slot != values.point &&
        !wants_newest)
      continue;
    if (!found.ok())
      return Error(one.why.code(),
                   fmt::format("{}; {}", found.error().message(), one.why.message()));
    const StoredPoint& point = *found->front();
    const bool may_be_meant = one.name.serial > point.name.serial &&
                              (wants_latest || is_next_after(catalogue, point, one.name.serial));
    if (wants_newest && one.name.entity == point.name.entity &&
        (may_be_meant || (one.index != point.index && !stores::is_withheld(one.why))))
      return Error(one.why.code(),
                   fmt::format("{}; the newest point that can be read is {}: name it",
                               one.why.message(), point.slot()));
  }
  if (!found.ok()) return found.error();
  if (wants_newest && found->front()->index->cluster() != own)
    SP_CHECK(check_one_cluster(catalogue, *found->front()));
  if (const std::string why = unfrozen_reason_of(*found->front()); !why.empty())
    fmt::print(stderr, "sp-backup: {}\n", sites::printable(care::unfrozen_warning(why)));
  return found->front();
}

Status while_in_use(Session& session, const StoredPoint& point,
                    const std::function<Status()>& work) {
  stores::UseMark mark(session.host(), point);
  const Status marked = session.wait(mark.put());
  if (!marked.ok())
    fmt::print(stderr,
               "sp-backup: a prune may delete this point meanwhile, because the store takes no "
               "mark: {}\n",
               marked.error().message());
  Status outcome = work();
  if (marked.ok()) session.wait(mark.remove());
  return outcome;
}

}  // namespace sp::backup
