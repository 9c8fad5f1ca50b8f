// Remains: blocks of volumes that were deleted, by the records that the log still has, and by the
// pages of the slot table, old ones too (sp-disk-format(5)). Their places may be written anew
// since: only what matches its checksum counts. Thread rule: one reactor.
#pragma once
#include <memory>
#include <vector>

#include "rescue/extract/held.h"

namespace sp::bare {

struct Remains {
  struct Block {
    ObjectId object;
    SetId set;
    uint16_t block = 0;
    uint16_t disk = 0;  // of Disks::disks
    uint32_t slot = 0;  // store::no_slot: it was discarded
    Version version;
    uint64_t crc = 0;
  };
  std::vector<Block> blocks;  // by object and block, the newest first
};

// `layers`: of these, and of their holes; none: of all.
void find_remains(io::Host& host, std::shared_ptr<Disks> disks, std::vector<VolumeId> layers,
                  Callback<void(std::shared_ptr<Remains>)> done);

std::unique_ptr<Held> held_by_records(std::shared_ptr<Disks> disks,
                                      std::shared_ptr<Remains> remains, Spread spread);

// Layers that the newest state does not know any more; `objects` is how many have a block.
std::vector<Listed> list_remains(const Disks& disks, const Remains& remains);
// Of all the layers that were looked for.
Spread spread_of(const Disks& disks, const Remains& remains);

}  // namespace sp::bare
