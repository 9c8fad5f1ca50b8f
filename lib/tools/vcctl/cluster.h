// Cluster: a command's blocking way to what module keeper does with callbacks.
//
// Thread rule: the command's. The Remote outlives it.
#pragma once
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "backup/volumecare/lock.h"
#include "backup/volumecare/look.h"
#include "tools/cli/remote.h"

namespace sp::vcctl {

struct Bucket {
  uint64_t version = 0;
  bool exists = false;
  care::Tags pairs;
  std::string value(std::string_view key) const;  // empty: none
};

// A test puts another way to the API, and other clocks, in the place of the virtual functions.
class Cluster : public keeper::Line {
 public:
  explicit Cluster(cli::Remote& remote);

  virtual Result<api::Value> call(const keeper::Call& call);
  Status change(const keeper::Call& call);  // under locked(), it keeps the lock alive
  Result<keeper::View> look(std::optional<care::Config> config = std::nullopt);
  Result<Bucket> read(const std::string& bucket);
  // Makes the bucket when there is none. Code::stale: it has changed since `seen` was read.
  Status write(const std::string& bucket, const Bucket& seen, const care::Tags& pairs);
  // Nobody else has the lock of this bucket meanwhile. Long work calls keep_lock() now and then.
  Status locked(const std::function<Status()>& work,
                const std::string& bucket = keeper::lock_bucket);
  Status keep_lock();
  // A point outside of the slots, with `more` tags.
  Result<care::Take> take_now(const keeper::View& view, const care::Entity& entity,
                              const care::Tags& more = {}, int64_t delete_after_s = 0);
  void drain();  // runs callbacks until none is left
  cli::Remote& remote() { return remote_; }

  void ask(keeper::Call call, std::function<void(Result<api::Value>)> done) override;
  void pause(io::Duration length, std::function<void()> then) override;
  std::string self() const override { return self_; }
  bool has_ended(const std::string& process) const override;
  io::Instant now() const override;
  int64_t wall_ms() const override;

 private:
  cli::Remote& remote_;
  std::string place_, self_;  // where process numbers mean the same; that and our number
  std::deque<std::function<void()>> work_;
  keeper::Lock* lock_ = nullptr;
};

}  // namespace sp::vcctl
