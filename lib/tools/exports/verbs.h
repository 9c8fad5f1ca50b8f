// The verbs of sp-target(8): each asks the control API, prints, and returns the exit code. The
// checks need no cluster, and say what is wrong with the command line.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::targetctl {

struct Values {
  std::string group, protocol, address, name, volume, to, physical_block, wait_for_room;
  std::string user, secret_file, target_user, target_secret_file, recovery_key;
  std::vector<std::string> addresses, networks, networks_removed, volumes, hosts;
  std::optional<uint64_t> node, instance;
  bool fixed = false, no_secret = false, no_target_secret = false;
  bool all_hosts = false, read_only = false, read_write = false, force = false;
  bool dry_run = false, refused = false;
};

inline constexpr char export_columns[] =
    "volume VOLUME, group GROUP, protocol PROTOCOL, number NUMBER number, owner OWNER, "
    "serving SERVING boolean, readOnly READ_ONLY boolean, physicalBlock PHYSICAL number, "
    "reservation RESERVED, registrants KEYS number, name NAME, allHosts ALL_HOSTS boolean, "
    "hosts HOSTS numbers";

// setup.cc
Status check_addresses(const Values& v);
int add_group(cli::Remote& remote, const Values& v);
int delete_group(cli::Remote& remote, const Values& v);
int add_portal(cli::Remote& remote, const Values& v);
int delete_portal(cli::Remote& remote, const Values& v);
int base_name(cli::Remote& remote, const Values& v);
// hosts.cc
Status check_host(const Values& v);
Status check_host_change(const Values& v);
int add_host(cli::Remote& remote, const Values& v);
int update_host(cli::Remote& remote, const Values& v);
int delete_host(cli::Remote& remote, const Values& v);
// The one line of the file, checked for the protocol of this host. No error quotes it.
Result<std::string> read_secret(const std::string& path, const std::string& host);
// secrets_linux.cc
int secrets(cli::Remote& remote, const Values& v);
int recover_secrets(cli::Remote& remote, const Values& v);
// exports.cc
Status check_export(const Values& v);
int export_volumes(cli::Remote& remote, const Values& v);
int unexport(cli::Remote& remote, const Values& v);
int move_export(cli::Remote& remote, const Values& v);
int balance(cli::Remote& remote, const Values& v);
// lists.cc
int groups(cli::Remote& remote, const Values& v);
int portals(cli::Remote& remote, const Values& v);
int hosts(cli::Remote& remote, const Values& v);
int exports(cli::Remote& remote, const Values& v);
int sessions(cli::Remote& remote, const Values& v);

}  // namespace sp::targetctl
