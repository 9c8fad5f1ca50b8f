#include "backup/volumecare/site_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr uint64_t bandwidth_min = 64u << 10;
constexpr size_t identity_bytes_max = 64;

bool is_made_of(std::string_view text, std::string_view extra) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [extra](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           extra.find(c) != std::string_view::npos;
  });
}

// So many parts of small letters and digits, with dots between them.
bool is_dotted_id(std::string_view text, std::ptrdiff_t parts) {
  return is_made_of(text, ".") && std::count(text.begin(), text.end(), '.') == parts - 1 &&
         std::none_of(text.begin(), text.end(), [](char c) { return c >= 'A' && c <= 'Z'; }) &&
         !text.starts_with('.') && !text.ends_with('.') &&
         text.find("..") == std::string_view::npos;
}

std::vector<std::string_view> between_commas(std::string_view text) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    const size_t end = std::min(text.find(','), text.size());
    parts.push_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

// "TYPE BASE64" without the comment; it goes into lines that ssh and sshd read.
std::string public_key(care::Keys& keys, std::string_view key, std::string_view text) {
  const auto words = care::words_of(text);
  const auto is_type = [](const std::string& word) {
    return (word.starts_with("ssh-") || word.starts_with("ecdsa-")) && is_made_of(word, "-");
  };
  if (words.size() >= 2 && is_type(words[0]) && words[1].starts_with("AAAA") &&
      is_made_of(words[1], "+/="))
    return words[0] + " " + words[1];
  keys.fault(key, fmt::format("{} is no public key of ssh, like 'ssh-ed25519 AAAA...'",
                              care::in_quotes(text)));
  return "";
}

std::vector<std::string> public_keys(care::Keys& keys, std::string_view key) {
  std::vector<std::string> all;
  const std::string text = keys.text(key).value_or("");
  for (const std::string_view one : between_commas(text))
    if (std::string good = public_key(keys, key, one); !good.empty()) all.push_back(good);
  return all;
}

void read_bridge(care::Keys& keys, const care::Entry& entry, Site& site) {
  const std::string key = "bridge." + entry.key;
  const auto parts = between_commas(entry.value);
  const auto address = care::words_of(parts.empty() ? "" : parts[0]);
  if (parts.size() < 2 || parts.size() > 3 || address.size() != 1)
    return keys.fault(key, "write ADDRESS, KEY or ADDRESS, KEY, HOST-KEY");
  if (const auto good = parse_ssh_address(address[0]); !good.ok())
    keys.fault(key, good.error().message());
  Bridge& bridge = site.bridges[key] = {address[0], public_key(keys, key, parts[1]), ""};
  site.keys.push_back(bridge.key);
  if (parts.size() == 2) return;
  bridge.host_key = public_key(keys, key, parts[2]);
  site.host_keys.push_back(bridge.host_key);
  site.addresses.push_back(bridge.address);
}

void read_way(care::Keys& keys, Site& site) {
  site.addresses = keys.words("address");
  for (const std::string& address : site.addresses)
    if (const auto good = parse_ssh_address(address); !good.ok())
      keys.fault("address", good.error().message());
  if (!site.addresses.empty()) keys.require("host-key");
  site.host_keys = public_keys(keys, "host-key");
  site.keys = public_keys(keys, "key");
  for (const care::Entry& entry : keys.with_prefix("bridge.")) read_bridge(keys, entry, site);
  site.via = keys.text("via").value_or("");
  if (!site.via.empty() && !care::is_plain_name(site.via))
    keys.fault("via", "give the name of a program in the folder 'via' beside sp.toml");
  if (!site.via.empty() && !site.addresses.empty())
    keys.fault("via", "it stands instead of addresses: give one of the two");
  site.bytes_per_second = keys.size("bandwidth").value_or(0);
  if (site.bytes_per_second != 0 && site.bytes_per_second < bandwidth_min)
    keys.fault("bandwidth", "at least 64k, in bytes a second; 0 for no bound");
  site.at_once = static_cast<uint32_t>(keys.number("at-once", 1, 32).value_or(site.at_once));
}

void read_intake(care::Keys& keys, Site& site) {
  site.accept = keys.words("accept");
  for (const std::string& word : site.accept)
    if (word != accept_all && !care::is_plain_name(word))
      keys.fault("accept", care::in_quotes(word) + " is no policy, nor 'backups' or '*'");
  site.template_name = keys.text("template").value_or("");
  if (!site.template_name.empty())
    if (const auto why = check_name(NameKind::template_, site.template_name); !why.empty())
      keys.fault("template", why);
  site.room_bytes = keys.size("room").value_or(0);
  site.snapshots_max = keys.number("snapshots", 1, limits::layers_max).value_or(site.snapshots_max);
  site.min_delete_delay_s = keys.seconds("min-delete-delay").value_or(0);
}

}  // namespace

bool Site::has_id(std::string_view cluster_id) const {
  return id == cluster_id || std::ranges::count(members, cluster_id) != 0;
}

