#include <doctest/doctest.h>

#include <atomic>
#include <barrier>
#include <condition_variable>
#include <deque>
#include <thread>

#include "api/client_forward.h"
#include "api/errors.h"
#include "mgmt/http/member_links.h"
#include "mgmt/http/server.h"
#include "mgmt/system/courier.h"
#include "platform/base/units.h"

using namespace sp;
using namespace sp::mgmt;

namespace {

crypto::Key seed_number(uint8_t number) { return {std::byte{number}}; }

// Nodes 1 and 2 manage, and node 3 is a hypervisor. The key of each has the node's number as seed.
wire::TrustList three_trusted_nodes(bool requires_tls) {
  wire::TrustList list{.cluster = 7, .api_tls_required = requires_tls};
  for (const uint8_t node : {1, 2, 3})
    list.nodes[node].keys = {crypto::KeyPair(seed_number(node)).public_key()};
  list.nodes[3].roles = 0;
  return list;
}

std::shared_ptr<Keyring> keyring_of(NodeId node, uint8_t seed, Purpose purpose = Purpose::api) {
  return std::make_shared<Keyring>(
      Keyring::Sources{[] { return three_trusted_nodes(false); },
                       [seed] { return std::vector{seed_number(seed)}; }, node, purpose});
}

std::shared_ptr<Transport> transport_following(const wire::TrustList& list) {
  const Keyring::Sources sources{.trust = [&list] { return list; }, .fresh_for = {}};
  return std::make_shared<Transport>(std::make_shared<Keyring>(sources), Purpose::api);
}

// Answers with the body of the request, or points to the active service.
struct TlsService {
  explicit TlsService(std::shared_ptr<Keyring> keyring, const std::string& active = "") {
    const auto handle = [this, active](Request request, Callback<void(Response)> done) {
      seen.push_back(request);
      done(active.empty() ? Response{200, request.json}
                          : Response{503, error_body(*error_kind(names::not_active), ""), active});
    };
    HttpOptions options;
    options.tls.keyring = std::move(keyring);
    options.tls_state = [this] { return requires_tls ? R"({"required":true})" : "{}"; };
    auto started = HttpServer::start(
        {"127.0.0.1", 0}, [](Callback<void()> work) { work(); }, handle, options);
    REQUIRE(started.ok());
    server = std::move(*started);
  }

  HttpAnswer ask(const std::shared_ptr<Transport>& transport,
                 std::map<std::string, std::string> headers = {},
                 const std::string& json = "{}") const {
    const std::chrono::seconds patience(60);
    return HttpCall(transport, server->address(),
                    {"/ctrl/1.0/X", json, "token", std::move(headers), patience, patience})
        .run();
  }

  std::atomic<bool> requires_tls = false;
  std::vector<Request> seen;
  std::unique_ptr<HttpServer> server;
};

// MemberLinks from node 2 to a service of node 1. The thread of the test is their reactor.
class LinkedMembers {
 public:
  LinkedMembers() {
    start_service();
    // A keyring that is never fresh reads its seeds for each handshake.
    const auto seeds = [this] {
      ++handshakes;
      return std::vector{seed_number(2)};
    };
    const Keyring::Sources sources{
        [] { return three_trusted_nodes(true); }, seeds, 2, Purpose::api, {}, {}};
    links_ = make_member_links(std::make_shared<Keyring>(sources), [this](Callback<void()> work) {
      const std::lock_guard lock(mutex_);
      posted_.push_back(std::move(work));
      has_work_.notify_one();
    });
  }

  void start_service() {
    HttpOptions options;
    options.tls.keyring = keyring_of(1, 1);
    const auto handle = [this](Request /*request*/, Callback<void(Response)> done) {
      if (meeting) meeting->arrive_and_wait();
      done(Response{status, "{}"});
    };
    auto started = HttpServer::start(
        address_, [](Callback<void()> work) { work(); }, handle, options);
    REQUIRE(started.ok());
    server_ = std::move(*started);
    address_ = server_->address();
  }
  void stop_service() { server_.reset(); }

  // So many at once. Returns the last answer.
  MemberAnswer ask(bool is_periodic, int count = 1) {
    const std::string keys = "1=" + to_hex(crypto::KeyPair(seed_number(1)).public_key().signing);
    const Request request{
        .method = "POST", .path = "/ctrl/1.0/X", .json = "{}", .member = MemberClaim{}};
    MemberAnswer last;
    for (int i = 0; i < count; ++i)
      links_->ask({7, keys, address_.text(), request, false, is_periodic},
                  [&last](MemberAnswer answer) { last = std::move(answer); });
    std::unique_lock lock(mutex_);
    has_work_.wait(lock, [&] { return std::ssize(posted_) == count; });
    auto ended = std::exchange(posted_, {});
    lock.unlock();
    for (auto& work : ended) work();
    return last;
  }

