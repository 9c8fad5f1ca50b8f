#include "tools/vcctl/cluster.h"

#include <fmt/format.h>

namespace sp::vcctl {

std::string Bucket::value(std::string_view key) const {
  const auto at = pairs.find(key);
  return at == pairs.end() ? "" : at->second;
}

Result<api::Value> Cluster::get(std::string path, std::vector<std::string> members) {
  return send({.path = std::move(path), .members = std::move(members)}).take();
}

Status Cluster::change(const cli::AnyCall& request) { return session().send(request).take(); }

Status Cluster::keep_lock() { return lock_ == nullptr ? Status() : lock_->renew().take(); }

keeper::Session Cluster::session() {
  return {*this, [this]() -> Task<Status> { return keep_lock(); },
          [](const std::string& text) { fmt::print(stderr, "{}\n", text); }};
}

Result<care::Take> Cluster::take_now(const keeper::View& view, const care::Entity& entity,
                                     const care::Tags& more, int64_t delete_after_s) {
  return session().take_now(&view, &entity, more, delete_after_s).take();
}

Result<keeper::View> Cluster::look(std::optional<care::Config> config) {
  return keeper::look(*this, *this, std::move(config)).take();
}

Result<keeper::View> Cluster::look_at(const std::string& called) {
  return keeper::look(*this, *this, std::nullopt, called).take();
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
    if (remote_.dry_run) return {};  // the cluster cannot check keys without their bucket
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
