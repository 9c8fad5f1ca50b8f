#include "cluster/wire/trust_list.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <tuple>

namespace sp::wire {

namespace {

constexpr size_t keys_of_node_max = 2;

struct TrustSetting {
  std::string_view name;
  bool TrustList::*value;
};
constexpr TrustSetting trust_settings[] = {{"node-keys-required", &TrustList::node_keys_required},
                                           {"api-tls-required", &TrustList::api_tls_required},
                                           {"data-encrypted", &TrustList::data_encrypted},
                                           {"aes-256", &TrustList::aes_256}};

bool read_trusted_node(std::istream& in, TrustList& list) {
  uint32_t id = 0;
  size_t count = 0;
  TrustedNode node;
  in >> id >> node.roles >> node.is_revoked >> count;
  if (!in || id == 0 || id > limits::nodes_max || count > keys_of_node_max) return false;
  for (std::string word; node.keys.size() < count && in >> word;) {
    const auto key = crypto::PublicKey::parse(word);
    if (!key) return false;
    node.keys.push_back(*key);
  }
  return list.nodes.emplace(static_cast<NodeId>(id), std::move(node)).second;
}

}  // namespace

TrustedNode TrustedNode::of(const map::NodeKey& row) {
  TrustedNode node{{}, row.roles, row.is_revoked};
  for (const std::string* const text : {&row.key, &row.next_key}) {
    if (const auto key = crypto::PublicKey::parse(*text)) node.keys.push_back(*key);
  }
  return node;
}

TrustList TrustList::of(const map::Map& map) {
  const map::Cluster& cluster = map.cluster;
  TrustList list{.cluster = cluster.id,
                 .incarnation = cluster.incarnation,
                 .version = cluster.trust_version,
                 .node_keys_required = cluster.node_keys_required,
                 .api_tls_required = cluster.api_tls_required,
                 .data_encrypted = cluster.data_encrypted,
                 .aes_256 = cluster.aes_256};
  if (!map.eras.empty()) {
    list.era_number = map.eras.begin()->first;
    list.era_id = map.eras.begin()->second.id;
  }
  for (const auto& [id, row] : map.node_keys) {
    if (map::is_host(id)) break;
    list.nodes[id] = TrustedNode::of(row);
  }
  return list;
}

bool TrustList::is_outdated_by(const map::Map& map) const {
  if (map.cluster.id == 0) return false;
  const auto era = map.eras.find(era_number);
  if (map.cluster.id != cluster || (era != map.eras.end() && era->second.id != era_id)) return true;
  return std::tie(map.cluster.incarnation, map.cluster.trust_version) >
         std::tie(incarnation, version);
}

bool TrustList::has_key(NodeId node, const crypto::Key& signing) const {
  const auto row = nodes.find(node);
  return row != nodes.end() &&
         std::ranges::count(row->second.keys, signing, &crypto::PublicKey::signing) != 0;
}

uint32_t TrustList::roles_of(NodeId node) const {
  if (map::is_host(node)) return 0;
  const auto row = nodes.find(node);
  return row == nodes.end() ? map::node_role::all : row->second.roles;
}

std::string TrustList::text() const {
  std::string out = fmt::format("sp-trust-1\ncluster {:016x}\nversion {} {}\nera {} {}\n", cluster,
                                incarnation, version, era_number, era_id);
  for (const TrustSetting& setting : trust_settings) {
    if (this->*setting.value) out += fmt::format("{}\n", setting.name);
  }
  for (const auto& [id, node] : nodes) {
    out += fmt::format("node {} {} {:d} {}", id, node.roles, node.is_revoked, node.keys.size());
    for (const crypto::PublicKey& key : node.keys) out += " " + key.text();
    out += '\n';
  }
  return out + "end\n";
}

Result<TrustList> TrustList::parse(std::string_view text) {
  std::istringstream in{std::string(text)};
  std::string word;
  if (!(in >> word) || word != "sp-trust-1")
    return Error(Code::invalid, "this is not a list of trusted nodes");
  TrustList list;
  while (in >> word) {
    const auto* const setting = std::ranges::find(trust_settings, word, &TrustSetting::name);
    if (word == "end" && list.cluster != 0) return list;
    if (setting != std::end(trust_settings))
      list.*setting->value = true;
    else if (word == "cluster")
      in >> std::hex >> list.cluster >> std::dec;
    else if (word == "version")
      in >> list.incarnation >> list.version;
    else if (word == "era")
      in >> list.era_number >> list.era_id;
    else if (word != "node" || !read_trusted_node(in, list))
      break;
  }
  return Error(Code::invalid, "the list of trusted nodes is damaged or incomplete");
}

}  // namespace sp::wire
