// Calls that list and change the sections of sites, as locations, clusters and bridges.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/locations.h"
#include "backup/volumecare/store_config.h"
#include "cluster/map/system_rules.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/sites.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

constexpr char only_cluster[] = "b";

// An empty value takes the key away.
void put_entry(Site& site, const std::string& key, const std::string& value) {
  auto& entries = site.section.entries;
  std::erase_if(entries, [&key](const care::Entry& entry) { return entry.key == key; });
  if (!value.empty()) entries.push_back({key, value});
}

Result<Site*> find_site(Sites& sites, const std::string& name) {
  const auto at = sites.find(name);
  if (at != sites.end()) return &at->second;
  return Error(Code::not_found, fmt::format("location {} does not exist", care::in_quotes(name)));
}

Result<Site*> find_cluster(Sites& sites, const std::string& name) {
  for (auto& [location, site] : sites)
    if (!name.empty() && site.cluster == name) return &site;
  return Error(Code::not_found, fmt::format("cluster {} does not exist", care::in_quotes(name)));
}

// The changed sections, checked as `sp-replicate site set` does.
Result<map::SetBucket> sites_change(const map::Map& map, const Sites& before, const Sites& after) {
  const auto bucket = map.buckets.find(sites_bucket);
  map::SetBucket set{sites_bucket, bucket == map.buckets.end() ? 0 : bucket->second.version, {}};
  for (const auto& [name, site] : before)
    if (!after.contains(name)) set.set[name] = "";
  for (const auto& [name, site] : after) {
    const std::string text = care::text_of(site.section);
    if (before.contains(name) && text == care::text_of(before.at(name).section)) continue;
    SP_TRY(const Site parsed, parse_site(name, text, "location " + name));
    SP_CHECK(check_among(parsed, after, location_id(map.cluster.id)));
    if (const auto stores = map.buckets.find(care::stores_bucket);
        stores != map.buckets.end() && stores->second.pairs.contains(name))
      return Error(Code::exists, fmt::format("a store of sp-backup has the name {}", name));
    set.set[name] = text;
  }
  return set;
}

Reply edit_sites(Context& context, Fields& faults, std::function<Status(Sites&)> edit) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const Sites before, sites_in(context.map()));
  SP_CO_CHECK(faults.finish());
  Sites after = before;
  SP_CO_CHECK(edit(after));
  SP_CO_TRY(const map::SetBucket set, sites_change(context.map(), before, after));
  if (!context.map().buckets.contains(set.name))
    SP_AWAIT_CHECK(context.propose(map::CreateBucket{set.name}));
  SP_AWAIT_RETURN(context.commit(set));
}

// The handler of a call that edits the sections.
template <class Request, Status (*edit)(const map::Map&, const Request&, Sites&)>
Reply sites_editor(Context& context, Request request, Fields& faults) {
  return edit_sites(context, faults, [&context, request](Sites& sites) {
    return edit(context.map(), request, sites);
  });
}

Reply reply_sites(Context& context, const char* member, void (*put)(Json&, const Site&)) {
  SP_TRY(const Sites sites, sites_in(context.map()));
  Json json;
  json.begin_object().key(member).begin_array();
  for (const auto& [name, site] : sites) put(json, site);
  return json.end_array().end_object().take();
}

Status check_free(const Sites& sites, const std::string& name) {
  if (!sites.contains(name)) return {};
  return Error(Code::exists, fmt::format("location {} exists already", care::in_quotes(name)));
}

std::string site_id_of(const LocationAdd& request) {
  return request.id.find('.') == std::string::npos ? request.id + "." + only_cluster : request.id;
}

Reply existing_location(Context& context, LocationAdd request) {
  const Result<Site> site = site_named(context.map(), request.name);
  if (!site.ok()) return nothing_exists;
  Differences differences;
  differences.add("id", site->id, site_id_of(request));
  return differences.verdict("location " + care::in_quotes(request.name), context.ok());
}

Status add_location(const map::Map&, const LocationAdd& request, Sites& sites) {
  SP_CHECK(check_free(sites, request.name));
  Site& site = sites[request.name] = {.name = request.name,
                                      .section = {.kind = "site", .name = request.name}};
  put_entry(site, "id", site_id_of(request));
  return {};
}

Status remove_location(const map::Map&, const LocationRemove& request, Sites& sites) {
  SP_CHECK(find_site(sites, request.location));
  sites.erase(request.location);
  return {};
}

Status update_location(const map::Map&, const LocationUpdate& request, Sites& sites) {
  SP_CHECK(find_site(sites, request.location));
  if (request.send_buffer_bytes == 0 && request.receive_buffer_bytes == 0) return {};
  return Error(Code::refused, "ssh and the kernel size the buffers of a link: only 0 can be given");
}

