// sp-stat's port, which asks for no token, beside clients that misbehave.
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "platform/io/linux/file_lock.h"
#include "tools/stats/http_linux.h"
#include "tools/stats/sources_linux.h"

namespace sp::stats::test {

namespace {

struct StatPort {
  StatPort() {
    const auto scrape = [](Parts, Dialect) { return std::string("sp_up{node=\"1\"} 1\n# EOF\n"); };
    for (port = static_cast<uint16_t>(10000 + getpid() % 2000); endpoint == nullptr; ++port) {
      auto started = Endpoint::start({"127.0.0.1", port}, scrape, [](const Error&) {});
      REQUIRE((started.ok() || started.error().code() == Code::exists));
      if (!started.ok()) continue;
      endpoint = std::move(started).value();
      break;
    }
  }
  io::OwnedFd sent(std::string_view bytes) const {
    io::OwnedFd client(socket(AF_INET, SOCK_STREAM, 0));
    const sockaddr_in to{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    REQUIRE(connect(client.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
    REQUIRE(send(client.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) > 0);
    return client;
  }
  uint16_t port = 0;
  std::unique_ptr<Endpoint> endpoint;
};

}  // namespace

TEST_CASE_FIXTURE(StatPort, "a request line without end is refused while it comes") {
  const io::OwnedFd client = sent("GET /" + std::string(20'000, 'a'));
  std::string answer(12, ' ');
  REQUIRE(recv(client.get(), answer.data(), answer.size(), MSG_WAITALL) == 12);
  CHECK(answer == "HTTP/1.1 414");
}

TEST_CASE_FIXTURE(StatPort, "a scrape is answered while many requests are unfinished") {
  std::vector<io::OwnedFd> slow(64);
  for (io::OwnedFd& client : slow) client = sent("GET /met");
  const io::Address address{"127.0.0.1", port};
  const api::HttpQuestion question = local_metrics_question(std::chrono::seconds(60));
  const auto samples = samples_in(api::HttpCall(nullptr, address, question).run(), address);
  REQUIRE(samples.ok());
  CHECK(samples->size() == 1);
  char nothing = 0;
  CHECK(recv(slow.front().get(), &nothing, 1, MSG_DONTWAIT) < 0);  // none had to end for it
}

}  // namespace sp::stats::test
