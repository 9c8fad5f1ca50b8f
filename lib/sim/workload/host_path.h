// HostPath: one NVMe controller or one iSCSI session of a simulated host, to one volume. It speaks
// the protocol over io::Net as Linux does, and keeps itself alive. It repeats nothing and never
// connects again: that is its owner's affair (sim/workload/target_host.h). Destroying it closes its
// connections and drops its completions. Callbacks run in later turns, and may destroy it. Thread
// rule: the host's.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "access/target/access.h"
#include "platform/base/buffer.h"
#include "platform/io/host.h"

namespace sp::sim {

class HostPath {
 public:
  struct Options {
    io::Address address;  // iSCSI follows redirections from there
    std::string host;     // its NQN or IQN
    uint64_t id = 1;      // of the host id; of the ISID
    std::string target;   // the subsystem's NQN, the target's IQN
    uint32_t number = 1;  // NSID
    bool digests = false;
    bool eager = true;  // data go with their command as far as they may; else the target asks
    io::Duration silent_after = std::chrono::seconds(5);  // no word of the target: the path is lost
  };
  enum class State : uint8_t {
    connecting,
    serving,
    standby,  // NVMe: the namespace is inaccessible here, or not there
    lost,     // for good; what was open has been answered as away
  };
  struct Command {
    enum class Kind : uint8_t {
      read,
      write,
      zero,
      discard,
      flush,
      compare_and_write,
      reserve,
      keys,    // of the registrants
      holder,  // of the reservation
    };
    Kind kind = Kind::read;
    uint64_t offset = 0, size = 0;  // bytes, multiples of 512; data are at most 1 MiB
    Buffer data, expected;          // compare_and_write: one sector each
    // Not set_key. Keys are added, replaced and removed whatever key the host had.
    target::ReservationRequest request;
  };
  struct Answer {
    // Busy for all that a host repeats by the same path, such as a unit attention.
    target::Verdict verdict = target::Verdict::done;
    Buffer data;
    // Of keys and holder:
    std::vector<uint64_t> keys;  // ascending
    target::ReservationType type = target::ReservationType::none;
    uint64_t holder_key = 0;
  };
  using Done = Callback<void(Answer)>;

  virtual ~HostPath() = default;
  virtual State state() const = 0;
  virtual uint64_t size_bytes() const = 0;  // once it has served
  // Only while serving. Any number may be open: the path queues what the target has no room for.
  virtual uint64_t submit(const Command& command, Done done) = 0;  // a tag
  // iSCSI's ABORT TASK: the command's completion does not run any more, and `over` is told done or
  // away. NVMe aborts nothing, and its path is lost instead, as when Linux resets the controller.
  virtual void abort(uint64_t tag, Done over) = 0;
  // Not empty: the target has broken the protocol, and the path is lost.
  virtual const std::string& failure() const = 0;
};

// `changed`: state() is another one.
std::unique_ptr<HostPath> open_nvmf_path(io::Host& host, HostPath::Options options,
                                         Callback<void()> changed);
std::unique_ptr<HostPath> open_iscsi_path(io::Host& host, HostPath::Options options,
                                          Callback<void()> changed);

}  // namespace sp::sim
