// Doorman: decides who may read the metrics once the cluster requires TLS. It admits the
// certificate of a trusted node's scraper, and a token that may read the whole cluster.
// The management services judge a token. Their verdict is kept for some seconds. While none of them
// answers, a token that was valid stays valid until it expires, because alarms matter most then.
// Thread rule: any thread. The first request with a token blocks for some seconds at most.
#pragma once
#include <future>
#include <map>
#include <mutex>

#include "api/http_channel.h"
#include "tools/cli/api_access.h"

namespace sp::stats {

class Doorman {
 public:
  struct Verdict {
    int status = 200;  // of HTTP
    std::string why{};
    int64_t expiry = 0;  // of the token, in seconds since 1970; 0: never
  };
  Doorman(const cli::Config& config, const cli::NodeConfig& node);

  const std::shared_ptr<api::Keyring>& keyring() const { return keyring_; }
  Verdict judge(const api::Channel& channel, const std::string& token, const std::string& source);

 private:
  using Clock = std::chrono::steady_clock;
  struct Known {
    Verdict verdict;
    Clock::time_point asked_at;
    std::future<Verdict> next{};  // asked in the background, so that no scrape waits
  };
  bool is_scraper(const x509_st& certificate, const std::shared_ptr<const wire::TrustList>& trust);
  Verdict judge_token(const std::string& token, const std::string& source);
  Verdict renew(Known& known, const std::string& token, const std::string& source) const;
  Verdict ask_management(const std::string& token, const std::string& source) const;

  const std::vector<io::Address> management_;
  const std::shared_ptr<api::Keyring> keyring_;
  const std::shared_ptr<api::Transport> transport_;
  std::mutex mutex_;
  std::map<std::pair<NodeId, crypto::Key>, Clock::time_point> scrapers_;  // when last vouched for
  size_t strangers_ = 0;  // requests that wait for the first verdict on their token
  std::map<std::pair<crypto::Key, std::string>, Known> known_;  // by the token's hash and source
};

}  // namespace sp::stats
