// Lock: one run of VolumeCare, or one command of a plan, at a time in a cluster, without comparing
// clocks.
//
// The holder writes its name into a bucket every few seconds, if the bucket still has the version
// that it knows. Another one takes the lock when it is free, when the holder's process has ended,
// or when the version has stood still for `lock_silence` by its own steady clock. Two that work at
// once after all decide the same, and the names of snapshots forbid a point twice.
//
// The Line and the Lock outlive the callbacks. One call at a time.
#pragma once
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "backup/volumecare/line.h"

namespace sp::keeper {

constexpr char lock_bucket[] = "vc-lock", lock_key[] = "run";
constexpr auto lock_renewal = std::chrono::seconds(5), lock_silence = std::chrono::seconds(15);

class Lock {
 public:
  using Done = std::function<void(Status)>;
  explicit Lock(Line& line, std::string bucket = lock_bucket)
      : line_(line), bucket_(std::move(bucket)) {}

  // Code::transient: another one has held it for all of `patience`.
  void take(io::Duration patience, Done done);
  // To be called before each change; asks only when it is time. Code::transient: it was lost.
  void renew(Done done);
  // Writes `pairs` beside it. A lock that cannot be given back ends by silence.
  void give_back(care::Tags pairs, std::function<void()> then);

 private:
  void read();
  void consider(const api::Value& bucket);
  void write(uint64_t version);
  void end(Status status);

  Line& line_;
  std::string bucket_;
  Done done_;
  bool held_ = false;
  std::optional<uint64_t> version_;  // ours, or the last one seen of another holder
  io::Instant since_, deadline_;     // of that version; of waiting
};

}  // namespace sp::keeper
