#include "cluster/map/target_rules.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "cluster/map/departure_rules.h"
#include "cluster/map/global_id.h"
#include "cluster/map/network.h"
#include "cluster/map/reach.h"
#include "platform/base/planted.h"
#include "platform/base/text.h"

namespace sp::map {
namespace {

using Counts = std::map<ClientId, uint32_t>;

// The services that may serve a group, and whether each holds its own portals.
using Candidates = std::map<ClientId, bool>;

using ByGroup = std::map<std::string, Candidates>;

// Whether hosts can reach them or not.
ByGroup running_by_group(const Map& map) {
  ByGroup all;
  for (const auto& [address, portal] : map.portals) {
    if (!target_is_up(map, map.target_groups.at(portal.group).protocol, portal.home)) continue;
    bool& at_home = all[portal.group].try_emplace(portal.home, true).first->second;
    at_home = at_home && portal.holder == portal.home;
  }
  return all;
}

Candidates running_for_shares(const Map& map) {
  Candidates all;
  for (const auto& [id, node] : map.nodes)
    if (const ClientId client = target_client(Protocol::nfs, id);
        target_is_up(map, Protocol::nfs, client))
      all[client] = true;
  return all;
}

// All of them, if none is fit.
template <class IsFit>
Candidates preferring(Candidates all, const IsFit& is_fit) {
  const auto is_unfit = [&is_fit](const auto& entry) { return !is_fit(entry.first); };
  if (!std::ranges::all_of(all, is_unfit)) std::erase_if(all, is_unfit);
  return all;
}

// For the address of a portal or a share.
template <class Row>
Candidates candidates_for(const Map& map, const Row& row, const Candidates& running) {
  return preferring(running, [&](ClientId client) { return hosts_reach(map, client, row); });
}

// For exports: those that hosts reach at all their own portals, else those with some such portal.
ByGroup candidates_by_group(const Map& map) {
  std::map<std::string, std::set<ClientId>> reached, missed;
  for (const auto& [address, portal] : map.portals)
    (hosts_reach(map, portal.home, portal) ? reached : missed)[portal.group].insert(portal.home);
  ByGroup all = running_by_group(map);
  for (const auto& entry : missed) {
    const std::string& group = entry.first;
    Candidates& some = all[group];
    some = preferring(some, [&](ClientId client) { return reached[group].contains(client); });
    some = preferring(some, [&](ClientId client) { return !entry.second.contains(client); });
  }
  return all;
}

Counts attachment_counts(const Map& map) {
  Counts counts;
  for (const auto& [key, row] : map.attachments) ++counts[row.client];
  for (const auto& [key, row] : map.remote_exports) {
    if (row.serial == 0 && !row.is_ended) ++counts[owner_of(map, key)];
  }
  return counts;
}

std::vector<ClientId> ranked(const Candidates& candidates, Counts& counts, VolumeId volume) {
  std::vector<ClientId> clients;
  for (const auto& [client, at_home] : candidates)
    if (counts[client] < limits::attachments_per_client_max) clients.push_back(client);
  const auto rank = [&](ClientId client) {
    return std::tuple(!candidates.at(client), counts[client],
                      mix64(uint64_t{volume} << 16 | client));
  };
  std::ranges::sort(clients, {}, rank);
  return clients;
}

// Calls see(volume, owner, running, candidates) for each export in a group, and each share.
template <class See>
void see_exports(const Map& map, const See& see) {
  ByGroup running = running_by_group(map), by_group = candidates_by_group(map);
  for (const auto& [volume, row] : map.exports)
    see(volume, row.owner, running[row.group], by_group[row.group]);
  const Candidates of_shares = running_for_shares(map);
  for (const auto& [volume, row] : map.shares)
    see(volume, row.owner, of_shares, candidates_for(map, row, of_shares));
}

void even_out(const Candidates& candidates, const std::map<VolumeId, ClientId>& owners,
              Counts& attached, std::vector<ExportMove>& moves) {
  std::map<ClientId, std::vector<VolumeId>> owned;
  for (const auto& [client, at_home] : candidates) owned[client];
  for (const auto& [volume, owner] : owners)
    if (candidates.contains(owner)) owned[owner].push_back(volume);
  const auto count = [](const auto& entry) { return entry.second.size(); };
  while (!owned.empty()) {
    const auto least = std::ranges::min_element(owned, {}, count);
    const auto most = std::ranges::max_element(owned, {}, count);
    if (count(*most) < count(*least) + 2) return;
    if (attached[least->first] >= limits::attachments_per_client_max) {
      owned.erase(least);
      continue;
    }
    moves.push_back({most->second.back(), most->first, least->first});
    ++attached[least->first], --attached[most->first];
    least->second.insert(least->second.begin(), most->second.back());
    most->second.pop_back();
  }
}

std::string in_name_letters(std::string_view text) {
  std::string name = lower_case(text);
  for (char& c : name)
    if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && c != '.' && c != ':') c = '-';
  return name;
}

}  // namespace

