// Visitor: a client process that a scenario drives one step at a time. Each call lets the world run
// until the step has ended. It writes and reads stamped blocks whose stamps do not depend on the
// volume, so that a snapshot or a clone can be compared with its source. Thread rule: the world's.
#pragma once
#include <memory>
#include <string>

#include "sim/cluster/advance.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class Visitor {
 public:
  // `number` is below 4, and differs among the visitors of a cluster.
  Visitor(Cluster& cluster, uint8_t number, Advance advance);
  ~Visitor() { end(); }

  // By force if `rights` let it write. It must not have a volume.
  Status attach(const std::string& volume, map::Rights rights,
                client::Writer writer = client::Writer::host);
  Status detach();
  // The process ends and detaches nothing. It starts again with the next attach().
  void end();

  uint32_t generation() const { return attached_->generation(); }
  Status write(uint64_t block, uint64_t stamp, uint32_t count = 1);
  void start_write(uint64_t block, uint64_t stamp);  // only end() may follow
  Status discard(uint64_t first, uint64_t count);
  Result<uint64_t> read(uint64_t block);  // the stamp; 0: zeros
  Result<client::ObjectBlocks> look_up(uint32_t object, VolumeId since);

 private:
  Status attach_once(const std::string& volume, map::Rights rights, client::Writer writer);
  // `start` gets the callback of the operation.
  template <class Start>
  Status run(const std::string& what, Start start);

  Cluster& cluster_;
  Advance advance_;
  NodeId node_;
  uint8_t instance_;
  io::SimHost& host_;
  Buffer block_;
  client::ObjectBlocks looked_up_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
};

}  // namespace sp::sim
