// Cluster: a command's way to VolumeCare. Its calls and pauses block, so each task that uses it is
// done when it is returned.
//
// Thread rule: the command's. The Remote outlives it.
#pragma once
#include <functional>
#include <optional>
#include <string>

#include "backup/volumecare/lock.h"
#include "backup/volumecare/look.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/session.h"
#include "tools/cli/remote.h"

namespace sp::vcctl {

struct Bucket {
  uint64_t version = 0;
  bool exists = false;
  care::Tags pairs;
  std::string value(std::string_view key) const;  // empty: none
};

// A test puts another way to the API, and other clocks, in the place of the virtual functions.
class Cluster : public api::AsyncClient, public keeper::Process {
 public:
  explicit Cluster(cli::Remote& remote);

  Result<api::Value> get(std::string path, std::vector<std::string> members = {});
  Status change(const cli::AnyCall& request);  // under locked(), it keeps the lock alive
  Result<keeper::View> look(std::optional<care::Config> config = std::nullopt);
  Result<keeper::View> look_at(const std::string& called);  // see keeper::look(); empty: all
  Result<Bucket> read(const std::string& bucket);
  // Makes the bucket when there is none. Code::stale: it has changed since `seen` was read.
  Status write(const std::string& bucket, const Bucket& seen, const care::Tags& pairs);
  // Nobody else has the lock of this bucket meanwhile. Long work calls keep_lock() now and then.
  Status locked(const std::function<Status()>& work,
                const std::string& bucket = keeper::lock_bucket);
  Status keep_lock();
  keeper::Session session();  // its warnings go to standard error
  // A point outside of the slots, with `more` tags.
  Result<care::Take> take_now(const keeper::View& view, const care::Entity& entity,
                              const care::Tags& more = {}, int64_t delete_after_s = 0);
  cli::Remote& remote() { return remote_; }

  Task<Result<api::Value>> send(api::EncodedCall request) override {
    return remote_.send(std::move(request));
  }
  Task<> pause(io::Duration length) override;
  std::string self() const override { return self_; }
  bool has_ended(const std::string& process) const override;
  io::Instant now() const override;
  int64_t wall_ms() const override;

 private:
  cli::Remote& remote_;
  std::string place_, self_;  // where process numbers mean the same; that and our number
  keeper::Lock* lock_ = nullptr;
};

}  // namespace sp::vcctl
