// Recovery: from a formatted device to a running StoreImpl.
//
//   superblock -> all log pages -> the last whole round -> the caps behind it (recovery_caps.cc)
//   -> what the log says of slots and table pages -> bit pages -> table pages -> the log's records
//   -> start
//
// Where the log names a saved index, that takes the place of the table pages, and the records are
// replayed from there on (recovery_saved.cc). Whatever is wrong with it: the table tells all.
// Pages of the log that the saved index has replaced may be lost (recovery_gap.cc).
//
// Only the last round can be torn by a crash; it is then void as a whole. A page of a later round,
// even a broken one, proves that it was not. Anything else that is not as it was written is damage,
// and said. One Recovery opens one disk; it keeps itself alive until it has called `opened`.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "storage/store/cap_search.h"
#include "storage/store/entry_batch.h"
#include "storage/store/needs.h"
#include "storage/store/saved_index.h"
#include "storage/store/store_impl.h"

namespace sp::store {

class Recovery : public std::enable_shared_from_this<Recovery> {
 public:
  using OpenedImpl = Callback<void(Result<std::unique_ptr<StoreImpl>>)>;
  Recovery(io::Host& host, std::unique_ptr<io::Disk> disk, const Options& options,
           OpenedImpl opened);
  void run();

 private:
  struct PageInfo {
    uint64_t lsn = 0;  // 0: no valid page at this position of the ring
    uint64_t round_first = 0;
    uint64_t tail_lsn = 0;
    uint32_t session = 0;
    uint32_t previous_session = 0;
    uint32_t round_pages = 0;
    uint32_t settled = 0;
  };
  struct HomeExpected {
    uint64_t sequence = 0;  // 0: never written home
    uint64_t dirty_since = 0;
    uint64_t lsn = 0;
  };
  using Next = void (Recovery::*)();

  void fail(Error error);
  // Reads [offset, offset + size) in chunks, in order; `chunk(offset, bytes)` may fail; then calls
  // next.
  void read_range(uint64_t offset, uint64_t size, std::function<Status(uint64_t, Bytes)> chunk,
                  Next next);
  void read_chunk();
  // Visits all records of the pages from `first` to `last` in order of lsn.
  void read_records(uint64_t first, uint64_t last,
                    std::function<Status(const Record&, uint64_t lsn)> visit, Next next);
  void read_records_wrapped();
  Status visit_page(Bytes page, uint64_t lsn) const;
  Result<Bytes> payload_of(Bytes page, uint64_t lsn) const;
  Error unknown_record(uint64_t lsn) const;

  void take_superblock(const disk::SuperblockCopies& copies);
  void scan_log();
  void choose_round();
  bool round_whole(const PageInfo& round) const;
  bool proven_by_broken_page(const PageInfo& round) const;
  void read_round();
  void expect_data_of(const Record& record);
  void search_caps();
  void search_next_place();
  void judge_round();
  void judge_caps();
  void take_whole_cap();
  void cut_cap();
  void take_open_page(Bytes records);
  void survey_open_page();
  void verify_data(Next whole, Next torn);
  void verify_data_step(Status status);
  void verify_unreadable(Status read);
  void accept_round();
  void round_is_void();
  Status check_chain();
  void survey_log();
  void look_for_lost_log();
  void load_tables();
  bool is_to_be_read(uint32_t page) const;
  void load_table_group();
  Status load_page(uint32_t page, Bytes even_home, Bytes odd_home);
  Status load_entries(uint32_t page, const TableHome& home);
  Status index_entries();
  void resolve_doubles();
  void take_note_of(const IndexBody& index, uint64_t lsn);
  void load_saved_index();
  Status load_saved_chunk(uint64_t offset, Bytes chunk);
  Status load_saved(const SavedRecord& saved);
  void saved_index_loaded();
  Status finish_saved();
  bool is_in_the_future(const Slots& needed) const;
  bool needs_are_of_now(const Slots& needed) const;
  void begin_anew(const std::string& why);
  void replay();
  void replay_step();
  void finish();
  void finish_raising();
  void start();
  // recovery_gap.cc
  bool has_gap() const { return gap_error_.has_value(); }
  void take_unannounced(uint32_t page, Bytes even_home, Bytes odd_home);
  void verify_unannounced();
  // recovery_damaged.cc
  void begin_damaged(Damage damage);
  bool passes_over_damage();  // of the log; notes it
  bool is_log_doubtful() const { return damage_ && damage_->may_be_outdated; }
  bool is_bit_lost(uint32_t slot) const;
  void lose_page(uint32_t page);
  void expect_newest_home(uint32_t page, Bytes even_home, Bytes odd_home);
  void note_twin(const EntryBatch::Item& item);
  void read_twins();
  void read_unvouched();
  void read_orphans(size_t index);