Status rename_location(const map::Map& map, const LocationRename& request, Sites& sites) {
  SP_CHECK(find_site(sites, request.location));
  SP_CHECK(check_free(sites, request.name));
  for (const auto& [id, row] : map.volumes)
    if (is_shown(map, id) && (is_shared_with(row, request.location) ||
                              row.tags.contains(site_tag::to + request.location)))
      return Error(Code::refused, fmt::format("'{}' is tied to location {} by that name",
                                              shown_name(map, row), request.location));
  Site& site = sites[request.name] = std::move(sites.extract(request.location).mapped());
  site.name = site.section.name = request.name;
  return {};
}

Status add_cluster(const map::Map&, const ClusterAdd& request, Sites& sites) {
  SP_TRY(Site* const site, find_site(sites, request.location));
  if (!site->id.ends_with("." + request.id))
    return Error(Code::refused, fmt::format("location {} is the one cluster {}: add a location for "
                                            "each further cluster",
                                            request.location, site->id));
  if (!site->cluster.empty())
    return Error(Code::exists, fmt::format("that is cluster {} already", site->cluster));
  put_entry(*site, "cluster", request.name.empty() ? request.location + "-cl" : request.name);
  return {};
}

Reply existing_cluster(Context& context, ClusterAdd request) {
  const Result<Site> site = site_named(context.map(), request.location);
  if (!site.ok() || site->cluster.empty()) return nothing_exists;
  Differences differences;
  differences.add("id", site->id.substr(site->id.find('.') + 1), request.id);
  differences.add_if_given("name", site->cluster, request.name);
  return differences.verdict("the cluster of location " + site->name, context.ok());
}

Status remove_cluster(const map::Map&, const ClusterRemove& request, Sites& sites) {
  SP_TRY(Site* const site,
         request.name ? find_cluster(sites, *request.name) : find_site(sites, *request.location));
  if (site->cluster.empty() || (request.id && !site->id.ends_with("." + *request.id)))
    return Error(Code::not_found, fmt::format("location {} has no such cluster", site->name));
  put_entry(*site, "cluster", "");
  return {};
}

Status rename_cluster(const map::Map&, const ClusterRename& request, Sites& sites) {
  SP_TRY(Site* const site, find_cluster(sites, request.cluster));
  put_entry(*site, "cluster", request.name);
  return {};
}

// Those of `address` as well, under an empty key.
std::vector<std::pair<std::string, Bridge>> bridges_of(const Site& site) {
  std::vector<std::pair<std::string, Bridge>> all(site.bridges.begin(), site.bridges.end());
  for (const std::string& address : site.addresses)
    if (std::none_of(all.begin(), all.end(),
                     [&](const auto& one) { return one.second.address == address; }))
      all.emplace_back(
          "", Bridge{address, site.keys.empty() ? "" : site.keys.front(), site.host_keys.front()});
  return all;
}

Status add_bridge(const map::Map&, const RemoteBridgeAdd& request, Sites& sites) {
  SP_CHECK(parse_ssh_address(request.ip));
  if (request.no_crypto)
    return Error(Code::refused,
                 "noCrypto: bridges use ssh; for another link see 'via' in sp-replicate(8)");
  const bool by_cluster = !request.remote.empty();
  const std::string& name = by_cluster ? request.remote : request.location;
  SP_TRY(Site* const site,
         by_cluster && !sites.contains(name) ? find_cluster(sites, name) : find_site(sites, name));
  for (const auto& [location, other] : sites)
    for (const auto& [key, bridge] : bridges_of(other))
      if (bridge.address == request.ip)
        return Error(Code::exists,
                     fmt::format("{} is a bridge of location {} already", request.ip, location));
  uint32_t number = 1;
  while (site->bridges.contains(fmt::format("bridge.{}", number))) ++number;
  put_entry(*site, fmt::format("bridge.{}", number), request.ip + ", " + request.public_key);
  if (site->accept.empty()) put_entry(*site, "accept", accept_backups);
  // A site has one delay, and a bridge more must not shorten it.
  if (request.min_delete_delay_s > site->min_delete_delay_s)
    put_entry(*site, "min-delete-delay", fmt::format("{}s", request.min_delete_delay_s));
  return {};
}

std::string keys_of_bridge(const Bridge& bridge) {
  return bridge.host_key.empty() ? bridge.key : bridge.key + ", " + bridge.host_key;
}

