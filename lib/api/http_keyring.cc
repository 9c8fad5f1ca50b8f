#include "api/http_keyring.h"

namespace sp::api {

bool Keyring::is_due(Clock::time_point& due) const {
  if (Clock::now() < due) return false;
  due = Clock::now() + sources_.fresh_for;
  return true;
}

std::shared_ptr<const wire::TrustList> Keyring::trust() {
  const std::lock_guard lock(mutex_);
  if (!is_due(trust_due_)) return trust_;
  auto list = sources_.trust();
  trouble_ = list.ok() ? "" : list.error().message();
  if (list.ok() && list->cluster != 0) trust_ = std::make_shared<wire::TrustList>(std::move(*list));
  return trust_;
}

std::string Keyring::trouble() {
  const std::lock_guard lock(mutex_);
  return trouble_;
}

std::shared_ptr<const Identity> Keyring::identity() {
  const std::lock_guard lock(mutex_);
  if (!sources_.seeds || (identity_ && !is_due(seeds_due_))) return identity_;
  auto seeds = sources_.seeds();
  if (seeds.ok() && !seeds->empty() && *seeds != seeds_) {
    seeds_ = std::move(*seeds);
    identity_ = std::make_shared<Identity>(
        node_identity(sources_.node, seeds_, sources_.purpose, sources_.hosts));
  }
  return identity_;
}

std::shared_ptr<const Identity> Keyring::public_identity() {
  if (const std::lock_guard lock(mutex_); operator_identity_) return operator_identity_;
  return identity();
}

void Keyring::set_operator_identity(std::shared_ptr<const Identity> identity) {
  const std::lock_guard lock(mutex_);
  operator_identity_ = std::move(identity);
}

}  // namespace sp::api
