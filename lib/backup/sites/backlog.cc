#include "backup/sites/backlog.h"

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/freezing.h"
#include "platform/base/planted.h"

namespace sp::sites {

namespace {

constexpr int64_t backup_objective_s = 900;
constexpr int64_t thaw_awaited_s = 600;  // the run that took the point may have died

class Planner {
 public:
  explicit Planner(const BacklogInput& input) : in_(input), map_(input.map) { find_common(); }

  Backlog plan() {
    const care::Estate estate = own_estate(map_, in_.config, in_.horizon);
    for (const auto& [id, series] : estate.points) {
      // What the site has deleted since it was told that the machine is gone does not go again.
      const care::Policy* const policy = policy_for(in_.config, series, in_.site);
      const size_t before = backlog_.shipments.size();
      if (policy != nullptr && !was_told_gone(series))
        plan_series(series, *policy,
                    !series[0].has_tag(care::tag::leftover) && !is_overtaken(estate, series) &&
                        !awaits_thaw(estate, series[0]));
      if ((backlog_.shipments.size() == before &&
           care::expected_by(estate, series, in_.site) == nullptr) ||
          is_undeleted(series))
        plan_ending(series);
    }
    for (const care::DroppedSite& dropped : care::dropped_sites(estate))
      if (dropped.site == in_.site)
        for (const care::Row& row : dropped.point->snapshots) needed_.insert(volume_of(row).id);
    plan_backups();
    settle_bases();
    for (const auto& [identity, token] : in_.holdings.partial)
      if (!on_their_way_.contains(identity)) backlog_.abandoned.push_back(identity);
    const auto urgency = [](const Shipment& shipment) {
      return static_cast<double>(shipment.lag_s) /
             static_cast<double>(std::max<int64_t>(shipment.objective_s, 1));
    };
    std::stable_sort(backlog_.shipments.begin(), backlog_.shipments.end(),
                     [&](const Shipment& a, const Shipment& b) { return urgency(a) > urgency(b); });
    return std::move(backlog_);
  }

 private:
  using Family = std::tuple<VolumeId, GroupId, std::string>;

  const map::Volume& volume_of(const care::Row& row) const {
    return map_.volumes.at(static_cast<VolumeId>(row.serial));
  }
  VolumeId source_of(VolumeId snapshot) const { return map_.lineages.at(snapshot).source; }
  // Snapshots of one volume, and of those that took its place.
  Family family_of(const map::Volume& snapshot) const {
    const std::string_view key = api::tag_of(snapshot, care::tag::volume);
    return {snapshot.root, snapshot.group,
            key.empty() ? api::global_id(map_, source_of(snapshot.id)) : std::string(key)};
  }

  void find_common() {
    for (const auto& [id, row] : map_.volumes) {
      if (!map::is_snapshot(map_, id) || !api::is_shown(map_, id)) continue;
      std::string identity = api::identity_of(map_, row);
      if (!in_.holdings.snapshots.contains(identity)) continue;
      common_.insert(id);
      if (in_.holdings.damaged.contains(identity)) continue;
      by_layer_[map::layer_of(map_, id)] = id;
      by_family_[family_of(row)] = id;
    }
  }

  VolumeId base_of(const map::Volume& snapshot) const {
    for (VolumeId layer = map::layer_of(map_, snapshot.id); layer != 0;
         layer = map::parent_of(map_, layer)) {
      const auto below = by_layer_.find(layer);
      if (below != by_layer_.end() && can_compare(snapshot, map_.volumes.at(below->second)))
        return below->second;
    }
    const auto beside = by_family_.find(family_of(snapshot));
    return beside == by_family_.end() ? 0 : beside->second;
  }

