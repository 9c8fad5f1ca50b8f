// StoreImpl: the running store. Calls queue up; all that came while one round was in flight form
// the next. Effects on State happen when the round is durable, in the order of the calls. A
// Reclaimer frees the log in the background. What needs slot table entries that are not in memory
// waits for them (waits.cc). More of it: rounds.cc, round_writes.cc, removals.cc, reads.cc,
// saving.cc, raising.cc, splitting.cc, writing_ahead.cc, scrubbing.cc, rewriting.cc.
#pragma once
#include <deque>

#include "platform/io/host.h"
#include "storage/store/calls.h"
#include "storage/store/damage.h"
#include "storage/store/discarder.h"
#include "storage/store/index_saver.h"
#include "storage/store/lanes.h"
#include "storage/store/packer.h"
#include "storage/store/read_joiner.h"
#include "storage/store/reclaimer.h"
#include "storage/store/round.h"
#include "storage/store/shared_device.h"
#include "storage/store/store.h"
#include "storage/store/taken_writes.h"

namespace sp::store {

class StoreImpl final : public Store, private ReclaimedLog {
 public:
  StoreImpl(io::Host& host, std::unique_ptr<io::Disk> disk, const disk::Superblock& superblock,
            const Options& options);
  ~StoreImpl() override;

  void prepare(const WriteRecord& record, std::span<const uint64_t> crcs, Buffer data,
               size_t data_offset, Done durable) override;
  void order(SetId set, Version early, Version version, Done durable) override;
  bool takes_early(SetId set) const override;
  void decide(SetId set, Version up_to) override;
  Version decided_to(SetId set) const override;
  std::vector<WriteRecord> undecided(SetId set) const override;
  void read_undecided(SetId set, Version version, size_t skipped, size_t count_max,
                      Callback<void(Result<Buffer>, std::vector<uint64_t>)> done) override;
  void drop_undecided(SetId set, Done done) override;
  std::vector<std::pair<OperationId, Version>> operations(SetId set) const override;
  void read(ObjectId object, uint16_t first_block, uint16_t block_count, MutableBytes into,
            Callback<void(Result<std::vector<BlockRead>>)> done) override;
  void read_from_layers(std::span<const VolumeId> layers, uint32_t index, uint16_t first_block,
                        MutableBytes into,
                        Callback<void(Result<std::vector<BlockRead>>)> done) override;
  void read_by_sums(ObjectId object, uint16_t first_block, uint16_t block_count, MutableBytes into,
                    Callback<void(Result<std::vector<BlockRead>>)> done) override;
  void keep_sums(SetId set, KeepSums kind) override;
  bool has_undecided(ObjectId object, uint16_t first_block, uint16_t block_count) const override;
  Version changed(ObjectId object) const override;
  void add_present(ObjectId object, uint16_t first_block, uint16_t block_count,
                   BlockSet& into) const override;
  std::optional<uint64_t> crc_in_memory(ObjectId object, uint16_t block) override;
  uint32_t first_slot(ObjectId object) const override;
  void verify_slots(uint32_t from_slot, uint32_t count,
                    std::function<void(Result<VerifiedSlots>)> done) override;
  std::optional<SetRecord> set_record(SetId set) const override;
  std::vector<SetRecord> sets() const override;
  void put_set(const SetRecord& record, Done durable) override;
  void remove_set(SetId set, Done durable) override;
  void split_set(SetId set, SetSpan span, Done durable) override;
  void remove_volume(VolumeId volume, Done durable) override;
  std::vector<VolumeId> volumes(VolumeId after, size_t count_max) const override;
  std::vector<ObjectId> changed_objects(SetId set, Version after, ObjectId cursor,
                                        size_t count_max) const override;
  void object_state(ObjectId object, Callback<void(Result<ObjectState>)> done) override;
  void apply_recovered(const ObjectState& source, std::span<const uint16_t> carried,
                       std::span<const uint16_t> lost, Buffer data, Done durable) override;
  std::vector<LostBlock> lost(uint32_t first_slot, size_t count_max) const override;
  void repair(ObjectId object, uint16_t block, Version version, uint64_t crc, Buffer data,
              Done durable) override;
  void forget_tombstones(SetId set, Version passed) override;
  uint64_t tombstone_bytes(SetId set) const override;
  void checkpoint(Done durable) override;
  void save_index(Done durable) override;
  void raise_format() override;
  void allow_thin_objects() override { options_.has_thin_objects = true; }
  bool discard_free_space() override { return discarder_.discard_all(); }
  void pack(const PackRequest& request, std::function<void(PackStep)> done) override;
  PackCounts pack_counts() const override;
  uint16_t format_minor() const override { return superblock_.minor; }
  WriteCounts write_counts() const override;
  LogMarks log_marks() const override { return marks_; }
  Space space() const override;
  Stats stats() const override;
  std::optional<Error> failure() const override { return failure_; }
  bool has_failed_by_damage() const override { return has_failed_by_damage_; }
  const Damage* damage() const override { return damage_ ? &*damage_ : nullptr; }
  io::Disk& device() override;

