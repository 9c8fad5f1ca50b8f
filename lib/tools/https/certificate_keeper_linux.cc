#include "tools/https/certificate_keeper_linux.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <ctime>

#include "tools/cli/text_file.h"
#include "tools/https/survey_linux.h"

namespace sp::https {

namespace {

constexpr std::chrono::seconds files_interval{1}, states_interval{5};
constexpr std::chrono::seconds warn_before_expiry = std::chrono::days(30);

// Of the two formats, only PEM is text.
Result<std::string> read_pem_or_der(const std::string& path, cli::Secrecy secrecy) {
  SP_TRY(const std::string bytes, cli::read_bytes(path, secrecy));
  auto pem = cli::text_of(bytes);
  if (pem.ok()) return pem;
  return bytes;
}

}  // namespace

CertificateKeeper::CertificateKeeper(const cli::Config& config, NodeId node,
                                     std::shared_ptr<api::Keyring> keyring)
    : config_(config),
      node_(node),
      keyring_(std::move(keyring)),
      transport_(cli::api_transport(config, node)) {
  if (config_.cert_file.empty()) return;
  follow_files();
  follower_.emplace(files_interval, [this] { follow_files(); });
  asker_.emplace(states_interval, [this] { ask_all(); });
}

Status CertificateKeeper::load() {
  SP_TRY(const std::string chain, read_pem_or_der(config_.cert_file, cli::Secrecy::open));
  SP_TRY(const std::string key, read_pem_or_der(config_.cert_key_file, cli::Secrecy::secret));
  if (!loaded_.empty() && chain + key == loaded_) return {};
  const std::time_t now = std::time(nullptr);
  auto identity = api::parse_identity(chain, key, now);
  if (!identity.ok())
    return std::move(identity).error().with(config_.cert_file + " and " + config_.cert_key_file);
  const crypto::Chain none;
  const auto verdict =
      crypto::judge_chain(identity->chain, with_issuers_ ? with_issuers_->chain : none, now);
  Status status;
  if (!verdict.fault.empty())
    status = Error(Code::invalid, config_.cert_file + ": " + verdict.fault);
  // A faulty chain is better than none, because some clients pin it or know its issuers.
  if (!status.ok() && in_use_ && crypto::judge_chain(in_use_->chain, none, now).fault.empty())
    return status;
  loaded_ = status.ok() ? chain + key : "";
  in_use_ = std::make_shared<api::Identity>(std::move(*identity));
  if (in_use_->chain.size() > 1) with_issuers_ = in_use_;
  keyring_->set_operator_identity(in_use_);
  const std::lock_guard lock(mutex_);
  verdict_ = verdict;
  return status;
}

void CertificateKeeper::follow_files() {
  const Status status = load();
  failures_ = status.ok() ? 0 : failures_ + 1;
  // One failure is normal, because the two files are replaced one after the other.
  const std::string trouble = failures_ > 1 ? status.error().message() : "";
  const std::lock_guard lock(mutex_);
  trouble_ = trouble;
}

void CertificateKeeper::ask_all() {
  std::map<NodeId, std::string> states;
  for (auto& [id, answer] : survey(config_, transport_, api::Purpose::api, api::tls_path))
    states[id] = std::move(answer.body);
  const std::lock_guard lock(mutex_);
  states_ = std::move(states);
}

std::string CertificateKeeper::state_json() {
  const auto identity = keyring_->public_identity();
  api::Json json;
  json.begin_object().put_boolean("required", keyring_->trust()->api_tls_required);
  json.put("fingerprint", identity ? api::fingerprint_of(*identity->chain.front()) : "");
  const std::lock_guard lock(mutex_);
  json.key("expires").number(verdict_.expiry_s).put("trouble", trouble_);
  if (!verdict_.expiring_issuer.empty()) json.put("expiringIssuer", verdict_.expiring_issuer);
  return json.end_object().take();
}

std::vector<std::string> CertificateKeeper::warnings() {
  if (config_.cert_file.empty()) return {};
  std::map<NodeId, std::string> states{{node_, state_json()}};
  {
    const std::lock_guard lock(mutex_);
    states.insert(states_.begin(), states_.end());
  }
  const std::time_t now = std::time(nullptr);
  std::vector<std::string> warnings;
  for (const auto& [id, text] : states) {
    const auto state = api::parse_json(text);
    if (!state.ok()) continue;
    if (const std::string trouble = (*state)["trouble"].text_or_empty(); !trouble.empty())
      warnings.push_back(
          fmt::format("node {} cannot load the certificate of the API: {}", id, trouble));
    const std::time_t expiry = (*state)["expires"].integer_or_zero();
    const std::string issuer = (*state)["expiringIssuer"].text_or_empty();
    if (expiry > 0 && expiry < now + warn_before_expiry.count())
      warnings.push_back(
          fmt::format("the certificate of the API on node {} {} on {:%Y-%m-%d}{}: replace {}", id,
                      expiry < now ? "expired" : "expires", fmt::gmtime(expiry),
                      issuer.empty() ? "" : " with its issuer " + issuer, config_.cert_file));
  }
  return warnings;
}

}  // namespace sp::https
