#include "backup/volumecare/coverage.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::care {

namespace {

// In the newest point of this cluster that a policy has asked for; null: there is none.
const Row* last_protected_snapshot(const Estate& estate, const Row& volume) {
  const VolumeMark mark = mark_of_volume(volume);
  const Row* last = nullptr;
  for (const Series* const series : estate.series_with(mark)) {
    for (const Point& point : *series) {
      const Row* const snapshot = point.of_volume(mark);
      if (!point.site.empty() || snapshot == nullptr || point.policy == no_policy) continue;
      if (last == nullptr || order_of(*snapshot) > order_of(*last)) last = snapshot;
    }
  }
  return last;
}

// [template:*] says nothing of a volume that has only fallen out of its own section.
bool is_unprotected_on_purpose(const Config& config, const Row& volume, const Row& snapshot) {
  return volume.tags.contains(tag::policy) ||
         (config.templates.contains(volume.template_name) &&
          snapshot.template_name == volume.template_name && !snapshot.tags.contains(tag::by_tag));
}

bool sends_to(const Policy* policy, const std::string& site) {
  return policy != nullptr && std::ranges::count(policy->remotes, site) != 0;
}

bool is_apart_on_purpose(const Entity& entity) {
  return std::ranges::any_of(entity.volumes,
                             [](const Row& volume) { return volume.tags.contains(tag::apart); });
}

}  // namespace

std::vector<DroppedSite> dropped_sites(const Estate& estate) {
  std::vector<DroppedSite> dropped;
  for (const auto& [name, entity] : estate.entities) {
    const Policy* const policy = estate.config.find(entity.policy);
    if (policy == nullptr || entity.policy == no_policy) continue;
    const VolumeSet volumes = volumes_of(entity);
    for (const Point* const point : history_of(estate, entity)) {
      if (!point->site.empty() || point->has_tag(tag::retired)) continue;
      for (std::string& site : bases_of(point->snapshots[0]))
        if (!sends_to(policy, site) && point->is_at(site) && !point->has_tag(tag::last_at + site) &&
            volumes.overlaps(volumes_of(*point)))
          dropped.push_back({&entity, point, std::move(site)});
    }
  }
  return dropped;
}

std::vector<Problem> lapses_of(const Estate& estate) {
  std::vector<Problem> lapses;
  if (SP_PLANTED_BUG(care_overlooks_lapse)) return lapses;
  std::set<std::pair<std::string, std::string>> told;
  for (const auto& [entity, point, site] : dropped_sites(estate))
    if (estate.delays_s.contains(site) && told.emplace(entity->name, site).second)
      lapses.push_back(
          {entity->name,
           fmt::format("its copies to {0} have ended, because policy '{1}' does not send there: "
                       "correct 'mode' and 'remote' by 'sp-vcctl config edit', or say that it is "
                       "meant by 'sp-vcctl end {0} --yes'",
                       site, entity->policy)});
  for (const auto& [name, entity] : estate.entities) {
    if (entity.policy != no_policy) continue;
    for (const Row& volume : entity.volumes) {
      const Row* const snapshot = last_protected_snapshot(estate, volume);
      if (snapshot == nullptr || is_unprotected_on_purpose(estate.config, volume, *snapshot))
        continue;
      lapses.push_back(
          {name,
           fmt::format("it had policy '{}', and gets no points any more: add a "
                       "[template:{}] by 'sp-vcctl config edit', or say that it is meant by "
                       "'sp-volume update {} --tag vc-policy=no'",
                       snapshot->tag(tag::policy), volume.template_name, shown_volume(volume))});
      break;
    }
  }
  return lapses;
}

std::vector<const Entity*> other_parts_of(const Estate& estate, const Identity& identity) {
  std::vector<const Entity*> parts;
  for (const Entity* const other : estate.entities_labelled(identity.label)) {
    const Identity& its = other->identity;
    if (!is_same({its.label, identity.owner, its.cloud}, identity)) continue;
    if (its.owner == identity.owner && is_apart_on_purpose(*other)) return {};
    // Two tenants number their machines independently, unless one cloud does that for both.
    const bool may_be_one = its.owner.is_none() || identity.owner.is_none() ||
                            (is_given_once(its) && is_given_once(identity));
    if (its.owner != identity.owner && may_be_one && !is_apart_on_purpose(*other))
      parts.push_back(other);
  }
  return parts;
}

std::vector<Problem> splits_of(const Estate& estate) {
  std::vector<Problem> splits;
  for (const auto& [name, entity] : estate.entities) {
    if (name == entity.identity.label) continue;
    for (const Entity* const other : other_parts_of(estate, entity.identity)) {
      // Each pair once, and at the part without a tenant.
      if (other->identity.owner < entity.identity.owner ||
          (entity.policy == no_policy && other->policy == no_policy))
        continue;
      std::vector<std::string> volumes;
      volumes.reserve(entity.volumes.size());
      for (const Row& volume : entity.volumes) volumes.push_back(shown_volume(volume));
      splits.push_back(
          {name, fmt::format("it differs from {} only in its tenant, and shares no new "
                             "recovery points with it: if they are one virtual machine, run "
                             "'sp-tenant assign {} {} "
                             "--merge', and otherwise 'sp-volume update {} --tag {}=yes'",
                             other->name, other->identity.owner.name, fmt::join(volumes, " "),
                             volumes[0], tag::apart)});
      break;
    }
  }
  return splits;
}

std::set<std::string> wanted_sites(const Estate& estate) {
  std::set<std::string> sites;
  for (const auto& [name, entity] : estate.entities)
    if (const Policy* const policy = estate.config.find(entity.policy))
      sites.insert(policy->remotes.begin(), policy->remotes.end());
  for (const Row& backup : estate.backups)
    for (std::string& site : sites_in_tags(backup, tag::to)) sites.insert(std::move(site));
  return sites;
}

const Policy* expected_by(const Estate& estate, const Series& series, const std::string& site) {
  const Point& newest = series[0];
  const auto entity = estate.entities.find(newest.entity);
  // The newest point may be the one before a revert, taken while the machine had no policy.
  const auto was_to_go = [&](const Point& point) {
    return sends_to(estate.config.find(point.policy), site);
  };
  if (!newest.site.empty() || newest.earlier || entity == estate.entities.end() ||
      newest.has_tag(tag::retired) || std::ranges::none_of(series, was_to_go))
    return nullptr;
  const std::string& today = entity->second.policy;
  const Policy* const policy = estate.config.find(today.empty() ? newest.policy : today);
  return sends_to(policy, site) ? policy : nullptr;
}

std::vector<SiteLag> lags_at(const Estate& estate, const std::string& site, int64_t now_s) {
  std::vector<SiteLag> lags;
  for (const auto& [id, series] : estate.points) {
    const Policy* const policy = expected_by(estate, series, site);
    if (policy == nullptr) continue;
    int64_t since_s = 0;
    for (const Point& point : series) {
      // A point that was never meant to go, such as the one before a revert, hides no older one.
      if (!sends_to(estate.config.find(point.policy), site)) continue;
      since_s = point.time_s;
      if (point.is_at(site)) break;
    }
    lags.push_back({&series, now_s - since_s, policy->objective_s});
  }
  return lags;
}

const Row* oldest_backup_for(const Estate& estate, const std::string& site) {
  const Row* oldest = nullptr;
  for (const Row& backup : estate.backups)
    if (backup.tags.contains(tag::to + site) &&
        (oldest == nullptr || backup.created_s < oldest->created_s))
      oldest = &backup;
  return SP_PLANTED_BUG(care_overlooks_backups) ? nullptr : oldest;
}

}  // namespace sp::care
