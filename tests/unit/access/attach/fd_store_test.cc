#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "access/attach/fd_store_linux.h"

namespace sp::attach {

namespace {

os::Fd listen_as_holder(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  os::Fd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  ::unlink(path.c_str());
  CHECK_EQ(::bind(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  CHECK_EQ(::listen(socket.number(), 1), 0);
  return socket;
}

bool is_called(const os::Fd& listener) {
  constexpr int hang_ms = 20'000;
  pollfd polled{listener.number(), POLLIN, 0};
  return ::poll(&polled, 1, hang_ms) == 1;
}

}  // namespace

TEST_CASE("a descriptor goes to the next holder if the holder ends just as it is called") {
  std::string folder = "/tmp/fd-store-test.XXXXXX";
  REQUIRE(::mkdtemp(folder.data()) != nullptr);
  const std::string path = folder + "/holder";
  os::Fd ending = listen_as_holder(path);
  std::array<char, 64> question{};
  std::thread holders([&] {
    if (!is_called(ending)) return;
    const os::Fd next = listen_as_holder(path);
    ending = {};
    if (!is_called(next)) return;
    const os::Fd connection(::accept4(next.number(), nullptr, nullptr, SOCK_CLOEXEC));
    CHECK_GT(::recv(connection.number(), question.data(), question.size() - 1, 0), 0);
    CHECK_EQ(::send(connection.number(), "ok", 2, MSG_NOSIGNAL), 2);
  });

  const os::Fd file(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  CHECK(make_holder_store(path, {"/bin/false"})->hold("name", file).ok());
  holders.join();
  CHECK_EQ(std::string(question.data()), "hold name");
  std::filesystem::remove_all(folder);
}

}  // namespace sp::attach
