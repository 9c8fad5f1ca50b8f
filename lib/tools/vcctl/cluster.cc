#include "tools/vcctl/cluster.h"

#include "backup/volumecare/times.h"

namespace sp::vcctl {

std::string Bucket::value(std::string_view key) const {
  const auto at = pairs.find(key);
  return at == pairs.end() ? "" : at->second;
}

Result<api::Value> Cluster::call(const keeper::Call& call) {
  return call.changes ? remote_.post(call.path, call.json) : remote_.get(call.path, call.members);
}

Status Cluster::change(const keeper::Call& call) {
  SP_CHECK(keep_lock());
  return cli::checked(this->call(call));
}

Status Cluster::keep_lock() {
  Status held;
  if (lock_ != nullptr) lock_->renew([&held](Status status) { held = std::move(status); });
  drain();
  return held;
}

// Two within a second may choose one name.
Result<care::Take> Cluster::take_now(const keeper::View& view, const care::Entity& entity,
                                     const care::Tags& more, int64_t delete_after_s) {
  constexpr size_t tries_max = 20;
  const int64_t now_s = view.now.host_s;
  for (size_t n = 1;; ++n) {
    const std::string label = care::second_label(now_s) + (n == 1 ? "" : "-" + std::to_string(n));
    care::Take take = care::take_of(view.estate, entity, label, now_s);
    const Status taken = change(keeper::take_point(take, more, delete_after_s));
    if (taken.ok()) return take;
    if (taken.error().code() != Code::exists || n == tries_max) return taken.error();
  }
}

Result<keeper::View> Cluster::look(std::optional<care::Config> config) {
  std::optional<Result<keeper::View>> seen;
  keeper::look(*this, std::move(config),
               [&seen](Result<keeper::View> view) { seen.emplace(std::move(view)); });
  drain();
  SP_ASSERT(seen.has_value());
  return std::move(*seen);
}

Result<Bucket> Cluster::read(const std::string& bucket) {
  const auto answer = call(keeper::get("KV/List/" + bucket));
  if (!answer.ok() && answer.error().code() == Code::not_found) return Bucket();
  if (!answer.ok()) return answer.error();
  Bucket seen{static_cast<uint64_t>((*answer)["version"].integer_or_zero()), true};
  for (const auto& [key, value] : (*answer)["pairs"].members())
    seen.pairs.emplace(key, value.text_or_empty());
  return seen;
}

Status Cluster::write(const std::string& bucket, const Bucket& seen, const care::Tags& pairs) {
  uint64_t version = seen.version;
  if (!seen.exists) {
    const Status made = change(keeper::post("KV/Create/" + bucket));
    if (!made.ok() && made.error().code() != Code::exists) return made;
    SP_TRY(const Bucket fresh, read(bucket));
    if (!fresh.pairs.empty()) return Error(Code::stale, "bucket '" + bucket + "' has changed");
    version = fresh.version;
  }
  return change(keeper::set_pairs(bucket, pairs, version));
}

Status Cluster::locked(const std::function<Status()>& work, const std::string& bucket) {
  keeper::Lock lock(*this, bucket);
  Status status;
  lock.take(remote_.timeout, [&status](Status taken) { status = std::move(taken); });
  drain();
  SP_CHECK(status);
  lock_ = &lock;
  status = work();
  lock_ = nullptr;
  lock.give_back({}, [] {});
  drain();
  return status;
}

void Cluster::drain() {
  while (!work_.empty()) {
    const std::function<void()> next = std::move(work_.front());
    work_.pop_front();
    next();
  }
}

void Cluster::ask(keeper::Call call, std::function<void(Result<api::Value>)> done) {
  work_.emplace_back(
      [this, call = std::move(call), done = std::move(done)] { done(this->call(call)); });
}

}  // namespace sp::vcctl