// A site has the longest delay that one of its bridges has asked for.
Reply existing_bridge(Context& context, RemoteBridgeAdd request) {
  SP_TRY(const Sites sites, sites_in(context.map()));
  for (const auto& [location, site] : sites) {
    for (const auto& [key, bridge] : bridges_of(site)) {
      if (bridge.address != request.ip || request.no_crypto) continue;
      Differences differences;
      if (request.remote.empty() || request.remote != site.cluster)
        differences.add("location", location,
                        request.remote.empty() ? request.location : request.remote);
      differences.add("publicKey", keys_of_bridge(bridge), request.public_key);
      if (request.min_delete_delay_s != 0)
        differences.add("minimumDeleteDelay", std::to_string(site.min_delete_delay_s),
                        std::to_string(request.min_delete_delay_s));
      return differences.verdict("bridge " + request.ip, context.ok());
    }
  }
  return nothing_exists;
}

Status remove_bridge(const map::Map&, const RemoteBridgeRemove& request, Sites& sites) {
  for (auto& [location, site] : sites) {
    for (const auto& [key, bridge] : bridges_of(site)) {
      if (bridge.address != request.ip) continue;
      if (key.empty())
        return Error(Code::refused,
                     fmt::format("{} shares its keys with the other addresses of site {}: change "
                                 "its section with 'sp-replicate site set'",
                                 request.ip, location));
      put_entry(site, key, "");
      return {};
    }
  }
  return Error(Code::not_found,
               fmt::format("no bridge has the address {}", care::in_quotes(request.ip)));
}

Reply locations_list(Context& context) {
  return reply_sites(context, "locations", [](Json& json, const Site& site) {
    json.begin_object().put("id", site.id).put("name", site.name);
    json.put_number("recvBufferSize", 0).put_number("sendBufferSize", 0).end_object();
  });
}

Reply clusters_list(Context& context) {
  const map::Map& map = context.map();
  SP_TRY(const Sites sites, sites_in(map));
  Json json;
  const auto put = [&](const std::string& id, const std::string& location,
                       const std::string& name) -> Json& {
    json.begin_object().put("id", id.substr(id.find('.') + 1));
    return json.put("location", location).put("name", name);
  };
  json.begin_object().key("clusters").begin_array();
  for (const auto& [name, site] : sites)
    if (!site.cluster.empty()) put(site.id, site.name, site.cluster).end_object();
  if (!map::peers_of(map.system_members, map.cluster.id).empty()) {
    for (const auto& [id, row] : map.system_members)
      if (row.stays())
        put(location_id(id), row.name, row.name).put("clusterId", location_id(id)).end_object();
  }
  return json.end_array().end_object().take();
}

Reply remote_bridges_list(Context& context) {
  return reply_sites(context, "remoteBridges", [](Json& json, const Site& site) {
    for (const auto& [key, bridge] : bridges_of(site)) {
      json.begin_object().put("ip", bridge.address).put("location", site.name);
      if (!site.cluster.empty()) json.put("cluster", site.cluster);
      json.put("remote", site.cluster.empty() ? site.name : site.cluster);
      json.put("publicKey", keys_of_bridge(bridge));
      json.put_number("minimumDeleteDelay", static_cast<uint64_t>(site.min_delete_delay_s));
      json.put_boolean("noCrypto", false).end_object();
    }
  });
}

}  // namespace

Result<Sites> sites_in(const map::Map& map) {
  const auto bucket = map.buckets.find(sites_bucket);
  return bucket == map.buckets.end() ? Sites() : parse_sites(bucket->second.pairs);
}

Result<Site> site_named(const map::Map& map, const std::string& name) {
  SP_TRY(Sites sites, sites_in(map));
  SP_TRY(const Site* const site, find_site(sites, name));
  return *site;
}

CallRows location_calls() {
  return {{{"GET", "LocationsList", "List the locations, which are the other sites.",
            needs(Role::viewer)},
           locations_list},
          {{"GET", "ClustersList",
            "List the remote clusters that have a name, and the members of the system.",
            needs(Role::viewer)},
           clusters_list},
          {{"GET", "RemoteBridgesList", "List the bridges, which are the addresses of other sites.",
            needs(Role::viewer)},
           remote_bridges_list},
          Call(sites_editor<LocationAdd, add_location>).or_existing(existing_location),
          sites_editor<LocationRemove, remove_location>,
          sites_editor<LocationUpdate, update_location>,
          sites_editor<LocationRename, rename_location>,
          Call(sites_editor<ClusterAdd, add_cluster>).or_existing(existing_cluster),
          sites_editor<ClusterRemove, remove_cluster>,
          sites_editor<ClusterRename, rename_cluster>,
          Call(sites_editor<RemoteBridgeAdd, add_bridge>).or_existing(existing_bridge),
          sites_editor<RemoteBridgeRemove, remove_bridge>};
}

}  // namespace sp::mgmt