  const PageInfo& at(uint64_t lsn) const { return pages_[lsn % pages_.size()]; }
  uint64_t page_offset(uint64_t lsn) const;

  io::Host& host_;
  Options options_;
  OpenedImpl opened_;
  disk::Superblock superblock_;
  std::unique_ptr<StoreImpl> store_;
  io::Disk* device_ = nullptr;
  Bounds bounds_;
  std::optional<Damage> damage_;  // in the second attempt
  std::set<uint32_t> lost_bit_pages_;
  bool expects_gaps_ = false;          // the log was doubtful before any table page was read
  uint64_t torn_from_ = UINT64_MAX;    // the lsn of a torn round that has to stand in as the last
  uint64_t broken_lsn_ = 0;            // the newest page that is missing in the chain
  std::optional<Error> gap_error_;     // of that, while a saved index may make up for it
  std::vector<uint32_t> unannounced_;  // table pages that no record after the gap names

  std::vector<PageInfo> pages_;
  struct BrokenPage {
    uint64_t lsn, stable_lsn;
    uint32_t session, settled;
  };
  std::vector<BrokenPage> broken_;  // broken, but they say where they belong
  bool foreign_ = false;            // pages of another disk are there
  PageInfo last_;                   // the accepted round; lsn 0: the log is empty
  uint64_t void_lsn_ = 0;           // of the round that was torn; 0: none was
  PageInfo void_page_;         // the first one of a void round; only its lsn where it is broken
  bool round_proven_ = false;  // last_ is, by the ring
  std::optional<LanesBody> lanes_;  // that last_ names
  std::optional<CapSearch> caps_;
  std::vector<std::pair<uint64_t, uint64_t>> cap_places_;  // still to be read: offset, bytes
  Buffer open_page_;  // behind last_, if caps hold records of it
  // A crash may have come between the two superblocks when the format was raised.
  enum class Superblocks : uint8_t {
    equal,
    one_broken,
    one_older
  } superblocks_ = Superblocks::equal;
  Next data_whole_ = nullptr, data_torn_ = nullptr;
  struct Expected {
    uint32_t slot;
    uint64_t crc;
  };
  std::vector<Expected> expected_;
  size_t expected_at_ = 0;
  bool unreadable_ = false;    // what is read now could not be read once
  std::vector<bool> claimed_;  // slots of which the log's window tells the owner
  std::vector<HomeExpected> homes_;
  uint64_t tail_ = 1;
  uint32_t table_at_ = 0, table_end_ = 0;  // of the bit pages, then of the table pages
  bool bit_pages_read_ = false;
  BitImages owned_bits_;
  uint32_t table_reads_ = 0;
  Buffer even_homes_;
  Buffer odd_homes_;

  // The saved index, while that is the way.
  struct Saved {
    explicit Saved(const IndexBody& index) : body(index) {}
    IndexBody body;
    uint64_t at = 0;  // lsn of the records of the log that follow in it
    uint64_t objects = 0;
    bool ended = false;
    std::vector<SavedEntry> uncommitted;
    std::vector<std::pair<uint64_t, std::vector<std::byte>>> writes;  // undecided: lsn, body
  };
  std::optional<Saved> saved_;
  uint64_t saved_lsn_ = 0;
  uint32_t saved_home_ = 1;
  uint64_t homes_told_ = 0;  // homes that were announced before this lsn are on the device

  EntryBatch entries_;                     // of the tables, not yet in the index
  std::vector<EntryBatch::Item> doubles_;  // those of blocks that another page has, too
  // Entries that repeat a block in the same version, each with the slot that the index has taken.
  std::vector<std::pair<EntryBatch::Item, uint32_t>> twins_;
  std::vector<Orphan> unvouched_;  // entries that count although their bit page is lost

  // The part of the log that is replayed, and how far that is.
  struct Replay {
    uint64_t lsn = 0;  // of `pages`, then of those behind
    Bytes pages;
    std::optional<RecordCursor> cursor;  // of the first of `pages`
    std::optional<Record> record;        // not replayed yet
    PagePins pins;                       // of the table pages that it needs
  };
  Replay replay_;

  Buffer chunk_;
  uint64_t range_at_ = 0;
  uint64_t range_end_ = 0;
  std::function<Status(uint64_t, Bytes)> range_chunk_;
  Next range_next_ = nullptr;
  std::function<Status(const Record&, uint64_t)> visit_;
  uint64_t records_first_ = 0;
  uint64_t records_last_ = 0;
  Next records_next_ = nullptr;
  std::unique_ptr<io::Disk> disk_;
};

}  // namespace sp::store
