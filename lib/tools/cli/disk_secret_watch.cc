#include "tools/cli/disk_secret_watch.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <tuple>

#include "platform/io/grant_linux.h"
#include "platform/io/linux/real_host.h"

namespace sp::cli {

namespace {

constexpr auto secret_look_pause = std::chrono::seconds(1);
// An unchanged file is read, or an unchanged program is run, after so many looks.
constexpr int looks_after_success = 60, looks_after_failure = 10;

// Under systemd the server is not root, and sp-grant reads the secret for it.
Result<std::string> granted_secret_text(const Config& config, const NodeConfig& node) {
  constexpr auto timeout = std::chrono::seconds(30);  // a key program may take 21 s
  if (geteuid() == 0) return read_disk_secret_text(config, node);
  const auto answer = io::ask_for_grant({"disk-secret"}, timeout);
  if (answer.ok()) return io::outcome_of_words(answer->words);
  if (answer.error().code() == Code::timed_out) return Error(answer.error()).with("sp-grant");
  return read_disk_secret_text(config, node);
}

}  // namespace

// The thread and the reactor use it in turn.
struct DiskSecretWatch::Reading {
  Config config;
  NodeConfig node;
  Secrets secrets = Error(Code::not_found, "it was not read");
  std::tuple<ino_t, time_t, int64_t> version{};
  int looks_left = 0;

  bool is_due() {
    const std::string path = secret_source(config, node).path;
    struct stat file {};
    if (stat(path.c_str(), &file) != 0 && errno == ENOENT) {
      secrets = Error(Code::not_found, path + " does not exist");
      looks_left = 0;
      return false;
    }
    const decltype(version) seen{file.st_ino, file.st_ctim.tv_sec, file.st_ctim.tv_nsec};
    return std::exchange(version, seen) != seen || --looks_left <= 0;
  }

  void read() {
    const auto text = granted_secret_text(config, node);
    secrets = text.ok() ? parse_disk_secrets(*text) : text.error();
    if (text.ok() && !secrets.ok())
      secrets = Error(secrets.error()).with(secret_source(config, node).path);
    looks_left = secrets.ok() ? looks_after_success : looks_after_failure;
  }
};

DiskSecretWatch::DiskSecretWatch(io::RealHost& host, Config config, NodeConfig node,
                                 std::function<void(const Secrets&)> on_read)
    : reading_(std::make_shared<Reading>(Reading{std::move(config), std::move(node)})),
      on_read_(std::move(on_read)),
      jobs_(host),
      timer_(host.host().reactor) {
  if (reading_->is_due()) reading_->read();
  tell_and_wait();
}

void DiskSecretWatch::tell_and_wait() {
  on_read_(reading_->secrets);
  timer_.arm(secret_look_pause, [this] {
    if (!reading_->is_due()) return tell_and_wait();
    const auto read = [reading = reading_] {
      reading->read();
      return Status();
    };
    jobs_.run(read, [this](const Status&) { tell_and_wait(); });
  });
}

}  // namespace sp::cli
