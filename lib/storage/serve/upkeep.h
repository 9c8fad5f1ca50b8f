// What a server does in the background (module upkeep), as the path of reads and writes sees it:
// it tells what happens, and asks little. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/wire/copy_messages.h"
#include "cluster/wire/member_messages.h"
#include "platform/base/ids.h"

namespace sp::store {
struct LostBlock;
struct StoredBlock;
}  // namespace sp::store

namespace sp::serve {

class Primary;

// Of one leadership, which owns it.
class SetUpkeep {
 public:
  virtual ~SetUpkeep() = default;

  virtual void row_revised() = 0;
  virtual void follow_row() = 0;  // while the primary is active: copies that recover come and go
  virtual void tick() = 0;
  virtual void peer_ready() = 0;
  virtual void ordered(const wire::CopyRecord& record) = 0;  // each record of this epoch
  virtual void progress() = 0;                               // acknowledgements may have come
  // True: it was one that recovers, and that begins anew.
  virtual bool copy_failed(DiskId disk, const std::string& why) = 0;
  virtual void discards_forgotten() = 0;  // by the primary's disk
  virtual void stop() = 0;

  // Of map::merges_of, the id of a trim, or Coding::ending: nothing is left, and it stays so.
  virtual bool is_empty(VolumeId id) const = 0;
  virtual void add_tasks(std::map<DiskId, wire::TaskReport>& tasks) const = 0;
  virtual std::string open_work() const = 0;  // for people; empty: none
};

// Of one disk, which owns it.
class Scrubbing {
 public:
  virtual ~Scrubbing() = default;

  virtual void tick() = 0;                        // often
  virtual uint64_t bytes_per_second() const = 0;  // 0: no pass is under way
  virtual void suspect(const std::vector<store::StoredBlock>& blocks) = 0;  // those not intact
  // Somebody has read this block, and no copy that could be asked has it whole.
  virtual void found_lost(SetId set, ObjectId object, uint16_t block) = 0;
  virtual void repaired(ObjectId object, uint16_t block) = 0;  // durably
  // Damaged here, and no other copy that could be asked has it: at most so many.
  virtual std::vector<wire::LostRange> lost(size_t count_max) const = 0;
  virtual void add_lost_blocks(std::vector<store::LostBlock>& blocks) const = 0;  // all of them
};

// Of one disk, which owns it.
class Packing {
 public:
  virtual ~Packing() = default;

  virtual void tick() = 0;  // often
  // Begins a pass without the usual limits.
  virtual void force() = 0;
  virtual bool is_forced() const = 0;  // until that pass has ended
};

}  // namespace sp::serve
