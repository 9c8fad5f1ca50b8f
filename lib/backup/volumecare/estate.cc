#include "backup/volumecare/estate.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/definition.h"
#include "backup/volumecare/freezing.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/limits.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::care {

namespace {

constexpr size_t stem_bytes_max = 100;  // leaves room for the slot, and for a site in front

bool is_unfinished(const Row& volume) {
  return (volume.tags.contains("sp-receive") && volume.name.ends_with(".receiving")) ||
         volume.name.ends_with(".importing") ||
         (volume.name.starts_with('~') && volume.tags.contains("copy-of"));
}

std::string_view policy_name_of(const Config& config, const Row& volume) {
  if (const std::string_view own = volume.tag(tag::policy); !own.empty()) return own;
  auto at = config.templates.find(volume.template_name);
  if (at == config.templates.end()) at = config.templates.find("*");
  return at == config.templates.end() ? std::string_view(no_policy) : at->second;
}

std::string problem_of(const Config& config, const Entity& entity) {
  const Row& first = entity.volumes.front();
  const std::string_view name = policy_name_of(config, first);
  std::map<std::string_view, const Row*> keys;
  for (const Row& volume : entity.volumes) {
    if (const std::string_view other = policy_name_of(config, volume); other != name)
      return fmt::format("{} has policy '{}' and {} has '{}': give them the same tag vc-policy",
                         shown_volume(first), name, shown_volume(volume), other);
    if (const auto [twin, is_new] = keys.emplace(key_of(volume), &volume); !is_new)
      return fmt::format("{} and {} are known as the same volume: take the tag vc-id off the copy",
                         shown_volume(*twin->second), shown_volume(volume));
  }
  const Policy* const policy = config.find(name);
  if (policy == nullptr)
    return fmt::format("there is no [policy:{}]: add it, or change the tag vc-policy", name);
  if (policy->every_s == 0) return "";
  if (entity.volumes.size() > volumes_per_point_max)
    return fmt::format("it has {} volumes, and a point at most {}", entity.volumes.size(),
                       volumes_per_point_max);
  if (entity_tag(entity.name).size() > limits::name_bytes_max)
    return fmt::format("the tags that name it have more than {} bytes", limits::name_bytes_max);
  return "";
}

std::string half_way(const Entity& entity) {
  for (const Row& volume : entity.volumes) {
    if (std::string_view slot = volume.tag(tag::reverting); !slot.empty()) {
      const bool is_alone = slot.ends_with(reverts_alone);
      if (is_alone) slot.remove_suffix(reverts_alone.size());
      return fmt::format("a revert is not finished: sp-vcctl revert {} {} --yes",
                         is_alone ? shown_volume(volume) : entity.name, slot);
    }
    if (const std::string_view plan = volume.tag(tag::moving); !plan.empty())
      return fmt::format("sp-dr has not finished with it: see 'sp-dr show {}'", plan);
  }
  return "";
}

std::string snapshot_name(const Row& volume, const std::string& slot) {
  const bool fits = !volume.name.empty() && volume.name.size() <= stem_bytes_max &&
                    volume.name[0] != '#' && volume.name[0] != '~';
  return fmt::format("{}{}{}", fits ? volume.name : volume.global_id, point_name_middle, slot);
}

Tags snapshot_tags(const Entity& entity, const Row& volume, const std::string& slot,
                   int64_t now_s) {
  Tags tags = volume.tags;
  std::erase_if(tags, [](const auto& pair) {
    return pair.first.starts_with("sp-") || pair.first == tag::id || pair.first == tag::name ||
           pair.first == tag::born || pair.first == tag::limits || pair.first == tag::last ||
           pair.first == tag::sent_unfrozen || pair.first == map::owner_tag;
  });
  // A snapshot gets the tenant of its volume, and that becomes a tag when it is sent.
  if (volume.tenant.is_none() && !entity.identity.owner.is_none())
    tags[map::owner_tag] = map::owner_to_tag(entity.identity.owner);
  if (!entity.policy.empty()) tags[tag::policy] = entity.policy;
  if (volume.tags.contains(tag::policy)) tags[tag::by_tag] = "1";
  tags[tag::entity] = entity_tag(entity.name);
  tags[tag::slot] = slot;
  tags[tag::time] = std::to_string(std::max<int64_t>(now_s, 0));
  tags[tag::of] = std::to_string(entity.volumes.size() + (entity.definition ? 1 : 0));
  tags[tag::volume] = key_of(volume);
  if (volume.tags.contains(tag::id)) tags[tag::had_id] = volume.global_id;
  if (const int64_t born_s = mark_of_volume(volume).born_s; born_s > 0)
    tags[tag::born] = std::to_string(born_s);
  if (!volume.limits.empty()) tags[tag::limits] = volume.limits;
  if (!volume.name.empty() && volume.name[0] != '~')
    tags[tag::name] = volume.name[0] == '#' ? "." + volume.name.substr(1) : volume.name;
  return tags;
}

// A fail-over takes the point of the highest term. A disk that was added or restored since the plan
// brought the machine up has no term, or an older one. Its points must not lose against older ones.
void keep_term(Tags& tags, const Point& before) {
  const auto number = [](std::string_view text) {
    const auto parsed = parse_number(text, INT64_MAX);
    return parsed.ok() ? *parsed : 0;
  };
  for (const Row& snapshot : before.snapshots) {
    const std::string_view plan = snapshot.tag(tag::plan), term = snapshot.tag(tag::term);
    if (plan.empty() || tags.try_emplace(tag::plan, plan).first->second != plan) continue;
    if (std::string& own = tags[tag::term]; number(own) <= number(term)) own = term;
  }
}

// The site that a plan has moved the volumes to says when they are deleted there.
bool lives_at_other_site(const Estate& estate, const Point& last) {
  bool is_deleted = false;
  for (const Row& snapshot : last.snapshots) {
    for (const Series* const series : estate.series_with(mark_of_snapshot(snapshot))) {
      const Point& newest = series->front();
      if (newest.serial <= last.serial || newest.has_tag(tag::fetched) ||
          newest.site == site_of_copies)
        continue;
      // A newer point of this cluster: they have come back. A move gives new serials to old ones.
      if (newest.site.empty() && newest.time_s < last.time_s) continue;
      if (newest.site.empty()) return false;
      is_deleted = is_deleted || newest.has_tag(tag::gone);
      if (!newest.has_tag(tag::ended)) return true;
    }
  }
  return !is_deleted;
}

// OpenStack's users mix volume types in one instance, and these can have different policies. Points
// of each volume are better than none.
void split_mixed_instances(Estate& estate) {
  for (auto at = estate.entities.lower_bound("osvm=");
       at != estate.entities.end() && is_instance(estate, at->first);) {
    std::set<std::string_view> policies;
    for (const Row& volume : at->second.volumes)
      policies.insert(policy_name_of(estate.config, volume));
    if (policies.size() == 1) {
      ++at;
      continue;
    }
    for (Row& volume : at->second.volumes) {
      const std::string name = entity_of(volume, {});
      estate.entities[name].identity = identity_of(name, volume);
      estate.entities[name].volumes.push_back(std::move(volume));
    }
    at = estate.entities.erase(at);
  }
}

// After a revert a volume is on the lower tier until it has moved back. The policy of that template
// must not apply to its points meanwhile.
void find_returning(Estate& estate, std::vector<Row>& volumes, const std::vector<Row>& snapshots) {
  std::set<std::string_view> tiers;
  for (const Row& snapshot : snapshots)
    if (snapshot.tags.contains(tag::home)) tiers.insert(snapshot.template_name);
  if (tiers.empty()) return;
  const auto bare = [](std::string_view name) {
    return name.substr(name.starts_with('~') || name.starts_with('#') ? 1 : 0);
  };
  std::map<std::string_view, std::string> destinations;
  for (const Row& volume : volumes)
    if (volume.name.starts_with('~') && volume.tags.contains("copy-of"))
      destinations[bare(volume.tag("copy-of"))] = volume.template_name;
  for (Row& volume : volumes) {
    const auto to = destinations.find(bare(volume.name));
    if (to == destinations.end() || !tiers.contains(volume.template_name)) continue;
    volume.template_name = to->second;
    estate.returning.insert(volume.global_id);
  }
}

// Returns whether the row is a copy for a lower tier.
bool note_copy(Estate& estate, const Row& row) {
  if (!row.tags.contains(tag::copy)) return false;
  estate.copied_s = std::max(estate.copied_s, row.created_s);
  return true;
}

void index_copies(Estate& estate, std::vector<Row> copies) {
  std::set<uint64_t> members;
  for (const auto& [id, series] : estate.points)
    for (const Point& point : series)
      for (const Row& snapshot : point.snapshots)
        if (snapshot.tags.contains(tag::copy)) members.insert(snapshot.serial);
  for (Row& copy : copies) {
    std::string original(copy.tag(tag::copy));
    if (!members.contains(copy.serial)) estate.copies.emplace(std::move(original), std::move(copy));
  }
}

void index_points(Estate& estate) {
  for (const auto& [id, series] : estate.points)
    for (const Point& point : series)
      for (const Row& snapshot : point.snapshots)
        estate.series_by_volume[std::string(snapshot.tag(tag::volume))].insert(id);
  for (const auto& [id, series] : estate.points)
    if (id.site.empty() && series[0].has_tag(tag::retired) && !SP_PLANTED_BUG(care_forgets_plans) &&
        lives_at_other_site(estate, series[0]))
      estate.living.add(volumes_of(series[0]));
}

}  // namespace

