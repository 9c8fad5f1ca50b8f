// Store: the objects of one disk. 4 KiB copy-on-write blocks, each with its CRC-64, version and
// identity; no replication, no network.
//
// What the layer above (serve) relies on:
//  - A write is first *prepared*: durable, but not visible. `decide` makes all prepared writes of a
//    set up to a version visible, in order; that is remembered lazily: after a crash a decided
//    write may be found undecided again, never the other way round.
//  - Prepares of a set are acknowledged in the order given. One that is not newer than what a block
//    has is acknowledged and dropped (retries and recovery may overlap). While one of a primary's
//    own has found no room, later ones of its set and epoch find none.
//  - A write with an early version (base/early_version.h) is *early content*. It stays undecided
//    until `order` gives it a version, a prepare of the same operation replaces it, or the end of
//    its grant drops it. While a set has early content, no ordered write passes one that failed.
//  - A read sees decided data only, verifies CRC-64, version and identity of every block, and never
//    returns anything unverified.
//  - After a crash: every acknowledged prepare, set record and discard is there, nothing else is
//    visible, and nothing is half there.
//  - Any device error on write or flush, or a device of which nothing can be read any more, makes
//    the Store *failed*: every further call ends with that error; the disk has to be retired.
//
// Thread rule: one reactor. Completions never run inside the call. Buffers are shared, not copied;
// the caller must not change them. On-disk format: sp-disk-format(5).
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/callback.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"
#include "platform/base/result.h"
#include "platform/io/host.h"
#include "storage/store/options.h"
#include "storage/store/values.h"

namespace sp::store {

struct Damage;

class Store {
 public:
  using Opened = Callback<void(Result<std::unique_ptr<Store>>)>;
  using Done = Callback<void(Status)>;

  // Opens the disk made by `disk::format`; recovers from checkpoint and log. Code::damaged names
  // what is wrong when acknowledged state cannot be trusted (the disk then has to be checked, or
  // wiped and recovered from its peers).
  static void open(io::Host& host, std::unique_ptr<io::Disk> disk, const Options& options,
                   Opened done);
  virtual ~Store() = default;

  // writes
  // `crcs`: one per block (data only). `data`: block_count blocks (data only). The content is not
  // verified against crcs here: serve has done so. Code::no_space when the recovery share is used
  // up; discards, decides and set records still work then. A complete copy (set_record, not
  // recovering) takes what it is given while there is any block: who orders has asked `space`.
  virtual void prepare(const WriteRecord& record, std::span<const uint64_t> crcs, Buffer data,
                       size_t data_offset, Done durable) = 0;
  // The same as a prepare of `version`, with the early content that is here. It needs no free
  // space. Code::not_found: there is no such content. Later writes of the set then fail with
  // Code::no_space until `version` is prepared.
  virtual void order(SetId set, Version early, Version version, Done durable) = 0;
  // Whether log and queue can take more early content, and leave enough for ordered writes.
  virtual bool takes_early(SetId set) const = 0;
  // Makes prepared writes of `set` up to this version visible. At once in memory; durable later.
  virtual void decide(SetId set, Version up_to) = 0;
  virtual Version decided_to(SetId set) const = 0;  // the newest one, or zero
  // Undecided writes of the set in order of version, for the activation of a new primary.
  virtual std::vector<WriteRecord> undecided(SetId set) const = 0;
  // Content of an undecided data write (verified): at most `count_max` of its blocks, after the
  // first `skipped`.
  virtual void read_undecided(SetId set, Version version, size_t skipped, size_t count_max,
                              Callback<void(Result<Buffer>, std::vector<uint64_t> crcs)> done) = 0;
  // Forgets all undecided writes of the set, durably: first step of a returning copy.
  virtual void drop_undecided(SetId set, Done done) = 0;
  // Decided and undecided operations still known for the set (at least the last
  // limits::set_undecided_max of them), for duplicate detection.
  virtual std::vector<std::pair<OperationId, Version>> operations(SetId set) const = 0;

  // reads
  // `into` takes block_count blocks, zeros where there is no data. Code::damaged when a block fails
  // verification (message names it), or its sector cannot be read though the device lives; into is
  // then not to be used.  When `undecided_blocks` matters to the caller, ask has_undecided first.
  virtual void read(ObjectId object, uint16_t first_block, uint16_t block_count, MutableBytes into,
                    Callback<void(Result<std::vector<BlockRead>>)> done) = 0;
  // The same with one device read, where the set has its sums in memory. Versions may then be
  // version_unknown, but for KeepSums::with_versions. Code::transient: ask again.
  virtual void read_by_sums(ObjectId object, uint16_t first_block, uint16_t block_count,
                            MutableBytes into,
                            Callback<void(Result<std::vector<BlockRead>>)> done) = 0;
  // The same for blocks of several objects with one `index`: block i is of the volume layers[i].
  // Blocks that lie near each other on the disk share a device read.
  virtual void read_from_layers(std::span<const VolumeId> layers, uint32_t index,
                                uint16_t first_block, MutableBytes into,
                                Callback<void(Result<std::vector<BlockRead>>)> done) = 0;
  // Until the set is removed or the store closed; nothing for a set that it does not have. The sums
  // of what is here already are learned in the background. Saying the same again costs nothing.
  virtual void keep_sums(SetId set, KeepSums kind) = 0;
  virtual bool has_undecided(ObjectId object, uint16_t first_block, uint16_t block_count) const = 0;
  // Sets the bits of those blocks of the range that hold decided data, and leaves others alone.
  // Reads that are begun before anything else happens find the same.
  virtual void add_present(ObjectId object, uint16_t first_block, uint16_t block_count,
                           BlockSet& into) const = 0;
  // Of the decided content. None: the block has no content, or its checksum is not in memory.
  virtual std::optional<uint64_t> crc_in_memory(ObjectId object, uint16_t block) = 0;
  // Where the object begins on the disk, for reading many objects in the order of the disk.
  virtual uint32_t first_slot(ObjectId object) const = 0;
  // Reads and verifies the decided blocks in `count` slots, from the next one that is in use. It
  // may find none before the end. An error only when the store has failed.
  virtual void verify_slots(uint32_t from_slot, uint32_t count,
                            std::function<void(Result<VerifiedSlots>)> done) = 0;

