#include "api/client_transport.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/client_connection.h"
#include "api/http_socket.h"
#include "api/value.h"

namespace sp::api {

namespace {

// On a busy machine, requests overlap. If only one of their connections were kept, the handshakes
// would make the machine busier still.
constexpr size_t idle_connections_max = 3;

bool has_any_key(const wire::TrustList& trust) {
  return std::ranges::any_of(trust.nodes, [](const auto& row) { return !row.second.keys.empty(); });
}

// sp_ID_SECRET. The cluster would refuse such a token in clear text, but only after it was seen.
bool is_made_by_cluster(std::string_view token) {
  constexpr size_t secret_digits = 40;
  const size_t end_of_id = token.find_first_not_of("0123456789", 3);
  return token.starts_with("sp_") && end_of_id > 3 && end_of_id < token.size() &&
         token[end_of_id] == '_' && token.size() == end_of_id + 1 + secret_digits;
}

}  // namespace

std::string HttpAnswer::failure() const {
  switch (outcome) {
    case Outcome::answered: return fmt::format("HTTP status {}", status);
    case Outcome::refused: return "cannot connect";
    case Outcome::silent: return "does not answer";
    case Outcome::untrusted: return why;
    case Outcome::lost: return "the answer was lost";
  }
  SP_UNREACHABLE();
}

std::shared_ptr<ClientConnection> Transport::take_idle(const io::Address& address,
                                                       const HttpQuestion& question) {
  const std::lock_guard lock(mutex_);
  auto& idle = idle_[address.text()];
  const HttpQuestion periodic{.is_periodic = true};
  std::erase_if(idle, [&](const auto& connection) { return !connection->is_reusable(periodic); });
  if (idle.empty() || !idle.back()->is_reusable(question)) return nullptr;
  auto connection = std::move(idle.back());
  idle.pop_back();
  return connection;
}

void Transport::keep_idle(const io::Address& address,
                          std::shared_ptr<ClientConnection> connection) {
  const std::lock_guard lock(mutex_);
  auto& idle = idle_[address.text()];
  if (idle.size() == idle_connections_max) idle.erase(idle.begin());
  idle.push_back(std::move(connection));
}

void Transport::drop_idle(const io::Address& address) {
  const std::lock_guard lock(mutex_);
  idle_.erase(address.text());
}

void HttpCall::stop() {
  const std::lock_guard lock(mutex_);
  is_stopped_ = true;
  if (connection_) connection_->interrupt();
}

// False: the call was stopped.
bool HttpCall::use(std::shared_ptr<ClientConnection> connection) {
  const std::lock_guard lock(mutex_);
  connection_ = std::move(connection);
  return !is_stopped_;
}

HttpAnswer HttpCall::connect() {
  HttpAnswer answer{HttpAnswer::Outcome::refused};
  for (const io::Address& address : resolve(address_)) {
    auto socket = begin_connection(address);
    if (!socket.ok()) continue;
    if (!use(std::make_shared<ClientConnection>(std::move(*socket))))
      return {HttpAnswer::Outcome::silent};
    answer.outcome = connection_->await_connection(question_.connect_within);
    if (answer.ok()) break;
  }
  return answer;
}

HttpAnswer HttpCall::connect_tls() {
  const auto idle =
      question_.wants_authority ? nullptr : transport_->take_idle(address_, question_);
  if (idle && use(idle)) return {};
  if (HttpAnswer connected = connect(); !connected.ok()) return connected;
  const auto own = transport_->keyring_->identity();
  const auto outcome = connection_->shake_hands(own.get(), question_);
  if (outcome != HttpAnswer::Outcome::untrusted) return {outcome};
  return {.outcome = outcome,
          .why = fmt::format("the TLS handshake failed: {} (see sp-tls(7))", openssl_reason())};
}

HttpAnswer HttpCall::distrust(const std::string& reason) const {
  const std::string trouble = transport_->keyring_->trouble();
  return {.outcome = HttpAnswer::Outcome::untrusted,
          .why = fmt::format("{}{}. Run 'sp-cert trust' on a node, and save its output as the file "
                             "'trust' beside sp.toml (see sp-tls(7))",
                             reason, trouble.empty() ? "" : " (" + trouble + ")")};
}

HttpAnswer HttpCall::ask_in_clear(const HttpQuestion& question) {
  if (HttpAnswer connected = connect(); !connected.ok()) return connected;
  return connection_->ask(address_, question);
}

HttpAnswer HttpCall::ask_by_tls() {
  const auto trust = transport_->foreign_ ? transport_->foreign_ : transport_->keyring_->trust();
  if (!has_any_key(*trust))
    return distrust("TLS is required, and this host does not have the keys of the nodes");
  if (HttpAnswer connected = connect_tls(); !connected.ok()) return connected;
  const std::shared_ptr<ClientConnection> connection = connection_;
  const x509_st* const certificate = connection->channel().peer_certificate();
  const auto node = certificate != nullptr ? vouching_node(*certificate, transport_->peers_, *trust)
                                           : std::nullopt;
  if (!node)
    return distrust(
        "no trusted node vouches for its certificate: its node is revoked, or the trust list of "
        "this host is old");
  HttpAnswer answer = connection->ask(address_, question_);
  answer.node = *node;
  if (question_.wants_authority) answer.authority = pem_of(*connection->channel().peer_authority());
  // Periodic requests would keep a connection for ever whose certificate the peer trusts no more.
  const bool is_refused = question_.is_periodic && answer.status != 200;
  if (use(nullptr) && !is_refused && connection->is_reusable(question_))
    transport_->keep_idle(address_, connection);
  // What has broken one connection has probably broken the others too.
  if (!answer.ok()) transport_->drop_idle(address_);
  return answer;
}

HttpAnswer HttpCall::run() {
  if (!transport_ || address_.host.starts_with('/')) return ask_in_clear(question_);
  HttpAnswer by_tls = ask_by_tls();
  if (by_tls.outcome != HttpAnswer::Outcome::untrusted ||
      transport_->clear_ == Transport::Clear::never ||
      transport_->keyring_->trust()->api_tls_required)
    return by_tls;
  if (question_.token.empty()) return ask_in_clear(question_);
  if (question_.guards_token && is_made_by_cluster(question_.token) &&
      has_any_key(*transport_->keyring_->trust()))
    return by_tls;
  HttpAnswer policy = ask_in_clear({.target = tls_path, .silence_max = question_.silence_max});
  if (policy.outcome == HttpAnswer::Outcome::lost) return {HttpAnswer::Outcome::silent};
  if (!policy.ok()) return policy;
  const auto said = parse_json(policy.body);
  if (said.ok() && (*said)["required"].boolean_or_false()) return by_tls;
  return ask_in_clear(question_);
}

}  // namespace sp::api
