// CertificateKeeper: follows the files of the operator's certificate for a management service. If
// they cannot be used, the certificate in use stays. It also asks all management services for the
// state of their certificates, so that each of them can warn about all.
// Thread rule: any thread. It has threads of its own only if sp.toml names a certificate.
#pragma once
#include <mutex>
#include <optional>

#include "platform/crypto/certificate_files.h"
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
  std::string loaded_;  // the content of both files, if they are in use and had no fault
  std::shared_ptr<const api::Identity> in_use_;        // null: that of the node
  std::shared_ptr<const api::Identity> with_issuers_;  // the last one in use that had any
  int failures_ = 0;                                   // in a row
  std::mutex mutex_;                                   // of the next three
  crypto::ChainVerdict verdict_;                       // on `in_use_`, when it was loaded
  std::string trouble_;
  std::map<NodeId, std::string> states_;
  std::optional<Ticker> follower_, asker_;
};

}  // namespace sp::https