  // The base of a stream that broke off need not be there any more: its volume has the content.
  std::optional<Parcel> resumed(const map::Volume& snapshot) const {
    const auto partial = in_.holdings.partial.find(api::identity_of(map_, snapshot));
    if (partial == in_.holdings.partial.end()) return std::nullopt;
    const replicate::Token& token = partial->second;
    if (token.offset > snapshot.size_bytes || token.offset % limits::block_bytes != 0)
      return std::nullopt;
    if (token.base.empty()) return Parcel{snapshot.id, 0, token.offset};
    for (const auto& [id, row] : map_.volumes)
      if (can_compare(snapshot, row) && map::is_snapshot(map_, id) && api::is_shown(map_, id) &&
          api::identity_of(map_, row) == token.base)
        return Parcel{snapshot.id, id, token.offset};
    return std::nullopt;
  }

  void add_parcel(Shipment& shipment, const map::Volume& snapshot) {
    needed_.insert(snapshot.id);
    if (common_.contains(snapshot.id)) return;
    const auto goes_on = resumed(snapshot);
    shipment.parcels.push_back(goes_on ? *goes_on : Parcel{snapshot.id, base_of(snapshot), 0});
    if (!SP_PLANTED_BUG(sites_lets_go_of_base_early)) needed_.insert(shipment.parcels.back().base);
    on_their_way_.insert(api::identity_of(map_, snapshot));
  }

  void plan_series(const care::Series& series, const care::Policy& policy, bool may_go) {
    const care::Point *common = nullptr, *next = nullptr;
    for (const care::Point& point : series) {
      if (!point.whole()) continue;
      const auto& rows = point.snapshots;
      if (std::all_of(rows.begin(), rows.end(), [this](const care::Row& row) {
            return common_.contains(volume_of(row).id);
          })) {
        common = &point;
        break;
      }
      const bool is_begun = std::any_of(rows.begin(), rows.end(), [this](const care::Row& row) {
        const auto parcel = resumed(volume_of(row));
        return parcel && parcel->start > 0;
      });
      if (next == nullptr || (is_begun && !SP_PLANTED_BUG(sites_always_sends_newest)))
        next = &point;
    }
    if (common != nullptr && (next == nullptr || !SP_PLANTED_BUG(sites_lets_go_of_base_early)))
      for (const care::Row& row : common->snapshots)
        if (has_future(volume_of(row))) keep(volume_of(row));
    if (next == nullptr || !may_go) return;
    Shipment shipment{.entity = next->entity,
                      .point = *next,
                      .label = next->slot,
                      .lag_s = in_.now_s - (common == nullptr ? series.back() : *common).time_s,
                      .objective_s = policy.objective_s};
    for (const care::Row& row : next->snapshots) add_parcel(shipment, volume_of(row));
    backlog_.shipments.push_back(std::move(shipment));
  }

  // Its volumes have newer points under another name. The site thins the old ones out by those.
  // The time counts too, because a move between members gives new serials to old points.
  static bool is_overtaken(const care::Estate& estate, const care::Series& series) {
    const care::Point& last = series[0];
    if (!last.earlier && estate.entities.contains(last.entity)) return false;
    return std::ranges::any_of(estate.series_with(care::mark_of_snapshot(last.snapshots[0])),
                               [&](const care::Series* other) {
                                 return other->front().serial > last.serial &&
                                        other->front().time_s >= last.time_s &&
                                        volumes_of(other->front()).covers(volumes_of(last));
                               });
  }

  // Only the thaw shows whether the freeze has held, and a copy would lack the mark if it has not.
  bool awaits_thaw(const care::Estate& estate, const care::Point& point) const {
    const auto entity = estate.entities.find(point.entity);
    if (entity == estate.entities.end() || in_.now_s - point.time_s > thaw_awaited_s ||
        point.has_tag(care::tag::last) || !care::unfrozen_reason_of(point).empty())
      return false;
    return std::ranges::any_of(entity->second.volumes, [](const care::Row& volume) {
      return volume.tags.contains(care::tag::frozen);
    });
  }

  bool was_told_gone(const care::Series& series) const {
    return series[0].has_tag(care::tag::gone) &&
           series[0].snapshots[0].tag(Ending::told_tag(in_.site)) == "gone";
  }

  care::Series::const_iterator last_common(const care::Series& series) const {
    return std::ranges::find_if(series, [this](const care::Point& point) {
      return common_.contains(volume_of(point.snapshots[0]).id);
    });
  }

