#include "rescue/extract/held.h"

#include <algorithm>
#include <map>

#include "cluster/map/loss.h"
#include "platform/base/planted.h"
#include "rescue/extract/copies.h"
#include "storage/store/discards.h"

namespace sp::bare {

namespace {

// One disk may have the order of a direct write, and another one only its early content.
bool may_be_same(Version a, Version b) { return a == b || is_early(a) || is_early(b); }

store::BlockSet discarded_after(const std::vector<const BareDisk*>& disks, ObjectId object,
                                Version version) {
  store::BlockSet blocks;
  for (const BareDisk* const disk : disks)
    for (const store::WriteRecord& discard : store::known_discards(*disk->store, object))
      for (size_t i = 0; discard.version > version && i < discard.block_count; ++i)
        blocks.set(discard.first_block + i);
  return blocks;
}

// One block: from the disk that counts, else in the same version from another.
struct OneBlock : std::enable_shared_from_this<OneBlock> {
  const Copies& copies;
  ObjectId object;
  uint16_t block;
  MutableBytes into;
  Callback<void(bool)> done;
  std::optional<store::BlockState> wanted;
  std::vector<const BareDisk*> unasked;  // the next one is the last

  OneBlock(const Copies& copies_, ObjectId object_, uint16_t block_, MutableBytes into_)
      : copies(copies_), object(object_), block(block_), into(into_) {}

  void start() {
    if (!copies.fellows.empty()) return find_wanted(0);
    copies.truth->store->read(
        object, block, 1, into,
        [self = shared_from_this()](const Result<std::vector<store::BlockRead>>& read) {
          if (read.ok()) return self->done.call_once(true);
          self->find_wanted(0);
        });
  }
  // Among the disk that counts and its fellows.
  void find_wanted(size_t nth) {
    if (nth > copies.fellows.size() || (wanted && !copies.may_be_outdated)) {
      unasked.assign(copies.others.rbegin(), copies.others.rend());
      if (!copies.fellows.empty()) unasked.push_back(copies.truth);
      return ask_next();
    }
    (nth == 0 ? copies.truth : copies.fellows[nth - 1])
        ->store->object_state(
            object, [self = shared_from_this(), nth](const Result<store::ObjectState>& state) {
              if (!state.ok()) return self->done.call_once(false);
              for (const store::BlockState& stored : state->blocks)
                if (stored.block == self->block &&
                    (!self->wanted || stored.version > self->wanted->version))
                  self->wanted = stored;
              self->find_wanted(nth + 1);
            });
  }
  void ask_next() {
    if (!wanted || unasked.empty()) return done.call_once(false);
    store::Store& store = *unasked.back()->store;
    unasked.pop_back();
    store.read(object, block, 1, into,
               [self = shared_from_this()](const Result<std::vector<store::BlockRead>>& read) {
                 const bool same = read.ok() &&
                                   may_be_same(read->front().version, self->wanted->version) &&
                                   read->front().crc == self->wanted->crc;
                 if (same || (read.ok() && SP_PLANTED_BUG(bare_takes_any_version)))
                   return self->done.call_once(true);
                 self->ask_next();
               });
  }
};

// Blocks of a column: a disk that it has left, or is on its way to, is as good as any.
struct OfColumn : std::enable_shared_from_this<OfColumn> {
  std::vector<store::Store*> stores;  // that are still to be asked
  ObjectId object;
  Version number;
  uint16_t first = 0, count = 0;
  MutableBytes into;
  Callback<void(bool)> done;

  void ask_next() {
    if (stores.empty()) return done.call_once(false);
    store::Store* const store = stores.back();
    stores.pop_back();
    store->read(object, first, count, into,
                [self = shared_from_this()](const Result<std::vector<store::BlockRead>>& read) {
                  const auto is_of_it = [&](const store::BlockRead& block) {
                    return block.version == self->number || SP_PLANTED_BUG(bare_takes_any_stripe);
                  };
                  if (read.ok() && std::ranges::all_of(*read, is_of_it))
                    return self->done.call_once(true);
                  self->ask_next();
                });
  }
};

class HeldByCopies final : public Held {
 public:
  HeldByCopies(std::shared_ptr<Disks> disks, Content content, bool outdated)
      : disks_(std::move(disks)), content_(std::move(content)), outdated_(outdated) {}

