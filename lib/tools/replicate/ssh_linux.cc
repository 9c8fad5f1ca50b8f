#include "tools/replicate/ssh.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <filesystem>

#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/real_host.h"
#include "platform/os/program_linux.h"
#include "tools/cli/text_file.h"
#include "tools/replicate/door.h"

namespace sp::station {

namespace {

using replicate::OwnFd;

constexpr char host_alias[] = "sp-site";
constexpr int end_patience_ms = 25'000;  // longer than a Server takes to wind up
constexpr size_t log_bytes_max = 16u << 10;

std::string whole_path(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::absolute(path, ignored).lexically_normal();
}
std::string beside_config(const cli::Config& config, const std::string& name) {
  return std::filesystem::path(whole_path(config.path)).parent_path() / name;
}
std::string key_path(const cli::Config& config) { return beside_config(config, "replicate.key"); }

// `in` and `out` become its standard input and output.
Result<pid_t> spawn(std::vector<std::string> words, int in, int out) {
  const os::Program program{.words = std::move(words),
                            .descriptors = {{STDIN_FILENO, in}, {STDOUT_FILENO, out}}};
  pid_t child = 0;
  const int fault = os::start_program(program, child);
  if (fault == 0) return child;
  return Error(Code::failed,
               fmt::format("cannot run {}: {}", program.words[0], std::strerror(fault)));
}

// Files without names, so nothing is left behind.
struct SshFiles {
  OwnFd known_hosts{memfd_create("known_hosts", MFD_CLOEXEC)};
  OwnFd log{memfd_create("ssh_log", MFD_CLOEXEC)};
  OwnFd key{memfd_create("ssh_key", MFD_CLOEXEC)};
};

// A path at which ssh can read the key. ssh cannot ask sp-grant for it.
Result<std::string> key_for_ssh(const cli::Config& config, const OwnFd& copy) {
  const std::string path = key_path(config);
  if (access(path.c_str(), R_OK) == 0) return path;
  const auto key = cli::read_text(path, cli::Secrecy::secret);
  if (!key.ok())
    return Error(
        Code::not_found,
        fmt::format("cannot read {}: 'sp-replicate key' makes it; copy it to all nodes", path));
  if (fchmod(copy.number(), 0600) != 0 ||
      ::write(copy.number(), key->data(), key->size()) != std::ssize(*key))
    return Error(Code::io, fmt::format("pass the key to ssh: {}", std::strerror(errno)));
  return fmt::format("/proc/{}/fd/{}", getpid(), copy.number());
}

// What a child says. One that has said anything has time to end by itself: the other site notes how
// far it has come.
class ChildSource final : public replicate::ByteSource {
 public:
  ChildSource(std::unique_ptr<ByteSource> pipe, pid_t child, SshFiles files,
              std::function<void(std::string)> refused)
      : pipe_(std::move(pipe)),
        child_(child),
        files_(std::move(files)),
        refused_(std::move(refused)) {}
  ~ChildSource() override {
    pipe_.reset();
    end_child();
    std::string log(log_bytes_max, '\0');
    log.resize(static_cast<size_t>(
        std::max<ssize_t>(pread(files_.log.number(), log.data(), log.size(), 0), 0)));
    std::fputs(log.c_str(), stderr);
    if (!has_spoken_ && refused_) refused_(std::move(log));
  }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    done_ = std::move(done);
    pipe_->read(into, [this](Result<size_t> got) {
      has_spoken_ = has_spoken_ || (got.ok() && *got != 0);
      done_.call_once(std::move(got));
    });
  }

 private:
  void end_child() const {
    for (int waited_ms = 0; has_spoken_ && waited_ms < end_patience_ms; waited_ms += 2) {
      if (waitpid(child_, nullptr, WNOHANG) != 0) return;
      usleep(2000);
    }
    kill(child_, SIGKILL);
    waitpid(child_, nullptr, 0);
  }

  std::unique_ptr<ByteSource> pipe_;
  pid_t child_;
  SshFiles files_;
  std::function<void(std::string)> refused_;
  Callback<void(Result<size_t>)> done_;
  bool has_spoken_ = false;
};

Result<std::vector<std::string>> ssh_command(const cli::Config& config, const api::Site& site,
                                             const Dialing& dialing, const SshFiles& files) {
  const int known_hosts = files.known_hosts.number();
  SP_TRY(const api::SshAddress address, api::parse_ssh_address(site.addresses.at(dialing.way)));
  SP_TRY(const std::string key, key_for_ssh(config, files.key));
  std::string lines;
  for (const std::string& host_key : site.host_keys)
    lines += fmt::format("{} {}\n", host_alias, host_key);
  if (::write(known_hosts, lines.data(), lines.size()) != static_cast<ssize_t>(lines.size()))
    return Error(Code::io, fmt::format("keep the host keys: {}", std::strerror(errno)));
  std::vector<std::string> words = {"ssh", "-F", "/dev/null", "-T", "-i", key};
  for (const char* option :
       {"BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "StrictHostKeyChecking=yes",
        "GlobalKnownHostsFile=/dev/null", "UpdateHostKeys=no", "CheckHostIP=no", "LogLevel=ERROR",
        "ConnectTimeout=15", "ServerAliveInterval=15", "Ciphers=^aes128-gcm@openssh.com"})
    words.push_back(fmt::format("-o{}", option));
  words.push_back(fmt::format("-oHostKeyAlias={}", host_alias));
  words.push_back(fmt::format("-oUserKnownHostsFile=/proc/{}/fd/{}", getpid(), known_hosts));
  words.push_back(fmt::format("-E/proc/{}/fd/{}", getpid(), files.log.number()));
  // The other site forces its own command, which looks at this one.
  const std::string command =
      dialing.ticket.empty() ? "false" : std::string(lane_command) + dialing.ticket;
  words.insert(words.end(), {"-l", address.user, "-p", address.port, "--", address.host, command});
  return words;
}

std::string first_two_words(const std::string& text) {
  const auto words = care::words_of(cli::first_value(text).text);
  return words.size() < 2 ? "" : words[0] + " " + words[1];
}

}  // namespace