  // For recovery and check, before the store is handed out.
  State& state() { return state_; }
  const State& state() const { return state_; }
  io::Disk& disk() const { return *disk_; }
  TableLoader& loader() { return loader_; }
  const TableLoader& loader() const { return loader_; }
  std::unique_ptr<io::Disk> take_disk() { return std::move(disk_); }  // nothing is on its way
  void set_damage(Damage damage) { damage_ = std::move(damage); }
  void note_removal() { volume_removals_++; }
  void note_saved_index(const IndexBody& index) { saved_.newest = index; }
  const disk::Superblock& superblock() const { return superblock_; }
  const LogPosition& log_position() const { return recovered_; }
  bool is_proven(uint32_t slot) const;  // false: a crash may have torn the round that wrote it
  // Takes up the log behind what recovery found; `started` once the new session's first round is
  // durable (at once when read-only). `keeper` lives as long as the first round's device
  // operations, so that a reactor that ends meanwhile ends it too.
  void start(const LogPosition& position, Done started, const std::shared_ptr<void>& keeper);

  // damaged metadata
  void note_damaged(const std::string& what);
  uint32_t take_metadata_errors() { return std::exchange(metadata_errors_, 0); }
  void renew_metadata(Done durable);  // frees the whole log, and saves the index
  void rewrite(const Rewrite& how, io::DiskDone done);

 private:
  friend class ScrubStep;

  // calls
  Operation* new_operation(Operation::Kind kind, Done done);
  void enqueue(Operation* operation);
  void consider_writing_ahead(Operation& write);
  void start_write_ahead(Operation& write);
  void end_write_ahead(const Operation& write);
  void refuse(Done done, Error error);
  Status check_write(const WriteRecord& record, std::span<const uint64_t> crcs, const Buffer& data,
                     size_t data_offset) const;
  uint64_t share(uint32_t percent) const, object_limit() const;
  bool has_room(uint32_t growth, uint32_t percent) const, is_complete_copy(SetId set) const;

  // waits for table pages
  bool is_ready(const Operation& operation);
  void settle_round(), tell_state(std::unique_ptr<StateCall> call);

  // rounds
  enum class Taken : uint8_t { yes, wait };
  void wake(), pump(), form_round(), log_decides();
  Taken take(Operation& operation, uint32_t pages_limit);
  Taken take_prepare(Operation& operation, uint32_t pages_limit);
  Taken take_write(Operation& operation, uint32_t pages_limit);
  Taken take_order(Operation& operation, uint32_t pages_limit);  // early_content.cc
  Taken take_recover(Operation& operation, uint32_t pages_limit);
  Taken take_repair(Operation& operation, uint32_t pages_limit);
  Taken get_slots(size_t count, std::vector<uint32_t>& slots, Status& outcome);
  uint32_t pages_for_decides() const;
  bool say_again(uint32_t pages_limit);
  void log_write(const WriteRecord& record, uint8_t flags, std::span<const uint64_t> crcs,
                 std::span<const uint32_t> slots, uint64_t& lsn);
  bool plan_cap(), is_seal_due() const;
  void add_cap(const LogPageHeader&header), add_ring_pages(const LogPageHeader&header);
  void submit_round(), round_durable(), round_step(Status status);
  void advance_log();
  void apply(Operation& operation);
  void complete(std::vector<Operation*>& operations);
  void settle_commits(), release_slots(), arm_lazy();
  bool waits_for_removal(const Operation&operation) const, begin_removal(Operation&operation);
  void take_removal(uint32_t pages_limit, bool says_again);
  void apply_removal(const Operation& operation);
  Status check_split(SetId set, SetSpan span) const;
  void apply_split(const Operation& operation);
  void decided(SetId set);
  void fail(Error error) override;

  // reads
  void take_owner(ReadCall* call, uint32_t index, const Descriptor& owner);
  void load_owners(ReadCall*), verify_read(ReadCall*), probe_device(ReadCall*);
  void start_read(ReadCall* call, Bytes alignment_of);
  void read_content(ReadCall* call, std::byte* memory);
  void read_step(ReadCall* call, Status status);
  void device_probed(Status status);
  void finish_read(ReadCall* call);
  void read_blocks(ReadCall* call, uint16_t block_count, MutableBytes into);
  void note_scattered(const ReadCall& call);
  void take_missing_owners(ReadCall* call);
  void doubt_sums(ReadCall* call);

