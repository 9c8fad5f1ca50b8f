#include "tools/cli/config.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "access/client/room_wait.h"
#include "platform/base/bytes.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/own_host.h"
#include "tools/cli/text_file.h"
#include "tools/cli/token_file.h"

namespace sp::cli {

namespace {

bool is_hex(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

std::string toml_string(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    if (static_cast<unsigned char>(c) < 0x20)
      out += fmt::format("\\u{:04x}", static_cast<unsigned>(c));
    else
      out += c;
  }
  return out + "\"";
}

std::string show_room_wait(io::Duration wait) {
  if (wait == io::Duration::max()) return "forever";
  return fmt::format("{}us", std::chrono::duration_cast<std::chrono::microseconds>(wait).count());
}

std::string toml_list(const std::vector<std::string>& texts) {
  std::string out;
  for (const std::string& text : texts) out += (out.empty() ? "" : ", ") + toml_string(text);
  return "[" + out + "]";
}

// The default is a comment, because an older release refuses a key that it does not know.
std::string show_usual(std::string_view key, std::string_view value, bool is_default) {
  return fmt::format("{}{} = {}\n", is_default ? "# " : "", key, value);
}

// For a default that no value expresses.
std::string show_unset(std::string_view key, std::string_view effect) {
  return fmt::format("# {} is not set: {}\n", key, effect);
}

std::string show_text(std::string_view key, std::string_view text, std::string_view without_it) {
  return text.empty() ? show_unset(key, without_it)
                      : fmt::format("{} = {}\n", key, toml_string(text));
}

std::string show_poll_time(std::string_view key, std::chrono::microseconds time) {
  return time == io::spin_automatic ? show_unset(key, "the service chooses")
                                    : fmt::format("{} = \"{}us\"\n", key, time.count());
}

// The keys that nodes and hosts have in common.
std::string show_client(const NodeConfig& node) {
  std::string out =
      fmt::format("state_dir = {}\nblock_dir = {}\nblock_devices = {}\n",
                  toml_string(node.state_dir), toml_string(node.block_dir), node.block_devices);
  out += show_usual("block_way", toml_string(node.block_way.empty() ? "auto" : node.block_way),
                    node.block_way.empty());
  out += show_usual("journals", toml_list(node.journals), node.journals.empty());
  out += show_poll_time("block_poll", node.block_poll);
  out += fmt::format("vhost_dir = {}\n", toml_string(node.vhost_dir));
  out += show_text("vhost_group", node.vhost_group, "no vhost-user sockets");
  out += node.block_threads == 0 ? show_unset("block_threads", "sp-block chooses")
                                 : fmt::format("block_threads = {}\n", node.block_threads);
  out += show_text("block_cpus", fmt::format("{}", fmt::join(node.block_cpus, ",")), "any CPU");
  const DirectWrites direct = node.shortcuts.direct_writes;
  out += direct == DirectWrites::automatic
             ? "direct_writes = \"auto\"\n"
             : fmt::format("direct_writes = {}\n", direct == DirectWrites::on);
  out += fmt::format("local_reads = {}\n", node.shortcuts.local_reads);
  out += show_usual("reactor", toml_string(io::reactor_name(node.reactor)),
                    node.reactor == io::ReactorKind::automatic);
  return out + fmt::format("wait_for_room = \"{}\"\n", show_room_wait(node.wait_for_room));
}

std::string show_server(const ServerConfig& server) {
  std::string out =
      fmt::format("port = {}\ntable_memory = \"{}\"\nscrub_period = \"{}\"\n", server.port,
                  server.table_memory, show_room_wait(server.scrub_period));
  out += server.cpu ? fmt::format("cpu = {}\n", *server.cpu) : show_unset("cpu", "any CPU");
  out += show_poll_time("spin", server.spin);
  out += show_usual("packing", server.packing ? "true" : "false", server.packing);
  out += show_usual("sums_memory", fmt::format("\"{}\"", server.sums_memory),
                    server.sums_memory == ServerConfig().sums_memory);
  return out + fmt::format("disks = {}\n", toml_list(server.disks));
}

Result<NodeConfig> known_node(const Config& config, uint64_t id, std::string_view said_by) {
  const auto at = config.nodes.find(static_cast<NodeId>(id));
  if (id > limits::nodes_max || at == config.nodes.end())
    return Error(Code::invalid,
                 fmt::format("node {} ({}) is not in {}: add [node.{}] or name another", id,
                             said_by, config.path, id));
  return at->second;
}

// "node1" of "node1.example.org".
std::string_view short_name(std::string_view name) { return name.substr(0, name.find('.')); }

// Names of hosts have no case: RFC 4343.
bool is_same_host(std::string_view a, std::string_view b) {
  return a.size() == b.size() && strncasecmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace

std::string config_path(const std::string& option) {
  if (!option.empty()) return option;
  const char* environment = std::getenv("SP_CONFIG");
  return environment != nullptr && *environment != '\0' ? environment : "/etc/sp/sp.toml";
}

Result<Config> load_config(const std::string& path) {
  auto text = read_text(path, Secrecy::open);
  if (!text.ok()) {
    return Error(text.error().code(),
                 text.error().message() +
                     "; name the configuration with --config or SP_CONFIG, see sp.toml(5)");
  }
  return parse_config(*text, path);
}

std::string show_config(const Config& config) {
  std::string out = fmt::format(
      "[cluster]\nname = {}\nid = \"{:016x}\"\nkey_file = {}\n\n[api]\nport = {}\n"
      "keep_deleted = \"{}ms\"\n",
      toml_string(config.cluster_name), config.cluster_id, toml_string(config.key_file),
      config.api_port, config.keep_deleted.count());
  out += show_text("token_file", config.token_file, "no token");
  const char* const rules = config.careful_by_default == true ? "careful" : "driver";
  out += show_text("default_rules", config.careful_by_default.has_value() ? rules : "",
                   "careful in a cluster that is older than the driver rules, or else driver");
  out += config.tls_port == 0 ? show_unset("tls_port", "no further port")
                              : fmt::format("tls_port = {}\n", config.tls_port);
  out += show_text("cert_file", config.cert_file, "only the certificates of the nodes");
  out += show_text("cert_key_file", config.cert_key_file, "only the certificates of the nodes");
  out += show_text("floating_address", config.floating_address, "no such address");
  out += fmt::format(
      "web = {}\n\n[monitoring]\nstat_port = {}\nsecond_series = {}\nminute_series = {}\n",
      config.web, config.stat_port, toml_string(config.second_series.text()),
      toml_string(config.minute_series.text()));
  out += fmt::format("\n[audit]\nsize = \"{}\"\n", config.audit_bytes);
  if (config.host) out += "\n[host]\n" + show_client(*config.host);
  for (const auto& [id, node] : config.nodes) {
    out += fmt::format("\n[node.{}]\nname = {}\naddress = {}\nbeacon_port = {}\napi_port = {}\n",
                       id, toml_string(node.name), toml_string(node.address), node.beacon_port,
                       node.api_port);
    out += fmt::format("stat_port = {}\n", node.stat_port);
    out += show_usual("other_addresses", toml_list(node.other_addresses),
                      node.other_addresses.empty());
    out += show_text("fault_set", node.fault_set, "the node is a fault set by itself");
    out += show_text("room", node.room, "in neither of two rooms");
    out += fmt::format("voting = {}\nmgmt = {}\n", node.voting, node.mgmt) + show_client(node);
    out += show_text("disk_secret", node.disk_secret,
                     fmt::format("the file disk-secret.{} beside sp.toml", id));
    for (const auto& [instance, server] : node.servers)
      out += fmt::format("\n[node.{}.server.{}]\n", id, instance) + show_server(server);
  }
  return out;
}

// A host may call itself by its full name and be known by the short one, or the other way round.
// Two full names are two hosts.
Result<NodeConfig> node_named(const Config& config, const std::string& host) {
  std::vector<const NodeConfig*> alike, in_other_case;
  for (const auto& [id, node] : config.nodes) {
    if (node.name == host) return node;
    if (node.name == short_name(host) || short_name(node.name) == host) alike.push_back(&node);
    if (is_same_host(node.name, host) || is_same_host(node.name, short_name(host)) ||
        is_same_host(short_name(node.name), host))
      in_other_case.push_back(&node);
  }
  if (alike.empty()) alike = in_other_case;
  if (alike.size() == 1) return *alike.front();
  const std::string why = alike.empty() ? fmt::format("no node of {} is named", config.path)
                                        : fmt::format("nodes {} and {} of {} are both named nearly",
                                                      alike[0]->id, alike[1]->id, config.path);
  return Error(Code::invalid, fmt::format("{} {} as this host is: say which node this is with "
                                          "--node N or SP_NODE",
                                          why, toml_string(host)));
}

Result<io::Duration> parse_room_wait(std::string_view text) {
  return client::parse_room_wait(text);
}

Result<NodeConfig> own_node(const Config& config, uint16_t option) {
  if (option != 0) return known_node(config, option, "--node");
  if (const char* environment = std::getenv("SP_NODE");
      environment != nullptr && *environment != '\0') {
    auto id = parse_number(environment, limits::nodes_max);
    if (id.ok()) return known_node(config, *id, "SP_NODE");
    auto named = node_named(config, environment);
    return named.ok() ? named : std::move(id).error().with("SP_NODE");
  }
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  auto node = node_named(config, host);
  if (node.ok()) return node;
  auto joined = own_host(config);
  if (joined.ok() || joined.error().code() == Code::invalid) return joined;
  auto remembered = remembered_node(config);
  return remembered ? Result(std::move(*remembered)) : node;
}

Result<std::array<std::byte, 32>> load_key(const Config& config) {
  auto text = read_text(config.key_file, Secrecy::secret);
  if (!text.ok()) return std::move(text).error().with("cluster key");
  const Line line = first_value(*text);
  std::array<std::byte, 32> key{};
  if (from_hex(line.text, key)) return key;
  // Nobody is told to make another one: a node with a key of its own is cut off.
  const std::string wrong = first_wrong(line.text, is_hex);
  const std::string why =
      line.number == 0 ? fmt::format("{} is empty", config.key_file)
      : wrong.empty() ? fmt::format("line {} of {} has {} hex digits", line.number, config.key_file,
                                    line.text.size())
                      : fmt::format("line {} of {} has {}", line.number, config.key_file, wrong);
  return Error(Code::invalid,
               fmt::format("cluster key: {}: it has to be the 64 hex digits that all "
                           "nodes of the cluster have, copy the file of another node",
                           why));
}

namespace {

Result<std::string> token_in(const std::string& path) {
  auto text = read_text(path, Secrecy::secret);
  if (!text.ok()) return std::move(text).error().with("API token");
  auto token = parse_token_file(*text);
  if (token.ok()) return token;
  return Error(
      Code::invalid,
      fmt::format("API token: {}: {}: it must hold 8 to 256 printable characters without spaces",
                  path, token.error().message()));
}

}  // namespace

Result<std::string> load_token(const Config& config) {
  if (const char* const path = std::getenv("SP_TOKEN_FILE")) {
    // Only Code::not_found lets a command use the local socket, with all rights.
    if (path == std::string_view("none"))
      return Error(Code::not_found,
                   "SP_TOKEN_FILE=none works only for root on a node where sp-mgmt runs");
    auto token = token_in(path);
    return token.ok() ? token : Error(Code::invalid, "SP_TOKEN_FILE: " + token.error().message());
  }
  if (config.token_file.empty())
    return Error(Code::invalid,
                 fmt::format("{} names no API token: set token_file in [api]", config.path));
  return token_in(config.token_file);
}

Result<std::string> load_second_token(const Config& config) {
  auto token = token_in(config.token_file + ".second");
  if (!token.ok() && token.error().code() == Code::not_found) return std::string();
  return token;
}

std::vector<io::Address> addresses_of(const NodeConfig& node, uint16_t port) {
  std::vector<io::Address> addresses{{node.address, port}};
  for (const std::string& ip : node.other_addresses) {
    if (!ip.empty()) addresses.push_back({ip, port});
  }
  return addresses;
}

std::vector<io::Address> beacon_addresses(const Config& config, NodeId first) {
  std::vector<io::Address> addresses;
  if (const auto own = config.nodes.find(first); own != config.nodes.end())
    addresses = addresses_of(own->second, own->second.beacon_port);
  for (const auto& [id, node] : config.nodes) {
    if (id != first) addresses.push_back({node.address, node.beacon_port});
  }
  return addresses;
}

std::vector<io::Address> mgmt_addresses(const Config& config) {
  std::vector<io::Address> addresses;
  for (const auto& [id, node] : config.nodes) {
    if (!node.mgmt) continue;
    for (io::Address& address : addresses_of(node, node.api_port))
      addresses.push_back(std::move(address));
  }
  return addresses;
}

}  // namespace sp::cli