VolumeSet volumes_of(const Entity& entity) {
  VolumeSet volumes;
  for (const Row& volume : entity.volumes) volumes.add(mark_of_volume(volume));
  return volumes;
}

std::vector<const Series*> Estate::series_with(const VolumeMark& volume) const {
  std::vector<const Series*> found;
  const auto ids = series_by_volume.find(volume.key);
  if (ids == series_by_volume.end()) return found;
  const auto has_it = [&](const Point& point) { return point.of_volume(volume) != nullptr; };
  for (const SeriesId& id : ids->second)
    if (const Series& one = points.at(id); std::any_of(one.begin(), one.end(), has_it))
      found.push_back(&one);
  return found;
}

const Series* Estate::series(const std::string& entity, const std::string& site) const {
  const auto at = points.find({entity, site});
  return at == points.end() ? nullptr : &at->second;
}

std::vector<const Entity*> Estate::entities_labelled(const std::string& label) const {
  std::vector<const Entity*> found;
  // ',' follows '+', and the characters of tags come later.
  for (auto at = entities.lower_bound(label), end = entities.lower_bound(label + ','); at != end;
       ++at)
    if (at->second.identity.label == label) found.push_back(&at->second);
  return found;
}

const Policy* Estate::policy_of(const Entity& entity) const {
  const Policy* const policy = config.find(entity.policy);
  return policy != nullptr && policy->every_s != 0 && entity.problem.empty() ? policy : nullptr;
}

