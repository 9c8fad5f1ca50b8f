#include "tools/stats/doorman_linux.h"

#include <ctime>

#include "api/client_forward.h"
#include "api/errors.h"

namespace sp::stats {

namespace {

constexpr std::chrono::seconds verdict_fresh_for{5}, management_patience{1};
constexpr std::chrono::milliseconds renewal_patience{200};
// sp-watch renews the certificate of its scrapers up to a minute after a rotation.
constexpr std::chrono::minutes rotation_grace{3};
constexpr size_t verdicts_max = 256;
constexpr size_t strangers_max = 4;  // the other threads stay free for known scrapers
constexpr int status_ok = 200, status_unauthorised = 401, status_forbidden = 403,
              status_unavailable = 503;

}  // namespace

Doorman::Doorman(const cli::Config& config, const cli::NodeConfig& node)
    : management_(cli::mgmt_addresses(config)),
      keyring_(cli::node_keyring(config, node, api::Purpose::metrics)),
      transport_(std::make_shared<api::Transport>(keyring_, api::Purpose::api,
                                                  api::Transport::Clear::never)) {}

Doorman::Verdict Doorman::judge(const api::Channel& channel, const std::string& token,
                                const std::string& source) {
  const auto trust = keyring_->trust();
  if (!trust->api_tls_required) return {};
  if (!channel.is_encrypted())
    return {status_forbidden, "this cluster requires TLS: use https://, and see sp-tls(7)"};
  const x509_st* const certificate = channel.peer_certificate();
  if (certificate != nullptr && is_scraper(*certificate, trust)) return {};
  if (token.empty())
    return {status_unauthorised,
            "send 'Authorization: Bearer TOKEN' with a viewer's token: see sp-tls(7)"};
  Verdict verdict = judge_token(token, source);
  if (verdict.expiry != 0 && verdict.expiry <= std::time(nullptr))
    return {status_unauthorised, "the token has expired"};
  return verdict;
}

bool Doorman::is_scraper(const x509_st& certificate,
                         const std::shared_ptr<const wire::TrustList>& trust) {
  const auto node = api::vouching_node(certificate, api::Purpose::scraper, *trust);
  const std::lock_guard lock(mutex_);
  std::erase_if(scrapers_, [&](const auto& scraper) {
    const auto row = trust->nodes.find(scraper.first.first);
    return row == trust->nodes.end() || row->second.keys.empty() ||
           Clock::now() - scraper.second > rotation_grace;
  });
  const crypto::Key key = api::key_digest_of(certificate);
  if (node && scrapers_.size() < verdicts_max) scrapers_[{*node, key}] = Clock::now();
  return node || std::ranges::any_of(
                     scrapers_, [&](const auto& scraper) { return scraper.first.second == key; });
}

Doorman::Verdict Doorman::judge_token(const std::string& token, const std::string& source) {
  const std::pair key(crypto::sha256(as_bytes(token)), source);
  std::unique_lock lock(mutex_);
  if (const auto found = known_.find(key); found != known_.end())
    return renew(found->second, token, source);
  if (strangers_ == strangers_max) return {status_unavailable, "too many new tokens: try again"};
  ++strangers_;
  lock.unlock();
  Verdict verdict = ask_management(token, source);
  lock.lock();
  --strangers_;
  if (verdict.status != status_ok) return verdict;
  if (known_.size() == verdicts_max)
    known_.erase(
        std::ranges::min_element(known_, {}, [](const auto& one) { return one.second.asked_at; }));
  known_.emplace(key, Known{verdict, Clock::now()});
  return verdict;
}

Doorman::Verdict Doorman::renew(Known& known, const std::string& token,
                                const std::string& source) const {
  const auto take_within = [&known](std::chrono::milliseconds patience) {
    if (!known.next.valid() || known.next.wait_for(patience) != std::future_status::ready) return;
    if (Verdict next = known.next.get(); next.status != status_unavailable)
      known.verdict = std::move(next);
  };
  take_within({});
  if (!known.next.valid() && Clock::now() - known.asked_at > verdict_fresh_for) {
    known.asked_at = Clock::now();
    known.next = std::async(std::launch::async, &Doorman::ask_management, this, token, source);
    take_within(renewal_patience);
  }
  return known.verdict;
}

Doorman::Verdict Doorman::ask_management(const std::string& token,
                                         const std::string& source) const {
  const api::HttpQuestion question{
      .target = api::who_am_i_path,
      .token = token,
      .headers = {{api::passed_on_header, source}, {api::first_hop_header, api::hop_by_tls}},
      .connect_within = management_patience,
      .silence_max = management_patience};
  for (const io::Address& address : management_) {
    const api::HttpAnswer answer = api::HttpCall(transport_, address, question).run();
    const auto body = api::parse_json(answer.body);
    if (!body.ok()) continue;
    // Only wrong tokens are slowed down, so that answer is a refusal too.
    if (answer.status == status_unauthorised || api::error_name_in(answer) == api::names::busy)
      return {status_unauthorised, (*body)["error"]["descr"].text_or_empty()};
    if (answer.status != status_ok) continue;
    const api::Value& caller = (*body)["data"];
    if (!caller["tenant"].text_or_empty().empty() || caller["role"].text_or_empty() == "host")
      return {status_forbidden,
              "the metrics show all volumes, so the token of a tenant or a host cannot read them"};
    return {.expiry = caller["expires"].integer_or_zero()};
  }
  return {status_unavailable, "no management service can check the token"};
}

}  // namespace sp::stats
