// Channel: the bytes of one HTTP connection, in clear text or through TLS. It never blocks, and
// never raises SIGPIPE. The handshake proves only that the peer has the key of its certificate.
// The caller decides whether it trusts that certificate.
// Thread rule: one thread at a time. The caller owns the socket, which must not block.
#pragma once
#include <poll.h>
#include <sys/types.h>

#include <memory>
#include <string>

struct ssl_st;
struct x509_st;

namespace sp::api {

class Keyring;
struct Identity;

// A record of TLS begins with this byte, and no request of HTTP does.
constexpr char tls_first_byte = 0x16;

class Channel {
 public:
  explicit Channel(int socket) : socket_(socket) {}
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  // As a server of TLS 1.2 and 1.3. `keyring` outlives the handshake, which receive() performs.
  void accept_tls(Keyring& keyring);
  // As a client of TLS 1.3 that asks for the node's certificate. `own` may be null.
  void connect_tls(const Identity* own, bool wants_chain);

  // These return what recv(2) and send(2) do. After EAGAIN, poll for awaited() and repeat the call.
  ssize_t shake_hands();
  ssize_t receive(std::string& append_to);
  ssize_t send(const char* from, size_t size);
  short awaited() const { return awaited_; }
  // Tells the peer that no more data follows. What is received afterwards is not decrypted.
  void end_sending();

  bool is_encrypted() const { return tls_ != nullptr; }
  // The first and the last certificate of the peer, or null.
  const x509_st* peer_certificate() const;
  const x509_st* peer_authority() const;

 private:
  void attach(ssl_st* tls);
  ssize_t outcome(int returned);

  int socket_;
  ssl_st* tls_ = nullptr;
  short awaited_ = POLLIN;
  bool has_failed_ = false;
};

}  // namespace sp::api
