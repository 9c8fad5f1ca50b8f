#include "backup/volumecare/lock.h"

#include <fmt/format.h>

#include <utility>

#include "backup/volumecare/sections.h"

namespace sp::keeper {

namespace {

constexpr auto lock_look_interval = std::chrono::milliseconds(250);

Error lock_lost() {
  return {Code::transient, "another run has taken over, and goes on with the rest"};
}

}  // namespace

void Lock::take(io::Duration patience, Done done) {
  done_ = std::move(done);
  deadline_ = line_.now() + patience;
  read();
}

void Lock::renew(Done done) {
  done_ = std::move(done);
  if (!held_) return line_.pause({}, [this] { end(lock_lost()); });
  if (line_.now() - since_ < lock_renewal) return line_.pause({}, [this] { end({}); });
  deadline_ = line_.now() + lock_silence;
  write(*version_);
}

void Lock::give_back(care::Tags pairs, std::function<void()> then) {
  if (!std::exchange(held_, false)) return line_.pause({}, std::move(then));
  pairs[lock_key] = "";
  line_.ask(set_pairs(bucket_, pairs, version_),
            [then = std::move(then)](const Result<api::Value>&) { then(); });
}

void Lock::read() {
  line_.ask(get("KV/List/" + bucket_), [this](Result<api::Value> bucket) {
    if (bucket.ok()) return consider(*bucket);
    if (bucket.error().code() != Code::not_found) return end(std::move(bucket).error());
    line_.ask(post("KV/Create/" + bucket_), [this](Result<api::Value> made) {
      if (made.ok() || made.error().code() == Code::exists) return read();
      end(std::move(made).error());
    });
  });
}

void Lock::consider(const api::Value& bucket) {
  const std::string holder = bucket["pairs"][lock_key].text_or_empty();
  const auto version = static_cast<uint64_t>(bucket["version"].integer_or_zero());
  const io::Instant now = line_.now();
  if (holder == line_.self()) return write(version);  // an answer was lost
  if (std::exchange(held_, false)) return end(lock_lost());
  if (version != version_) version_ = version, since_ = now;
  if (holder.empty() || line_.has_ended(holder) || now - since_ >= lock_silence)
    return write(version);
  if (now >= deadline_)
    return end(
        Error(Code::transient,
              fmt::format("another run is at work, {}: try again, or give a longer --timeout",
                          care::in_quotes(holder))));
  line_.pause(lock_look_interval, [this] { read(); });
}

void Lock::write(uint64_t version) {
  line_.ask(set_pairs(bucket_, {{lock_key, line_.self()}}, version),
            [this, version, asked = line_.now()](Result<api::Value> set) {
              if (set.ok()) {
                held_ = true, version_ = version + 1, since_ = asked;
                return end({});
              }
              const Code code = set.error().code();
              const bool open = code == Code::timed_out && line_.now() < deadline_;
              if (code == Code::stale || open) return read();
              end(std::move(set).error());
            });
}

void Lock::end(Status status) { std::exchange(done_, {})(std::move(status)); }

}  // namespace sp::keeper
