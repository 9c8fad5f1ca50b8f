#include "tools/exports/attach_serving.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "access/attach/presenters.h"
#include "access/attach/vhost_service_linux.h"
#include "access/iscsi/server.h"
#include "access/nvmf/server.h"
#include "access/target/lone.h"
#include "platform/base/client_id.h"
#include "platform/io/linux/socket_path.h"
#include "platform/os/os_linux.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/identity.h"
#include "tools/exports/own_attachments_linux.h"

namespace sp::cli {

namespace {

Result<io::Address> address_of(const Serving& serving) {
  const bool nvme = !serving.nvmf.empty();
  const std::string& text = nvme ? serving.nvmf : serving.iscsi;
  const auto ip = map::Network::parse(map::ip_of(text + ':'));
  if (text.find('/') == std::string::npos) {
    if (ip) return io::Address{ip->ip(), static_cast<uint16_t>(nvme ? 4420 : 3260)};
    if (auto address = io::Address::parse(text); address.ok()) return address;
  }
  return Error(Code::invalid,
               fmt::format("{}: '{}' is no address: write IP, IP:PORT or [IPV6]:PORT",
                           nvme ? "--nvmf" : "--iscsi", text));
}

Status check(const Serving& serving) {
  if (!serving.socket.empty() + !serving.vhost.empty() + !serving.nvmf.empty() +
          !serving.iscsi.empty() >
      1)
    return Error(Code::invalid, "give one of --socket, --vhost, --nvmf and --iscsi");
  if (!serving.socket.empty() && !serving.socket.starts_with('/'))
    return Error(Code::invalid, "--socket: give an absolute path");
  if (!serving.vhost.empty() && !serving.vhost.starts_with('/'))
    return Error(Code::invalid, "--vhost: give an absolute path");
  if (!serving.wait_for_room.empty() && !serving.is_asked_for())
    return Error(Code::invalid,
                 "--wait-for-room goes with --socket, --vhost, --nvmf or --iscsi; for "
                 "devices see sp.toml(5)");
  if (serving.uses_network()) SP_CHECK(address_of(serving));
  return {};
}

Status check_can_listen(const std::string& path) {
  const std::filesystem::path folder = std::filesystem::path(path).parent_path();
  const auto failed = [&path](int why) { return os::system_error("listen at " + path, why); };
  if (path.size() >= sizeof(sockaddr_un::sun_path)) return failed(ENAMETOOLONG);
  if (access(folder.c_str(), W_OK | X_OK) != 0) return failed(errno);
  SP_CHECK(io::clear_socket_path(path));
  return access(path.c_str(), F_OK) == 0 ? Status(failed(EADDRINUSE)) : Status();
}

Status check_can_listen(const io::Address& address) {
  const addrinfo wanted{.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &wanted, &found) != 0)
    return {};  // the service says what is wrong
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  const os::Fd probe(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (probe && setsockopt(probe.number(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
      ::bind(probe.number(), found->ai_addr, found->ai_addrlen) == 0)
    return {};
  return os::system_error("listen at " + address.text(), errno);
}

Status check_can_listen(const Serving& serving) {
  if (!serving.uses_network()) return check_can_listen(serving.socket + serving.vhost);
  SP_TRY(const io::Address address, address_of(serving));
  return check_can_listen(address);
}

// `options` has what all protocols need.
Result<OwnAttachments::Service> serve(cli::Daemon& daemon, const Serving& serving,
                                      target::Lone::Options options, const std::string& names) {
  using Service = OwnAttachments::Service;
  const std::string status =
      names + " on " + serving.socket + serving.vhost + serving.nvmf + serving.iscsi;
  if (!serving.socket.empty()) {
    const auto nbd =
        attach::NbdService::start(daemon.host(), std::move(options.member), serving.socket,
                                  options.id_text, options.ended, options.writes);
    return Service{nbd, nbd->follower.get(), [nbd] { return nbd->presenter->listen(); }, status};
  }
  if (!serving.vhost.empty()) {
    const auto vhost =
        attach::VhostService::start(daemon.real(), std::move(options.member), serving.vhost,
                                    options.id_text, options.ended, options.writes);
    return Service{vhost, &vhost->follower(), [vhost] { return vhost->listen(); }, status};
  }
  options.protocol = serving.nvmf.empty() ? map::Protocol::iscsi : map::Protocol::nvmf;
  options.make_front = serving.nvmf.empty() ? iscsi::make_server : nvmf::make_server;
  SP_TRY(options.address, address_of(serving));
  const auto lone = target::Lone::start(daemon.host(), std::move(options));
  return Service{lone, &lone->follower(), [lone] { return lone->listen(); }, status};
}

// What an earlier process with this number had when it was killed would count as ours.
Status give_back(Remote& remote, ClientId client) {
  SP_TRY(const Reassignment left, attachments_of(remote, client));
  if (!left.names.empty()) SP_CHECK(remote.send(left.request(client, "detach")));
  return {};
}

void tell(cli::Format format, const std::string& name, const std::string& url) {
  if (format == cli::Format::json)
    fmt::print("{{\"volume\": {}, \"url\": {}}}\n", cli::json_quoted(name), cli::json_quoted(url));
  else
    fmt::print("{}\t{}\n", name, url);
  std::fflush(stdout);
}

}  // namespace

void Serving::add(cli::Options& options) {
  options.text("--socket", "PATH", socket,
               "Serve the volumes over NBD on this Unix socket until the command is stopped.");
  options.text(
      "--vhost", "PATH", vhost,
      "Serve one volume over vhost-user on this Unix socket until the command is stopped.");
  options.text(
      "--nvmf", "ADDRESS", nvmf,
      "Serve the volumes over NVMe/TCP at IP[:PORT], without authentication (default port 4420).");
  options.text(
      "--iscsi", "ADDRESS", iscsi,
      "Serve the volumes over iSCSI at IP[:PORT], without authentication (default port 3260).");
  options.text(
      "--wait-for-room", "DURATION", wait_for_room,
      "Time that writes wait when disks are full, or 'forever'. Needs --socket, --vhost, --nvmf or "
      "--iscsi (default: wait_for_room in sp.toml).");
  daemon.add(options);
  options.check([this] { return check(*this); });
}

int Serving::run(cli::Remote& remote, cli::Reassignment asked, const char* rights,
                 const cli::Config& config, const cli::NodeConfig& node) const {
  // With force, the attachment ends another one. So whatever can be wrong is found before.
  const auto room_wait = cli::room_wait(node, wait_for_room);
  if (!room_wait.ok()) return remote.failed(room_wait.error());
  if (const Status free = check_can_listen(*this); !free.ok()) return remote.failed(free.error());
  const auto instance = cli::claim_client_instance(config, node.id);
  if (!instance.ok()) return remote.failed(instance.error());
  const ClientId client = client_of(node.id, *instance);
  if (const Status given = give_back(remote, client); !given.ok())
    return remote.failed(given.error());
  bool is_attached = false;
  const auto start = [&](cli::Daemon& running) -> Result<std::shared_ptr<void>> {
    target::Lone::Options options{.name = asked.names.front(), .id_text = api::global_id};
    SP_TRY(options.member,
           cli::member_options(running.host(), config, node, ServiceKind::client, *instance, {}));
    options.writes.room_wait = *room_wait;
    options.writes.shortcuts = node.shortcuts;
    options.shown = std::bind_front(tell, remote.output.format);
    options.ended = [&running](Error why) { running.finish(std::move(why)); };
    const wire::Identity self = options.member.self;
    SP_TRY(OwnAttachments::Service service, serve(running, *this, std::move(options),
                                                  fmt::format("{}", fmt::join(asked.names, ", "))));
    running.show(self.cluster, self.service, service.follower);
    return std::shared_ptr<void>(std::make_shared<OwnAttachments>(
        running, std::move(service), remote, client, asked.request(client, rights), is_attached));
  };
  const int code = cli::run_daemon("sp-attach", daemon.on_node(remote.cluster_options()), start);
  if (!is_attached) return code;
  // By force: nothing of this process is left that could confirm. Without it they are free as well.
  cli::let_signals_end();
  asked.force = true;
  remote.follow_config();
  const auto detached = remote.send(asked.request(client, "detach"));
  return code != cli::exit_done || detached.ok() ? code : remote.failed(detached.error());
}

}  // namespace sp::cli
