#include "tools/cli/api_access.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>

#include "api/client_connection.h"
#include "api/http_socket.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr std::string_view mgmt_runtime_directory = "/run/sp-mgmt";

std::string file_beside(const Config& config, const char* name) {
  std::error_code error;
  const auto real = std::filesystem::weakly_canonical(config.path, error);
  return (error ? std::filesystem::path(config.path) : real).parent_path() / name;
}

std::string socket_of_unit(const Config& config, const NodeConfig& node) {
  return fmt::format("{}/{:016x}-{}.sock", mgmt_runtime_directory, config.cluster_id, node.id);
}

std::string socket_in_state(const NodeConfig& node) {
  std::error_code ignored;
  return std::filesystem::absolute(node.state_dir + "/api.sock", ignored);
}

std::optional<io::Address> usable_socket(const Config& config, NodeId option) {
  const auto node = own_node(config, option);
  if (!node.ok() || !node->mgmt) return std::nullopt;
  for (const std::string& path : {socket_of_unit(config, *node), socket_in_state(*node)}) {
    if (api::begin_connection({path}).ok()) return io::Address{path};
  }
  return std::nullopt;
}

}  // namespace

bool is_newer(const wire::TrustList& list, const wire::TrustList& than) {
  if (list.cluster == 0 || than.cluster == 0) return list.cluster != 0;
  return std::tie(list.incarnation, list.version) > std::tie(than.incarnation, than.version);
}

Result<wire::TrustList> read_trust_file(const Config& config, const std::string& path) {
  const auto text = read_text(path, Secrecy::open);
  if (!text.ok())
    return text.error().code() == Code::not_found ? Result(wire::TrustList()) : text.error();
  auto list = wire::TrustList::parse(*text);
  if (!list.ok()) return std::move(list).error().with(path);
  if (list->cluster != config.cluster_id)
    return Error(Code::invalid, path + " is the trust list of another cluster");
  return list;
}

Result<wire::TrustList> host_trust(const Config& config, NodeId node) {
  std::vector<Result<wire::TrustList>> lists;
  if (const auto own = own_node(config, node); own.ok()) {
    lists.push_back(load_trust(config, *own));
    if (lists.back().ok() && lists.back()->cluster != 0) return lists.back();
  } else {
    std::set<std::string> directories;
    for (const auto& [id, other] : config.nodes) {
      if (directories.insert(other.state_dir).second) lists.push_back(load_trust(config, other));
    }
  }
  lists.push_back(read_trust_file(config, file_beside(config, "trust")));
  wire::TrustList newest;
  std::optional<Error> trouble;
  for (const auto& list : lists) {
    if (!list.ok())
      trouble = list.error();
    else if (is_newer(*list, newest))
      newest = *list;
  }
  if (newest.cluster == 0 && trouble) return *trouble;
  return newest;
}

std::shared_ptr<api::Keyring> node_keyring(const Config& config, const NodeConfig& node,
                                           api::Purpose purpose) {
  std::vector<std::string> hosts = node.other_addresses;
  hosts.insert(hosts.begin(), {node.name, node.address});
  if (purpose == api::Purpose::api) hosts.push_back(config.floating_address);
  return std::make_shared<api::Keyring>(api::Keyring::Sources{
      .trust = [config, id = node.id] { return host_trust(config, id); },
      .seeds = [store = key_store(config, node)] { return store->load_seeds(); },
      .node = node.id,
      .purpose = purpose,
      .hosts = std::move(hosts)});
}

namespace {

std::shared_ptr<api::Keyring> keyring_without_key(const Config& config, NodeId node) {
  return std::make_shared<api::Keyring>(
      api::Keyring::Sources{[config, node] { return host_trust(config, node); }});
}

}  // namespace

std::shared_ptr<api::Transport> api_transport(const Config& config, NodeId node) {
  auto transport =
      std::make_shared<api::Transport>(keyring_without_key(config, node), api::Purpose::api);
  transport->stored_token = [config] { return load_token(config); };
  return transport;
}

std::shared_ptr<api::Transport> metrics_transport(const Config& config, NodeId node) {
  const auto own = own_node(config, node);
  return std::make_shared<api::Transport>(own.ok()
                                              ? node_keyring(config, *own, api::Purpose::scraper)
                                              : keyring_without_key(config, node),
                                          api::Purpose::metrics);
}

Result<api::ClientOptions> api_options(const Config& config, NodeId node) {
  auto token = load_token(config);
  if (!token.ok()) {
    const bool names_none = config.token_file.empty() && std::getenv("SP_TOKEN_FILE") == nullptr;
    const bool has_no_file = names_none || token.error().code() == Code::not_found;
    const auto socket = has_no_file ? usable_socket(config, node) : std::nullopt;
    if (!socket) return std::move(token).error();
    return api::ClientOptions{.addresses = {*socket}};
  }
  api::ClientOptions options{.addresses = mgmt_addresses(config),
                             .token = std::move(*token),
                             .token_file = config.token_file,
                             .transport = api_transport(config, node)};
  for (const auto& [id, other] : config.nodes) {
    if (other.mgmt)
      options.names.insert(options.names.end(), addresses_of(other, other.api_port).size(),
                           fmt::format("node {}", id));
  }
  return options;
}

Result<api::ClientOptions> own_api_options(const Config& config, const NodeConfig& node) {
  SP_TRY(api::ClientOptions options, api_options(config, node.id));
  if (!options.token.empty()) options.addresses = addresses_of(node, node.api_port);
  options.names.clear();
  return options;
}

std::optional<api::ClientOptions> local_api_options(const Config& config, const NodeConfig& node) {
  const auto socket = usable_socket(config, node.id);
  if (!socket) return std::nullopt;
  return api::ClientOptions{.addresses = {*socket}};
}

std::string local_socket_path(const Config& config, const NodeConfig& node) {
  const char* const given = std::getenv("RUNTIME_DIRECTORY");
  const bool is_unit = given != nullptr && std::string_view(given).find(mgmt_runtime_directory) !=
                                               std::string_view::npos;
  return is_unit ? socket_of_unit(config, node) : socket_in_state(node);
}

Result<std::string> series_authorization(const Config& config) {
  auto text = read_text(file_beside(config, "series.password"), Secrecy::secret);
  if (text.ok()) return api::basic_authorization("sp", first_line(*text).text);
  if (text.error().code() == Code::not_found) return std::string();
  return std::move(text).error().with("password of the series");
}

}  // namespace sp::cli
