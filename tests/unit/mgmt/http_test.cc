#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <mutex>
#include <thread>

#include "api/client.h"
#include "api/errors.h"
#include "api/http_lobby.h"
#include "mgmt/http/server.h"
#include "platform/base/limits.h"
#include "platform/io/linux/real_host.h"

using namespace sp;
using namespace sp::mgmt;
using namespace std::chrono_literals;

namespace {

// What accept(2) fails with from now on, and how often.
std::atomic<int> accept_error = 0, accept_failures = 0;

int accepted(int listener, sockaddr* address, socklen_t* length, int flags) {
  if (accept_failures > 0) {
    --accept_failures;
    errno = accept_error;
    return -1;
  }
  return static_cast<int>(syscall(SYS_accept4, listener, address, length, flags));
}

}  // namespace

// In place of the C library's, for this whole program.
extern "C" int accept(int listener, sockaddr* address, socklen_t* length) {
  return accepted(listener, address, length, 0);
}
extern "C" int accept4(int listener, sockaddr* address, socklen_t* length, int flags) {
  return accepted(listener, address, length, flags);
}

namespace {

// A reactor in a thread of its own with an HttpServer on it; `answer` plays the Api.
struct Service {
  std::function<Response(const Request&)> answer = [](const Request&) {
    return Response{200, R"({"generation":1,"data":{"ok":true}})"};
  };
  bool hold = false;  // never answer
  std::string token;  // looked at before the body
  std::atomic<int> ended = 0;
  std::atomic<int> requests = 0;
  std::atomic<uint16_t> port = 0;
  std::atomic<io::RealHost*> real = nullptr;
  std::thread thread;

