#include "tools/vcctl/cluster.h"

#include "backup/volumecare/times.h"

namespace sp::vcctl {

std::string Bucket::value(std::string_view key) const {
  const auto at = pairs.find(key);
  return at == pairs.end() ? "" : at->second;
}

Result<api::Value> Cluster::get(std::string path, std::vector<std::string> members) {
  return send({.path = std::move(path), .members = std::move(members)}).take();
}

Status Cluster::change(const cli::AnyCall& request) {
  SP_CHECK(keep_lock());
  return cli::checked(send(request).take());
}

Status Cluster::keep_lock() { return lock_ == nullptr ? Status() : lock_->renew().take(); }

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
  return keeper::look(*this, *this, std::move(config)).take();
}

Result<Bucket> Cluster::read(const std::string& bucket) {
  SP_TRY(const api::Bucket seen, keeper::read_bucket(*this, bucket).take());
  return Bucket{seen.version, !seen.name.empty(), {seen.pairs.begin(), seen.pairs.end()}};
}

Status Cluster::write(const std::string& bucket, const Bucket& seen, const care::Tags& pairs) {
  uint64_t version = seen.version;
  if (!seen.exists) {
    const Status made = change(api::BucketCreate{bucket});
    if (!made.ok() && made.error().code() != Code::exists) return made;
    SP_TRY(const Bucket fresh, read(bucket));
    if (!fresh.pairs.empty()) return Error(Code::stale, "bucket '" + bucket + "' has changed");
    version = fresh.version;
  }
  return change(api::BucketSet{bucket, keeper::Pairs(pairs.begin(), pairs.end()), version});
}

Status Cluster::locked(const std::function<Status()>& work, const std::string& bucket) {
  keeper::Lock lock(*this, *this, bucket);
  SP_CHECK(lock.take(remote_.timeout).take());
  lock_ = &lock;
  Status status = work();
  lock_ = nullptr;
  lock.give_back().take();
  return status;
}

}  // namespace sp::vcctl
