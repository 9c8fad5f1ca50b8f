// Lock: one run of VolumeCare, or one command of a plan, at a time in a cluster, without comparing
// clocks.
//
// The holder writes its name into a bucket every few seconds, if the bucket still has the version
// that it knows. Another one takes the lock when it is free, when the holder's process has ended,
// or when the version has stood still for `lock_silence` by its own steady clock. Two that work at
// once after all decide the same, and the names of snapshots forbid a point twice.
//
// The client, the Process and the Lock outlive the tasks. One call at a time.
#pragma once
#include <chrono>
#include <optional>
#include <string>

#include "api/async_client.h"
#include "backup/volumecare/process.h"

namespace sp::keeper {

constexpr char lock_bucket[] = "vc-lock", lock_key[] = "run";
constexpr auto lock_renewal = std::chrono::seconds(5), lock_silence = std::chrono::seconds(15);

class Lock {
 public:
  Lock(api::AsyncClient& client, Process& process, std::string bucket = lock_bucket)
      : client_(client), process_(process), bucket_(std::move(bucket)) {}

  // Code::transient: another one has held it for all of `patience`.
  Task<Status> take(io::Duration patience);
  // To be called before each change; asks only when it is time. Code::transient: it was lost.
  Task<Status> renew();
  // Writes `pairs` beside it. A lock that cannot be given back ends by silence.
  Task<> give_back(std::map<std::string, std::string> pairs = {});

 private:
  Task<Result<uint64_t>> await_turn(io::Instant deadline);
  Task<Status> claim(io::Instant deadline, std::optional<uint64_t> version);

  api::AsyncClient& client_;
  Process& process_;
  std::string bucket_;
  bool held_ = false;
  std::optional<uint64_t> version_;  // ours, or the last one seen of another holder
  io::Instant since_;                // of that version
};

}  // namespace sp::keeper
