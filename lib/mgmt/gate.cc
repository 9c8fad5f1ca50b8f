#include "mgmt/gate.h"

#include <utility>
#include <vector>

#include "mgmt/token.h"

namespace sp::api {

bool Gate::set_tokens(std::string first, std::string second) {
  const std::lock_guard lock(mutex_);
  const bool differ = first != first_ || second != second_;
  first_ = std::move(first);
  second_ = std::move(second);
  return differ;
}

Gate::Token Gate::which(std::string_view token) const {
  const std::lock_guard lock(mutex_);
  const bool is_first = same_secret(token, first_), is_second = same_secret(token, second_);
  return is_first ? Token::first : is_second ? Token::second : Token::wrong;
}

bool Gate::admit(std::string_view token, const std::string& from) {
  const Token found = which(token);
  if (found == Token::first) return true;
  const std::lock_guard lock(mutex_);
  Tallies& tallies = found == Token::wrong ? wrong_ : by_second_;
  const bool has_place = tallies.size() < addresses_max || tallies.contains(from);
  ++tallies[has_place ? from : "other addresses"].requests;
  return found == Token::second;
}

void Gate::report(Log& log, io::Instant now) {
  const auto take_due = [this, now](Tallies& tallies) {
    const std::lock_guard lock(mutex_);
    std::vector<std::pair<std::string, uint64_t>> due;
    for (auto at = tallies.begin(); at != tallies.end();) {
      Tally& tally = at->second;
      const bool is_over = !tally.logged || now - *tally.logged >= quiet_time;
      if (is_over && tally.requests == 0) {
        at = tallies.erase(at);
        continue;
      }
      if (is_over) {
        due.emplace_back(at->first, std::exchange(tally.requests, 0));
        tally.logged = now;
      }
      ++at;
    }
    return due;
  };
  for (const auto& [from, requests] : take_due(wrong_))
    log.warning("wrong token", {{"from", from}, {"requests", requests}});
  for (const auto& [from, requests] : take_due(by_second_))
    log.info("second token used", {{"from", from}, {"requests", requests}});
}

}  // namespace sp::api
