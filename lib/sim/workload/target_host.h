// TargetHost: an exported volume at a simulated host, over several paths, as Linux has it:
//
// - A command goes by any path that serves, and waits while there is none.
// - What a lost path had open, or what is answered as away, is repeated at once by another one.
// - A lost NVMe path is connected again after 10 s. iSCSI logs in again after 2 s, at the address
//   that it was given.
// - A command that is open for `command_timeout` is aborted and repeated; a path that does not
//   answer the abort either is given up.
// - Its node resets what it closes (io::SimNet::close_by_reset).
//
// A repeated write may take effect twice. So, as file systems do, it lets no change begin while
// another one of the same sectors is open. Offsets and sizes are multiples of 512. Thread rule: the
// host's.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "access/client/block_device.h"
#include "cluster/map/target.h"
#include "sim/workload/host_path.h"

namespace sp::sim {

class TargetHost final : public client::BlockDevice {
 public:
  struct Options {
    map::Protocol protocol = map::Protocol::nvmf;
    std::vector<HostPath::Options> paths;
    io::Duration command_timeout = std::chrono::seconds(30);
  };
  // Neither away nor busy nor aborted. `repeated`: an earlier try may have taken effect.
  using Answered = std::function<void(const HostPath::Answer& answer, bool repeated)>;

  TargetHost(io::Host& host, Options options);
  void submit(HostPath::Command command, Answered answered);

  uint64_t size_bytes() const override { return size_bytes_; }  // 0 until a path has served
  bool read_only() const override { return false; }
  void read(uint64_t offset, MutableBytes into, Done done) override;
  void write(uint64_t offset, Bytes from, Done done) override;
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override;
  void discard(uint64_t offset, uint64_t size, Done done) override;
  void flush(Done done) override;

  bool idle() const { return requests_.empty(); }
  std::string waits_for() const;                           // the state of its paths, in words
  const std::string& failure() const { return failure_; }  // a target has broken the protocol

 private:
  static constexpr size_t no_path = SIZE_MAX;
  struct Path {
    explicit Path(io::Reactor& reactor) : timer(reactor) {}
    std::unique_ptr<HostPath> open;  // null: waits to be connected again
    io::Timer timer;
  };
  struct Request {
    explicit Request(io::Reactor& reactor) : timer(reactor) {}
    HostPath::Command command;
    Answered answered;
    size_t path = no_path;
    uint64_t tag = 0;
    bool repeated = false;
    io::Timer timer;  // of its timeout; without a path, of its pause
  };

  void as_device(HostPath::Command command, MutableBytes into, Done done);
  void connect(size_t path);
  void path_changed(size_t path);
  void give_up(size_t path);
  bool is_behind_another(uint64_t id) const;
  void dispatch();
  void send(uint64_t id, size_t path);
  void time_out(uint64_t id);
  void repeat(Request& request);
  void answered(uint64_t id, const HostPath::Answer& answer);

  io::Host& host_;
  Options options_;
  uint64_t size_bytes_ = 0, id_last_ = 0;
  std::string failure_;
  std::vector<std::unique_ptr<Path>> paths_;
  std::map<uint64_t, Request> requests_;
};

// What is wrong with an answer that nothing explains; worded as a client of the cluster does.
std::string verdict_text(target::Verdict verdict);

}  // namespace sp::sim
