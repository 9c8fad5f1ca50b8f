#include "tools/cli/own_host.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <sstream>

#include "cluster/map/client_host.h"
#include "platform/os/replace_file_linux.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr std::string_view host_file_format = "sp-host-1";
constexpr mode_t host_file_mode = S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH;  // all commands read it

}  // namespace

NodeConfig host_config(const Config& config, NodeId host, const std::string& name) {
  NodeConfig own = config.host.value_or(NodeConfig());
  own.id = host;
  own.name = name;
  own.address = "127.0.0.1";  // no service of the cluster connects to a host
  own.stat_port = config.stat_port;
  own.voting = false;
  return own;
}

Result<NodeConfig> own_host(const Config& config) {
  const std::string path = host_config(config, 0, "").state_dir + "/host";
  SP_TRY(const std::string text, read_text(path, Secrecy::open));
  std::istringstream in(text);
  std::string format, name;
  ClusterId cluster = 0;
  NodeId host = 0;
  in >> format >> std::hex >> cluster >> std::dec >> host >> name;
  if (!in || format != host_file_format || !map::is_host(host))
    return Error(
        Code::invalid,
        path + " is damaged. Remove it, and join again with a ticket from 'sp-host invite'");
  if (cluster != config.cluster_id)
    return Error(Code::invalid,
                 fmt::format("{} is of cluster {:016x}, but {} describes cluster {:016x}. Use that "
                             "cluster's sp.toml, or give [host] another state_dir",
                             path, cluster, config.path, config.cluster_id));
  return host_config(config, host, name);
}

Status save_own_host(const Config& config, const NodeConfig& host) {
  return os::replace_file(
      host.state_dir + "/host",
      fmt::format("{} {:016x} {} {}\n", host_file_format, config.cluster_id, host.id, host.name),
      {.mode = host_file_mode, .durability = os::Durability::flushed});
}

Status check_is_node(NodeId own) {
  if (!map::is_host(own)) return {};
  return Error(Code::refused,
               fmt::format("this computer is host {}, which is no node and runs only sp-block. "
                           "Attach the volume as a device, or run this command on a node",
                           own));
}

}  // namespace sp::cli
