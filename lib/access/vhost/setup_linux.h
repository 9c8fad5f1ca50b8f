// Setup: everything that a front end has told us over one connection. A successor of this process
// continues from it, so its encoding is a format that the next release must read. It owns its
// files.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "access/vhost/mapping_linux.h"
#include "access/vhost/marks.h"
#include "access/vhost/parcel_linux.h"

namespace sp::vhost {

struct Setup {
  struct Values {
    uint32_t version = 1;
    uint32_t read_only = 0;
    Tenure tenure;
    uint64_t features = 0;
    uint64_t size_bytes = 0;  // as the front end has read it last
  };
  struct Shared {
    FileRange range;
    os::Fd file;
    std::unique_ptr<Mapping> mapping;  // not encoded
  };
  struct Region {
    uint64_t guest_address = 0, user_address = 0;
    bool is_removed = false;
    Shared memory;
  };
  struct Queue {
    RingLayout layout;
    uint16_t base = 0;
    bool is_enabled = true;  // QEMU before 7.2 never enables a ring of a disk
    os::Fd kick;             // the queue is started while it has one
    os::Fd call;
  };

  Values values;
  os::Fd connection, back_channel;
  Shared marks, log, receipts;
  std::vector<Region> regions;  // the newest first
  std::map<uint32_t, Queue> queues;

  // Appends to `files`, and refers to them by their index there.
  void encode(Writer& out, std::vector<int>& files) const;
  // Moves its files out of the parcel. Nothing: the encoding is not known.
  static std::optional<Setup> decode(Parcel& parcel);
};
static_assert(sizeof(Setup::Values) == 40);

}  // namespace sp::vhost
