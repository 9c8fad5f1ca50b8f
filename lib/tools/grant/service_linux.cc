#include "tools/grant/service_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <climits>
#include <map>
#include <mutex>
#include <thread>

#include "platform/base/units.h"
#include "platform/io/drive_name.h"
#include "platform/io/grant_linux.h"
#include "platform/io/users_linux.h"
#include "storage/nvme/kernel_drive_linux.h"
#include "tools/cli/disk_secret.h"
#include "tools/cli/text_file.h"
#include "tools/grant/rules.h"
#include "tools/grant/walk_linux.h"

namespace sp::grant {

namespace {

constexpr size_t requests_of_user_max = 256;
constexpr auto request_timeout = std::chrono::seconds(10);
constexpr int allowed_flags = O_RDWR | O_EXCL | O_NONBLOCK | O_CLOEXEC;

std::vector<Rule> rules_of_host(const cli::ClusterOptions& cluster, const cli::Config& config) {
  const auto node = cluster.own(config);
  return rules_of(config, node.ok() ? &*node : nullptr);
}

// A server falls back to the kernel's device of a direct drive.
bool is_about(const Rule& rule, const std::string& path) {
  if (!rule.path.starts_with(io::direct_prefix)) return rule.path == path;
  const auto name = io::parse_drive_name(rule.path);
  if (!name.ok() || !path.starts_with("/dev/")) return false;
  const auto device = nvme::block_device_of({}, *name);
  return device.ok() && *device == path;
}

std::string granted_path(const Rule& rule, const std::string& asked) {
  const std::string own = asked + '.' + rule.user;
  struct stat status {};
  return rule.kind == Rule::Kind::token && ::lstat(own.c_str(), &status) == 0 ? own : asked;
}

int refuse_open(const std::string& user, const std::string& path, std::string_view why) {
  fmt::print(stderr, "refused: the user {} may not open {}; {}\n", user, cli::json_quoted(path),
             why);
  errno = EACCES;
  return -1;
}

// As open(2). The descriptor of a directory would lead out of the sandbox of the service.
int open_for_service(const Rule& rule, const std::string& path, int flags) {
  const Walked file = walk(path);
  if (!file.refusal.empty()) return refuse_open(rule.user, path, file.refusal);
  if (file.error_number != 0) {
    errno = file.error_number;
    return -1;
  }
  const bool is_disk = rule.kind == Rule::Kind::disk;
  if (!S_ISREG(file.status.st_mode) && !(is_disk && S_ISBLK(file.status.st_mode)))
    return refuse_open(
        rule.user, path,
        is_disk ? "it is neither a regular file nor a block device" : "it is not a regular file");
  return ::open(handle_of(file.fd).c_str(), flags | O_CLOEXEC | O_NONBLOCK);
}

Result<std::string> read_by_walk(const std::string& path, cli::Secrecy secrecy) {
  const Walked file = walk(path);
  SP_CHECK(file.outcome(path));
  if (!S_ISREG(file.status.st_mode)) return Error(Code::invalid, path + " is not a regular file");
  const os::Fd readable(::open(handle_of(file.fd).c_str(), O_RDONLY | O_CLOEXEC));
  if (!readable) return os::system_error("cannot open " + path, errno);
  return cli::read_open_text(readable.number(), path, secrecy);
}

// The program is started by its path, so that path must stay what it is now.
Status check_secret_program(const std::string& path) {
  const Walked program = walk(path);
  // Code::not_found would say that the node has no secret.
  if (const Status found = program.outcome(path); !found.ok())
    return Error(Code::failed, found.error().message());
  if (program.is_only_roots) return {};
  return Error(Code::refused, "a user other than root can change " + path +
                                  " or a directory above it: correct the owner and the mode");
}

struct Settings {
  cli::Config config;
  std::vector<Rule> rules;
};

class Service {
 public:
  explicit Service(cli::ClusterOptions cluster) : cluster_(std::move(cluster)) {
    // A service reports the faults of an sp.toml that has never been valid.
    cli::Config only_path;
    only_path.path = cli::config_path(cluster_.config);
    settings_ = std::make_shared<Settings>(Settings{only_path, rules_of(only_path, nullptr)});
  }

  // If this is true, answer() must follow.
  bool admit(const std::string& user) {
    const std::lock_guard guard(mutex_);
    if (requests_[user] >= requests_of_user_max) return false;
    ++requests_[user];
    return true;
  }

