// Keyring: the trust list of this host and the certificate of this process, as they are at this
// moment. It reads its sources again when they were last read more than a moment ago, so rotations
// and revocations need no restart. If a source fails or disappears, its last content stays.
// Thread rule: any thread. The functions may read files.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>

#include "api/http_certificate.h"

namespace sp::api {

class Keyring {
 public:
  struct Sources {
    std::function<Result<wire::TrustList>()> trust;
    // The rest is for identity(). Null: this process shows no certificate.
    std::function<Result<std::vector<crypto::Key>>()> seeds{};
    NodeId node = 0;
    Purpose purpose = Purpose::api;
    std::vector<std::string> hosts{};
    std::chrono::milliseconds fresh_for{200};
  };
  explicit Keyring(Sources sources) : sources_(std::move(sources)) {}

  std::shared_ptr<const wire::TrustList> trust();  // never null
  std::string trouble();                           // why the list could not be read; or empty
  std::shared_ptr<const Identity> identity();      // null while the node has no key

  // What a server shows to a client that does not ask for node_server_name.
  std::shared_ptr<const Identity> public_identity();
  void set_operator_identity(std::shared_ptr<const Identity> identity);

 private:
  using Clock = std::chrono::steady_clock;
  bool is_due(Clock::time_point& due) const;

  const Sources sources_;
  std::mutex mutex_;
  Clock::time_point trust_due_{}, seeds_due_{};
  std::shared_ptr<const wire::TrustList> trust_ = std::make_shared<wire::TrustList>();
  std::string trouble_;
  std::vector<crypto::Key> seeds_;
  std::shared_ptr<const Identity> identity_, operator_identity_;
};

}  // namespace sp::api