uint8_t target_number(Protocol protocol, ClientId client) {
  const int k = service_of_client(client).instance - target_instance(protocol, 0);
  return k >= 1 && k <= targets_per_node_max(protocol) ? static_cast<uint8_t>(k) : 0;
}

std::string target_text(ClientId client) {
  for (const Protocol protocol : {Protocol::nvmf, Protocol::iscsi, Protocol::nfs})
    if (const uint8_t k = target_number(protocol, client); k != 0)
      return std::string(name_of(protocol)) + ' ' + std::to_string(service_of_client(client).node) +
             '.' + std::to_string(k);
  return "client " + std::to_string(client);
}

std::optional<Protocol> protocol_of(const Service& service) {
  if (service.id.kind != ServiceKind::client) return std::nullopt;
  const ClientId client = client_of(service.id.node, service.id.instance);
  for (const Protocol protocol : {Protocol::nvmf, Protocol::iscsi, Protocol::nfs})
    if (service.address == name_of(protocol) && target_number(protocol, client) != 0)
      return protocol;
  return std::nullopt;
}

bool target_is_up(const Map& map, Protocol protocol, ClientId client) {
  const auto row = map.services.find(service_of_client(client));
  return row != map.services.end() && row->second.up && protocol_of(row->second) == protocol;
}

Protocol protocol_of_host(std::string_view name) {
  return name.starts_with("nqn.") ? Protocol::nvmf : Protocol::iscsi;
}

// ".internal" is the domain that is set aside for private use.
std::string base_name(const Map& map) {
  if (!map.target_names.empty() && !map.target_names.begin()->second.base.empty())
    return map.target_names.begin()->second.base;
  return "iqn.2026-01.internal.sp." + base32(map.cluster.id);
}

std::string subsystem_name(const Map& map, const std::string& group) {
  return "nqn.2026-01.internal.sp." + base32(map.cluster.id) + ':' + group;
}

std::string new_target_name(const Map& map, const Volume& volume) {
  const std::string id = base32(volume.id);
  std::string name = base_name(map) + ':' + in_name_letters(volume.name.empty() ? id : volume.name);
  const auto is_taken = [&] {
    return std::ranges::any_of(map.exports,
                               [&](const auto& row) { return row.second.name == name; });
  };
  constexpr size_t room_for_suffix = 16;
  const std::string stem = name.substr(0, target_name_bytes_max - room_for_suffix) + '.' + id;
  for (int attempt = 0; name.size() > target_name_bytes_max || is_taken(); ++attempt)
    name = attempt == 0 ? stem : stem + '.' + std::to_string(attempt);
  return name;
}

const Portal* group_address_near(const Map& map, const std::string& group, std::string_view ip) {
  const auto near = Network::parse(ip);
  const Portal* best = nullptr;
  for (const auto& [address, portal] : map.portals) {
    if (portal.group != group || portal.home != 0) continue;
    auto network = Network::parse(ip_of(address));
    if (!near || !network) continue;
    if (ip_of(address) == ip) return &portal;
    network->prefix = portal.prefix;
    if (network->contains(*near) && (best == nullptr || portal.prefix > best->prefix))
      best = &portal;
  }
  return best;
}

