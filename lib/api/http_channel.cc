#include "api/http_channel.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "api/http_keyring.h"
#include "platform/crypto/fips.h"

namespace sp::api {

namespace {

// With room for a whole record, OpenSSL keeps no data that poll(2) would not see.
constexpr size_t record_bytes_max = SSL3_RT_MAX_PLAIN_LENGTH;

// The second "protocol" looks like the end of a request's head. So a service of a release without
// TLS answers with an error at once, and does not wait for more.
constexpr std::string_view offered_protocols = "\x08http/1.1\x04\r\n\r\n";

// Like node_server_name, but without the chain. OpenSSL 3.0 takes up to a millisecond to parse each
// certificate, and a voucher needs only the first one.
constexpr char voucher_server_name[] = "voucher.sp.invalid";

int socket_of(BIO* bio) { return *static_cast<const int*>(BIO_get_data(bio)); }

int read_socket(BIO* bio, char* to, int size) {
  BIO_clear_retry_flags(bio);
  const ssize_t got = ::recv(socket_of(bio), to, static_cast<size_t>(size), 0);
  if (got < 0 && errno == EAGAIN) BIO_set_retry_read(bio);
  return static_cast<int>(got);
}

int write_socket(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  const ssize_t sent = ::send(socket_of(bio), from, static_cast<size_t>(size), MSG_NOSIGNAL);
  if (sent < 0 && errno == EAGAIN) BIO_set_retry_write(bio);
  return static_cast<int>(sent);
}

// OpenSSL's own method for sockets raises SIGPIPE.
BIO_METHOD* new_socket_method() {
  BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "sp socket");
  SP_ASSERT_OPENSSL(method != nullptr);
  BIO_meth_set_read(method, read_socket);
  BIO_meth_set_write(method, write_socket);
  BIO_meth_set_ctrl(method,
                    [](BIO*, int what, long, void*) -> long { return what == BIO_CTRL_FLUSH; });
  return method;
}

SSL_CTX* new_tls_context() {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  SP_ASSERT_OPENSSL(context != nullptr);
  // A resumed session would show no certificate, and so would outlive a revocation.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  if (SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION)
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // The caller checks the voucher, not the chain.
  SSL_CTX_set_cert_verify_callback(
      context, [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
  return context;
}

SSL* new_tls() {
  static SSL_CTX* const context = new_tls_context();
  return SSL_new(context);
}

bool use_identity(SSL* tls, const Identity& identity) {
  return SSL_use_cert_and_key(tls, identity.chain.front().get(), identity.key.get(), nullptr, 1) ==
         1;
}

// A browser is not asked for a certificate, because it would ask its user.
int choose_certificate(SSL* tls, void* argument) {
  Keyring& keyring = *static_cast<Keyring*>(argument);
  const char* const name = SSL_get_servername(tls, TLSEXT_NAMETYPE_host_name);
  const std::string_view wanted = name != nullptr ? name : "";
  const bool wants_node = wanted == node_server_name || wanted == voucher_server_name;
  if (wants_node) SSL_set_verify(tls, SSL_VERIFY_PEER, nullptr);
  const auto identity = wants_node ? keyring.identity() : keyring.public_identity();
  if (!identity || !use_identity(tls, *identity)) return 0;
  if (wanted == voucher_server_name) return 1;
  for (size_t i = 1; i < identity->chain.size(); ++i) {
    if (SSL_add1_chain_cert(tls, identity->chain[i].get()) != 1) return 0;
  }
  return 1;
}

}  // namespace

Channel::~Channel() { SSL_free(tls_); }

void Channel::attach(SSL* tls) {
  static const BIO_METHOD* const method = new_socket_method();
  BIO* const bio = BIO_new(method);
  SP_ASSERT(tls_ == nullptr && tls != nullptr && bio != nullptr);
  BIO_set_data(bio, &socket_);
  BIO_set_init(bio, 1);
  SSL_set_bio(tls, bio, bio);
  tls_ = tls;
}

void Channel::accept_tls(Keyring& keyring) {
  attach(new_tls());
  SSL_set_cert_cb(tls_, choose_certificate, &keyring);
  SSL_set_accept_state(tls_);
}

void Channel::connect_tls(const Identity* own, bool wants_chain) {
  attach(new_tls());
  SSL_set_min_proto_version(tls_, TLS1_3_VERSION);
  const char* const name = wants_chain ? node_server_name : voucher_server_name;
  SSL_set_tlsext_host_name(tls_, name);
  SSL_set_alpn_protos(tls_, crypto::octets(as_bytes(offered_protocols)), offered_protocols.size());
  if (own != nullptr) use_identity(tls_, *own);
  SSL_set_connect_state(tls_);
}

ssize_t Channel::outcome(int returned) {
  const int error = SSL_get_error(tls_, returned);
  awaited_ = error == SSL_ERROR_WANT_WRITE ? POLLOUT : POLLIN;
  if (returned > 0) return returned;
  if (error == SSL_ERROR_ZERO_RETURN) return 0;
  has_failed_ = error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE;
  errno = has_failed_ ? EPROTO : EAGAIN;
  return -1;
}

ssize_t Channel::shake_hands() {
  ERR_clear_error();
  return outcome(SSL_do_handshake(tls_));
}

ssize_t Channel::receive(std::string& append_to) {
  char record[record_bytes_max];
  ssize_t got = 0;
  if (tls_ == nullptr) {
    awaited_ = POLLIN;
    got = ::recv(socket_, record, sizeof record, 0);
  } else {
    ERR_clear_error();
    got = outcome(SSL_read(tls_, record, sizeof record));
  }
  if (got > 0) append_to.append(record, static_cast<size_t>(got));
  return got;
}

ssize_t Channel::send(const char* from, size_t size) {
  if (size == 0) return 0;
  if (tls_ == nullptr) {
    const ssize_t sent = ::send(socket_, from, size, MSG_NOSIGNAL);
    awaited_ = sent < 0 ? POLLOUT : POLLIN;
    return sent;
  }
  ERR_clear_error();
  const ssize_t sent =
      outcome(SSL_write(tls_, from, static_cast<int>(std::min(size, record_bytes_max))));
  if (sent != 0) return sent;
  errno = EPIPE;
  return -1;
}

void Channel::end_sending() {
  if (tls_ != nullptr && !has_failed_) SSL_shutdown(tls_);
  SSL_free(std::exchange(tls_, nullptr));
  awaited_ = POLLIN;
  ::shutdown(socket_, SHUT_WR);
}

const X509* Channel::peer_certificate() const {
  return tls_ != nullptr ? SSL_get0_peer_certificate(tls_) : nullptr;
}

const X509* Channel::peer_authority() const {
  const auto* const chain = tls_ != nullptr ? SSL_get_peer_cert_chain(tls_) : nullptr;
  return chain != nullptr ? sk_X509_value(chain, sk_X509_num(chain) - 1) : nullptr;
}

}  // namespace sp::api
