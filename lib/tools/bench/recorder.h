// Recorder: writes stamped blocks to a volume, and notes what was acknowledged, and how far the log
// of each disk is durable (record_text.h). It verifies each write before it overwrites it, so no
// loss disappears under a later pass. It borrows the volume. Thread rule: the host's reactor.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "platform/io/waits.h"
#include "tools/bench/record_text.h"
#include "tools/bench/record_volume.h"

namespace sp::bench {

struct RecorderOptions {
  uint64_t write_bytes = 4096, depth = 32;
  uint64_t operations_max = 0;  // 0: no limit
  io::Timeout time{};
  io::Duration patience = std::chrono::seconds(30);  // a request that waits so long ends it
  bool may_destroy = false;                          // the content of the volume
};

class Recorder {
 public:
  using Append = std::function<Status(const std::string& lines)>;
  Recorder(RecordVolume& volume, const RecorderOptions& options, Append append);

  // Once. A cluster that falls silent is no error. Code::damaged: a write was lost.
  Task<Status> run();
  void stop() { is_stopping_ = true; }

  uint64_t acknowledged() const { return acknowledged_; }
  io::Duration present_wait() const;  // of the oldest open request
  bool has_given_up() const { return has_given_up_; }

 private:
  struct Disk {
    wire::DiskLog log;
    io::Instant answered, changed;
    bool is_noted = false, is_silent = false;
  };
  struct Server {
    bool is_asked = false, has_failed = false;
  };

  Task<Status> prepare();
  Task<Status> write_stream(uint64_t stream);
  Task<Status> write_place(uint64_t place, uint64_t pass);
  void ask_servers();
  Task<> ask(ServiceId server);
  void take(const wire::DiskLog& log, io::Instant asked);
  void note(Disk& disk, bool is_silent);
  Status flush();
  bool is_at_rest(io::Instant since) const;
  io::Instant now() const { return volume_.host.clock.now(); }
  uint64_t ms_at(io::Instant instant) const;

  RecordVolume& volume_;
  const RecorderOptions options_;
  const Append append_;
  Recording recording_;
  io::Instant began_;
  std::vector<uint64_t> counts_;
  std::map<uint64_t, io::Instant> open_since_;  // by stream
  uint64_t issued_ = 0, acknowledged_ = 0, acknowledged_noted_ = 0;
  io::Duration longest_wait_{};
  std::map<ServiceId, Server> servers_;
  std::map<DiskId, Disk> disks_;
  std::string lines_;  // not appended yet
  Status outcome_;
  bool is_stopping_ = false, has_given_up_ = false;
  io::TaskGroup questions_, streams_;
};

}  // namespace sp::bench