  void start() {
    thread = std::thread([this] {
      auto made = io::RealHost::create();
      REQUIRE(made.ok());
      auto server = HttpServer::start(
          {"127.0.0.1", 0},
          [host = made->get()](Callback<void()> work) {
            host->post_from_other_thread(std::move(work));
          },
          [this](Request request, Callback<void(Response)> done) {
            if (request.path == path_prefix)  // a Client asks who is there
              return done({404, error_body(*error_kind(names::no_such_call), "")});
            ++requests;
            if (hold)
              held.push_back(std::move(done));
            else
              done(answer(request));
          },
          {.token = token, .ended = [this](const Error&) { ++ended; }, .accept_patience = 50ms});
      REQUIRE(server.ok());
      port = (*server)->address().port;
      real = made->get();
      (*made)->run();
      server = std::unique_ptr<HttpServer>();
      held.clear();
    });
    while (real.load() == nullptr) std::this_thread::yield();
  }
  ~Service() {
    io::RealHost* host = real.load();
    host->post_from_other_thread([host] { host->stop(); });
    thread.join();
  }
  io::Address address() const { return {"127.0.0.1", port.load()}; }
  Client client(std::chrono::milliseconds timeout = 5s) {
    return Client({{address()}, "token", timeout});
  }
  std::vector<Callback<void(Response)>> held;
};

std::string error_json(std::string_view name, std::string_view active = {}) {
  return error_body(*error_kind(name), "because", active);
}

int connected(const io::Address& address) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(address.port);
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  REQUIRE(connect(fd, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0);
  return fd;
}

// Sends raw bytes, reads all of the answer.
std::string raw(const io::Address& address, std::string_view bytes, bool end = true) {
  const int fd = connected(address);
  for (size_t sent = 0; sent < bytes.size();) {
    const ssize_t n = send(fd, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
    if (n <= 0) break;
    sent += static_cast<size_t>(n);
  }
  if (end) shutdown(fd, SHUT_WR);
  std::string answer;
  char chunk[4096];
  ssize_t got = 0;
  while ((got = recv(fd, chunk, sizeof chunk, 0)) > 0)
    answer.append(chunk, static_cast<size_t>(got));
  close(fd);
  return answer;
}

}  // namespace

TEST_CASE("a request comes through HTTP as it was meant") {
  Service service;
  std::mutex mutex;
  Request seen;
  service.answer = [&](const Request& request) {
    const std::lock_guard lock(mutex);
    seen = request;
    return Response{200, R"({"generation":1,"data":[1,2]})"};
  };
  service.start();
  Client client = service.client();
  const auto data = client.post("KV/Set/" + path_part("#a b/ü"), R"({"set":{}})");
  REQUIRE_MESSAGE(data.ok(), data.error().message());
  CHECK(data->elements().size() == 2);
  CHECK(seen.method == "POST");
  CHECK(seen.path == "/ctrl/1.0/KV/Set/#a b/ü");
  CHECK(seen.json == R"({"set":{}})");
  CHECK(seen.token == "token");
  // As the bindings of other integrations send it: arguments of a GET, and curl's idea of a body.
  raw(service.address(),
      "GET /ctrl/1.0/X?json=%7B%22a%22%3A1%7D HTTP/1.1\r\nAuthorization: Storpool "
      "v1:abc\r\nConnection: close\r\n\r\n");
  CHECK(seen.json == R"({"a":1})");
  CHECK(seen.token == "abc");
  const std::string large(100'000, 'x');
  raw(service.address(),
      "POST /ctrl/1.0/X HTTP/1.1\r\nContent-Type: "
      "application/x-www-form-urlencoded\r\nContent-Length: 100000\r\nConnection: close\r\n\r\n" +
          large);
  CHECK(seen.json == large);
  CHECK(seen.token.empty());
}

TEST_CASE("a body beyond the bound is refused before it is read") {
  Service service;
  service.start();
  const std::string answer =
      raw(service.address(),
          "POST /ctrl/1.0/X HTTP/1.1\r\nContent-Length: 999999999999\r\nConnection: close\r\n\r\n{",
          false);
  CHECK(answer.find("413") != std::string::npos);
  CHECK(answer.find("requestTooLarge") != std::string::npos);
  CHECK(service.requests == 0);
  for (const char* garbage : {"\r\n\r\n", "GET\r\n\r\n", "\x16\x03\x01 tls\r\n\r\n",
                              "PUT /x HTTP/1.1\r\nConnection: close\r\n\r\n",
                              "GET /a%00b HTTP/1.1\r\nConnection: close\r\n\r\n"})
    raw(service.address(), garbage);
  CHECK(service.client().get("X").ok());
}

TEST_CASE("no method, form or coding gets past the bounds of a body") {
  Service service;
  service.start();
  const auto status_of = [&](const std::string& method, const std::string& rest) {
    return raw(service.address(), method + " /ctrl/1.0/X HTTP/1.1\r\n" + rest).substr(9, 3);
  };
  const auto sized = [](const std::string& body) {
    return "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  };
  const std::string chunked = "Transfer-Encoding: chunked\r\n\r\n";
  for (const char* method : {"PUT", "PATCH", "DELETE"})
    CHECK(status_of(method, chunked + "2\r\n{}\r\n0\r\n\r\n") == "405");
  CHECK(status_of("POST", "Content-Type: multipart/form-data; boundary=b\r\n" +
                              sized("--b\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n"
                                    "1\r\n--b--\r\n")) == "400");
  const std::string long_line(2 * limits::api_json_bytes_max, 'x');
  CHECK(status_of("POST", chunked + "2;" + long_line + "\r\n{}\r\n0\r\n\r\n") == "400");
  std::string many;
  while (many.size() < 1'000'000) many += "{},";
  CHECK(status_of("POST", sized("[" + many + "{}]")) == "413");
  CHECK(service.requests == 0);
  CHECK(status_of("POST", sized("\"\\\"" + many + "\"")) == "200");
}

TEST_CASE("a POST without a body has none, and is answered at once") {
  Service service;
  service.start();
  const std::string answer =
      raw(service.address(), "POST /ctrl/1.0/X HTTP/1.1\r\nConnection: close\r\n\r\n", false);
  CHECK(answer.find("200 OK") != std::string::npos);
  CHECK(service.requests == 1);
  // Nor is what follows taken for one: two requests at once, and the second one ends it.
  raw(service.address(),
      "POST /ctrl/1.0/X HTTP/1.1\r\n\r\nPOST /ctrl/1.0/X HTTP/1.1\r\nConnection: close\r\n\r\n",
      false);
  CHECK(service.requests == 3);
}

TEST_CASE("a line and headers without end are refused while they come") {
  Service service;
  service.start();
  const std::string much(1u << 20, 'x');
  CHECK(raw(service.address(), "GET /ctrl/1.0/" + much).find("HTTP/1.1 414 ") == 0);
  const std::string start = "GET /ctrl/1.0/X HTTP/1.1\r\n";
  CHECK(raw(service.address(), start + "A: " + much).find("HTTP/1.1 431 ") == 0);
  CHECK(raw(service.address(), start + "A: " + much.substr(0, 9000) + "\r\n\r\n")
            .find("HTTP/1.1 431 ") == 0);
  std::string many;
  while (many.size() < much.size()) many += "A: b\r\n";
  CHECK(raw(service.address(), start + many).find("HTTP/1.1 431 ") == 0);
  CHECK(service.requests == 0);
}

TEST_CASE("clients that say nothing, or half a request, keep nobody out") {
  rlimit files{};
  REQUIRE(getrlimit(RLIMIT_NOFILE, &files) == 0);
  const rlimit more{std::min<rlim_t>(files.rlim_max, 8192), files.rlim_max};
  REQUIRE(setrlimit(RLIMIT_NOFILE, &more) == 0);
  Service service;
  service.token = "token";
  service.start();
  std::vector<int> slow;
  const auto say = [&](std::string_view text) {
    slow.push_back(connected(service.address()));
    REQUIRE(send(slow.back(), text.data(), text.size(), MSG_NOSIGNAL) ==
            static_cast<ssize_t>(text.size()));
  };
  for (uint32_t i = 0; i < 2 * limits::api_http_threads; ++i) {
    say("GET /ctrl/1.0/X HTT");
    say("POST /ctrl/1.0/X HTTP/1.1\r\nContent-Length: 1000\r\n\r\n{");  // without a token
  }
  CHECK(service.client().get("X").ok());
  while (slow.size() <= http_connections_max) say("");
  CHECK(service.client().get("X").ok());
  CHECK(service.requests == 2);
  for (const int fd : slow) close(fd);
}

TEST_CASE("a request keeps its address when the client resets the connection") {
  std::string from;
  std::atomic<bool> has_run = false;
  Service service;
  service.answer = [&](const Request& request) {
    from = request.from;
    has_run = true;
    return Response{200, "{}"};
  };
  service.start();
  accept_error = EAGAIN;  // so the reset arrives before a thread takes the request
  accept_failures = 1'000'000'000;
  const int fd = connected(service.address());
  const std::string request = "POST /ctrl/1.0/X HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}";
  CHECK(send(fd, request.data(), request.size(), 0) == std::ssize(request));
  const linger reset{1, 0};
  CHECK(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset) == 0);
  close(fd);
  accept_failures = 0;
  while (!has_run) std::this_thread::yield();
  CHECK(from == "127.0.0.1");
}

TEST_CASE("a token with a percent sign is compared as it was sent") {
  Service service;
  service.token = "a%41%u0042%zz+%";
  service.start();
  CHECK(Client({{service.address()}, service.token, 5s}).get("X").ok());
  const auto status_with = [&](const std::string& header) {
    return raw(service.address(), "GET /ctrl/1.0/X HTTP/1.1\r\n" + header + "\r\n\r\n")
        .substr(9, 3);
  };
  CHECK(status_with("authorization:\t Storpool v1:" + service.token + " \t") == "200");
  CHECK(status_with("Authorization: Storpool v1:aAB%zz+%") == "401");
  CHECK(status_with("Authorization:") == "401");
  CHECK(status_with("X-Authorization: Storpool v1:" + service.token) == "401");
}

TEST_CASE("a Range header does not multiply an answer, even if it is invalid") {
  Service service;
  service.token = "token";
  service.start();
  const std::string start = "GET /ctrl/1.0/X HTTP/1.1\r\n";
  const std::string plain = raw(service.address(), start + "\r\n");
  REQUIRE(plain.starts_with("HTTP/1.1 401 "));
  std::string ranges = "bytes=";
  for (int i = 0; i < 100; ++i) ranges += "0-,";
  for (const std::string& header : {"Range: " + ranges + "0-", "Range: " + ranges + "5-1",
                                    "Range: bytes=0-\r\nrANGE:" + ranges + "5-1"})
    CHECK(raw(service.address(), start + header + "\r\n\r\n").size() == plain.size());
  // The body is not searched for headers, and the next request begins where it should.
  std::string body;
  Service open;
  open.answer = [&](const Request& request) {
    body += request.json;
    return Response{200, "{}"};
  };
  open.start();
  const std::string post =
      "POST /ctrl/1.0/X HTTP/1.1\r\nRange: x\r\nContent-Length: 10\r\n\r\nRange: x\r\n";
  raw(open.address(), post + post);
  CHECK(body == "Range: x\r\nRange: x\r\n");
}

TEST_CASE("a refused client is disconnected at its deadline, although it has sent more") {
  // A unix socket holds all bytes before the lobby starts, and reports if some were left unread.
  const int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
  sockaddr_storage at{.ss_family = AF_UNIX};
  auto* const address = reinterpret_cast<sockaddr*>(&at);
  REQUIRE(bind(listener, address, sizeof at.ss_family) == 0);  // the kernel chooses a name
  REQUIRE(listen(listener, 1) == 0);
  socklen_t length = sizeof at;
  REQUIRE(getsockname(listener, address, &length) == 0);
  const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  REQUIRE(connect(fd, address, length) == 0);
  const std::string endless(100'000, 'x');
  REQUIRE(send(fd, endless.data(), endless.size(), MSG_DONTWAIT) == std::ssize(endless));
  HttpLobby lobby(listener, 1s, nullptr, 0ms);
  pollfd closed{fd, 0, 0};
  REQUIRE(poll(&closed, 1, -1) == 1);
  lobby.close();
  int error = 0;
  length = sizeof error;
  REQUIRE(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) == 0);
  CHECK(error == ECONNRESET);
  close(fd);
}

TEST_CASE("answers are not compressed with what takes a hundred times as long") {
  Service service;
  service.answer = [](const Request&) {
    return Response{200, R"({"data":")" + std::string(100'000, 'x') + "\"}"};
  };
  service.start();
  const std::string answer =
      raw(service.address(),
          "GET /ctrl/1.0/X HTTP/1.1\r\nAccept-Encoding: gzip, br\r\nConnection: close\r\n\r\n");
  CHECK(answer.find("Content-Encoding: gzip") != std::string::npos);
  CHECK(answer.size() < 10'000);
}

TEST_CASE("a connection that cannot be accepted is not the end of the service") {
  Service service;
  service.start();
  for (const int error : {ECONNABORTED, ENFILE, EMFILE, ENOBUFS, EPROTO, ENETDOWN, EPERM}) {
    accept_error = error;
    accept_failures = 1;
    CHECK_MESSAGE(service.client().get("X").ok(), "accept fails with " << error);
  }
  CHECK(service.ended == 0);
}

TEST_CASE("a service that nobody can connect to any more says so") {
  for (const int error : {EINVAL, ENFILE}) {  // at once; when it does not end
    Service service;
    service.start();
    accept_error = error;
    accept_failures = 1'000'000;
    const int fd = connected(service.address());
    while (service.ended == 0) std::this_thread::yield();
    accept_failures = 0;
    close(fd);
    CHECK(service.ended == 1);
  }
}

TEST_CASE("many requests at once are all answered") {
  Service service;
  service.start();
  std::vector<std::thread> threads;
  std::atomic<int> good = 0;
  for (int i = 0; i < 100; ++i) {
    threads.emplace_back([&] {
      Client client = service.client(60s);
      for (int n = 0; n < 5; ++n) good += client.get("X").ok();
    });
  }
  for (auto& thread : threads) thread.join();
  CHECK(good == 500);
}

TEST_CASE("a service that stops answers what is pending") {
  auto service = std::make_unique<Service>();
  service->hold = true;
  service->start();
  Result<Value> result = Error(Code::failed, "");
  std::thread asking(
      [&, client = service->client(300ms)]() mutable { result = client.post("X", "{}"); });
  while (service->requests == 0) std::this_thread::yield();
  service.reset();
  asking.join();
  REQUIRE_FALSE(result.ok());
  CHECK(result.error().code() == Code::timed_out);
}

TEST_CASE("a port that is taken is an error") {
  Service service;
  service.start();
  const auto second = HttpServer::start(
      service.address(), [](Callback<void()>) {}, [](Request, Callback<void(Response)>) {});
  REQUIRE_FALSE(second.ok());
  CHECK(second.error().code() == Code::exists);
}

TEST_CASE("the client follows to the active service") {
  Service inactive, bystander, active;
  active.start();
  bystander.start();
  inactive.answer = [&](const Request&) {
    return Response{503, error_json(names::not_active, active.address().text())};
  };
  inactive.start();
  Client client({{{"127.0.0.1", 1}, inactive.address(), bystander.address(), active.address()},
                 "token",
                 10s});
  CHECK(client.post("X", "{}").ok());
  CHECK(inactive.requests == 1);
  CHECK(client.post("X", "{}").ok());  // goes straight to where it was answered
  CHECK(inactive.requests == 1);
  CHECK(bystander.requests == 0);
  CHECK(active.requests == 2);
}

namespace {

// As a driver asks: of one address, and without our header.
std::string driver_asks(const Service& service, const std::string& line,
                        const std::string& more = "") {
  return raw(service.address(), line + " HTTP/1.1\r\nAuthorization: Storpool v1:token\r\n" + more +
                                    "Connection: close\r\nContent-Length: 2\r\n\r\n{}");
}

void be_passive(Service& service, const std::atomic<uint16_t>& port_of_active) {
  service.answer = [&port_of_active](const Request&) {
    const std::string active = "127.0.0.1:" + std::to_string(port_of_active);
    return Response{503, error_json(names::not_active, active), active};
  };
}

}  // namespace

TEST_CASE("a service that is not active passes the requests of drivers on") {
  std::mutex mutex;
  Request seen;
  Service passive, active;
  active.answer = [&](const Request& request) {
    const std::lock_guard lock(mutex);
    seen = request;
    return Response{.status = 409,
                    .body = R"({"error":{"name":"objectExists"}})",
                    .reason = Reason::unknown_client};
  };
  active.start();
  be_passive(passive, active.port);
  passive.start();
  const std::string answer = driver_asks(passive, "POST /ctrl/1.0/KV/Set/%23a%2520");
  CHECK(answer.starts_with("HTTP/1.1 409"));
  CHECK(answer.ends_with(R"({"error":{"name":"objectExists"}})"));
  CHECK(answer.find("Sp-Reason: unknownClient") != std::string::npos);
  CHECK(seen.path == "/ctrl/1.0/KV/Set/#a%20");
  CHECK(seen.json == "{}");
  CHECK(seen.from == "127.0.0.1 by way of 127.0.0.1");
  CHECK_FALSE(seen.careful);
  CHECK_FALSE(seen.by_default);  // the passive service has decided it
  driver_asks(passive, "GET /ctrl/1.0/X?json=%7B%22a%22%3A1%7D");
  CHECK(seen.json == R"({"a":1})");
  // Commands find the active one themselves, and nothing is passed on twice.
  for (const char* header : {"Sp-Rules: careful\r\n", "Sp-Passed-On-For: 10.0.0.1\r\n"})
    CHECK(driver_asks(passive, "POST /ctrl/1.0/X", header).find("notActive") != std::string::npos);
  CHECK(active.requests == 2);
}

TEST_CASE("a request is passed on again only where it has done nothing") {
  std::atomic<uint16_t> port_of_active = 0;
  Service passive, former, active;
  be_passive(passive, port_of_active);
  passive.start();
  active.start();
  SUBCASE("two services name each other, until a third one takes over") {
    former.answer = [&](const Request&) {
      if (former.requests == 3) port_of_active = active.port.load();
      const std::string other = passive.address().text();
      return Response{503, error_json(names::not_active, other), other};
    };
    former.start();
    port_of_active = former.port.load();
    CHECK(driver_asks(passive, "POST /ctrl/1.0/X").starts_with("HTTP/1.1 200"));
    CHECK(passive.requests == 4);
    CHECK(active.requests == 1);
  }
  SUBCASE("the answer is lost") {
    former.start();
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof at;
    REQUIRE(bind(listener, reinterpret_cast<sockaddr*>(&at), length) == 0);
    REQUIRE(listen(listener, 4) == 0);
    REQUIRE(getsockname(listener, reinterpret_cast<sockaddr*>(&at), &length) == 0);
    port_of_active = ntohs(at.sin_port);
    std::thread dies([&] {
      const int connection = accept(listener, nullptr, nullptr);
      char first = 0;
      CHECK(recv(connection, &first, 1, 0) == 1);
      port_of_active = active.port.load();
      close(connection);
    });
    CHECK(driver_asks(passive, "POST /ctrl/1.0/X").find(R"("name":"timeout")") !=
          std::string::npos);
    dies.join();
    close(listener);
    CHECK(active.requests == 0);
  }
}

TEST_CASE("a host that stands still does not hold up commands, and is named") {
  // As one that is suspended: its kernel takes connections, and nobody answers.
  const int still = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof at;
  REQUIRE(bind(still, reinterpret_cast<sockaddr*>(&at), length) == 0);
  REQUIRE(listen(still, 100) == 0);
  REQUIRE(getsockname(still, reinterpret_cast<sockaddr*>(&at), &length) == 0);
  const io::Address still_at{"127.0.0.1", ntohs(at.sin_port)};
  Service service;
  service.start();
  std::vector<std::string> notices;
  Client client({{still_at, service.address()},
                 "token",
                 60s,
                 {"node 1", "node 2"},
                 [&](const std::string& text) { notices.push_back(text); }});
  CHECK(client.post("X", "{}").ok());  // which may be sent to one only
  CHECK(client.get("X").ok());
  CHECK(service.requests == 2);
  REQUIRE(notices.size() == 1);
  CHECK(notices[0].find("node 1 (" + still_at.text()) != std::string::npos);
  // When nobody is left, all are named.
  Client nobody({{still_at, {"127.0.0.1", 1}}, "token", 500ms, {"node 1", "node 2"}});
  const std::string why = nobody.get("X").error().message();
  CHECK(why.find("node 1") != std::string::npos);
  CHECK(why.find("node 2") != std::string::npos);
  close(still);
}

TEST_CASE("the client repeats what is transient, and only that") {
  Service service;
  service.answer = [&](const Request&) {
    return service.requests < 3 ? Response{503, error_json(names::no_quorum)}
                                : Response{200, R"({"data":7})"};
  };
  service.start();
  CHECK(service.client().post("X", "{}")->integer_or_zero() == 7);
  CHECK(service.requests == 3);
  service.answer = [](const Request&) { return Response{404, error_json(names::does_not_exist)}; };
  CHECK(service.client().post("X", "{}").error().code() == Code::not_found);
  CHECK(service.requests == 4);
  service.answer = [](const Request&) { return Response{503, error_json(names::no_quorum)}; };
  const auto gave_up = service.client(250ms).get("X");
  CHECK(gave_up.error().code() == Code::unreachable);
  CHECK(gave_up.error().message().find("gave up after") != std::string::npos);
}

TEST_CASE("who gives up says why the active service refused, not that it is the active one") {
  Service active, standby;
  active.answer = [](const Request&) {
    return Response{503, error_body(*error_kind(names::try_again), "the reason", {})};
  };
  active.start();
  standby.answer = [&](const Request&) {
    return Response{503, error_json(names::not_active, active.address().text())};
  };
  standby.start();
  // Each round ends at the standby. On a busy machine one takes more time.
  bool told = false;
  for (auto timeout = 100ms; !told && timeout < 20s; timeout *= 2) {
    standby.requests = 0;
    Client client({{active.address(), standby.address()}, "token", timeout});
    const std::string said = client.get("X").error().message();
    told = standby.requests > 0 && said.find("the reason") != std::string::npos;
  }
  CHECK(told);
}

TEST_CASE("a change that may have been made is not made again: a volume would grow twice") {
  Service service;
  service.answer = [](const Request&) { return Response{504, error_json(names::timeout)}; };
  service.start();
  const auto result = service.client().post("VolumeUpdate/a", R"({"sizeAdd":4096})");
  CHECK(result.error().code() == Code::timed_out);
  CHECK(service.requests == 1);
}

TEST_CASE("nobody there, and somebody else there, are errors that say so") {
  Client nobody({{{"127.0.0.1", 1}}, "token", 200ms});
  CHECK(nobody.get("X").error().code() == Code::unreachable);
  Client none({{}, "token", 200ms});
  CHECK(none.get("X").error().code() == Code::invalid);
  Service service;
  service.answer = [](const Request&) { return Response{200, "<html>"}; };
  service.start();
  CHECK(service.client().get("X").error().message().find(
            "not the answer of a management service") != std::string::npos);
}
