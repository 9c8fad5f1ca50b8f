// Opening a disk of format 1.3: the rounds behind the newest sealed one, which are in caps only.
#include <algorithm>
#include <cstring>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/record_views.h"
#include "storage/store/recovery.h"

namespace sp::store {

void Recovery::search_caps() {
  caps_.reset();
  const bool behind_void_round = void_page_.lsn != 0;
  if (!lanes_ || (behind_void_round && SP_PLANTED_BUG(store_no_caps_behind_void_round)))
    return judge_round();
  const uint64_t lsn = last_.round_first + last_.round_pages;
  caps_.emplace(superblock_, lsn, last_.session, lanes_->nonce);
  if (void_page_.lsn == lsn) caps_->note_settled(void_page_.settled);
  for (const BrokenPage& page : broken_)
    if (page.lsn == lsn && page.session >= last_.session) caps_->note_settled(page.settled);
  cap_places_.assign(1, {spare_home_offset(0), 2 * uint64_t{page_bytes}});
  for (size_t i = 0; i < 2; i++)
    cap_places_.emplace_back(store_->state().table().slot_offset(lanes_->first_slot[i]),
                             uint64_t{lanes_->slots[i]} * page_bytes);
  search_next_place();
}

void Recovery::search_next_place() {
  if (cap_places_.empty()) return judge_round();
  const auto [offset, size] = cap_places_.back();
  cap_places_.pop_back();
  const auto chunk = [this](uint64_t, Bytes pages) {
    caps_->look_at(pages);
    return Status{};
  };
  read_range(offset, size, chunk, &Recovery::search_next_place);
}

// Once a cap is there the data of the sealed round must not be verified: their slots may have new
// owners.
void Recovery::judge_round() {
  const bool by_cap =
      caps_ && caps_->proves_sealed_round() && !SP_PLANTED_BUG(store_verifies_ring_before_caps);
  if (round_proven_ || by_cap) return judge_caps();
  verify_data(&Recovery::judge_caps, &Recovery::round_is_void);
}

void Recovery::judge_caps() {
  if (!caps_) return accept_round();
  const uint64_t lsn = last_.round_first + last_.round_pages;
  if (caps_->lacks_records() && passes_over_damage()) return accept_round();
  if (caps_->lacks_records())
    return fail(Error(Code::damaged, "neither the log nor a cap has the records of log page " +
                                         std::to_string(lsn) +
                                         ": acknowledged writes may be missing, sp-disk-check "
                                         "tells more"));
  expected_.clear();
  const size_t proven = SP_PLANTED_BUG(store_verifies_settled_records) ? 0 : caps_->proven_bytes();
  RecordCursor cursor(caps_->records(), bounds_);
  size_t at = 0;
  for (Record record; cursor.next(record); at += record_bytes({record.body})) {
    if (!may_be_capped(record.kind, record.flags)) return fail(unknown_record(lsn));
    if (at >= proven && !SP_PLANTED_BUG(store_takes_torn_cap)) expect_data_of(record);
  }
  if (cursor.failed()) return fail(unknown_record(lsn));
  verify_data(&Recovery::take_whole_cap, &Recovery::cut_cap);
}

void Recovery::take_whole_cap() { take_open_page(caps_->records()); }

void Recovery::cut_cap() {
  SP_PROBE(store_capped_round_torn);
  void_lsn_ = last_.round_first + last_.round_pages;
  host_.log.info("the last round was torn by a crash and is void",
                 {{"disk", superblock_.disk}, {"lsn", void_lsn_}});
  take_open_page(caps_->records().first(caps_->proven_bytes()));
}

// From here on it is read like a page of the ring.
void Recovery::take_open_page(Bytes records) {
  if (records.empty()) return accept_round();
  SP_PROBE(store_opened_with_cap);
  LogPageHeader header{};
  header.lsn = header.round_first = header.stable_lsn = last_.round_first + last_.round_pages;
  header.tail_lsn = last_.tail_lsn;
  header.session = header.previous_session = last_.session;
  header.round_pages = 1;
  header.record_bytes = static_cast<uint16_t>(records.size());
  open_page_ = Buffer::allocate(page_bytes);
  std::memcpy(open_page_.data() + sizeof header, records.data(), records.size());
  seal_log_page(open_page_.mutable_bytes(), superblock_, header);
  accept_round();
}

void Recovery::survey_open_page() {
  if (open_page_) {
    Status status = visit_page(open_page_.bytes(), last_.round_first + last_.round_pages);
    if (!status.ok()) return fail(std::move(status).error());
  }
  load_saved_index();
}

}  // namespace sp::store