Result<sites::Pipes> dial(io::RealHost& real, const cli::Config& config, const api::Site& site,
                          const Dialing& dialing) {
  SshFiles files;
  // A name, not a command: who may write to the store must not get to run what he likes.
  std::vector<std::string> words = {beside_config(config, "via/" + site.via), site.name};
  if (site.via.empty()) {
    SP_TRY(words, ssh_command(config, site, dialing, files));
  }
  int to[2] = {-1, -1}, from[2] = {-1, -1};
  const bool made = pipe2(to, O_CLOEXEC) == 0 && pipe2(from, O_CLOEXEC) == 0;
  OwnFd its_in(to[0]), our_out(to[1]), our_in(from[0]), its_out(from[1]);
  if (!made) return Error(Code::io, fmt::format("make a pipe: {}", std::strerror(errno)));
  SP_TRY(const pid_t child, spawn(std::move(words), its_in.number(), its_out.number()));
  auto in = replicate::own_source(real.host(), real.watcher(), std::move(our_in), "the link");
  auto out = replicate::own_sink(real.host(), real.watcher(), std::move(our_out), "the link");
  if (!dialing.ticket.empty())
    for (const int fd : {to[1], from[0]}) (void)fcntl(fd, F_SETPIPE_SZ, lane_pipe_bytes);
  return sites::Pipes{
      std::make_unique<ChildSource>(std::move(in), child, std::move(files), dialing.refused),
      std::move(out)};
}

std::string explain_refusal(std::string_view complaints, const std::string& site) {
  constexpr size_t none = std::string_view::npos;
  if (complaints.find("Permission denied (") != none)
    return "it does not take the key of this cluster: compare 'sp-replicate key' here with 'key' "
           "in the section there";
  if (complaints.find("Host key verification failed") == none) return "";
  std::string shown;
  if (const size_t at = complaints.find("SHA256:"); at != none)
    shown = fmt::format(" to {}",
                        sites::printable(complaints.substr(at, complaints.find('.', at) - at)));
  return fmt::format(
      "its host key has changed{0}, and is not in 'host-key' of [site:{1}]. If that host was "
      "installed again, take the new key from 'sp-replicate key' there; otherwise another host "
      "answers at this address",
      shown, site);
}

Result<std::string> own_public_key(const cli::Config& config) {
  const std::string key = key_path(config);
  const OwnFd nothing(::open("/dev/null", O_RDWR | O_CLOEXEC)),
      told(memfd_create("key", MFD_CLOEXEC));
  const auto run = [&](std::vector<std::string> words) -> Status {
    SP_TRY(const pid_t child, spawn(std::move(words), nothing.number(), told.number()));
    int status = 0;
    if (waitpid(child, &status, 0) == child && status == 0) return {};
    return Error(Code::failed, fmt::format("ssh-keygen cannot make or read {}", key));
  };
  if (access(key.c_str(), F_OK) != 0)
    SP_CHECK(run({"ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "sp-replicate", "-f", key}));
  // Of the private one: that is all that other nodes get.
  SP_CHECK(run({"ssh-keygen", "-y", "-P", "", "-f", key}));
  SP_TRY(const std::string text,
         cli::read_text(fmt::format("/proc/self/fd/{}", told.number()), cli::Secrecy::open));
  return first_two_words(text);
}

Result<std::string> own_host_key(const std::string& file) {
  const auto text =
      cli::read_text(file.empty() ? "/etc/ssh/ssh_host_ed25519_key.pub" : file, cli::Secrecy::open);
  if (!text.ok()) return file.empty() ? Result(std::string()) : text.error();
  std::string key = first_two_words(*text);
  if (key.find(" AAAA") != std::string::npos) return key;
  return Error(Code::invalid,
               "the host key is no public key of ssh: give a file that ends in .pub");
}

Result<std::string> authorized_keys(const cli::Config& config, NodeId node,
                                    const api::Sites& sites) {
  std::error_code ignored;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  const std::string file = whole_path(config.path);
  for (const std::string& path : {program, file})
    if (path.empty() || path.find_first_of("'\"\\\n\r") != std::string::npos)
      return Error(Code::invalid, fmt::format("{} cannot stand in a forced command: move it",
                                              care::in_quotes(path)));
  std::string lines;
  for (const auto& [name, site] : sites)
    for (const std::string& key : site.keys)
      lines += fmt::format("restrict,command=\"'{}' --config '{}' --node {} serve {}\" {}\n",
                           program, file, node, name, key);
  return lines;
}

}  // namespace sp::station
