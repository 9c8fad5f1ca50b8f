// Numbers of clients, which processes of one host claim.
#include "tools/cli/identity.h"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "platform/base/client_id.h"

using namespace sp;
using namespace sp::cli;

namespace {

Config config_of_test() {
  Config config;
  config.cluster_id = 0x7e57'0000'0000'0000 + static_cast<uint64_t>(getpid());
  return config;
}

// What another process gets, which ends with it; 0: nothing.
int claimed_by_another(const Config& config, NodeId node) {
  const pid_t child = fork();
  if (child == 0) {
    const auto claimed = claim_client_instance(config, node);
    _exit(claimed.ok() ? *claimed : 0);
  }
  int status = 0;
  REQUIRE(waitpid(child, &status, 0) == child);
  REQUIRE(WIFEXITED(status));
  return WEXITSTATUS(status);
}

// A process of this user that binds the socket of a claim, as older programs do.
class SocketHolder {
 public:
  SocketHolder(uid_t user, const std::string& name) {
    int ends[2];
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    child_ = fork();
    if (child_ == 0) {
      close(ends[0]);
      sockaddr_un address{AF_UNIX, {}};
      const size_t size =
          offsetof(sockaddr_un, sun_path) + 1 + name.copy(address.sun_path + 1, 100);
      holds = setuid(user) == 0 &&
              bind(socket(AF_UNIX, SOCK_STREAM, 0), reinterpret_cast<sockaddr*>(&address),
                   static_cast<socklen_t>(size)) == 0;
      _exit(write(ends[1], &holds, 1) == 1 && read(ends[1], &holds, 1) == 0 ? 0 : 1);
    }
    close(ends[1]);
    line_ = ends[0];
    REQUIRE(read(line_, &holds, 1) == 1);
  }
  ~SocketHolder() {
    kill(child_, SIGKILL);
    waitpid(child_, nullptr, 0);
    close(line_);
  }
  bool holds = false;

 private:
  pid_t child_ = 0;
  int line_ = -1;
};

}  // namespace

// Drawn, two of them could be the same, and throw each other out (sp-sim seed 5040).
TEST_CASE("two clients of one host never have the same number, and it is free again afterwards") {
  const Config config = config_of_test();
  CHECK(claimed_by_another(config, 1) == 2);
  REQUIRE(claim_client_instance(config, 1).ok());  // kept from here on
  CHECK(claimed_by_another(config, 1) == 3);
  CHECK(claimed_by_another(config, 2) == 2);  // another host
  std::set<uint8_t> numbers{2};
  for (int i = 3; i <= client_instance_max; ++i)
    CHECK(numbers.insert(claim_client_instance(config, 1).value()).second);
  CHECK(claim_client_instance(config, 1).error().code() == Code::refused);
}

TEST_CASE("only a user who may read the key keeps a service from its number" *
          doctest::skip(geteuid() != 0)) {
  constexpr uid_t stranger = 65534;
  Config config = config_of_test();
  config.key_file = "/tmp/sp-key-" + std::string(6, 'X');
  close(mkstemp(config.key_file.data()));
  const auto name_of = [&](int instance) {
    return fmt::format("sp-client-{:x}-9-{}", config.cluster_id, instance);
  };
  {
    const SocketHolder older(0, name_of(60));
    REQUIRE(older.holds);
    CHECK_FALSE(claim_client_instance(config, 9, 60).ok());
  }
  CHECK(claim_client_instance(config, 9, 60).ok());
  CHECK_FALSE(SocketHolder(0, name_of(60)).holds);
  {
    const SocketHolder squatter(stranger, name_of(61));
    REQUIRE(squatter.holds);
    CHECK(claim_client_instance(config, 9, 61).ok());
    CHECK_FALSE(claim_client_instance(config, 9, 61).ok());
  }
  CHECK_FALSE(claim_client_instance(config, 9, 61).ok());
  REQUIRE(chown(config.key_file.c_str(), stranger, 0) == 0);
  const SocketHolder reader(stranger, name_of(62));
  CHECK_FALSE(claim_client_instance(config, 9, 62).ok());
  unlink(config.key_file.c_str());
}

TEST_CASE("without a cluster key, only the lock in the run directory is a claim") {
  std::string directory = "/tmp/sp-run-" + std::string(6, 'X');
  REQUIRE(mkdtemp(directory.data()) != nullptr);
  setenv("SP_RUN_DIR", directory.c_str(), 1);
  Config config = config_of_test();
  config.key_file = directory + "/deleted";
  const SocketHolder other(geteuid(), fmt::format("sp-client-{:x}-8-60", config.cluster_id));
  REQUIRE(other.holds);
  CHECK_FALSE(claim_client_instance(config, 8, 60).ok());
  std::ofstream(directory + "/claims").close();
  CHECK(claim_client_instance(config, 8, 60).ok());
  CHECK_FALSE(claim_client_instance(config, 8, 60).ok());
  unsetenv("SP_RUN_DIR");
  std::filesystem::remove_all(directory);
}