  // Whether periodic questions need no handshake after this idle time. A machine that stalls may
  // make the time longer, so there are several tries.
  bool keeps_connection(io::Duration idle, int count = 1) {
    for (int tries = 0; tries < 5; ++tries) {
      REQUIRE(ask(true).status == 200);
      const int before = handshakes;
      std::this_thread::sleep_for(idle);
      if (ask(true, count).status == 200 && handshakes == before) return true;
    }
    return false;
  }

  std::atomic<int> handshakes = 0, status = 200;
  std::optional<std::barrier<>> meeting;  // the service answers when so many questions are open

 private:
  io::Address address_{"127.0.0.1", 0};
  std::unique_ptr<HttpServer> server_;
  std::mutex mutex_;
  std::condition_variable has_work_;
  std::deque<Callback<void()>> posted_;
  std::shared_ptr<MemberLinks> links_;
};

}  // namespace

TEST_CASE("a certificate counts only for its node and its purpose") {
  const auto vouched = [](NodeId node, const std::vector<crypto::Key>& seeds, Purpose made_for,
                          Purpose used_for) {
    const Identity identity = node_identity(node, seeds, made_for, {"a,b", "::1", "node-1", ""});
    return vouching_node(*identity.chain.front(), used_for, three_trusted_nodes(true)).value_or(0);
  };
  CHECK(vouched(1, {seed_number(1)}, Purpose::api, Purpose::api) == 1);
  CHECK(vouched(1, {seed_number(9), seed_number(1)}, Purpose::api, Purpose::api) == 1);
  CHECK(vouched(3, {seed_number(3)}, Purpose::metrics, Purpose::metrics) == 3);
  CHECK(vouched(1, {seed_number(9)}, Purpose::api, Purpose::api) == 0);
  CHECK(vouched(1, {seed_number(3)}, Purpose::api, Purpose::api) == 0);
  CHECK(vouched(3, {seed_number(3)}, Purpose::api, Purpose::api) == 0);
  CHECK(vouched(1, {seed_number(1)}, Purpose::scraper, Purpose::api) == 0);
}

TEST_CASE("a certificate that has counted once is judged again by its purpose and the list") {
  const Identity identity = node_identity(1, {seed_number(1)}, Purpose::api, {});
  const auto& certificate = *identity.chain.front();
  wire::TrustList list = three_trusted_nodes(true);
  for (int i = 0; i < 2; ++i) {
    CHECK(vouching_node(certificate, Purpose::api, list) == 1);
    CHECK_FALSE(vouching_node(certificate, Purpose::metrics, list));
  }
  list.nodes[1].keys = list.nodes[2].keys;
  CHECK_FALSE(vouching_node(certificate, Purpose::api, list));
}

TEST_CASE("a certificate is refused with the wrong key, or when its chain is cut short") {
  const Identity one = node_identity(1, {seed_number(1)}, Purpose::api, {});
  const Identity other = node_identity(2, {seed_number(2)}, Purpose::api, {});
  const std::string chain = pem_of(*one.chain[0]) + pem_of(*one.chain[1]), key = pem_of(*one.key);
  CHECK(parse_identity(chain, key, 1).ok());
  CHECK(parse_identity(key + chain, chain + key, 1).ok());
  CHECK_FALSE(parse_identity(chain, pem_of(*other.key), 1).ok());
  CHECK_FALSE(parse_identity(chain.substr(0, chain.size() - 100), key, 1).ok());
  CHECK_FALSE(parse_identity("", key, 1).ok());
  CHECK_FALSE(parse_identity(chain, "", 1).ok());
}

TEST_CASE("one port serves TLS and clear text, and a revoked node gets no further request") {
  const TlsService service(keyring_of(1, 1));
  wire::TrustList list = three_trusted_nodes(true);
  const auto transport = transport_following(list);
  const std::string large(5 << 20, 'x');
  CHECK((service.ask(transport, {}, large).body == large));
  CHECK(service.ask(nullptr).status == 200);
  CHECK(service.ask(transport).node == 1);
  list.nodes[1] = {.is_revoked = true};
  CHECK(service.ask(transport).outcome == HttpAnswer::Outcome::untrusted);
  REQUIRE(service.seen.size() == 3);
  CHECK(service.seen[0].is_encrypted);
  CHECK_FALSE(service.seen[1].is_encrypted);
}

