// ReadJoiner: makes one device command of small reads that follow each other on the disk. Whoever
// reads a packed thin object asks for each of its blocks alone: a merge, the coder, a stream. The
// first read goes out at once. Those that continue it wait until the end of the reactor's turn.
//
// Thread rule: the store's. The disk outlives it, or is destroyed first.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "platform/base/lifetime.h"
#include "platform/io/disk.h"
#include "platform/io/reactor.h"

namespace sp::store {

class ReadJoiner {
 public:
  ReadJoiner(io::Reactor& reactor, io::Disk& disk) : reactor_(reactor), disk_(disk) {}

  // As Disk::read. `has_company`: other reads are open, so more may come in this turn.
  void read(uint64_t offset, MutableBytes into, bool has_company, io::DiskDone done);

 private:
  struct Held {
    uint64_t offset = 0;
    MutableBytes into;
    io::DiskDone done;
  };
  using Row = std::vector<Held>;

  void send_held();
  void read_row(Row row);

  io::Reactor& reactor_;
  io::Disk& disk_;
  uint64_t end_ = 0;  // of the last read
  Row held_;
  bool has_bad_sectors_ = false;  // a drive may take seconds to fail on one
  Lifetime lifetime_;
};

}  // namespace sp::store