Estate estate_of(Config config, std::vector<Row> volumes, std::vector<Row> snapshots) {
  Estate estate{.config = std::move(config), .rows = volumes.size() + snapshots.size()};
  for (const Row& volume : volumes) {
    if (!is_unfinished(volume)) continue;
    estate.other_names.try_emplace(volume.name);
    if (note_copy(estate, volume)) estate.landings.emplace(volume.tag(tag::copy), volume);
  }
  find_returning(estate, volumes, snapshots);
  std::erase_if(volumes, is_unfinished);
  std::vector<Row> definitions;
  std::ranges::copy_if(volumes, std::back_inserter(definitions), is_definition_volume);
  std::erase_if(volumes, is_definition_volume);
  std::vector<Membership> memberships = memberships_of(volumes, estate.config.groups);
  for (size_t i = 0; i < volumes.size(); ++i) {
    Entity& entity = estate.entities[memberships[i].entity];
    entity.identity = std::move(memberships[i].identity);
    entity.volumes.push_back(std::move(volumes[i]));
  }
  split_mixed_instances(estate);
  VolumesByEntity today;
  for (auto& [name, entity] : estate.entities) {
    entity.name = name;
    estate.living.add(today[name] = volumes_of(entity));
    entity.problem = problem_of(estate.config, entity);
    if (entity.problem.empty()) entity.policy = policy_name_of(estate.config, entity.volumes[0]);
    if (entity.problem.empty()) entity.problem = half_way(entity);
  }
  assign_definitions(estate, std::move(definitions));
  std::vector<Row> copies;
  for (const Row& snapshot : snapshots) {
    if (note_copy(estate, snapshot)) copies.push_back(snapshot);
    if (snapshot.name.find(point_name_middle) != std::string::npos)
      estate.point_names.insert(snapshot.name);
    else
      estate.other_names.emplace(snapshot.name, snapshot.tag(tag::saves));
    if (!sites_in_tags(snapshot, tag::to).empty()) estate.backups.push_back(snapshot);
  }
  estate.points = points_of(std::move(snapshots), today);
  index_points(estate);
  if (!copies.empty()) index_copies(estate, std::move(copies));
  return estate;
}

