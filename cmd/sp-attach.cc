// sp-attach: attaches volumes to clients and detaches them, or serves them itself.
//   sp-attach NAME... [--client N] [--read-only | --shared] [--force]
//             [--socket PATH | --vhost PATH | --nvmf ADDRESS | --iscsi ADDRESS | --detach]
//   sp-attach NAME --libvirt TARGET [--device] [--read-only]
// Exit code 6: the client is not there with its device in --timeout (the request stays in force).
#include "platform/base/client_id.h"
#include "platform/base/limits.h"
#include "tools/cli/attachments.h"
#include "tools/exports/attach_serving.h"
#include "tools/exports/attachment_list.h"
#include "tools/exports/libvirt_disk.h"

using namespace sp;

namespace {

struct Values {
  cli::Reassignment asked;
  std::optional<uint64_t> client;
  bool here = false, read_only = false, shared = false, detach = false, list = false;
  cli::Serving serving;
  cli::LibvirtDisk libvirt;
};

constexpr const char* own_process =
    "--client: above 63 are processes that attach for themselves: they can be detached only";

// Hosts and such processes take their numbers from one range.
Status check_client(cli::Remote& remote, const Values& v) {
  if (v.client.value_or(0) <= limits::nodes_max || v.detach) return {};
  // A missing sp.toml is Code::not_found too.
  if (remote.member().empty()) SP_CHECK(cli::checked(remote.config()));
  const auto host = remote.get("SpHostDescribe/" + std::to_string(*v.client));
  if (host.ok() || host.error().code() != Code::not_found) return cli::checked(host);
  return Error(Code::invalid, std::string(own_process) + ". 'sp-host list' has no such host");
}

Status check(const Values& v) {
  const char* fault = nullptr;
  const bool serves = v.serving.is_asked_for();
  if (!v.list && v.asked.names.empty()) fault = "name a volume, or give --list";
  if (v.list && (v.detach || !v.asked.names.empty() || serves)) fault = "--list goes alone";
  if (v.client && (v.here || serves))
    fault = "--client excludes --here, --socket, --vhost, --nvmf and --iscsi";
  if (v.client.value_or(0) > limits::nodes_max && !v.detach &&
      !map::is_host(static_cast<NodeId>(*v.client)))
    fault = own_process;
  if (v.detach && (v.read_only || serves))
    fault = "--detach excludes --read-only, --socket, --vhost, --nvmf and --iscsi";
  if (v.shared && (v.read_only || v.detach || v.asked.force))
    fault = "--shared excludes --read-only, --detach and --force";
  // Each would compare and write, and keep reservations, without the other.
  if (v.shared && v.serving.uses_network())
    fault = "--shared excludes --nvmf and --iscsi: for several hosts see sp-target(8)";
  if (!v.serving.vhost.empty() && v.asked.names.size() > 1) fault = "--vhost serves one volume";
  if (!v.libvirt.target.empty() &&
      (v.asked.names.size() != 1 || v.client || v.shared || v.detach || v.asked.force || serves))
    fault = "--libvirt takes one volume, and only --device and --read-only go with it";
  return fault == nullptr ? Status() : Error(Code::invalid, fault);
}

int run(cli::Remote& remote, Values& v) {
  if (v.list) return cli::list_attachments(remote);
  if (!v.libvirt.target.empty())
    return v.libvirt.print(remote.everywhere(), v.asked.names.front(), v.read_only);
  if (const Status client = check_client(remote, v); !client.ok())
    return remote.failed(client.error());
  if (!v.serving.is_asked_for()) remote.everywhere();
  const Status known = v.asked.look_up(remote, v.read_only || v.detach, v.shared);
  if (!known.ok()) return remote.failed(known.error());
  const char* const what = v.detach ? "detach" : v.read_only ? "ro" : "rw";
  if (v.client) return v.asked.change(remote, static_cast<ClientId>(*v.client), what);
  const auto config = remote.config();
  const auto node = config.ok() ? remote.own(*config) : config.error();
  if (!node.ok()) return remote.failed(node.error());
  return v.serving.is_asked_for() ? v.serving.run(remote, v.asked, what, *config, *node)
                                  : v.asked.change(remote, node->id, what);
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-attach", "Attach volumes and snapshots to clients, or detach them.");
  cli::Remote remote(options);
  options.optional_arguments("NAME", v.asked.names, "Volumes or snapshots, by name or ~ID.");
  options.flag("--here", v.here, "Use this node as the client (the default).")
      .number("--client", 1, servers_client - 1, v.client,
              "Use the client with this number. That is the number of its node or host.");
  options.flag("--read-only", v.read_only, "Attach read-only. Snapshots need this option.")
      .flag("--shared", v.shared, "Attach read-write, and let the other writers keep the volume.");
  options.flag("--force", v.asked.force,
               "Fence the current writer: its unfinished writes never reach the volume. With "
               "--detach, do not wait until the device is closed.");
  options.flag("--detach", v.detach, "Detach the volumes from the client.")
      .flag("--list", v.list, "List all attachments.");
  v.serving.add(options);
  v.libvirt.add(options);
  options.check([&] { return check(v); }).run([&] { return run(remote, v); });
  return options.execute(argc, argv);
}