  // sums
  void learn_sums(uint32_t page, const Object* only);
  void learn_sums_of(ObjectId id, std::span<const uint32_t> pages);
  void sweep_table();

  // ReclaimedLog
  uint64_t next_lsn() const override { return next_lsn_; }
  uint64_t log_used() const override { return next_lsn_ - stable_tail_; }
  uint64_t removal_lsn() const override { return removals_.empty() ? 0 : removals_.front()->lsn; }
  bool can_save_index() const override { return saver_.has_region(); }
  bool has_failed() const override { return failure_.has_value(); }
  bool log_again(const WriteRecord&, const SlotList&, uint32_t pages_limit, uint64_t& lsn) override;
  void publish_tail() override;

  // saved index
  void log_saved_index(), save_index_after_round();
  void index_saved(Result<IndexBody> saved);

  // format
  bool raises_now();
  void adopt_format_3();

  io::Host& host_;
  disk::Superblock superblock_;
  Options options_;
  State state_;
  TableLoader loader_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::optional<Error> failure_;
  bool has_failed_by_damage_ = false;
  std::optional<Damage> damage_;
  uint32_t metadata_errors_ = 0;
  LogPosition recovered_;

  // log
  uint64_t log_pages_;
  uint64_t log_reserve_;  // pages that only reclaim and decisions may use
  uint64_t next_lsn_ = 1;
  uint64_t stable_tail_ = 1;  // the tail that a durable round has told
  uint32_t session_ = 0, previous_session_ = 0;

  // rounds
  std::deque<Operation*> queue_, removals_;             // of removals the first is at work
  std::vector<std::unique_ptr<Operation>> operations_;  // all that were ever made
  std::vector<Operation*> operations_free_;
  std::vector<Operation*> held_;  // not in the queue yet, see writing_ahead.cc
  uint32_t writes_ahead_left_ = 0;
  size_t blocks_ahead_ = 0;  // at the device
  uint64_t changes_asked_ = 0, volume_removals_ = 0;
  uint64_t blocks_queued_ = 0;  // of writes that have not completed
  RoundBuilder builder_;
  bool round_active_ = false, round_flushing_ = false, waking_ = false, want_round_ = false;
  Lanes lanes_;
  bool round_capped_ = false;    // while it is formed: as far as is known
  bool round_by_flush_ = false;  // else by durable writes
  uint64_t rounds_ = 0, rounds_of_one_command_ = 0;
  LogMarks marks_;
  io::Instant round_submitted_;
  uint64_t round_bytes_ = 0;
  io::Instant lazy_since_;  // when lazy_timer_ was armed
  TakenWrites taken_writes_;
  std::vector<uint64_t> relogged_crcs_;  // memory for log_again()
  uint32_t round_outstanding_ = 0, round_blocks_ = 0, round_growth_ = 0;
  uint64_t round_tail_ = 0, device_bytes_written_ = 0;
  std::vector<Operation*> round_operations_;
  std::vector<Commit> round_commits_;
  std::vector<DataPiece> unproven_;  // of the last durable round
  std::vector<Buffer> staging_;
  std::vector<SetId> decides_pending_, forgets_pending_;
  Done started_;
  std::weak_ptr<void> keeper_;
  // table pages in memory for what waits for them
  bool front_loading_ = false;
  std::vector<PagePins> front_pins_, round_pins_;

  // reads
  std::deque<Releasing> releasing_;  // once the reads that were going on then are done
  ReadCalls reads_;
  std::vector<ReadCall*> unreadable_;  // until it is known whether the device still lives
  Buffer probe_page_;
  SumsSweep sweep_{host_.reactor};
  uint64_t reads_without_sums_ = 0;

  Reclaimer reclaimer_;
  enum class Raise : uint8_t { no, wanted, writing };
  Raise raise_ = Raise::no;
  Discarder discarder_;
  SlotIo slot_io_;
  ReadJoiner joiner_;
  Packer packer_;
  uint8_t writes_to_refuse_ = 2, recoveries_to_refuse_ = 2;  // by points of io/buggify.def
  IndexSaver saver_;
  SavedIndexes saved_;
  io::Timer lazy_timer_, late_timer_;  // late: of a round that the simulator holds back
  std::optional<SharedDevice> shared_;
  std::unique_ptr<io::Disk> disk_;  // destroyed first: its completions point here
};

}  // namespace sp::store
