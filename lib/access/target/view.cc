#include "access/target/view.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "access/attach/guest_view.h"
#include "cluster/map/global_id.h"
#include "cluster/map/host_secrets.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "cluster/map/target_uuid.h"
#include "platform/base/text.h"

namespace sp::target {
namespace {

constexpr uint16_t network_without_address = 64;  // no portal has this number

Portal portal_of(const map::Map& map, const map::Portal& row) {
  const map::Portal* const near = group_address_near(map, row.group, map::ip_of(row.address));
  const auto address = io::Address::parse(row.address);
  return {row.address,   address.ok() ? *address : io::Address(),
          row.number,    near != nullptr ? uint16_t{near->number} : network_without_address,
          row.home == 0, row.home,
          row.holder};
}

KnownHost host_of(const map::Map& map, const map::TargetHost& row) {
  KnownHost host{.user = row.user, .target_user = row.target_user, .name = row.name};
  std::istringstream words(row.networks);
  for (std::string word; words >> word;)
    if (const auto network = map::Network::parse(word)) host.networks.push_back(*network);
  if (const auto secrets = map.host_secrets.find(row.name); secrets != map.host_secrets.end()) {
    host.secret = secrets->second.secret;
    host.target_secret = secrets->second.target_secret;
  }
  return host;
}

}  // namespace

Uuid uuid_of(ClusterId cluster, VolumeId volume) { return map::target_uuid(cluster, volume); }

View::Place View::find_portal(std::string_view name) const {
  for (const auto& [key, group] : groups)
    for (const Portal& portal : group.portals)
      if (portal.name == name) return {&group, &portal};
  return {};
}

Result<KnownHost> View::with_open_secrets(KnownHost host) const {
  // Every node can read the random text that stands for a lost secret.
  if (host.secret.starts_with(map::lost_secret_prefix))
    return Error(Code::refused, "its secret was lost; set it with 'sp-target update-host'");
  for (std::string* const secret : {&host.secret, &host.target_secret}) {
    if (!map::is_sealed(*secret)) continue;
    if (!unseal) return Error(Code::refused, "its secret is sealed, and this service has no key");
    SP_TRY(*secret, unseal(host.name, *secret));
  }
  return host;
}

bool View::admits(const Exported& exported, const std::string& host,
                  const io::Address& peer) const {
  if (!exported.open && !exported.hosts.contains(host)) return false;
  const auto known = hosts.find(host);
  if (known == hosts.end() || known->second.networks.empty()) return true;
  const auto from = map::Network::parse(peer.host);
  return from && std::ranges::any_of(known->second.networks, [&](const map::Network& network) {
           return network.contains(*from);
         });
}

const Portal* portal_of_owner(const Group& group, const Exported& exported, const Portal& asked) {
  const Portal* best = nullptr;
  const auto rank = [](const Portal& portal) {
    return portal.home == portal.holder ? 0 : portal.of_group ? 2 : 1;
  };
  for (const Portal& portal : group.portals) {
    if (exported.owner == 0 || portal.holder != exported.owner || portal.network != asked.network)
      continue;
    if (best == nullptr || rank(portal) < rank(*best)) best = &portal;
  }
  return best;
}

uint64_t size_for_hosts(uint64_t size_bytes) {
  return size_bytes / limits::block_bytes * limits::block_bytes;
}

View view_of(const map::Map& map, map::Protocol protocol, ClientId self) {
  View view{.self = self};
  for (const auto& [name, row] : map.target_groups) {
    if (row.protocol != protocol) continue;
    view.groups[name] = {name, subsystem_name(map, name),
                         fmt::format("{:016x}{:04x}", map.cluster.id, row.number & 0xffff)};
  }
  for (const auto& [address, row] : map.portals)
    if (const auto group = view.groups.find(row.group); group != view.groups.end())
      group->second.portals.push_back(portal_of(map, row));
  std::map<uint32_t, std::string> names;
  for (const auto& [name, row] : map.target_hosts) {
    if (map::protocol_of_host(name) != protocol) continue;
    names[row.number] = protocol == map::Protocol::iscsi ? lower_case(name) : name;
    view.hosts[names[row.number]] = host_of(map, row);
  }
  for (const auto& [id, row] : map.exports) {
    const auto group = view.groups.find(row.group);
    const auto volume = exported_volume(map, id);
    if (group == view.groups.end() || !volume) continue;
    Exported& exported = group->second.exports[row.number];
    const map::GlobalId born = map::born_of(map, id);
    exported = {id,
                row.number,
                row.name,
                uuid_of(born.cluster, born.serial),
                size_for_hosts(volume->size_bytes),
                row.read_only,
                row.open};
    exported.owner = row.owner;
    exported.physical_block_bytes = row.physical_block_bytes;
    exported.discard_granularity_bytes = attach::discard_granularity_of(volume->tags);
    for (const uint32_t number : row.hosts) exported.hosts.insert(names[number]);
  }
  return view;
}

}  // namespace sp::target