const Policy* policy_of_volume(const Config& config, const Row& volume) {
  const Policy* const policy = config.find(policy_name_of(config, volume));
  return policy != nullptr && policy->every_s != 0 && !is_unfinished(volume) ? policy : nullptr;
}

bool is_instance(const Estate& estate, std::string_view entity) {
  return entity.starts_with("osvm=") && estate.config.groups == Config().groups;
}

std::string shown_volume(const Row& volume) {
  return volume.name.empty() ? "~" + volume.global_id : volume.name;
}

std::string shown_entity(const Estate& estate, const std::string& entity) {
  const auto at = estate.entities.find(entity);
  if (is_machine(entity) || at == estate.entities.end()) return entity;
  return shown_volume(at->second.volumes.front());
}

std::vector<const Point*> all_points(const Estate& estate, const std::string& entity) {
  std::vector<const Point*> all;
  for (auto at = estate.points.lower_bound({entity, ""});
       at != estate.points.end() && at->first.entity == entity; ++at)
    for (const Point& point : at->second) all.push_back(&point);
  return all;
}

std::vector<const Point*> history_of(const Estate& estate, const Entity& entity) {
  std::vector<const Point*> all = all_points(estate, entity.name);
  const VolumeSet today = volumes_of(entity);
  std::set<uint64_t> seen;  // series, by the serial of their newest point
  for (const Row& volume : entity.volumes) {
    for (const Series* const series : estate.series_with(mark_of_volume(volume))) {
      if (series->front().entity == entity.name || !seen.insert(series->front().serial).second)
        continue;
      for (const Point& point : *series)
        if (today.overlaps(volumes_of(point))) all.push_back(&point);
    }
  }
  return all;
}

map::Owner owner_to_restore(const Estate& estate, const Row& snapshot) {
  if (!snapshot.tenant.is_none() || !snapshot.tags.contains(tag::from)) return owner_of(snapshot);
  const VolumeMark mark = mark_of_snapshot(snapshot);
  const Point* newest = nullptr;
  for (const Series* const series : estate.series_with(mark)) {
    for (const Point& point : *series) {
      if (!point.site.empty() && point.site != snapshot.tag(tag::from)) break;
      if (point.of_volume(mark) != nullptr &&
          (newest == nullptr ||
           std::tie(point.time_s, point.serial) > std::tie(newest->time_s, newest->serial)))
        newest = &point;
    }
  }
  return owner_of(newest == nullptr ? snapshot : *newest->of_volume(mark));
}

Take take_of(const Estate& estate, const Entity& entity, const std::string& label, int64_t now_s) {
  const std::vector<const Point*> points = all_points(estate, entity.name);
  const auto is_taken = [&](const std::string& slot) {
    const auto named = [&](const Row& volume) {
      return estate.point_names.contains(snapshot_name(volume, slot));
    };
    const auto has_it = [&](const Point* point) {
      return point->site.empty() && point->slot == slot;
    };
    return std::any_of(entity.volumes.begin(), entity.volumes.end(), named) ||
           std::any_of(points.begin(), points.end(), has_it);
  };
  Take take{.slot = label};
  for (size_t n = 2; is_taken(take.slot); ++n) take.slot = fmt::format("{}.{}", label, n);
  for (const Row& volume : entity.volumes) {
    Tags tags = snapshot_tags(entity, volume, take.slot, now_s);
    if (estate.returning.contains(volume.global_id))
      tags[tag::home] = tags[map::template_tag] = volume.template_name;
    take.items.push_back({volume.global_id, snapshot_name(volume, take.slot), std::move(tags)});
  }
  if (entity.definition) {
    const Row row = definition_as_disk(entity);
    take.items.push_back({row.global_id, snapshot_name(row, take.slot),
                          snapshot_tags(entity, row, take.slot, now_s)});
  }
  // It had another name while another machine had its label.
  const Series* before = estate.series(entity.name);
  for (const Row& volume : entity.volumes) {
    for (const Series* const series : estate.series_with(mark_of_volume(volume))) {
      const Point& last = series->front();
      if (last.site.empty() && (before == nullptr || last.serial > before->front().serial) &&
          identity_of(last).label == entity.identity.label)
        before = series;
    }
  }
  if (before != nullptr)
    for (Take::Item& item : take.items) keep_term(item.tags, before->front());
  return take;
}

}  // namespace sp::care
