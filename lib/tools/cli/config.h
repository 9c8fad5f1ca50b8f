// Config: /etc/sp/sp.toml, one file, the same on every node of the cluster (sp.toml(5)). A plain
// value: loading checks everything that can be checked without the network and reports all faults
// at once, each with its line. Secrets are not in it but in files that it names; they are read by
// load_key and load_token only.
#pragma once
#include <array>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/ids.h"
#include "platform/base/result.h"
#include "platform/base/shortcuts.h"
#include "platform/io/clock.h"
#include "platform/io/net.h"
#include "platform/io/reactor_kind.h"

namespace sp::cli {

struct ServerConfig {
  uint8_t instance = 1;
  uint16_t port = 0;                  // default 4710 + instance
  std::vector<std::string> disks;     // paths of devices or files; "memory:PATH" for io::MemoryDisk
  uint64_t table_memory = 64u << 20;  // of each disk, see store::Options::table_bytes_max
  io::Duration scrub_period = std::chrono::hours(14 * 24);  // of each disk; 0: never by itself
  std::optional<uint32_t> cpu;                              // the one that it runs on; none: any
  std::chrono::microseconds spin{0};   // polls for so long after work; default 200 us with `cpu`
  uint64_t sums_memory = 2100u << 20;  // for each TiB of its disks
  bool packing = true;
};

struct NodeConfig {
  NodeId id = 0;
  std::string name;
  std::string address;  // IPv4 or IPv6 literal of the storage network
  uint16_t beacon_port = 4700;
  uint16_t api_port = 81;     // default: [api] port
  uint16_t stat_port = 9781;  // of sp-stat; default: [monitoring] stat_port
  std::string fault_set;      // empty: the node is its own
  bool voting = true;
  bool mgmt = false;
  std::string state_dir = "/var/lib/sp";
  std::string block_dir = "/dev/storpool";
  bool block_devices = true;                // false: volumes get only vhost-user sockets
  uint32_t block_threads = 0;               // 0: sp-block chooses
  std::vector<uint32_t> block_cpus;         // one for each thread; empty: not pinned
  std::chrono::microseconds block_poll{0};  // default 50 us with `block_cpus`
  std::string vhost_group;                  // empty: no vhost-user sockets
  std::string vhost_dir = "/run/storpool/vhost";
  io::Duration wait_for_room = io::Duration::max();  // of writes, when disks are full
  Shortcuts shortcuts;
  std::map<uint8_t, ServerConfig> servers;
  std::vector<std::string> other_addresses;  // on networks 2 to 4; empty where it has none
  std::string disk_secret{};                 // where it comes from; empty: the default file
  io::ReactorKind reactor = io::ReactorKind::automatic;
  std::string block_way{};              // "ublk", "nbd" or "fuse"; empty: sp-block chooses
  std::vector<std::string> journals{};  // paths of the journals of its hard disks
  std::string room{};                   // empty: it is in neither of two rooms
};

struct Config {
  std::string path;  // where it was read from
  std::string cluster_name;
  ClusterId cluster_id = 0;
  std::string key_file;
  std::string token_file;  // empty: no API token is configured
  uint16_t api_port = 81;
  std::string floating_address;  // where all management services listen as well; empty: nowhere
  // What is deleted can be had back for so long, while there is room; 0: it is gone.
  std::chrono::milliseconds keep_deleted = std::chrono::hours(24);
  // [api] default_rules, for requests that name none; nothing: as the cluster's past says.
  std::optional<bool> careful_by_default;
  bool web = true;                       // management services serve the page
  uint16_t tls_port = 0;                 // a further port of the API, for TLS only; 0: none
  std::string cert_file, cert_key_file;  // the operator's certificate; empty: none
  uint16_t stat_port = 9781;
  // Where the series are asked: a sample each second for 7 days, and each minute for 2 years.
  io::Address second_series{"127.0.0.1", 9782};
  io::Address minute_series{"127.0.0.1", 9783};
  uint64_t audit_bytes = uint64_t{1} << 30;  // of the audit log of each node
  std::map<NodeId, NodeConfig> nodes;
  std::optional<NodeConfig> host{};  // [host]: the settings of hosts that are no nodes
};

// The path to read: `option` (of --config) when not empty, else $SP_CONFIG, else /etc/sp/sp.toml.
std::string config_path(const std::string& option);

// Code::not_found, or Code::invalid with one line per fault.
Result<Config> load_config(const std::string& path);
Result<Config> parse_config(std::string_view text, const std::string& path);

// The effective configuration, every default written out, as TOML that parses to an equal Config.
std::string show_config(const Config& config);

// The node with the name of a host; also "node1" for node1.example.org and the other way round,
// where that is one node.
Result<NodeConfig> node_named(const Config& config, const std::string& host);
// How long writes wait for room: a duration, or "forever", which is Duration::max().
Result<io::Duration> parse_room_wait(std::string_view text);
// As an option says; when it is empty, as the node's configuration does.
inline Result<io::Duration> room_wait(const NodeConfig& node, const std::string& option) {
  return option.empty() ? Result(node.wait_for_room) : parse_room_wait(option);
}

// Which node of the configuration this is: `option` (of --node; 0: not given), else $SP_NODE, else
// the node with the host's name, else the host that 'sp-host join' has set up here
// (tools/cli/own_host.h), else the node whose beacon has run here. Code::invalid says how to tell.
Result<NodeConfig> own_node(const Config& config, uint16_t option);

// The cluster key (64 hex digits in key_file) and the API token (tools/cli/token_file.h).
// Code::refused when others may read the file.
Result<std::array<std::byte, 32>> load_key(const Config& config);
Result<std::string> load_token(const Config& config);
// The token that is valid beside it: that of the file TOKEN_FILE.second. Empty: there is no file.
Result<std::string> load_second_token(const Config& config);

// The addresses that the node has, in the order of the networks.
std::vector<io::Address> addresses_of(const NodeConfig& node, uint16_t port);
// All beacons, that of `first` in front; all management services in order of node, and of network.
std::vector<io::Address> beacon_addresses(const Config& config, NodeId first);
std::vector<io::Address> mgmt_addresses(const Config& config);

}  // namespace sp::cli