  void answer(const std::string& user, int socket) {
    io::set_packet_timeout(socket, request_timeout);
    const auto request = io::receive_packet(socket);
    if (request.ok() && request->words[0] == "disk-secret") {
      (void)io::send_packet(socket, io::words_of_outcome(disk_secret_for(user)));
    } else if (request.ok()) {
      const io::OwnedFd file(open_as_asked(user, request->words));
      if (file.get() >= 0)
        (void)io::send_packet(socket, {"0"}, {file.get()});
      else
        (void)io::send_packet(socket, {std::to_string(errno)});
    }
    const std::lock_guard guard(mutex_);
    --requests_[user];
  }

 private:
  Result<std::string> disk_secret_for(const std::string& user) {
    if (!may_have_disk_secret(user))
      return Error(Code::not_authorised, "the user " + user + " may not have the disk secret");
    const std::shared_ptr<const Settings> settings = present();
    SP_TRY(const cli::NodeConfig node, cluster_.own(settings->config));
    const cli::SecretSource source = cli::secret_source(settings->config, node);
    if (source.kind == cli::SecretSource::Kind::program)
      SP_CHECK(check_secret_program(source.path));
    return cli::read_disk_secret_text(settings->config, node, read_by_walk);
  }

  // As open(2).
  int open_as_asked(const std::string& user, const std::vector<std::string>& words) {
    const bool is_open = words.size() == 3 && words[0] == "open";
    const auto number = parse_number(is_open ? words[2] : "", INT_MAX);
    if (!number.ok() || (static_cast<int>(*number) & ~allowed_flags) != 0) {
      errno = EINVAL;
      return -1;
    }
    const auto flags = static_cast<int>(*number);
    const std::string& path = words[1];
    const std::shared_ptr<const Settings> settings = present();
    for (const Rule& rule : settings->rules) {
      const bool is_enough = rule.kind == Rule::Kind::disk || (flags & O_RDWR) == 0;
      if (rule.user == user && is_enough && is_about(rule, path))
        return open_for_service(rule, granted_path(rule, path), flags);
    }
    return refuse_open(user, path, "see 'sp-grant list'");
  }

  // An sp.toml that is being edited changes nothing.
  std::shared_ptr<const Settings> present() {
    const std::lock_guard guard(mutex_);
    const std::string path = cli::config_path(cluster_.config);
    const auto text = cli::read_text(path, cli::Secrecy::open);
    if (!text.ok() || *text == parsed_text_) return settings_;
    const auto config = cli::parse_config(*text, path);
    if (!config.ok()) return settings_;
    settings_ = std::make_shared<Settings>(Settings{*config, rules_of_host(cluster_, *config)});
    // The host may get its name later.
    parsed_text_ = cluster_.own(*config).ok() ? *text : "";
    return settings_;
  }

  const cli::ClusterOptions cluster_;
  std::mutex mutex_;  // of the members below
  std::map<std::string, size_t> requests_;
  std::string parsed_text_;
  std::shared_ptr<const Settings> settings_;
};

std::optional<io::HostUser> peer_of(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
  return io::find_user(peer.uid);
}

}  // namespace

Status serve(const cli::ClusterOptions& cluster) {
  SP_TRY(const io::OwnedFd listener, io::socket_from_systemd("sp-grant.socket"));
  const auto service = std::make_shared<Service>(cluster);
  while (true) {
    io::OwnedFd socket(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (socket.get() < 0 && errno != EINTR && errno != ECONNABORTED)
      return io::system_error("sp-grant.socket", "accept", errno);
    const std::optional<io::HostUser> peer = peer_of(socket.get());
    if (!peer || !is_known_user(peer->name) || !service->admit(peer->name)) continue;
    std::thread([service, user = peer->name, socket = std::move(socket)] {
      service->answer(user, socket.get());
    }).detach();
  }
}

Status print_rules(const cli::ClusterOptions& cluster, const cli::OutputOptions& output) {
  SP_TRY(const cli::Config config, cluster.load());
  if (cluster.node) SP_CHECK(cluster.own(config));
  cli::Table table({{"user", "USER"}, {"access", "ACCESS"}, {"path", "PATH"}});
  for (const Rule& rule : rules_of_host(cluster, config))
    table.add({rule.user, std::string(rule.kind == Rule::Kind::disk ? "write" : "read"),
               granted_path(rule, rule.path)});
  table.print(output);
  return {};
}

}  // namespace sp::grant