  Footing look(uint32_t index) override {
    SetId set;
    if (content_.striping) {
      set = content_.striping->set_of(index);
    } else {
      const auto found = content_.spread.objects.find(index);
      if (found == content_.spread.objects.end()) return {false, Piece::Kind::unknown, ""};
      set = found->second;
    }
    auto known = copies_.find(set);
    if (known == copies_.end()) known = copies_.emplace(set, copies_of(*disks_, set)).first;
    here_ = &known->second;
    Footing footing = footing_of(index, set);
    const uint32_t set_count =
        content_.striping ? content_.striping->set_count : content_.spread.set_count;
    footing.set = here_->set;
    footing.set_count = here_->modulus != 0 ? here_->modulus : modulus_of(set.index, set_count);
    footing.columns = here_->columns;
    return footing;
  }

  void add_present(ObjectId object, uint16_t count, store::BlockSet& into) override {
    std::vector<const BareDisk*> disks = here_->fellows;
    disks.push_back(here_->truth);
    for (const BareDisk* const disk : disks) {
      store::BlockSet present;
      disk->store->add_present(object, 0, count, present);
      if (here_->may_be_outdated)
        present &= ~discarded_after(disks, object, disk->store->changed(object));
      into |= present;
    }
  }

  void read(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
            Callback<void(bool)> done) override {
    if (count == 1) {
      auto one = std::make_shared<OneBlock>(*here_, object, first, into);
      one->done = std::move(done);
      return one->start();
    }
    here_->truth->store->read(
        object, first, count, into,
        [box = std::make_unique<Callback<void(bool)>>(std::move(done)),
         is_newest = !here_->may_be_outdated ||
                     here_->fellows.empty()](const Result<std::vector<store::BlockRead>>& read) {
          const auto is_absent = [](const store::BlockRead& block) {
            return block.version.is_zero();
          };
          box->call_once(is_newest && read.ok() && std::ranges::none_of(*read, is_absent));
        });
  }

  void read_column(ObjectId object, Version number, uint16_t first, uint16_t count,
                   MutableBytes into, Callback<void(bool)> done) override {
    auto read = std::make_shared<OfColumn>();
    for (const BareDisk& disk : disks_->disks)
      if (disk.store && !disk.store->changed(object).is_zero())
        read->stores.push_back(disk.store.get());
    read->object = object;
    read->number = number;
    read->first = first;
    read->count = count;
    read->into = into;
    read->done = std::move(done);
    read->ask_next();
  }

 private:
  Footing footing_of(uint32_t index, SetId set) const {
    if (here_->truth == nullptr)
      return {false, Piece::Kind::lost,
              "none of these disks has a copy" +
                  (here_->newer.empty() ? "" : "; bring one of " + here_->newer)};
    if (!here_->is_complete && !outdated_)
      return {false, Piece::Kind::lost,
              here_->truth->path + " has an old copy only, which --outdated takes" +
                  (here_->newer.empty() ? "" : "; newer ones are on " + here_->newer)};
    if (here_->may_be_outdated && !outdated_)
      return {false, Piece::Kind::lost,
              here_->truth->path +
                  " has damaged metadata and may show old blocks, which --outdated takes"};
    if (here_->may_lack_blocks && !outdated_)
      return {.absent = Piece::Kind::lost,
              .why = "a lost table page of " + here_->truth->path +
                     " may have named these blocks; --outdated takes what lies below them",
              .hides_lower = true};
    if (here_->is_partial)
      return {true, Piece::Kind::lost, here_->truth->path + " was still being filled"};
    if (disks_->map && index < map::lost_objects(*disks_->map, set, content_.layers.back()))
      return {true, Piece::Kind::lost, "it was given up with the disks that had it"};
    return {true, here_->may_lack_blocks ? Piece::Kind::unknown : Piece::Kind::zeros, ""};
  }

  std::shared_ptr<Disks> disks_;
  Content content_;
  bool outdated_;
  std::map<SetId, Copies> copies_;
  const Copies* here_ = nullptr;
};

}  // namespace

std::unique_ptr<Held> held_by_copies(std::shared_ptr<Disks> disks, Content content, bool outdated) {
  return std::make_unique<HeldByCopies>(std::move(disks), std::move(content), outdated);
}

}  // namespace sp::bare
