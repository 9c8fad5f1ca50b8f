// Session: a volume attached for one Load, and detached after it, with what the servers say of
// themselves before and after. Thread rule: the host's reactor; callbacks run in a turn of it.
#pragma once
#include <functional>
#include <memory>
#include <vector>

#include "access/client/standalone.h"
#include "access/client/statistics.h"
#include "tools/bench/load.h"

namespace sp::bench {

struct SessionResult {
  LoadResult load;
  std::vector<client::ServerStatistics> servers_before, servers_after;
};

class Session {
 public:
  struct Events {
    Callback<void(const map::Map&)> attached;
    Callback<void()> counting, counted;  // as of Load: what is sampled then belongs to the result
    Callback<void(Result<SessionResult>)> done;  // detached; or why not
  };
  Session(io::Host& host, client::StandaloneOptions standalone, const LoadOptions& load,
          Events events);
  ~Session() { abandon(); }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;
  // Ends it in order; Code::interrupted when nothing was counted yet.
  void stop();
  // What was counted up to now; null before the load has begun.
  const LoadResult* now() const { return load_ ? &load_->now() : nullptr; }
  client::Standalone* client() const { return attached_.get(); }  // null while not attached

 private:
  void abandon();
  void attached();
  void start_load();
  void ask_before(std::function<void()> then);
  void interrupted();
  void counting();
  void counted(LoadResult result);
  void ended();
  void detach();
  void finish(Result<SessionResult> result);

  io::Host& host_;
  const LoadOptions options_;
  const io::Duration patience_;  // with the volume: also for what is in flight in the end
  Events events_;
  io::Timer waiting_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  std::unique_ptr<Load> load_;
  SessionResult result_;
  Status outcome_;
  bool was_counting_ = false, load_over_ = false, asked_ = false, stopping_ = false;
};

}  // namespace sp::bench
