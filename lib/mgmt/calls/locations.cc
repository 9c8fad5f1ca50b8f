// Calls that list and change the sections of sites, as locations, clusters and bridges.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/system_rules.h"
#include "mgmt/calls/sites.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

constexpr char only_cluster[] = "b";

// An empty value takes the key away.
void put_entry(Site& site, const std::string& key, const std::string& value) {
  auto& entries = site.section.entries;
  std::erase_if(entries, [&key](const care::Entry& entry) { return entry.key == key; });
  if (!value.empty()) entries.push_back({key, value});
}

// What goes into a section stays one value.
std::string read_value(Fields& fields, const char* key) {
  fields.require(key);
  std::string text = fields.text(key).value_or("");
  while (text.ends_with('\n')) text.pop_back();
  const bool is_plain = std::none_of(text.begin(), text.end(),
                                     [](unsigned char c) { return c < 0x20 || c == ';'; }) &&
                        (' ' + text).find(" # ") == std::string::npos;
  if (fields.has(key) && (text.empty() || !is_plain))
    fields.fault(fmt::format("{} must be one line without ';' and ' # '", key));
  return is_plain ? text : "";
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

using Edit = Status (*)(const map::Map& map, Fields& fields, Sites& sites);

// What `edit` has made of the sections, checked as `sp-replicate site set` does.
Result<map::SetBucket> edited(const Context& context, Edit edit) {
  const map::Map& map = context.map();
  SP_TRY(const Sites before, sites_in(map));
  Sites after = before;
  Fields fields(context.json());
  SP_CHECK(edit(map, fields, after));
  const auto bucket = map.buckets.find(sites_bucket);
  map::SetBucket set{sites_bucket, bucket == map.buckets.end() ? 0 : bucket->second.version, {}};
  for (const auto& [name, site] : before)
    if (!after.contains(name)) set.set[name] = "";
  for (const auto& [name, site] : after) {
    const std::string text = care::text_of(site.section);
    if (before.contains(name) && text == care::text_of(before.at(name).section)) continue;
    SP_TRY(const Site parsed, parse_site(name, text, "location " + name));
    SP_CHECK(check_among(parsed, after, location_id(map.cluster.id)));
    set.set[name] = text;
  }
  return set;
}

void edit_sites(const ContextPtr& context, Edit edit) {
  context->in_turn([context, edit] {
    const auto set = edited(*context, edit);
    if (!set.ok()) return context->fail(set.error());
    set_in_bucket(context, *set, [context] { context->reply_ok(); });
  });
}

void reply_sites(const ContextPtr& context, const char* member,
                 const std::function<void(Json&, const Site&)>& put) {
  const auto sites = sites_in(context->map());
  if (!sites.ok()) return context->fail(sites.error());
  Json json;
  json.begin_object().key(member).begin_array();
  for (const auto& [name, site] : *sites) put(json, site);
  context->reply(json.end_array().end_object().take());
}

Status check_free(const Sites& sites, const std::string& name) {
  if (!sites.contains(name)) return {};
  return Error(Code::exists, fmt::format("location {} exists already", care::in_quotes(name)));
}

Status add_location(const map::Map&, Fields& fields, Sites& sites) {
  const std::string name = read_value(fields, "name"), id = read_value(fields, "id");
  SP_CHECK(fields.finish());
  SP_CHECK(check_free(sites, name));
  Site& site = sites[name] = {.name = name, .section = {.kind = "site", .name = name}};
  put_entry(site, "id", id.find('.') == std::string::npos ? id + "." + only_cluster : id);
  return {};
}

Status remove_location(const map::Map&, Fields& fields, Sites& sites) {
  const std::string name = read_value(fields, "location");
  SP_CHECK(fields.finish());
  SP_CHECK(find_site(sites, name));
  sites.erase(name);
  return {};
}

Status update_location(const map::Map&, Fields& fields, Sites& sites) {
  const std::string name = read_value(fields, "location");
  const bool sizes = fields.number("sendBufferSize", 0, UINT32_MAX).value_or(0) +
                         fields.number("recvBufferSize", 0, UINT32_MAX).value_or(0) !=
                     0;
  SP_CHECK(fields.finish());
  SP_CHECK(find_site(sites, name));
  if (!sizes) return {};
  return Error(Code::refused, "ssh and the kernel size the buffers of a link: only 0 can be given");
}

Status rename_location(const map::Map& map, Fields& fields, Sites& sites) {
  const std::string name = read_value(fields, "location"), to = read_value(fields, "name");
  SP_CHECK(fields.finish());
  SP_CHECK(find_site(sites, name));
  SP_CHECK(check_free(sites, to));
  for (const auto& [id, row] : map.volumes)
    if (is_shown(map, id) && (is_shared_with(row, name) || row.tags.contains(site_tag::to + name)))
      return Error(Code::refused, fmt::format("'{}' is tied to location {} by that name",
                                              shown_name(map, row), name));
  Site& site = sites[to] = std::move(sites.extract(name).mapped());
  site.name = site.section.name = to;
  return {};
}

Status add_cluster(const map::Map&, Fields& fields, Sites& sites) {
  const std::string location = read_value(fields, "location"), id = read_value(fields, "id");
  const std::string name = fields.has("name") ? read_value(fields, "name") : location + "-cl";
  SP_CHECK(fields.finish());
  SP_TRY(Site* const site, find_site(sites, location));
  if (!site->id.ends_with("." + id))
    return Error(Code::refused, fmt::format("location {} is the one cluster {}: add a location for "
                                            "each further cluster",
                                            location, site->id));
  if (!site->cluster.empty())
    return Error(Code::exists, fmt::format("that is cluster {} already", site->cluster));
  put_entry(*site, "cluster", name);
  return {};
}

Status remove_cluster(const map::Map&, Fields& fields, Sites& sites) {
  const auto name = fields.text("name"), location = fields.text("location"), id = fields.text("id");
  fields.boolean("clusterWillNotBeComingBack");  // no volume waits for another cluster
  if (!name && !location) fields.fault("give name, or location");
  SP_CHECK(fields.finish());
  SP_TRY(Site* const site, name ? find_cluster(sites, *name) : find_site(sites, *location));
  if (site->cluster.empty() || (id && !site->id.ends_with("." + *id)))
    return Error(Code::not_found, fmt::format("location {} has no such cluster", site->name));
  put_entry(*site, "cluster", "");
  return {};
}

Status rename_cluster(const map::Map&, Fields& fields, Sites& sites) {
  const std::string name = read_value(fields, "cluster"), to = read_value(fields, "name");
  SP_CHECK(fields.finish());
  SP_TRY(Site* const site, find_cluster(sites, name));
  put_entry(*site, "cluster", to);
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

Status add_bridge(const map::Map&, Fields& fields, Sites& sites) {
  const bool by_cluster = fields.has("remote");
  const std::string name = read_value(fields, by_cluster ? "remote" : "location");
  const std::string ip = read_value(fields, "ip"), keys = read_value(fields, "publicKey");
  const auto delay_s = fields.number("minimumDeleteDelay", 0, UINT32_MAX);
  const bool no_crypto = fields.boolean("noCrypto").value_or(false);
  SP_CHECK(fields.finish());
  SP_CHECK(parse_ssh_address(ip));
  if (no_crypto)
    return Error(Code::refused,
                 "noCrypto: bridges use ssh; for another link see 'via' in sp-replicate(8)");
  SP_TRY(Site* const site,
         by_cluster && !sites.contains(name) ? find_cluster(sites, name) : find_site(sites, name));
  for (const auto& [location, other] : sites)
    for (const auto& [key, bridge] : bridges_of(other))
      if (bridge.address == ip)
        return Error(Code::exists,
                     fmt::format("{} is a bridge of location {} already", ip, location));
  uint32_t number = 1;
  while (site->bridges.contains(fmt::format("bridge.{}", number))) ++number;
  put_entry(*site, fmt::format("bridge.{}", number), ip + ", " + keys);
  if (site->accept.empty()) put_entry(*site, "accept", accept_backups);
  // A site has one delay, and a bridge more must not shorten it.
  if (delay_s && static_cast<int64_t>(*delay_s) > site->min_delete_delay_s)
    put_entry(*site, "min-delete-delay", fmt::format("{}s", *delay_s));
  return {};
}

Status remove_bridge(const map::Map&, Fields& fields, Sites& sites) {
  const std::string ip = read_value(fields, "ip");
  SP_CHECK(fields.finish());
  for (auto& [location, site] : sites) {
    for (const auto& [key, bridge] : bridges_of(site)) {
      if (bridge.address != ip) continue;
      if (key.empty())
        return Error(Code::refused,
                     fmt::format("{} shares its keys with the other addresses of site {}: change "
                                 "its section with 'sp-replicate site set'",
                                 ip, location));
      put_entry(site, key, "");
      return {};
    }
  }
  return Error(Code::not_found, fmt::format("no bridge has the address {}", care::in_quotes(ip)));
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

void set_in_bucket(const ContextPtr& context, const map::SetBucket& set,
                   std::function<void()> then) {
  const auto write = [context, set, then = std::move(then)](uint64_t) {
    context->command(set, [then](uint64_t) { then(); });
  };
  if (context->map().buckets.contains(set.name)) return write(0);
  context->command(map::CreateBucket{set.name}, write);
}

namespace {

void locations_list(const ContextPtr& context) {
  reply_sites(context, "locations", [](Json& json, const Site& site) {
    json.begin_object().put("id", site.id).put("name", site.name);
    json.put_number("recvBufferSize", 0).put_number("sendBufferSize", 0).end_object();
  });
}
void location_add(const ContextPtr& context) { edit_sites(context, add_location); }
void location_remove(const ContextPtr& context) { edit_sites(context, remove_location); }
void location_update(const ContextPtr& context) { edit_sites(context, update_location); }
void location_rename(const ContextPtr& context) { edit_sites(context, rename_location); }

void clusters_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  const auto sites = sites_in(map);
  if (!sites.ok()) return context->fail(sites.error());
  Json json;
  const auto put = [&](const std::string& id, const std::string& location,
                       const std::string& name) -> Json& {
    json.begin_object().put("id", id.substr(id.find('.') + 1));
    return json.put("location", location).put("name", name);
  };
  json.begin_object().key("clusters").begin_array();
  for (const auto& [name, site] : *sites)
    if (!site.cluster.empty()) put(site.id, site.name, site.cluster).end_object();
  if (!map::peers_of(map.system_members, map.cluster.id).empty()) {
    for (const auto& [id, row] : map.system_members)
      if (row.stays())
        put(location_id(id), row.name, row.name).put("clusterId", location_id(id)).end_object();
  }
  context->reply(json.end_array().end_object().take());
}
void cluster_add(const ContextPtr& context) { edit_sites(context, add_cluster); }
void cluster_remove(const ContextPtr& context) { edit_sites(context, remove_cluster); }
void cluster_rename(const ContextPtr& context) { edit_sites(context, rename_cluster); }

void remote_bridges_list(const ContextPtr& context) {
  reply_sites(context, "remoteBridges", [](Json& json, const Site& site) {
    for (const auto& [key, bridge] : bridges_of(site)) {
      json.begin_object().put("ip", bridge.address).put("location", site.name);
      if (!site.cluster.empty()) json.put("cluster", site.cluster);
      json.put("remote", site.cluster.empty() ? site.name : site.cluster);
      json.put("publicKey",
               bridge.host_key.empty() ? bridge.key : bridge.key + ", " + bridge.host_key);
      json.put_number("minimumDeleteDelay", static_cast<uint64_t>(site.min_delete_delay_s));
      json.put_boolean("noCrypto", false).end_object();
    }
  });
}
void remote_bridge_add(const ContextPtr& context) { edit_sites(context, add_bridge); }
void remote_bridge_remove(const ContextPtr& context) { edit_sites(context, remove_bridge); }

}  // namespace

CallRows location_calls() {
  static constexpr Call rows[] = {
      {"GET", "LocationsList", locations_list, "List the locations, which are the other sites.",
       needs(Role::viewer)},
      {"POST", "LocationAdd", location_add, "Add a location.", needs(Role::admin)},
      {"POST", "LocationRemove", location_remove, "Remove a location.", needs(Role::admin)},
      {"POST", "LocationUpdate", location_update,
       "Accept a change of a location, but change nothing.", needs(Role::admin)},
      {"POST", "LocationRename", location_rename, "Rename a location.", needs(Role::admin)},
      {"GET", "ClustersList", clusters_list,
       "List the remote clusters that have a name, and the members of the system.",
       needs(Role::viewer)},
      {"POST", "ClusterAdd", cluster_add, "Give a name to the single cluster of a location.",
       needs(Role::admin)},
      {"POST", "ClusterRemove", cluster_remove, "Remove the name of a remote cluster.",
       needs(Role::admin)},
      {"POST", "ClusterRename", cluster_rename, "Rename a remote cluster.", needs(Role::admin)},
      {"GET", "RemoteBridgesList", remote_bridges_list,
       "List the bridges, which are the addresses of other sites.", needs(Role::viewer)},
      {"POST", "RemoteBridgeAdd", remote_bridge_add, "Add a bridge.", needs(Role::admin)},
      {"POST", "RemoteBridgeRemove", remote_bridge_remove, "Remove a bridge and its keys.",
       needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
