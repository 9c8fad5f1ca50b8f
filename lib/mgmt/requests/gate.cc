#include "mgmt/requests/gate.h"

#include <utility>
#include <vector>

#include "api/errors.h"
#include "api/token_text.h"
#include "mgmt/planning/forms.h"
#include "mgmt/planning/token.h"

namespace sp::mgmt {

namespace {

// Programs send the first token with or without the name and the quotes that it has in its file.
// A token of the map in quotes must not pass for the first token, which has all rights.
std::string_view compared_part(std::string_view token) {
  const std::string_view bare = bare_token(token);
  return bare.size() < token_bytes_min || id_of_token(bare) ? token : bare;
}

}  // namespace

bool Gate::set_tokens(std::string first, std::string second) {
  const std::lock_guard lock(mutex_);
  const bool differ = first != first_ || second != second_;
  first_ = std::move(first);
  second_ = std::move(second);
  return differ;
}

Gate::Token Gate::which(std::string_view token) const {
  const std::lock_guard lock(mutex_);
  const bool is_first = same_secret(compared_part(token), compared_part(first_));
  const bool is_second = same_secret(compared_part(token), compared_part(second_));
  return is_first ? Token::first : is_second ? Token::second : Token::wrong;
}

bool Gate::holds_first() const {
  const std::lock_guard lock(mutex_);
  return !first_.empty() && !id_of_token(first_);
}

void Gate::set_rows(const std::map<uint32_t, map::Token>& tokens) {
  const std::lock_guard lock(mutex_);
  tokens_ = tokens;
  std::erase_if(uses_, [&](const auto& entry) {
    const auto& [digest, use] = entry;
    const auto row = tokens.find(use.id);
    if (row == tokens.end()) return use.id != map::first_token_id;
    return digest != row->second.digest && digest != row->second.old_digest;
  });
}

void Gate::set_facts(bool tls_required, int64_t now_ms, bool is_current) {
  const std::lock_guard lock(mutex_);
  tls_required_ = tls_required;
  now_ms_ = now_ms;
  is_current_ = is_current;
}

void Gate::set_members(const map::MemberList& list, ClusterId self) {
  const std::lock_guard lock(mutex_);
  members_ = list;
  self_ = self;
}

wire::TrustList Gate::trust_in_member(ClusterId member) const {
  const std::lock_guard lock(mutex_);
  const auto row = members_.find(member);
  return trust_in(member, row == members_.end() ? "" : row->second.contact.keys);
}

void Gate::count(Tallies& tallies, const std::string& from) {
  const bool has_place = tallies.size() < addresses_max || tallies.contains(from);
  ++tallies[has_place ? from : "other addresses"].requests;
}

bool Gate::is_slowed(const std::string& source) const {
  const auto found = guessers_.find(source);
  return found != guessers_.end() && found->second.digests.size() == guesses_max &&
         now_ - found->second.guessed < std::chrono::seconds(1);
}

void Gate::note_guess(const Request& request) {
  if (guessers_.size() == guessers_max && !guessers_.contains(request.source)) return;
  Guesser& guesser = guessers_[request.source];
  if (guesser.digests.size() < guesses_max) guesser.digests.insert(digest_of_token(request.token));
  guesser.guessed = now_;
}

Admission Gate::admit(const Request& request) {
  const Token of_file = which(request.token);
  const std::lock_guard lock(mutex_);
  if (request.member) return judge_member(members_, self_, *request.member, is_current_);
  Admission admission =
      judge_token({tokens_, tls_required_, now_ms_, is_current_}, request, of_file != Token::wrong);
  const uint32_t id = admission.caller.token_id;
  const bool is_wrong = admission.error == names::not_authorised && id == 0;
  if (is_wrong) count(wrong_, request.source);
  // A right guess gets the same answer as a wrong one.
  if ((is_wrong || id == map::first_token_id) && is_slowed(request.source))
    return {names::busy, "this address has sent many wrong tokens: try again in a second"};
  if (is_wrong) note_guess(request);
  if (id == 0) return admission;
  if (!admission.error.empty()) {
    count(refused_, request.source);
    // The status warns of a program that has missed a rotation.
    const auto row = tokens_.find(id);
    if (row != tokens_.end() && admission.digest != row->second.digest &&
        row->second.old_until_ms != 0 && now_ms_ >= row->second.old_until_ms)
      uses_[admission.digest] = {id, admission.digest, now_ms_, request.source};
    return admission;
  }
  if (of_file == Token::second) count(by_second_, request.source);
  uses_[admission.digest] = {id, admission.digest, now_ms_, request.source};
  return admission;
}

Gate::Uses Gate::uses() const {
  const std::lock_guard lock(mutex_);
  return uses_;
}

void Gate::report(Log& log, io::Instant now) {
  {
    const std::lock_guard lock(mutex_);
    now_ = now;
    std::erase_if(guessers_,
                  [now](const auto& row) { return now - row.second.guessed >= quiet_time; });
  }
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
  for (const auto& [from, requests] : take_due(refused_))
    log.warning("known token refused", {{"from", from}, {"requests", requests}});
  for (const auto& [from, requests] : take_due(by_second_))
    log.info("second token used", {{"from", from}, {"requests", requests}});
}

}  // namespace sp::mgmt
