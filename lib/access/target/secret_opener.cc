#include "access/target/secret_opener.h"

#include "cluster/map/host_secrets.h"

namespace sp::target {

Result<std::string> SecretOpener::try_open(const map::Map& map, const std::string& host,
                                           const std::string& secret) {
  if (!keys_.contains(map::sealing_key_of(secret))) {
    auto opened = wire::open_keys(map, store_.get());
    if (!opened.ok()) return std::move(opened).error().with("its secret is sealed");
    keys_ = std::move(opened).value();
  }
  return wire::open_secret(keys_, host, secret);
}

Result<std::string> SecretOpener::open(const map::Map& map, const std::string& host,
                                       const std::string& secret) {
  Result<std::string> opened = try_open(map, host, secret);
  if (opened.ok())
    failures_.erase(host);
  else
    failures_[host] = {secret, opened.error().message()};
  return opened;
}

void SecretOpener::add_troubles(const map::Map& map,
                                std::vector<wire::TargetTrouble>& troubles) const {
  for (const auto& [host, failure] : failures_) {
    if (troubles.size() >= wire::report_troubles_max) return;
    const auto row = map.host_secrets.find(host);
    if (row == map.host_secrets.end()) continue;
    if (row->second.secret == failure.secret || row->second.target_secret == failure.secret)
      troubles.push_back({"host " + host + " was refused: " + failure.why});
  }
}

}  // namespace sp::target
