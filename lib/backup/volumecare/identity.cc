#include "backup/volumecare/identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "platform/base/planted.h"

namespace sp::care {

namespace {

using SameLabel = std::vector<std::pair<const Row*, Identity*>>;

// A name has only the characters of tags.
std::string tenant_suffix(const map::Owner& owner, bool with_generation = false) {
  if (owner.is_none()) return "+tenant=-";
  const bool is_plain = !with_generation && owner.name != "-" && owner.name[0] != '#';
  return "+tenant=" + (is_plain ? owner.name : map::owner_to_tag(owner));
}

std::string cloud_suffix(std::string_view cloud) {
  return fmt::format("+{}={}", tag::cloud, cloud.empty() ? "-" : cloud);
}

std::string_view without_last_tag(std::string_view name, std::string_view key) {
  const size_t plus = name.rfind('+');
  if (plus == std::string_view::npos) return name;
  const std::string_view pair = name.substr(plus + 1);
  return pair.substr(0, pair.find('=')) == key ? name.substr(0, plus) : name;
}

bool is_created_after(const Row& row, const Row& other) {
  const auto cluster = [](const Row& one) {
    return one.global_id.substr(0, one.global_id.find('.'));
  };
  return !row.tags.contains(tag::id) && cluster(row) == cluster(other) &&
         std::tie(row.created_s, row.serial) > std::tie(other.created_s, other.serial);
}

// At a site that lacks the tenant of a machine, its new disks can only be created without one.
// They are its own unless they could be of another machine.
void adopt_added_disks(const SameLabel& volumes) {
  std::map<std::string, SameLabel> by_cloud;
  for (const auto& one : volumes)
    if (one.first->tenant.is_none()) by_cloud[one.second->cloud].push_back(one);
  for (const auto& [cloud, rows] : by_cloud) {
    const auto first =
        *std::ranges::min_element(rows, {}, [](const auto& one) { return one.first->serial; });
    const map::Owner owner = first.second->owner;
    const auto is_its = [&](const auto& one) {
      return one.second->owner == owner ||
             (one.second->owner.is_none() && is_created_after(*one.first, *first.first));
    };
    if (!std::ranges::all_of(rows, is_its)) continue;
    for (const auto& [row, identity] : rows) identity->owner = owner;
  }
}

// A volume without the tag is in the only cloud of its owner. Returns the clouds of each owner.
std::map<map::Owner, std::set<std::string>> settle_clouds(const SameLabel& rows) {
  std::map<map::Owner, std::set<std::string>> clouds;
  for (const auto& [row, identity] : rows) {
    std::set<std::string>& own = clouds[identity->owner];
    if (!identity->cloud.empty()) own.insert(identity->cloud);
  }
  for (const auto& [row, identity] : rows)
    if (const auto& own = clouds[identity->owner]; own.size() == 1) identity->cloud = *own.begin();
  return clouds;
}

}  // namespace

map::Owner owner_of(const Row& row) {
  return row.tenant.is_none() ? map::owner_from_tag(row.tag(map::owner_tag)) : row.tenant;
}

Identity identity_of(std::string_view entity, const Row& row) {
  std::string_view label = without_last_tag(entity, tag::cloud);
  // The setting 'groups' may name a tag that is called so.
  const std::string_view own = row.tag("tenant");
  if (own.empty() || own == owner_of(row).name || !label.ends_with(fmt::format("+tenant={}", own)))
    label = without_last_tag(without_last_tag(label, "tenant"), tag::cloud);
  return {std::string(label), owner_of(row), std::string(row.tag(tag::cloud))};
}

Identity identity_of(const Point& point) { return identity_of(point.entity, point.snapshots[0]); }

bool is_same(const Identity& a, const Identity& b) {
  return a.label == b.label && a.owner == b.owner &&
         (a.cloud == b.cloud || a.cloud.empty() || b.cloud.empty());
}

bool is_unique_label(std::string_view label) {
  constexpr ptrdiff_t uuid_digits = 32;
  std::string_view value = label.substr(label.find('=') + 1);
  value = value.substr(0, value.find('+'));
  return value.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos &&
         std::ssize(value) - std::ranges::count(value, '-') == uuid_digits;
}

bool names_its_cloud(const Identity& identity) {
  return !identity.cloud.empty() || identity.label.find('+') != std::string::npos;
}

bool is_given_once(const Identity& identity) {
  return names_its_cloud(identity) || is_unique_label(identity.label);
}

std::vector<Membership> memberships_of(std::span<const Row> volumes,
                                       const std::vector<std::string>& groups) {
  std::vector<Membership> all(volumes.size());
  std::map<std::string, std::vector<size_t>> by_label;
  for (size_t i = 0; i < volumes.size(); ++i) {
    all[i].entity = entity_of(volumes[i], groups);
    all[i].identity = identity_of(all[i].entity, volumes[i]);
    if (is_machine(all[i].entity)) by_label[all[i].entity].push_back(i);
  }
  if (SP_PLANTED_BUG(machine_known_by_label)) return all;
  for (const auto& [label, indexes] : by_label) {
    if (indexes.size() == 1) continue;
    SameLabel rows;
    for (const size_t i : indexes) rows.emplace_back(&volumes[i], &all[i].identity);
    adopt_added_disks(rows);
    const auto clouds = settle_clouds(rows);
    std::multiset<std::string_view> names;
    for (const auto& [owner, own] : clouds) names.insert(owner.name);
    for (const size_t i : indexes) {
      const map::Owner& owner = all[i].identity.owner;
      if (clouds.size() > 1) all[i].entity += tenant_suffix(owner, names.count(owner.name) > 1);
      if (clouds.at(owner).size() > 1) all[i].entity += cloud_suffix(all[i].identity.cloud);
    }
  }
  return all;
}

std::vector<Identity> identities_in(const Point& point) {
  std::vector<Identity> all;
  all.reserve(point.snapshots.size());
  SameLabel rows;
  for (const Row& snapshot : point.disks())
    rows.emplace_back(&snapshot, &all.emplace_back(identity_of(point.entity, snapshot)));
  settle_clouds(rows);
  return all;
}

bool has_several_machines(const Point& point) {
  const std::vector<Identity> all = identities_in(point);
  return std::ranges::count(all, all.front()) != std::ssize(all);
}

std::vector<std::string> names_for(std::string_view entity, const Row& row) {
  if (!is_machine(entity)) return {std::string(entity)};
  const Identity identity = identity_of(entity, row);
  std::vector<std::string> names;
  for (const std::string& stem : {identity.label, identity.label + tenant_suffix(identity.owner)}) {
    names.push_back(stem);
    for (const char* const key : {tag::cloud, tag::home_cloud})
      if (row.tags.contains(key)) names.push_back(stem + cloud_suffix(row.tag(key)));
  }
  return names;
}

std::string full_name(const Identity& identity) {
  return identity.label + tenant_suffix(identity.owner) +
         (identity.cloud.empty() ? "" : cloud_suffix(identity.cloud));
}

}  // namespace sp::care