ClientId owner_of(const Map& map, VolumeId volume) {
  if (const auto row = map.exports.find(volume); row != map.exports.end()) return row->second.owner;
  if (const auto row = map.shares.find(volume); row != map.shares.end()) return row->second.owner;
  const auto mark = map.export_marks.find(volume);
  if (mark == map.export_marks.end()) return 0;
  return number_of(map, {mark->second.exporter, mark->second.service});
}

std::vector<ClientId> possible_owners(const Map& map, VolumeId volume) {
  Counts counts = attachment_counts(map);
  if (const auto share = map.shares.find(volume); share != map.shares.end())
    return ranked(candidates_for(map, share->second, running_for_shares(map)), counts, volume);
  const auto row = map.exports.find(volume);
  if (row == map.exports.end()) return {};
  return ranked(candidates_by_group(map)[row->second.group], counts, volume);
}

std::vector<PortalMove> place_portals(const Map& map) {
  ByGroup running = running_by_group(map);
  const auto candidates_of = [&](const Portal& portal) {
    const Candidates& all = running[portal.group];
    const bool is_bound = portal.fixed || has_word(unreachable_of(map, portal.holder),
                                                   configured_mark + portal.address);
    return is_bound ? all : candidates_for(map, portal, all);
  };
  Counts held;
  std::map<std::pair<std::string, NodeId>, uint32_t> of_group_at_node;
  const auto count = [&](const Portal& portal, ClientId holder) {
    ++held[holder];
    if (portal.home == 0) ++of_group_at_node[{portal.group, service_of_client(holder).node}];
  };
  std::vector<const Portal*> loose;
  for (const auto& [address, portal] : map.portals) {
    const bool stays = portal.holder != 0 && SP_PLANTED_BUG(target_leaves_address_behind);
    if (stays || candidates_of(portal).contains(portal.holder))
      count(portal, portal.holder);
    else
      loose.push_back(&portal);
  }
  std::vector<PortalMove> moves;
  for (const Portal* const portal : loose) {
    const Candidates candidates = candidates_of(*portal);
    const auto rank = [&](const auto& candidate) {
      const ClientId client = candidate.first;
      const std::pair at(portal->group, service_of_client(client).node);
      return std::tuple(portal->home == 0 ? of_group_at_node[at] : 0, held[client], client);
    };
    ClientId to = 0;
    if (candidates.contains(portal->home))
      to = portal->home;
    else if (!portal->fixed && !candidates.empty())
      to = std::ranges::min_element(candidates, {}, rank)->first;
    if (to != 0) count(*portal, to);
    if (to != portal->holder) moves.push_back({portal->address, to});
  }
  return moves;
}

std::vector<ExportMove> place_exports(const Map& map) {
  std::optional<Counts> counts;
  std::vector<ExportMove> moves;
  see_exports(map, [&](VolumeId volume, ClientId owner, const Candidates& running,
                       const Candidates& candidates) {
    if (candidates.contains(owner) || (owner == 0 && candidates.empty())) return;
    if (!counts) counts = attachment_counts(map);
    const std::vector<ClientId> clients = ranked(candidates, *counts, volume);
    if (clients.empty() && running.contains(owner)) return;  // the better ones are full
    const ClientId to = clients.empty() ? 0 : clients.front();
    ++(*counts)[to];
    if (to != owner) moves.push_back({volume, owner, to});
  });
  return moves;
}

std::vector<ExportMove> balance_exports(const Map& map) {
  Counts attached = attachment_counts(map);
  std::vector<ExportMove> moves;
  std::map<std::string, std::map<VolumeId, ClientId>> owners;
  for (const auto& [volume, row] : map.exports) owners[row.group][volume] = row.owner;
  for (const auto& [group, candidates] : candidates_by_group(map))
    even_out(candidates, owners[group], attached, moves);
  const Candidates running = running_for_shares(map);
  std::map<Candidates, std::map<VolumeId, ClientId>> of_shares;
  for (const auto& [volume, row] : map.shares)
    of_shares[candidates_for(map, row, running)][volume] = row.owner;
  for (const auto& [candidates, shares] : of_shares) even_out(candidates, shares, attached, moves);
  return moves;
}

}  // namespace sp::map
