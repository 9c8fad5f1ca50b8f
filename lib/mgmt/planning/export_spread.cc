#include "mgmt/planning/export_spread.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/network.h"
#include "cluster/map/stop_check.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr char spreading_key[] = "spread-exports";

// A volume that is exported again gets another number, and so is not pinned.
std::string pin_text(const map::Export& row, ClientId service) {
  return fmt::format("{} {} {}", service, row.group, row.number);
}

// The exports of one group, and what is known of its services.
class GroupSpread {
 public:
  GroupSpread(const map::Map& map, const std::string& group, const TargetReports& reports)
      : map_(map),
        group_(group),
        protocol_(map.target_groups.at(group).protocol),
        reports_(reports) {}

  // Hosts of the group can use this service now.
  bool is_ready(ClientId service) const {
    const auto report = reports_.all().find(service);
    if (report == reports_.all().end() || !report->second->news.target.troubles.empty())
      return false;
    return std::ranges::none_of(map_.portals, [&](const auto& entry) {
      const map::Portal& portal = entry.second;
      return portal.group == group_ && portal.home == service && portal.holder != service;
    });
  }

  bool hosts_can_follow(const map::Export& row, ClientId to) const {
    if (protocol_ == map::Protocol::iscsi)
      return std::ranges::includes(networks_of(to), networks_of(row.owner));
    // An NVMe host is not redirected, so it must be connected there already.
    const wire::TargetNews& news = reports_.all().at(row.owner)->news.target;
    if (news.session_count > news.sessions.size()) return false;
    const std::set<std::string>& there = connected_hosts(to);
    return std::ranges::all_of(connected_hosts(row.owner), [&](const std::string& name) {
      if (there.contains(name)) return true;
      const map::TargetHost* const host = find_host(map_, name);
      return !row.open && (host == nullptr || !std::ranges::binary_search(row.hosts, host->number));
    });
  }

 private:
  // Each is named by the address of the group in it.
  std::set<std::string> networks_of(ClientId service) const {
    std::set<std::string> networks;
    for (const auto& [address, portal] : map_.portals) {
      if (portal.group != group_ || portal.home != service) continue;
      const map::Portal* const near = map::group_address_near(map_, group_, map::ip_of(address));
      networks.insert(near != nullptr ? near->address : "");
    }
    return networks;
  }

  // Those with a queue for I/O.
  const std::set<std::string>& connected_hosts(ClientId service) const {
    const auto [known, is_new] = connected_.try_emplace(service);
    if (!is_new) return known->second;
    for (const wire::TargetSession& session : reports_.all().at(service)->news.target.sessions) {
      const auto portal = map_.portals.find(session.portal);
      if (session.connections > 1 && portal != map_.portals.end() && portal->second.group == group_)
        known->second.insert(session.host);
    }
    return known->second;
  }

  const map::Map& map_;
  const std::string& group_;
  const map::Protocol protocol_;
  const TargetReports& reports_;
  mutable std::map<ClientId, std::set<std::string>> connected_;
};

using OwnedExports = std::map<ClientId, std::vector<const map::Export*>>;

std::optional<map::ExportMove> evening_move(const map::Map& map, const GroupSpread& spread,
                                            OwnedExports& owned, std::vector<ClientId> takers) {
  const auto count = [&owned](ClientId service) { return owned[service].size(); };
  std::vector<ClientId> givers;
  for (const auto& [service, rows] : owned) givers.push_back(service);
  std::sort(takers.begin(), takers.end(), [&](ClientId one, ClientId other) {
    return std::pair(count(one), one) < std::pair(count(other), other);
  });
  std::sort(givers.begin(), givers.end(), [&](ClientId one, ClientId other) {
    return std::pair(count(one), one) > std::pair(count(other), other);
  });
  for (const ClientId to : takers) {
    for (const ClientId from : givers) {
      if (count(from) < count(to) + 2) break;
      for (const map::Export* const row : owned[from])
        if (pinned_service(map, *row) == 0 && spread.hosts_can_follow(*row, to))
          return map::ExportMove{row->volume, from, to};
    }
  }
  return std::nullopt;
}

}  // namespace

Pairs pin_to_owner(const map::Map& map, VolumeId key) {
  const auto row = map.exports.find(key);
  if (row == map.exports.end() || row->second.owner == 0) return {};
  return {{std::to_string(key), pin_text(row->second, row->second.owner)}};
}

ClientId pinned_service(const map::Map& map, const map::Export& row) {
  const Pairs& pins = pairs_of(map, pins_bucket);
  const auto pin = pins.find(std::to_string(row.volume));
  if (pin == pins.end()) return 0;
  const std::string& text = pin->second;
  const auto number = parse_number(text.substr(0, text.find(' ')), UINT16_MAX);
  const ClientId service = number.ok() ? static_cast<ClientId>(*number) : ClientId{0};
  return text == pin_text(row, service) ? service : ClientId{0};
}

Pairs pins_to_delete(const map::Map& map, bool all) {
  Pairs deletions;
  for (const auto& [key, text] : pairs_of(map, pins_bucket)) {
    const auto volume = parse_number(key, UINT32_MAX);
    const auto row =
        volume.ok() ? map.exports.find(static_cast<VolumeId>(*volume)) : map.exports.end();
    if (all || row == map.exports.end() || pinned_service(map, row->second) == 0)
      deletions[key] = "";
  }
  return deletions;
}

bool may_spread_exports(const map::Map& map, int64_t now_ms) {
  const Pairs& settings = pairs_of(map, settings_bucket);
  if (const auto setting = settings.find(spreading_key);
      setting != settings.end() && setting->second == "off")
    return false;
  return std::ranges::none_of(map.maintenance, [now_ms](const auto& row) {
    return map::is_in_maintenance(row.second, now_ms);
  });
}

std::optional<map::ExportMove> next_export_move(const map::Map& map, const std::string& group,
                                                const TargetReports& reports,
                                                const std::set<ClientId>& avoided) {
  OwnedExports owned;
  for (const auto& [key, row] : map.exports) {
    if (row.group != group) continue;
    if (!reports.serves(row.owner, key)) return std::nullopt;
    owned[row.owner].push_back(&row);
  }
  if (owned.empty()) return std::nullopt;
  const GroupSpread spread(map, group, reports);
  std::vector<ClientId> takers = map::possible_owners(map, owned.begin()->second.front()->volume);
  std::erase_if(takers,
                [&](ClientId one) { return avoided.contains(one) || !spread.is_ready(one); });
  for (const auto& [owner, rows] : owned) {
    for (const map::Export* const row : rows) {
      const ClientId pin = pinned_service(map, *row);
      if (pin != owner && std::ranges::count(takers, pin) > 0 && spread.hosts_can_follow(*row, pin))
        return map::ExportMove{row->volume, owner, pin};
    }
  }
  return evening_move(map, spread, owned, std::move(takers));
}

}  // namespace sp::mgmt
