#include "storage/store/recovery.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/disk/cipher_disk.h"
#include "storage/disk/rewrite_superblocks.h"
#include "storage/disk/unlock.h"
#include "storage/store/needs.h"
#include "storage/store/record_views.h"
#include "storage/store/salvage.h"

namespace sp::store {

namespace {

constexpr uint64_t chunk_bytes = 1 << 20;
constexpr uint32_t group_pages = 256;
constexpr const char* later_moment = "a table page is of a later moment than the replay";

std::string place_of(uint64_t lsn, uint64_t offset) {
  return "log page " + std::to_string(lsn) + " at device offset " + std::to_string(offset);
}

Error damaged(const std::string& what) {
  return Error(Code::damaged,
               what + ": acknowledged writes may be missing, sp-disk-check tells more");
}

}  // namespace

Recovery::Recovery(io::Host& host, std::unique_ptr<io::Disk> disk, const Options& options,
                   OpenedImpl opened)
    : host_(host), options_(options), opened_(std::move(opened)), disk_(std::move(disk)) {}

void Recovery::fail(Error error) {
  if (saved_) return begin_anew(error.message());
  if (store_ && !damage_ && error.code() == Code::damaged && options_.tolerates != Tolerance::none)
    return begin_damaged({std::move(error)});
  // The disk may be in the middle of telling us something: it goes with the next turn.
  auto self = shared_from_this();
  host_.reactor.post([self, error = std::make_unique<Error>(std::move(error))] {
    self->store_.reset();
    self->disk_.reset();
    self->opened_.call_once(std::move(*error));
  });
}

uint64_t Recovery::page_offset(uint64_t lsn) const {
  return superblock_.layout.log_offset + lsn % pages_.size() * page_bytes;
}

void Recovery::run() {
  disk::read_superblock_copies(*disk_,
                               [self = shared_from_this()](Result<disk::SuperblockCopies> copies) {
                                 if (!copies.ok()) return self->fail(std::move(copies).error());
                                 self->take_superblock(*copies);
                               });
}

void Recovery::take_superblock(const disk::SuperblockCopies& copies) {
  auto superblock = disk::choose_superblock(copies, disk_->size_bytes());
  if (!superblock.ok()) return fail(std::move(superblock).error());
  if (Status known = disk::check_minor(*superblock, options_.disk_minor_newest); !known.ok())
    return fail(std::move(known).error());
  if (superblock->keys.in_use() && !disk::is_unlocked(*disk_))
    return fail(Error(Code::not_authorised, "the disk is encrypted, and was not unlocked"));
  if (!disk::has_its_journal(*disk_, *superblock))
    return fail(Error(Code::refused, "the disk has a journal, which was not opened"));
  // Its log may end too early, or have gaps, although it looks intact.
  if (const Error* const lack = disk::journal_lack(*disk_)) {
    Error error = Error(Code::damaged, lack->message()).because(lack->reason());
    if (options_.tolerates != Tolerance::all) return fail(std::move(error));
    damage_ = Damage{.error = std::move(error), .may_be_outdated = true};
    options_.verify_only = options_.ignore_saved_index = true;
  }
  superblock_ = *superblock;
  if (!copies.first.ok() || !copies.last.ok())
    superblocks_ = Superblocks::one_broken;
  else if (copies.first->minor != copies.last->minor)
    superblocks_ = Superblocks::one_older;
  const disk::Layout& layout = superblock_.layout;
  bounds_ = {disk::slot_count(layout), announced_page_count(superblock_)};
  table_at_ = static_cast<uint32_t>(disk::table_page_count(layout));
  table_end_ = announced_page_count(superblock_);
  pages_.resize(disk::log_page_count(layout));
  claimed_.resize(bounds_.slots);
  homes_.resize(bounds_.table_pages);
  chunk_ = Buffer::allocate(chunk_bytes);
  const auto group = std::min<uint64_t>(group_pages, bounds_.table_pages);
  even_homes_ = Buffer::allocate(size_t{group} * page_bytes);
  odd_homes_ = Buffer::allocate(size_t{group} * page_bytes);
  device_ = disk_.get();
  store_ = std::make_unique<StoreImpl>(host_, std::move(disk_), superblock_, options_);
  scan_log();
}

void Recovery::read_range(uint64_t offset, uint64_t size,
                          std::function<Status(uint64_t, Bytes)> chunk, Next next) {
  range_at_ = offset;
  range_end_ = offset + size;
  range_chunk_ = std::move(chunk);
  range_next_ = next;
  read_chunk();
}

void Recovery::read_chunk() {
  if (range_at_ == range_end_) {
    (this->*range_next_)();
    return;
  }
  const uint64_t size = std::min(chunk_bytes, range_end_ - range_at_);
  salvage(*device_, range_at_, chunk_.mutable_bytes().first(size),
          [self = shared_from_this(), size](Status status) {
            if (status.ok())
              status = self->range_chunk_(self->range_at_, self->chunk_.bytes().first(size));
            if (!status.ok()) {
              self->fail(std::move(status).error().with("opening the disk"));
              return;
            }
            self->range_at_ += size;
            self->read_chunk();
          });
}

void Recovery::scan_log() {
  const disk::Layout& layout = superblock_.layout;
  const auto chunk = [this](uint64_t offset, Bytes bytes) -> Status {
    for (size_t at = 0; at < bytes.size(); at += page_bytes) {
      const Bytes page = bytes.subspan(at, page_bytes);
      const auto header = open_log_page(page, superblock_);
      const uint64_t position = (offset + at - superblock_.layout.log_offset) / page_bytes;
      if (!header.ok()) {
        const auto broken = broken_log_page(page, superblock_);
        if (broken && broken->lsn % pages_.size() == position)
          broken_.push_back(
              {broken->lsn, broken->stable_lsn, broken->session, settled_bytes(*broken)});
        foreign_ = foreign_ || is_foreign_log_page(page, superblock_);
        continue;
      }
      if (header->lsn % pages_.size() != position) continue;
      pages_[position] = {header->lsn,     header->round_first,      header->tail_lsn,
                          header->session, header->previous_session, header->round_pages,
                          header->settled};
    }
    return {};
  };
  read_range(layout.log_offset, layout.log_bytes, chunk, &Recovery::choose_round);
}

bool Recovery::round_whole(const PageInfo& round) const {
  if (round.round_pages > pages_.size()) return false;
  for (uint64_t lsn = round.round_first; lsn < round.round_first + round.round_pages; lsn++)
    if (at(lsn).lsn != lsn || at(lsn).session != round.session ||
        at(lsn).round_first != round.round_first)
      return false;
  return true;
}

// A later round is begun only when this one is durable.
bool Recovery::proven_by_broken_page(const PageInfo& round) const {
  return std::any_of(broken_.begin(), broken_.end(), [&](const BrokenPage& page) {
    return page.session >= round.session && page.lsn - round.round_first <= pages_.size() &&
           page.lsn > round.lsn &&
           (page.stable_lsn >= round.round_first + round.round_pages ||
            SP_PLANTED_BUG(store_proves_round_by_itself));
  });
}

void Recovery::choose_round() {
  const auto newest =
      std::max_element(pages_.begin(), pages_.end(), [](const PageInfo& a, const PageInfo& b) {
        return std::pair(a.session, a.lsn) < std::pair(b.session, b.lsn);
      });
  last_ = *newest;
  if (last_.lsn == 0) {
    look_for_lost_log();
    return;
  }
  const bool proven = proven_by_broken_page(last_);
  if (!round_whole(last_)) {
    if (proven && passes_over_damage())
      accept_round();
    else if (proven)
      fail(damaged("the round of " + place_of(last_.lsn, page_offset(last_.lsn)) +
                   " is not what was written"));
    else
      round_is_void();
    return;
  }
  if (proven) {
    SP_PROBE(store_round_proven_by_torn_one);
    void_lsn_ = last_.round_first + last_.round_pages;
  }
  round_proven_ = proven;
  read_round();
}

// What the newest sealed round has placed, and where the caps behind it may be.
void Recovery::read_round() {
  expected_.clear();
  lanes_.reset();
  const auto visit = [this, passed = size_t{0}](const Record& record,
                                                uint64_t lsn) mutable -> Status {
    if (lsn != last_.round_first || passed >= at(lsn).settled ||
        SP_PLANTED_BUG(store_verifies_settled_records))
      expect_data_of(record);
    passed += record_bytes({record.body});
    if (record.kind != RecordKind::lanes) return {};
    if (!has_caps(superblock_)) return unknown_record(lsn);
    lanes_ = record.head<LanesBody>();
    return {};
  };
  read_records(last_.round_first, last_.round_first + last_.round_pages - 1, visit,
               &Recovery::search_caps);
}

void Recovery::expect_data_of(const Record& record) {
  if ((record.flags & flag_relogged) != 0 || record.is_move()) return;
  for_each_placed(record, [this](uint32_t slot, uint64_t crc) {
    expected_.push_back({slot, crc});
  });
}

// No later page proves that the newest round was whole: its data have to.
void Recovery::verify_data(Next whole, Next torn) {
  data_whole_ = whole;
  data_torn_ = torn;
  unreadable_ = false;
  std::sort(expected_.begin(), expected_.end(),
            [](const Expected& a, const Expected& b) { return a.slot < b.slot; });
  expected_at_ = 0;
  verify_data_step(Status{});
}

void Recovery::verify_data_step(Status status) {
  if (!status.ok()) {
    fail(std::move(status).error().with("opening the disk"));
    return;
  }
  if (expected_at_ == expected_.size()) {
    (this->*data_whole_)();
    return;
  }
  size_t count = 1;
  while (expected_at_ + count < expected_.size() && count < chunk_bytes / page_bytes &&
         expected_[expected_at_ + count].slot == expected_[expected_at_].slot + count)
    count++;
  const uint64_t offset =
      superblock_.layout.data_offset + uint64_t{expected_[expected_at_].slot} * page_bytes;
  device_->read(offset, chunk_.mutable_bytes().first(count * page_bytes),
                [self = shared_from_this(), count](Status read) {
                  if (!read.ok() && read.error().code() == Code::io)
                    return self->verify_unreadable(std::move(read));
                  self->unreadable_ = false;
                  for (size_t i = 0; i < count && read.ok(); i++) {
                    if (crc64(self->chunk_.bytes().subspan(i * page_bytes, page_bytes)) ==
                            self->expected_[self->expected_at_ + i].crc ||
                        SP_PLANTED_BUG(store_takes_torn_round))
                      continue;
                    (self.get()->*self->data_torn_)();
                    return;
                  }
                  self->expected_at_ += count;
                  self->verify_data_step(std::move(read));
                });
}

// A sector that cannot be read was not written by this round: that would have cured it. But a
// device that fails may say so of any sector: it has to read another one, and fail this one again.
void Recovery::verify_unreadable(Status read) {
  if (std::exchange(unreadable_, true)) {
    SP_PROBE(store_round_torn_before_unreadable_sector);
    return (this->*data_torn_)();
  }
  auto error = std::make_shared<Status>(std::move(read));
  reads_at_all(*device_, [self = shared_from_this(), error](bool reads) {
    self->verify_data_step(reads ? Status() : std::move(*error));
  });
}

void Recovery::round_is_void() {
  SP_PROBE(store_round_torn);
  host_.log.info("the last round was torn by a crash and is void",
                 {{"disk", superblock_.disk}, {"lsn", last_.round_first}});
  const PageInfo torn = last_;
  void_lsn_ = torn.round_first;
  void_page_.lsn = void_lsn_;
  if (at(void_lsn_).lsn == void_lsn_ && at(void_lsn_).session == torn.session)
    void_page_ = at(void_lsn_);
  if (torn.round_first == 1) {
    // The very first round of the disk.
    last_ = PageInfo{};
    last_.session = torn.session;
    accept_round();
    return;
  }
  last_ = at(torn.round_first - 1);
  if (last_.lsn != torn.round_first - 1 || last_.session != torn.previous_session ||
      !round_whole(last_)) {
    last_ = torn;
    torn_from_ = torn.round_first;
    if (passes_over_damage()) return accept_round();
    fail(damaged(place_of(torn.round_first - 1, page_offset(torn.round_first - 1)) +
                 " is not what was written"));
    return;
  }
  round_proven_ = true;
  read_round();
}

void Recovery::accept_round() {
  tail_ = last_.lsn == 0 ? 1 : last_.tail_lsn;
  if (Status chain = check_chain(); !chain.ok() && !passes_over_damage()) {
    if (broken_lsn_ == 0 || options_.ignore_saved_index || SP_PLANTED_BUG(store_needs_replaced_log))
      return fail(std::move(chain).error());
    gap_error_ = std::move(chain).error();
    store_->note_removal();
  }
  expects_gaps_ = is_log_doubtful();
  if (expects_gaps_) store_->state().expect_gaps();
  survey_log();
}

Status Recovery::check_chain() {
  if (last_.lsn == 0) return {};
  PageInfo round = last_;
  if (round.round_first + round.round_pages - tail_ > pages_.size())
    return damaged("the log's tail " + std::to_string(tail_) +
                   " lies further back than the log reaches");
  while (round.round_first > tail_) {
    const uint64_t lsn = round.round_first - 1;
    const PageInfo& previous = at(lsn);
    const auto broken = [&](uint64_t bad) {
      broken_lsn_ = bad;
      return damaged(place_of(bad, page_offset(bad)) + " is not what was written");
    };
    if (previous.lsn != lsn || previous.session != round.previous_session) return broken(lsn);
    if (previous.round_first + previous.round_pages != round.round_first) return broken(lsn);
    for (uint64_t page = lsn; page >= std::max(previous.round_first, tail_); page--)
      if (at(page).lsn != page || at(page).session != previous.session ||
          at(page).round_first != previous.round_first)
        return broken(page);
    round = previous;
  }
  return {};
}

void Recovery::look_for_lost_log() {
  // Formatting clears the log, so this superblock came here in another way.
  if (foreign_) {
    fail(damaged("the log is that of another disk than the superblock says"));
    return;
  }
  const auto check_homes = [this](uint64_t, Bytes bytes) -> Status {
    for (uint32_t page = 0; page < bytes.size() / page_bytes; page++) {
      const auto home =
          open_table_home(bytes.subspan(size_t{page} * page_bytes, page_bytes), superblock_, page);
      if (home.ok() || home.error().code() == Code::damaged)
        return damaged("the log holds no page of this disk although its tables were written");
    }
    return {};
  };
  static_assert(uint64_t{group_pages} * page_bytes <= chunk_bytes);
  const uint64_t size =
      std::min<uint64_t>(superblock_.layout.table_bytes / 2, uint64_t{group_pages} * page_bytes);
  // The first image of a table page has the sequence 1, so the even home may still be empty.
  const auto odd_homes_read = [self = shared_from_this(), check_homes, size](Status status) {
    if (status.ok()) status = check_homes(0, self->chunk_.bytes().first(size));
    if (!status.ok()) return self->fail(std::move(status).error().with("opening the disk"));
    self->read_range(table_home_offset(self->superblock_.layout, 0, 0), size, check_homes,
                     &Recovery::accept_round);
  };
  const auto first_page_read = [this, odd_homes_read, size](Status status) {
    if (!status.ok()) return fail(std::move(status).error().with("no page of the log can be read"));
    salvage(*device_, table_home_offset(superblock_.layout, 0, 1),
            chunk_.mutable_bytes().first(size), odd_homes_read);
  };
  // The tables of a young disk are empty too, and the scan has taken unreadable pages for zeros.
  device_->read(page_offset(1), chunk_.mutable_bytes().first(page_bytes),
                [this, first_page_read](const Status& status) {
                  if (status.ok()) return first_page_read({});
                  device_->read(page_offset(1), chunk_.mutable_bytes().first(page_bytes),
                                first_page_read);
                });
}

void Recovery::read_records(uint64_t first, uint64_t last,
                            std::function<Status(const Record&, uint64_t)> visit, Next next) {
  visit_ = std::move(visit);
  records_first_ = first;
  records_last_ = last;
  records_next_ = next;
  read_records_wrapped();
}

void Recovery::read_records_wrapped() {
  if (records_first_ > records_last_) {
    (this->*records_next_)();
    return;
  }
  const uint64_t position = records_first_ % pages_.size();
  const uint64_t count = std::min(records_last_ - records_first_ + 1, pages_.size() - position);
  const uint64_t first = records_first_;
  records_first_ += count;
  const uint64_t offset = superblock_.layout.log_offset + position * page_bytes;
  const auto chunk = [this, first, offset](uint64_t chunk_offset, Bytes bytes) -> Status {
    for (size_t at = 0; at < bytes.size(); at += page_bytes)
      SP_CHECK(visit_page(bytes.subspan(at, page_bytes),
                          first + (chunk_offset - offset + at) / page_bytes));
    return {};
  };
  read_range(offset, count * page_bytes, chunk, &Recovery::read_records_wrapped);
}

Result<Bytes> Recovery::payload_of(Bytes page, uint64_t lsn) const {
  const auto header = open_log_page(page, superblock_);
  if (header.ok() && header->lsn == lsn)
    return log_payload(page, *header)
        .first(lsn < torn_from_ ? header->record_bytes : header->settled);
  if (is_log_doubtful()) return Bytes();
  return damaged(place_of(lsn, page_offset(lsn)) + " changed while it was read");
}

Error Recovery::unknown_record(uint64_t lsn) const {
  return damaged(place_of(lsn, page_offset(lsn)) +
                 " holds a record that no program of this version writes");
}

Status Recovery::visit_page(Bytes page, uint64_t lsn) const {
  auto payload = payload_of(page, lsn);
  if (!payload.ok()) return std::move(payload).error();
  RecordCursor cursor(*payload, bounds_);
  Record record;
  while (cursor.next(record)) SP_CHECK(visit_(record, lsn));
  if (cursor.failed()) return unknown_record(lsn);
  return {};
}

void Recovery::survey_log() {
  if (last_.lsn == 0) {
    load_tables();
    return;
  }
  const auto visit = [this](const Record& record, uint64_t lsn) -> Status {
    for_each_placed(record, [this](uint32_t slot, uint64_t) { claimed_[slot] = true; });
    if (record.kind == RecordKind::index) take_note_of(record.head<IndexBody>(), lsn);
    if (record.kind == RecordKind::remove_volume) store_->note_removal();
    if (record.kind == RecordKind::split_set) {
      const auto split = record.head<SetSpanBody>();
      store_->state().expect_split(SetId::from_packed(split.set), split.span);
    }
    if (record.kind != RecordKind::homes) return {};
    if ((record.flags & flag_homes_before_done) != 0) homes_told_ = lsn;
    for (size_t at = 0; at < record.body.size(); at += sizeof(HomeEntry)) {
      const auto entry = load<HomeEntry>(record.body.subspan(at));
      homes_[entry.page] = {entry.sequence, entry.dirty_since, lsn};
    }
    return {};
  };
  read_records(has_gap() ? broken_lsn_ + 1 : tail_, last_.round_first + last_.round_pages - 1,
               visit, &Recovery::survey_open_page);
}

void Recovery::load_tables() {
  while (table_at_ < table_end_) {
    const uint32_t count = std::min(group_pages, table_end_ - table_at_);
    bool any = false;
    for (uint32_t i = 0; i < count && !any; i++) any = is_to_be_read(table_at_ + i);
    if (any) break;
    table_at_ += count;
  }
  if (table_at_ >= table_end_) {
    if (std::exchange(bit_pages_read_, true)) return resolve_doubles();
    table_at_ = 0;
    table_end_ = store_->state().table().table_page_count();
    return load_tables();
  }
  const uint32_t count = std::min(group_pages, table_end_ - table_at_);
  table_reads_ = 2;
  const auto read = [self = shared_from_this()](Status status) {
    if (self->table_reads_ == 0) return;  // the other one failed
    if (!status.ok()) {
      self->table_reads_ = 0;
      self->fail(std::move(status).error().with("reading the tables"));
      return;
    }
    if (--self->table_reads_ == 0) self->load_table_group();
  };
  salvage(*device_, table_home_offset(superblock_.layout, table_at_, 0),
          even_homes_.mutable_bytes().first(size_t{count} * page_bytes), read);
  salvage(*device_, table_home_offset(superblock_.layout, table_at_, 1),
          odd_homes_.mutable_bytes().first(size_t{count} * page_bytes), read);
}

bool Recovery::is_to_be_read(uint32_t page) const {
  const HomeExpected& home = homes_[page];
  if (home.sequence == 0) return is_log_doubtful() || has_gap();
  if (!saved_) return true;
  // Images are on the device before the tail moves, and before the next reclaim begins.
  return home.dirty_since != home_complete && home.lsn >= homes_told_ &&
         at(home.lsn).tail_lsn == tail_;
}

void Recovery::load_table_group() {
  const uint32_t count = std::min(group_pages, table_end_ - table_at_);
  for (uint32_t i = 0; i < count; i++) {
    if (!is_to_be_read(table_at_ + i)) continue;
    const size_t at = size_t{i} * page_bytes;
    Status status = load_page(table_at_ + i, even_homes_.bytes().subspan(at, page_bytes),
                              odd_homes_.bytes().subspan(at, page_bytes));
    if (!status.ok()) {
      fail(std::move(status).error());
      return;
    }
  }
  table_at_ += count;
  load_tables();
}

Status Recovery::load_page(uint32_t page, Bytes even_home, Bytes odd_home) {
  if (is_log_doubtful()) expect_newest_home(page, even_home, odd_home);
  const HomeExpected& expected = homes_[page];
  if (expected.sequence == 0) {
    if (has_gap()) take_unannounced(page, even_home, odd_home);
    return {};
  }
  const auto home_of = [&](uint64_t sequence) {
    return open_table_home(sequence % 2 == 0 ? even_home : odd_home, superblock_, page);
  };
  const auto lost = [&](uint64_t sequence) -> Status {
    // A newer image than the log expects proves that the log has lost its end.
    const auto is_newer = [&](uint64_t parity) {
      const auto home = home_of(parity);
      return home.ok() && home->sequence > expected.sequence;
    };
    if (damage_ && (!(is_newer(0) || is_newer(1)) || passes_over_damage())) {
      lose_page(page);
      return {};
    }
    return damaged(home_page_name(superblock_.layout, page) + " at device offset " +
                   std::to_string(table_home_offset(superblock_.layout, page, sequence)) +
                   " is not what was written");
  };
  SlotTable& table = store_->state().table();
  const bool complete = expected.dirty_since == home_complete;
  if (!complete && !saved_) table.mark_dirty(page, tail_);
  const auto newest = home_of(expected.sequence);
  if (newest.ok() && newest->sequence == expected.sequence) {
    table.load_page_state(page, expected.sequence, expected.lsn);
    return load_entries(page, *newest);
  }
  // The image was announced but is not here. That is right only while the log still has all that
  // the home before it lacks.
  if (complete || tail_ > expected.dirty_since ||
      (newest.ok() && newest->sequence > expected.sequence))
    return lost(expected.sequence);
  SP_PROBE(store_table_page_from_other_home);
  table.mark_dirty(page, tail_);
  table.load_page_state(page, expected.sequence - 1, expected.lsn);
  if (expected.sequence == 1) return {};
  const auto before = home_of(expected.sequence - 1);
  if (!before.ok() || before->sequence != expected.sequence - 1) return lost(expected.sequence - 1);
  return load_entries(page, *before);
}

Status Recovery::load_entries(uint32_t page, const TableHome& home) {
  if (saved_) return {};  // it is read again when it is needed
  State& state = store_->state();
  if (state.table().is_bit_page(page)) {
    owned_bits_.put(page - state.table().table_page_count(), home.entries);
    return {};
  }
  if (state.table().pages().has_room())
    state.table().pages().fill(page, home.entries);
  else
    state.table().pages().miss();
  for (uint32_t i = 0; i < disk::slots_per_table_page; i++) {
    const Descriptor entry = home.at(i);
    if (!entry.used()) continue;
    const uint64_t slot = uint64_t{page} * disk::slots_per_table_page + i;
    if (slot >= bounds_.slots)
      return damaged("table page " + std::to_string(page) +
                     " names slots that the disk does not have");
    if (!owned_bits_.test(static_cast<uint32_t>(slot)) && !SP_PLANTED_BUG(store_opens_without_bits))
      continue;
    // Where the log still tells a slot's history, it is replayed from there; the entry may be of
    // its past or of its future.
    if (claimed_[slot]) {
      if (!SP_PLANTED_BUG(store_keeps_bit_of_claimed_slot))
        state.table().mark_dirty(state.table().owning_page_of(static_cast<uint32_t>(slot)), tail_);
      continue;
    }
    if (is_bit_lost(static_cast<uint32_t>(slot))) {
      (is_log_doubtful() ? unvouched_ : damage_->orphans)
          .push_back({.slot = static_cast<uint32_t>(slot), .entry = entry});
      if (!is_log_doubtful()) continue;
    }
    state.table().load_entry(static_cast<uint32_t>(slot), entry);
    entries_.add(static_cast<uint32_t>(slot), entry);
  }
  return entries_.is_full() ? index_entries() : Status();
}

Status Recovery::index_entries() {
  constexpr uint32_t nothing = ~uint32_t{0};
  for (const EntryBatch::Item& item : entries_.take()) {
    uint32_t needs = nothing;
    Status loaded = store_->state().load_block(item.slot, item.entry, tail_, needs);
    if (!loaded.ok() && !passes_over_damage()) return loaded;
    if (!loaded.ok()) note_twin(item);
    if (needs != nothing) doubles_.push_back(item);
  }
  return {};
}

void Recovery::resolve_doubles() {
  constexpr uint32_t nothing = ~uint32_t{0};
  Status status = index_entries();
  for (; status.ok() && !doubles_.empty(); doubles_.pop_back()) {
    uint32_t needs = nothing;
    status = store_->state().load_block(doubles_.back().slot, doubles_.back().entry, tail_, needs);
    if (!status.ok() && passes_over_damage()) {
      note_twin(doubles_.back());
      status = {};
    }
    if (needs == nothing) continue;
    store_->loader().load(*device_, {&needs, 1},
                          [self = shared_from_this()](Result<PagePins> loaded) {
                            if (!loaded.ok()) return self->fail(std::move(loaded).error());
                            self->resolve_doubles();
                          });
    return;
  }
  if (!status.ok()) return fail(std::move(status).error());
  replay();
}

void Recovery::replay() {
  if (last_.lsn == 0) {
    finish();
    return;
  }
  if (replay_.lsn == 0) replay_.lsn = saved_ ? saved_->body.lsn : tail_;
  const uint64_t end = last_.round_first + last_.round_pages;
  if (replay_.lsn == end && open_page_) {
    replay_.pages = open_page_.bytes();
    return replay_step();
  }
  if (replay_.lsn >= end) {
    finish();
    return;
  }
  const uint64_t position = replay_.lsn % pages_.size();
  const uint64_t count =
      std::min({end - replay_.lsn, pages_.size() - position, uint64_t{chunk_bytes / page_bytes}});
  const MutableBytes into = chunk_.mutable_bytes().first(count * page_bytes);
  salvage(*device_, superblock_.layout.log_offset + position * page_bytes, into,
          [self = shared_from_this(), into](Status status) {
            if (!status.ok()) return self->fail(std::move(status).error().with("opening the disk"));
            self->replay_.pages = into;
            self->replay_step();
          });
}

// Goes on where it stopped for table pages that a record needs.
void Recovery::replay_step() {
  State& state = store_->state();
  for (; !replay_.pages.empty(); replay_.pages = replay_.pages.subspan(page_bytes), replay_.lsn++) {
    if (!replay_.cursor) {
      auto payload = payload_of(replay_.pages.first(page_bytes), replay_.lsn);
      if (!payload.ok()) return fail(std::move(payload).error());
      replay_.cursor.emplace(*payload, bounds_);
    }
    Record record;
    while (replay_.record || replay_.cursor->next(record)) {
      if (!replay_.record) replay_.record = record;
      // A lost page of the log may have held a newer write, so versions have to be compared.
      if (is_log_doubtful() && replay_.record->is_move()) replay_.record->flags = 0;
      Slots needed;
      if (!state.table().pages().has_all()) need_to_replay(state, *replay_.record, needed);
      if (saved_ && is_in_the_future(needed)) return begin_anew(later_moment);
      Slots absent = needed;
      keep_absent(state, absent);
      if (!absent.empty()) {
        SP_PROBE(store_replay_waits_for_table_pages);
        store_->loader().load(*device_, pages_of(needed),
                              [self = shared_from_this()](Result<PagePins> loaded) {
                                if (!loaded.ok()) return self->fail(std::move(loaded).error());
                                self->replay_.pins = std::move(loaded).value();
                                self->replay_step();
                              });
        return;
      }
      if (saved_ && !needs_are_of_now(needed)) return begin_anew(later_moment);
      Status status = state.replay(*replay_.record, replay_.lsn);
      replay_.record.reset();
      replay_.pins.release();
      if (!status.ok() && !passes_over_damage()) return fail(std::move(status).error());
    }
    if (replay_.cursor->failed()) return fail(unknown_record(replay_.lsn));
    replay_.cursor.reset();
    state.table().pages().trim();
  }
  replay();
}

void Recovery::finish() {
  if (!unannounced_.empty()) return verify_unannounced();
  if (is_log_doubtful() && !expects_gaps_)
    return begin_damaged({.error = damage_->error, .may_be_outdated = true});
  if (Status status = store_->state().finish_splits(); !status.ok() && !passes_over_damage())
    return fail(std::move(status).error());
  store_->state().table().rebuild_free();
  store_->state().say_again().clear();  // the log tells it as it did
  if (saved_) {
    SP_PROBE(store_opened_by_saved_index);
    saved_lsn_ = saved_->body.lsn;
    saved_home_ = saved_->body.home;
    store_->note_saved_index(saved_->body);
    saved_.reset();
  }
  if (damage_) return read_twins();
  if (options_.verify_only) {
    start();
    return;
  }
  // What was read may still sit in a volatile cache of the device: it must not vanish after others
  // were told of it.
  device_->flush([self = shared_from_this()](Status status) {
    if (status.ok())
      self->finish_raising();
    else
      self->fail(std::move(status).error().with("opening the disk"));
  });
}

// Nothing of format 1.3 may be written while a copy says 1.2. A broken copy, which a crash while
// raising may have left, misleads nobody: the disk is opened also when it cannot be repaired.
void Recovery::finish_raising() {
  if (superblocks_ == Superblocks::equal || superblock_.minor < caps_minor_least ||
      SP_PLANTED_BUG(store_leaves_disk_half_raised))
    return start();
  disk::rewrite_superblocks(*device_, superblock_, [self = shared_from_this()](Status status) {
    if (status.ok() || self->superblocks_ == Superblocks::one_broken) return self->start();
    self->fail(std::move(status).error().with("opening the disk"));
  });
}

void Recovery::start() {
  LogPosition position;
  position.tail_lsn = tail_;
  position.session = last_.session;
  position.void_lsn = void_lsn_;
  position.saved_lsn = saved_lsn_ != 0 ? saved_lsn_ : tail_;
  position.saved_home = saved_home_;
  position.next_lsn = last_.lsn == 0 ? 1 : last_.round_first + last_.round_pages;
  if (open_page_) {
    const Bytes records = log_payload(open_page_.bytes(), load<LogPageHeader>(open_page_.bytes()));
    position.open_records.assign(records.begin(), records.end());
  }
  const auto started = [this](Status status) {
    if (!status.ok()) return fail(std::move(status).error().with("opening the disk"));
    if (has_gap() && !options_.verify_only) {
      store_->note_damaged(place_of(broken_lsn_, page_offset(broken_lsn_)));
      store_->renew_metadata([](const Status&) {});
    }
    opened_.call_once(std::move(store_));
  };
  store_->start(position, started, shared_from_this());
}

void Store::open(io::Host& host, std::unique_ptr<io::Disk> disk, const Options& options,
                 Opened done) {
  struct Call {
    Opened done;
  };
  auto call = std::make_unique<Call>(Call{std::move(done)});
  auto opened = [call = std::move(call)](Result<std::unique_ptr<StoreImpl>> store) {
    if (!store.ok())
      call->done.call_once(std::move(store).error());
    else
      call->done.call_once(std::unique_ptr<Store>(std::move(store).value()));
  };
  std::make_shared<Recovery>(host, std::move(disk), options, std::move(opened))->run();
}

}  // namespace sp::store