Result<Site> parse_site(const std::string& name, std::string_view text, std::string_view file) {
  if (!care::is_plain_name(name))
    return Error(Code::invalid,
                 fmt::format("{} cannot name a site: up to 64 letters, digits, '_' and '-'",
                             care::in_quotes(name)));
  care::Faults faults;
  auto section = care::parse_only_section(text, "site", name, faults);
  if (!section) return faults.status(file).error();
  Site site{.name = name, .section = std::move(*section)};
  care::Keys keys(site.section, faults);
  keys.require("id");
  site.id = keys.text("id").value_or("");
  if (!site.id.empty() && (!is_dotted_id(site.id, 2) || site.id.size() > 20))
    keys.fault("id", "give what 'sp-replicate key' prints at that site, like 2gq.b");
  site.members = keys.words("members");
  for (const std::string& id : site.members)
    if (!is_dotted_id(id, 2) || id.size() > 20)
      keys.fault("members", care::in_quotes(id) + " is not the id of a cluster, like 2gq.b");
  site.cluster = keys.text("cluster").value_or("");
  read_way(keys, site);
  read_intake(keys, site);
  keys.finish();
  SP_CHECK(faults.status(file));
  return site;
}

Result<Sites> parse_sites(const std::map<std::string, std::string>& bucket) {
  Sites sites;
  for (const auto& [name, text] : bucket) {
    SP_TRY(sites[name], parse_site(name, text, fmt::format("{}/{}", sites_bucket, name)));
  }
  return sites;
}

Status check_among(const Site& site, const Sites& others, std::string_view own_id) {
  if (site.has_id(own_id))
    return Error(Code::invalid,
                 fmt::format("{} is the id of this cluster: give that of the other one, and let "
                             "each cluster have an id of its own in sp.toml",
                             own_id));
  for (const auto& [name, other] : others) {
    if (name == site.name) continue;
    std::vector<std::string> ids = site.members;
    ids.push_back(site.id);
    for (const std::string& id : ids)
      if (other.has_id(id))
        return Error(Code::exists, fmt::format("site {} has the id {} already", name, id));
    if (!site.cluster.empty() && other.cluster == site.cluster)
      return Error(Code::exists, fmt::format("site {} has a cluster of that name", name));
    if (std::find_first_of(site.keys.begin(), site.keys.end(), other.keys.begin(),
                           other.keys.end()) != site.keys.end())
      return Error(Code::exists,
                   fmt::format("site {} has that key already: a key says who calls", name));
  }
  return {};
}

bool accepts(const std::vector<std::string>& accept, std::string_view policy) {
  return std::any_of(accept.begin(), accept.end(), [policy](const std::string& word) {
    return word == accept_all || word == (policy.empty() ? accept_backups : policy);
  });
}

Result<SshAddress> parse_ssh_address(std::string_view text) {
  SshAddress address;
  std::string_view rest = text;
  if (const size_t at = rest.find('@'); at != std::string_view::npos) {
    address.user = rest.substr(0, at);
    rest.remove_prefix(at + 1);
  }
  const size_t colon = rest.rfind(':');
  const bool bracketed = rest.starts_with('[');
  if (colon != std::string_view::npos &&
      (bracketed ? rest[colon - 1] == ']' : rest.find(':') == colon)) {
    address.port = rest.substr(colon + 1);
    rest = rest.substr(0, colon);
  }
  address.host = bracketed && rest.ends_with(']') ? rest.substr(1, rest.size() - 2) : rest;
  const auto port = parse_number(address.port, UINT16_MAX);
  if (is_made_of(address.user, "_-.") && is_made_of(address.host, "-.:") && port.ok() &&
      *port != 0 && !address.user.starts_with('-') && !address.host.starts_with('-'))
    return address;
  return Error(Code::invalid, care::in_quotes(text) + " is not [USER@]HOST[:PORT]");
}

std::string_view tag_of(const map::Volume& row, const std::string& key) {
  const auto at = row.tags.find(key);
  return at == row.tags.end() ? std::string_view() : at->second;
}

std::string identity_of(const map::Map& map, const map::Volume& snapshot) {
  const std::string_view origin = tag_of(snapshot, site_tag::origin);
  if (!origin.empty()) return std::string(origin);
  // Sites and stores know a recovery point on a lower tier as the one that they have.
  if (snapshot.tags.contains(care::tag::order))
    if (const std::string_view first = tag_of(snapshot, care::tag::copy); is_identity(first))
      return std::string(first);
  return fmt::format("{}.{}", global_id(map, snapshot.id),
                     std::max<int64_t>(snapshot.created_ms, 0) / 1000);
}

bool is_identity(std::string_view text) {
  return text.size() <= identity_bytes_max && is_dotted_id(text, 4);
}

std::string global_id_of(std::string_view identity) {
  return std::string(identity.substr(0, identity.rfind('.')));
}

bool is_shared_with(const map::Volume& snapshot, const std::string& site) {
  return tag_of(snapshot, site_tag::from) == site ||
         snapshot.tags.contains(site_tag::sent + site) ||
         snapshot.tags.contains(site_tag::exported + site);
}

std::vector<const map::Volume*> copies_of(const map::Map& map, std::string_view global_id) {
  std::vector<const map::Volume*> copies;
  const std::string key = site_tag::origin;
  for (const auto& [id, row] : map.volumes) {
    const std::string_view origin = tag_of(row, key);
    if (!origin.empty() && origin.substr(0, origin.rfind('.')) == global_id &&
        map::is_snapshot(map, id) && is_shown(map, id))
      copies.push_back(&row);
  }
  return copies;
}

}  // namespace sp::api