  // sets and recovery
  virtual std::optional<SetRecord> set_record(SetId set) const = 0;
  virtual std::vector<SetRecord> sets() const = 0;
  virtual void put_set(const SetRecord& record, Done durable) = 0;
  // Removes all objects, records and tombstones of the set: the disk is no longer a member.
  virtual void remove_set(SetId set, Done durable) = 0;
  // Doubles the span of the set, which has a record and no calls open. The new set gets half of the
  // objects with their undecided writes, and a copy of all else. Both records are sealed.
  virtual void split_set(SetId set, SetSpan span, Done durable) = 0;
  // Removes all objects of a deleted volume.
  virtual void remove_volume(VolumeId volume, Done durable) = 0;
  // Of which there are objects, ascending.
  virtual std::vector<VolumeId> volumes(VolumeId after = 0, size_t count_max = SIZE_MAX) const = 0;

  // Objects of the set changed after `after`, in ascending order of ObjectId, starting behind
  // `cursor`; at most `count_max`.
  virtual std::vector<ObjectId> changed_objects(SetId set, Version after, ObjectId cursor,
                                                size_t count_max) const = 0;
  virtual Version changed(ObjectId object) const = 0;  // as ObjectState says; zero: there is none
  // As it is when `done` is called. An error only when the store has failed.
  virtual void object_state(ObjectId object, Callback<void(Result<ObjectState>)> done) = 0;
  // Brings one object to what `source` says: stores the given blocks (data: the content of the
  // blocks numbered in `carried`, in order) unless as new a version is here; removes decided blocks
  // that source does not list unless they are newer than source.changed. Of those in `lost` nobody
  // has the content: they are here in their version then, and damaged. Durable when done.
  virtual void apply_recovered(const ObjectState& source, std::span<const uint16_t> carried,
                               std::span<const uint16_t> lost, Buffer data, Done durable) = 0;
  // Rewrites one decided block whose stored copy is damaged, if it still has this version. The
  // content is verified against crc first.
  virtual void repair(ObjectId object, uint16_t block, Version version, uint64_t crc, Buffer data,
                      Done durable) = 0;
  // Blocks that came here as lost and were neither repaired nor written since, by slot.
  virtual std::vector<LostBlock> lost(uint32_t first_slot, size_t count_max) const = 0;
  // Tombstones (discards) of the set up to `passed` are remembered no more: every copy has heard of
  // them, or its `complete_to` will tell that it has not (SetRecord).
  virtual void forget_tombstones(SetId set, Version passed) = 0;
  virtual uint64_t tombstone_bytes(SetId set) const = 0;  // of the log, see Space

  // service
  // Writes all that is pending in memory to its home, durably: for orderly stop, and tests.
  virtual void checkpoint(Done durable) = 0;
  // Makes the next opening quick: soon after the call the index is saved beside the slot table. A
  // disk that has no place for it (of minor 1) is checkpointed. `durable` also comes when nothing
  // could be saved, because the index is too large or in the middle of something: then the next
  // opening takes longer.
  virtual void save_index(Done durable) = 0;
  // Makes a disk of format 1.2 one of 1.3 soon, for good; others stay as they are. Calls go on.
  virtual void raise_format() = 0;
  // No program before version 0.4 will open the disk any more. So it may hold more objects, and its
  // saved index may have lists.
  virtual void allow_thin_objects() = 0;
  // Tells the drive of all free space in the background, without the usual delay
  // (store/discarder.h). False: it takes no discards.
  virtual bool discard_free_space() = 0;
  // One step of moving scattered blocks together (store/packer.h). Only one may be open. A store
  // that has failed, or is open for reading, ends the pass.
  virtual void pack(const PackRequest& request, std::function<void(PackStep)> done) = 0;
  virtual PackCounts pack_counts() const = 0;
  virtual uint16_t format_minor() const = 0;
  virtual WriteCounts write_counts() const = 0;
  virtual LogMarks log_marks() const = 0;
  virtual Space space() const = 0;  // at no cost; stats() looks at every set
  virtual Stats stats() const = 0;
  virtual std::optional<Error> failure() const = 0;
  virtual bool has_failed_by_damage() const = 0;  // of its table, and not by a device error
  virtual const Damage* damage() const = 0;       // null: it was opened whole
  // For a failure of device() that the caller has found. Open calls end inside this one.
  virtual void fail(Error error) = 0;
  // Lives as long as the store: for what lies beside the store's regions (disk/state_copy.h).
  virtual io::Disk& device() = 0;
};

// Into how many runs of adjacent slots a MiB of data is split, from 1 to 256. A run that begins
// with an object or a chunk (store/block_map.h) does not count.
uint16_t runs_per_mib(const Store& store);

}  // namespace sp::store
