// Transport: how this process reaches the services of the cluster, and HttpCall: one request.
//
// A call uses TLS if the trust list has keys, and sends nothing before a trusted node has vouched
// for the peer. If that fails, it uses clear text, unless the list requires TLS. The list may be
// old or missing. So before a token travels in clear text, the peer is asked whether its cluster
// requires TLS.
// Thread rule: threads may share a Transport. See HttpCall for its rule.
#pragma once
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "api/http_keyring.h"
#include "platform/base/reason.h"
#include "platform/io/net.h"

namespace sp::api {

// A management service answers these without a token (sp-tls(7)).
inline constexpr char tls_path[] = "/tls", trust_path[] = "/tls/trust";
// "yes" or "no": whether an inactive service passes the request on, whatever its rules are.
inline constexpr char forward_header[] = "Sp-Forward";

struct HttpQuestion {
  std::string target;                 // path and query, encoded
  std::optional<std::string> json{};  // of a POST
  std::string token{};
  std::map<std::string, std::string> headers{};
  std::chrono::milliseconds connect_within{2000};
  std::chrono::milliseconds silence_max{2000};
  bool wants_authority = false;
  // A token of sp-token(8) does not fall back to clear text if the trust list has keys.
  bool guards_token = true;
  // For a request that may be lost, and is repeated every few seconds. It saves a handshake by
  // using a connection that was idle for longer. The peer's kernel must confirm it in
  // `connect_within`.
  bool is_periodic = false;
};

struct HttpAnswer {
  // Only with `answered` and `lost` can the peer have seen the request.
  enum class Outcome { answered, refused, silent, untrusted, lost };
  Outcome outcome = Outcome::answered;
  int status = 0;
  std::string body{};
  std::string why{};             // with `untrusted`: the reason, and what to do
  NodeId node = 0;               // that vouches for the peer; 0 in clear text
  std::string authority{};       // of the peer, in PEM
  Reason reason = Reason::none;  // of the header Sp-Reason

  bool ok() const { return outcome == Outcome::answered; }
  std::string failure() const;  // for people, unless ok()
};

class ClientConnection;

class Transport {
 public:
  enum class Clear { until_required, never };
  // `peers`: the purpose of the services that are called.
  Transport(std::shared_ptr<Keyring> keyring, Purpose peers, Clear clear = Clear::until_required)
      : keyring_(std::move(keyring)), peers_(peers), clear_(clear) {}
  // To the management services of another cluster, whose nodes `foreign` lists. Never clear text.
  Transport(std::shared_ptr<Keyring> keyring, std::shared_ptr<const wire::TrustList> foreign)
      : keyring_(std::move(keyring)),
        foreign_(std::move(foreign)),
        peers_(Purpose::api),
        clear_(Clear::never) {}

  // Reads ClientOptions::token_file again. Set it before the Transport is shared, or never.
  std::function<Result<std::string>()> stored_token;

 private:
  friend class HttpCall;
  // An encrypted connection is used again for a moment, which saves a handshake.
  std::shared_ptr<ClientConnection> take_idle(const io::Address& address,
                                              const HttpQuestion& question);
  void keep_idle(const io::Address& address, std::shared_ptr<ClientConnection> connection);
  void drop_idle(const io::Address& address);

  const std::shared_ptr<Keyring> keyring_;
  const std::shared_ptr<const wire::TrustList> foreign_;
  const Purpose peers_;
  const Clear clear_;
  std::mutex mutex_;
  // By address, with the most recent at the end.
  std::map<std::string, std::vector<std::shared_ptr<ClientConnection>>> idle_;
};

class HttpCall {
 public:
  // `transport`: null for plain HTTP. A unix socket is always plain.
  HttpCall(std::shared_ptr<Transport> transport, io::Address address, HttpQuestion question)
      : transport_(std::move(transport)),
        address_(std::move(address)),
        question_(std::move(question)) {}

  HttpAnswer run();  // blocks
  void stop();       // from any thread, also before run(): run() returns soon

 private:
  bool use(std::shared_ptr<ClientConnection> connection);
  HttpAnswer connect();
  HttpAnswer connect_tls();
  HttpAnswer ask_in_clear(const HttpQuestion& question);
  HttpAnswer ask_by_tls();
  HttpAnswer distrust(const std::string& reason) const;

  const std::shared_ptr<Transport> transport_;
  const io::Address address_;
  const HttpQuestion question_;
  std::mutex mutex_;  // for changes of the next two, and for stop()
  std::shared_ptr<ClientConnection> connection_;
  bool is_stopped_ = false;
};

}  // namespace sp::api
