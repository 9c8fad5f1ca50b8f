#include "mgmt/planning/related_rows.h"

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/volumecare/site_config.h"
#include "backup/volumecare/store_config.h"
#include "backup/volumecare/tier_plan.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/settings.h"

namespace sp::mgmt {

RelatedRows::RelatedRows(const map::Map& map, const VolumeIndex& index, const care::Config& config,
                         const Caller* viewer)
    : map_(map), index_(index), config_(config), viewer_(viewer) {
  if (std::ranges::all_of(config.policies, [](const auto& one) { return one.second.tier.empty(); }))
    return;
  // Whether points are late for their tier depends on the newest point and copy of the cluster.
  take_newest(VolumeIndex::key(VolumeIndex::By::own_point));
  take_newest(VolumeIndex::key(VolumeIndex::By::tier_copy));
  close();
}

bool RelatedRows::take(VolumeId id) {
  if (ids_.contains(id)) return true;
  if (!map_.volumes.contains(id) || !api::is_shown(map_, id) ||
      (viewer_ != nullptr && !is_seen_by(map_, *viewer_, id)))
    return false;
  ids_.insert(id);
  open_.push_back(id);
  return true;
}

void RelatedRows::take_all(VolumeIndex::Key key) {
  if (!taken_.insert(key).second) return;
  for (const VolumeId id : index_.ids(key)) take(id);
}

void RelatedRows::take_newest(VolumeIndex::Key key) {
  const std::span<const VolumeId> all = index_.ids(key);
  for (auto id = all.rbegin(); id != all.rend(); ++id)
    if (take(*id)) return;
}

void RelatedRows::take_labelled(std::string_view entity) {
  using By = VolumeIndex::By;
  const std::string_view stem = label_stem(entity);
  take_all(VolumeIndex::key(By::label, stem));
  const size_t sign = stem.find('=');
  if (sign == std::string_view::npos) return;
  const std::string_view value = stem.substr(sign + 1);
  take_all(VolumeIndex::key(By::volume_tag, stem.substr(0, sign), value));
  if (!care::is_machine(stem)) take_all(VolumeIndex::key(By::word, bare_word(value)));
}

void RelatedRows::take_relatives(const map::Volume& row) {
  using By = VolumeIndex::By;
  for (const std::string& one : volume_words(map_, row)) take_all(VolumeIndex::key(By::word, one));
  if (map::is_snapshot(map_, row.id)) {
    if (const std::string_view entity = api::tag_of(row, care::tag::entity); !entity.empty())
      take_labelled(care::entity_from_tag(entity));
    if (index_.ids(VolumeIndex::key(By::tier_copy)).empty()) return;
    const std::string original = care::copy_tag_of(sites::row_of(map_, row));
    for (const auto by : {By::volume_tag, By::snapshot_tag})
      take_all(VolumeIndex::key(by, care::tag::copy, original));
    return;
  }
  const care::Row listed = sites::row_of(map_, row);
  take_labelled(care::entity_of(listed, config_.groups));
  take_labelled(care::entity_of(listed, {}));  // as a volume of a mixed instance
  // It may be on its way back from a lower tier.
  const VolumeIndex::Key landings =
      VolumeIndex::key(By::volume_tag, "copy-of", bare_word(listed.name));
  if (index_.ids(landings).empty()) return;
  take_all(landings);
  take_newest(VolumeIndex::key(By::on_tier, row.template_name));
}

void RelatedRows::close() {
  while (!open_.empty()) {
    const VolumeId id = open_.back();
    open_.pop_back();
    take_relatives(map_.volumes.at(id));
  }
}

void RelatedRows::add_called(std::string_view text) {
  take_labelled(text);
  take_all(VolumeIndex::key(VolumeIndex::By::word, bare_word(text)));
  close();
}

void RelatedRows::add(VolumeId id) {
  take(id);
  close();
}

care::Estate RelatedRows::estate() const {
  std::vector<care::Row> volumes, snapshots;
  std::set<std::string> attached;
  for (const VolumeId id : ids_) {
    care::Row row = sites::row_of(map_, map_.volumes.at(id));
    const auto attachment = map_.attachments.lower_bound({id, 0});
    if (attachment != map_.attachments.end() && attachment->first.first == id)
      attached.insert(row.global_id);
    (map::is_snapshot(map_, id) ? snapshots : volumes).push_back(std::move(row));
  }
  care::Estate estate = care::estate_of(config_, std::move(volumes), std::move(snapshots));
  estate.attached = std::move(attached);
  for (const auto& [name, text] : pairs_of(map_, api::sites_bucket))
    if (const auto site = api::parse_site(name, text, name); site.ok())
      estate.delays_s[name] = site->min_delete_delay_s;
  for (const auto& [name, text] : pairs_of(map_, care::stores_bucket))
    estate.delays_s.try_emplace(name, 0);
  return estate;
}

}  // namespace sp::mgmt
