#include "backup/volumecare/lock.h"

#include <fmt/format.h>

#include <utility>

#include "backup/volumecare/requests.h"
#include "backup/volumecare/sections.h"
#include "platform/io/waits.h"

namespace sp::keeper {

namespace {

constexpr auto lock_look_interval = std::chrono::milliseconds(250);

Error lock_lost() {
  return {Code::transient, "another run has taken over, and goes on with the rest"};
}

}  // namespace

Task<Status> Lock::take(io::Duration patience) { return claim(process_.now() + patience, {}); }

Task<Status> Lock::renew() {
  if (!held_) return lock_lost();
  if (process_.now() - since_ < lock_renewal) return Status();
  return claim(process_.now() + lock_silence, version_);
}

Task<> Lock::give_back(Pairs pairs) {
  if (!std::exchange(held_, false)) return Nothing();
  pairs[lock_key] = "";
  return io::best_effort(client_.call(api::BucketSet{bucket_, std::move(pairs), version_}));
}

// Yields a version of the bucket at which this process may write its name.
Task<Result<uint64_t>> Lock::await_turn(io::Instant deadline) {
  while (true) {
    SP_AWAIT(api::Bucket bucket, read_bucket(client_, bucket_));
    if (bucket.name.empty()) {
      SP_AWAIT_VALUE(const auto made, client_.call(api::BucketCreate{bucket_}));
      if (!made.ok() && made.error().code() != Code::exists) co_return made.error();
      continue;
    }
    const std::string& holder = bucket.pairs[lock_key];
    const io::Instant now = process_.now();
    if (holder == process_.self()) co_return bucket.version;  // an answer was lost
    if (std::exchange(held_, false)) co_return lock_lost();
    if (bucket.version != version_) version_ = bucket.version, since_ = now;
    if (holder.empty() || process_.has_ended(holder) || now - since_ >= lock_silence)
      co_return bucket.version;
    if (now >= deadline)
      co_return Error(
          Code::transient,
          fmt::format("another run is at work, {}: try again, or give a longer --timeout",
                      care::in_quotes(holder)));
    SP_AWAIT_DONE(process_.pause(lock_look_interval));
  }
}

Task<Status> Lock::claim(io::Instant deadline, std::optional<uint64_t> version) {
  const Pairs own_name{{lock_key, process_.self()}};
  for (;; version.reset()) {
    if (!version) {
      SP_AWAIT(version, await_turn(deadline));
    }
    const io::Instant asked = process_.now();
    SP_AWAIT_VALUE(const auto set, client_.call(api::BucketSet{bucket_, own_name, version}));
    if (set.ok()) {
      held_ = true, version_ = *version + 1, since_ = asked;
      co_return {};
    }
    const Code code = set.error().code();
    const bool is_open = code == Code::timed_out && process_.now() < deadline;
    if (code != Code::stale && !is_open) co_return set.error();
  }
}

}  // namespace sp::keeper