TEST_CASE("a client uses clear text only while neither its list nor the service requires TLS") {
  for (const auto& keyring : {keyring_of(1, 9), std::shared_ptr<Keyring>()}) {
    TlsService service(keyring);
    const wire::TrustList none, lenient = three_trusted_nodes(false),
                                strict = three_trusted_nodes(true);
    CHECK(service.ask(transport_following(none)).status == 200);
    CHECK(service.ask(transport_following(lenient)).status == 200);
    CHECK_FALSE(service.ask(transport_following(strict)).ok());
    service.requires_tls = true;
    CHECK_FALSE(service.ask(transport_following(none)).ok());
    CHECK_FALSE(service.ask(transport_following(lenient)).ok());
    CHECK(service.seen.size() == 2);
  }
}

TEST_CASE("a token of sp-token does not fall back to clear text") {
  const TlsService service(keyring_of(1, 9));
  const wire::TrustList lenient = three_trusted_nodes(false);
  const HttpQuestion question{.target = "/ctrl/1.0/X", .token = "sp_2_" + std::string(40, 'a')};
  CHECK_FALSE(
      HttpCall(transport_following(lenient), service.server->address(), question).run().ok());
  CHECK(service.seen.empty());
}

TEST_CASE("the relay tells how the request came, and keeps its rules") {
  const TlsService active(keyring_of(1, 1));
  const TlsService passive(keyring_of(2, 2), active.server->address().text());
  const wire::TrustList list = three_trusted_nodes(true);
  passive.ask(transport_following(list), {{rules_header, careful_rules}, {forward_header, "yes"}});
  passive.ask(nullptr, {{rules_header, driver_rules}, {first_hop_header, hop_of_root}});
  passive.ask(nullptr, {{rules_header, driver_rules}, {forward_header, "no"}});
  REQUIRE(active.seen.size() == 2);
  CHECK(active.seen[0].is_encrypted);
  CHECK(active.seen[0].careful);
  CHECK(active.seen[1].relay == "127.0.0.1");
  CHECK_FALSE(active.seen[1].is_encrypted);
  CHECK_FALSE(active.seen[1].is_local_root);
  CHECK_FALSE(active.seen[1].careful);
}

TEST_CASE("only a management node can state the origin of a request") {
  const TlsService service(keyring_of(1, 1));
  const auto stated_by = [&](const std::shared_ptr<Keyring>& keyring) {
    const auto transport = keyring ? std::make_shared<Transport>(keyring, Purpose::api) : nullptr;
    REQUIRE(
        service.ask(transport, {{passed_on_header, "192.0.2.1"}, {first_hop_header, hop_of_root}})
            .status == 200);
    return service.seen.back();
  };
  const Request relayed = stated_by(keyring_of(2, 2));
  CHECK(relayed.source == "192.0.2.1");
  CHECK(relayed.is_local_root);
  for (const auto& other :
       {std::shared_ptr<Keyring>(), keyring_of(3, 3), keyring_of(2, 9),
        keyring_of(2, 2, Purpose::metrics), keyring_of(2, 2, Purpose::scraper)}) {
    const Request request = stated_by(other);
    CHECK(request.source == "127.0.0.1");
    CHECK_FALSE(request.is_encrypted);
    CHECK_FALSE(request.is_local_root);
  }
}

TEST_CASE("only a periodic question to a member uses a connection that was idle") {
  constexpr std::chrono::milliseconds idle(300);
  LinkedMembers members;
  CHECK(members.keeps_connection(idle));
  const int before = members.handshakes;
  std::this_thread::sleep_for(idle);
  CHECK(members.ask(false).status == 200);
  CHECK(members.handshakes == before + 1);
}

TEST_CASE("a periodic question connects again after the member has closed, restarted or refused") {
  LinkedMembers members;
  REQUIRE(members.ask(true).status == 200);
  members.stop_service();
  members.start_service();
  CHECK(members.ask(true).status == 200);
  CHECK(members.handshakes == 2);

  members.stop_service();
  CHECK(members.ask(true).outcome == MemberAnswer::Outcome::not_sent);
  members.start_service();
  members.status = 401;
  CHECK(members.ask(true).status == 401);
  members.status = 200;
  CHECK(members.ask(true).status == 200);
  CHECK(members.handshakes == 4);
  CHECK(members.keeps_connection({}));
}

TEST_CASE("the connection to a member outlasts the pause between the news of the largest system") {
  map::MemberList list;
  for (ClusterId id = 1; id <= map::system_members_max; ++id) list[id] = {};
  CHECK(LinkedMembers().keeps_connection(news_interval(list) + std::chrono::milliseconds(500)));
}

TEST_CASE("periodic questions that begin together share a connection") {
  CHECK(LinkedMembers().keeps_connection({}, 3));
}

TEST_CASE("periodic questions that overlap keep a connection each") {
  LinkedMembers members;
  members.meeting.emplace(3);
  for (int round = 0; round < 3; ++round) REQUIRE(members.ask(true, 3).status == 200);
  CHECK(members.handshakes == 3);
}
