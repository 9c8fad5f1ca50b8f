// BlockSource: the stored blocks of one set, from which a primary's Layers, Content and Notes put
// volumes together. Usually these are the decided blocks of the store.
//
// After `sp-disk allow-reads`, a source shows the blocks as they would be after all undecided
// records, because a primary that is offline now may have acknowledged these. The store stays as it
// is: the other copies may still continue without this one, and without these records. Such a
// source does not wait for an offline copy to repair a block either.
//
// It is a handle, and is copied freely. Its owner keeps the disk. Thread rule: one reactor.
#pragma once
#include <memory>
#include <vector>

#include "storage/serve/context.h"
#include "storage/serve/joint.h"

namespace sp::serve {

class BlockSource {
 public:
  using Records = std::vector<wire::CopyRecord>;  // ascending by version

  BlockSource(Context& context, LocalDisk& disk, SetId set,
              std::shared_ptr<const Records> undecided = nullptr)
      : context_(context), disk_(disk), set_(set), undecided_(std::move(undecided)) {}

  Context& context() const { return context_; }
  LocalDisk& disk() const { return disk_; }
  SetId set() const { return set_; }
  bool shows_undecided() const { return undecided_ != nullptr; }

  // The blocks of the range that hold data.
  store::BlockSet present(ObjectId object, uint16_t first, uint16_t count) const;
  // As Store::read_by_sums. `careful`: as careful_read.
  void read(ObjectId object, uint16_t first, uint16_t count, MutableBytes into, bool careful,
            bool compare, ReadDone done) const;

 private:
  const wire::CopyRecord* newest_record(ObjectId object, uint32_t block) const;
  void read_decided(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
                    bool careful, bool compare, ReadDone done) const;
  void read_record(const wire::CopyRecord& record, uint16_t first, MutableBytes into,
                   ReadDone done) const;

  Context& context_;
  LocalDisk& disk_;
  SetId set_;
  std::shared_ptr<const Records> undecided_;
};

}  // namespace sp::serve
