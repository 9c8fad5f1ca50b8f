// CertificateKeeper: follows the files of the operator's certificate for a management service. If
// they cannot be used, the certificate in use stays. It also asks all management services for the
// state of their certificates, so that each of them can warn about all.
// Thread rule: any thread. It has threads of its own only if sp.toml names a certificate.
#pragma once
#include <mutex>
#include <optional>

#include "tools/cli/api_access.h"
#include "tools/https/ticker_linux.h"

namespace sp::https {

class CertificateKeeper {
 public:
  CertificateKeeper(const cli::Config& config, NodeId node, std::shared_ptr<api::Keyring> keyring);

  std::string state_json();  // the answer to api::tls_path
  std::vector<std::string> warnings();

 private:
  Status load();
  void follow_files();
  void ask_all();

  const cli::Config config_;
  const NodeId node_;
  const std::shared_ptr<api::Keyring> keyring_;
  const std::shared_ptr<api::Transport> transport_;
  std::string loaded_;  // the content of both files
  int failures_ = 0;    // in a row
  std::mutex mutex_;    // of the next three
  int64_t expiry_ = 0;  // of the certificate in use; 0: it is the node's
  std::string trouble_;
  std::map<NodeId, std::string> states_;
  std::optional<Ticker> follower_, asker_;
};

}  // namespace sp::https
