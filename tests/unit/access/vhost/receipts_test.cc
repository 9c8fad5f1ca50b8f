#include <doctest/doctest.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "access/vhost/mapping_linux.h"
#include "access/vhost/receipts_linux.h"

namespace sp::vhost::test {
namespace {

// Sends each number back.
[[noreturn]] void echo_until_killed(const os::Fd& socket, Receipts& receipts) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  uint64_t number = 0;
  iovec part{&number, sizeof number};
  const msghdr reply{.msg_iov = &part, .msg_iovlen = 1};
  while (::recv(socket.number(), &number, sizeof number, MSG_PEEK) == sizeof number &&
         receipts.reply_and_consume(socket, sizeof number, &reply).ok()) {
  }
  ::_exit(1);
}

}  // namespace

TEST_CASE("a successor finds exactly the requests that a killed process has not answered") {
  constexpr uint64_t requests = 100;
  int ends[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  const os::Fd front(ends[0]), back(ends[1]);
  std::atomic<bool> is_lost = false;
  const os::Fd file = create_memory_file("receipts", sizeof(Receipts)).value();
  const auto shared = Mapping::create(file, {sizeof(Receipts)}, is_lost).value();
  auto& receipts = *reinterpret_cast<Receipts*>(shared->bytes().data());
  for (int round = 0; round < 500; ++round) {
    uint64_t numbers[2 * requests] = {};
    REQUIRE(::send(ends[0], numbers, requests * sizeof(uint64_t), 0) ==
            requests * sizeof(uint64_t));
    const pid_t child = ::fork();
    REQUIRE(child >= 0);
    if (child == 0) echo_until_killed(back, receipts);
    pollfd first_reply{ends[0], POLLIN, 0};
    const int ready = ::poll(&first_reply, 1, 60'000);
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    REQUIRE(ready == 1);
    REQUIRE(receipts.settle(back).ok());
    const auto waiting_at = [&](int end) {
      const ssize_t bytes = ::recv(end, numbers, sizeof numbers, MSG_DONTWAIT);
      return bytes < 0 ? 0 : static_cast<uint64_t>(bytes) / sizeof(uint64_t);
    };
    const uint64_t replies = waiting_at(ends[0]), unread = waiting_at(ends[1]);
    REQUIRE(replies + unread == requests);
  }
}

}  // namespace sp::vhost::test
