#include <doctest/doctest.h>

#include <atomic>

#include "api/client_forward.h"
#include "api/errors.h"
#include "mgmt/http/server.h"

using namespace sp;
using namespace sp::api;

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
  CHECK(parse_identity(chain, key).ok());
  CHECK(parse_identity(key + chain, chain + key).ok());
  CHECK_FALSE(parse_identity(chain, pem_of(*other.key)).ok());
  CHECK_FALSE(parse_identity(chain.substr(0, chain.size() - 100), key).ok());
  CHECK_FALSE(parse_identity("", key).ok());
  CHECK_FALSE(parse_identity(chain, "").ok());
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
  passive.ask(transport_following(list), {{forward_header, "yes"}});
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