  // The site takes the volumes for deleted, and lets their points expire until it hears otherwise.
  bool is_undeleted(const care::Series& series) const {
    const auto last = last_common(series);
    return last != series.end() && !series[0].has_tag(care::tag::gone) &&
           last->snapshots[0].tag(Ending::told_tag(in_.site)) == "gone";
  }

  void plan_ending(const care::Series& series) {
    const auto last = last_common(series);
    if (last == series.end() || series[0].has_tag(care::tag::retired)) return;
    const map::Volume& snapshot = volume_of(last->snapshots[0]);
    const Ending ending{snapshot.id, api::identity_of(map_, snapshot),
                        series[0].has_tag(care::tag::gone)};
    if (api::tag_of(snapshot, Ending::told_tag(in_.site)) != ending.told_value())
      backlog_.endings.push_back(ending);
  }

  // Of a volume that is gone no difference will come.
  bool has_future(const map::Volume& snapshot) const {
    const VolumeId source = source_of(snapshot.id);
    return map_.volumes.contains(source) && !map::is_in_trash(map_, source);
  }
  void keep(const map::Volume& snapshot) {
    needed_.insert(snapshot.id);
    if (api::tag_of(snapshot, api::site_tag::base + in_.site) != api::site_tag::there)
      backlog_.tags[snapshot.id][api::site_tag::base + in_.site] = api::site_tag::there;
  }

  // Of each volume the oldest: the next one builds on it.
  void plan_backups() {
    const std::string to = api::site_tag::to + in_.site;
    std::set<VolumeId> sources;
    for (const auto& [id, row] : map_.volumes) {
      if (id > in_.horizon || !row.tags.contains(to) || !map::is_snapshot(map_, id) ||
          !api::is_shown(map_, id))
        continue;
      if (common_.contains(id)) {
        backlog_.tags[id][to] = "";
      } else if (!in_.unreadable.contains(id) && sources.insert(source_of(id)).second) {
        Shipment shipment{.entity = "volume=" + api::global_id(map_, source_of(id)),
                          .label = api::shown_name(map_, row),
                          .lag_s = in_.now_s - row.created_ms / 1000,
                          .objective_s = backup_objective_s};
        add_parcel(shipment, row);
        backlog_.shipments.push_back(std::move(shipment));
      } else if (!in_.unreadable.contains(id)) {
        on_their_way_.insert(api::identity_of(map_, row));  // it may have overtaken such a one
      }
    }
  }

  void settle_bases() {
    const std::string base = api::site_tag::base + in_.site;
    for (const auto& [id, row] : map_.volumes)
      if (id <= in_.horizon && row.tags.contains(base) && !needed_.contains(id) &&
          api::is_shown(map_, id))
        backlog_.tags[id][base] = "";
  }

  const BacklogInput& in_;
  const map::Map& map_;
  std::set<VolumeId> common_, needed_;
  std::map<VolumeId, VolumeId> by_layer_;  // of the common ones
  std::map<Family, VolumeId> by_family_;   // the newest
  std::set<std::string> on_their_way_;
  Backlog backlog_;
};

}  // namespace

bool Shipment::is_full() const {
  return std::any_of(parcels.begin(), parcels.end(),
                     [](const Parcel& parcel) { return parcel.base == 0; });
}

Backlog backlog_of(const BacklogInput& input) { return Planner(input).plan(); }

const care::Policy* policy_for(const care::Config& config, const care::Series& series,
                               const std::string& site) {
  const care::Policy* const policy = config.find(series.front().policy);
  const bool goes =
      policy != nullptr && std::count(policy->remotes.begin(), policy->remotes.end(), site) != 0;
  return goes && !series.front().has_tag(care::tag::retired) ? policy : nullptr;
}

care::Points own_points(const map::Map& map, VolumeId horizon) {
  const std::string origin = api::site_tag::origin;
  return points_in(
      map, [&](const map::Volume& row) { return row.id <= horizon && !row.tags.contains(origin); });
}

}  // namespace sp::sites
