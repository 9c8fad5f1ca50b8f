// SecretOpener: opens the sealed secret of a host when the host logs in, and remembers the
// failures for the report of the service. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/wire/sealed_secrets.h"
#include "cluster/wire/target_news.h"

namespace sp::target {

class SecretOpener {
 public:
  explicit SecretOpener(std::shared_ptr<wire::KeyStore> store) : store_(std::move(store)) {}

  // `host` is the name in the map. Errors as of wire::open_secret.
  Result<std::string> open(const map::Map& map, const std::string& host, const std::string& secret);
  // A trouble lasts until the secret opens, or is replaced.
  void add_troubles(const map::Map& map, std::vector<wire::TargetTrouble>& troubles) const;

 private:
  struct Failure {
    std::string secret, why;
  };
  Result<std::string> try_open(const map::Map& map, const std::string& host,
                               const std::string& secret);

  std::shared_ptr<wire::KeyStore> store_;
  wire::OpenedKeys keys_;
  std::map<std::string, Failure> failures_;  // by host
};

}  // namespace sp::target
