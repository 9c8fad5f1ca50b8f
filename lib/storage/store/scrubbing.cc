#include "storage/store/scrubbing.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "storage/store/salvage.h"
#include "storage/store/store_impl.h"

namespace sp::store {

// One read of a scrub, and its repairs. The callbacks of the store and its device own it.
class ScrubStep : public std::enable_shared_from_this<ScrubStep> {
 public:
  ScrubStep(StoreImpl& store, ScrubPlace from, uint32_t pages, Scrubbed done)
      : store_(store), next_(from), pages_max_(pages), done_(std::move(done)) {}

  void start() {
    using enum ScrubPlace::Part;
    if (next_.part == log && !read_log()) next_ = {even_homes};
    if (next_.part == even_homes && !read_homes(0)) next_ = {odd_homes};
    if (next_.part == odd_homes && !read_homes(1)) next_ = {saved_index};
    if (next_.part == saved_index && !read_index()) next_ = {end};
    if (next_.part == end) done_(next_);
  }

 private:
  SlotTable& table() { return store_.state_.table(); }
  const disk::Layout& layout() const { return store_.superblock_.layout; }
  Bytes page_at(uint64_t at) const {
    return buffer_.bytes().subspan((at - first_) * page_bytes, page_bytes);
  }
  Store::Done then_end() {
    return [self = shared_from_this()](const Status&) {
      self->pins_.release();
      self->done_(self->next_);
    };
  }

  void read(uint64_t offset, uint64_t size, void (ScrubStep::*verify)()) {
    buffer_ = Buffer::allocate(size);
    salvage(store_.disk(), offset, buffer_.mutable_bytes(),
            [self = shared_from_this(), verify](const Status& status) {
              // A device that reads nothing at all is a matter for its server.
              if (!status.ok() || self->store_.failure_) return self->done_(self->next_);
              (*self.*verify)();
            });
  }

  // These three return false if nothing of their part is left.
  bool read_log() {
    if (next_.log_end == 0) next_.log_end = store_.next_lsn_;
    first_ = std::max(next_.at, store_.stable_tail_);
    if (first_ >= next_.log_end || SP_PLANTED_BUG(store_scrub_skips_log)) return false;
    const uint64_t position = first_ % store_.log_pages_;
    next_.at = std::min(next_.log_end, first_ + std::min(pages_max_, store_.log_pages_ - position));
    read(layout().log_offset + position * page_bytes, (next_.at - first_) * page_bytes,
         &ScrubStep::verify_log);
    return true;
  }

  bool read_homes(uint32_t home) {
    const auto sequence_of = [&](uint32_t page) {
      const uint64_t sequence = table().durable_sequence(page);
      return sequence % 2 == home ? sequence : 0;
    };
    auto page = static_cast<uint32_t>(next_.at);
    const uint64_t passed_to = next_.at + pages_passed_max;
    while (page < table().page_count() && page < passed_to && sequence_of(page) == 0) ++page;
    if (page >= table().page_count()) return false;
    first_ = page;
    const uint64_t offset = table_home_offset(layout(), page, home);
    next_.at = std::min<uint64_t>(first_ + pages_max_, table().is_bit_page(page)
                                                           ? table().page_count()
                                                           : table().table_page_count());
    for (; page < next_.at; ++page) sequences_.push_back(sequence_of(page));
    read(offset, sequences_.size() * page_bytes, &ScrubStep::verify_homes);
    return true;
  }

  bool read_index() {
    index_ = store_.saved_.newest;
    if (index_.lsn < store_.stable_tail_ || next_.at >= index_.chunks) return false;
    first_ = next_.at++;
    read(index_chunk_offset(layout(), index_.home, static_cast<uint32_t>(first_)),
         disk::index_chunk_bytes, &ScrubStep::verify_index);
    return true;
  }

  // What has been replaced since the read began may hold anything.
  void verify_log() {
    for (uint64_t lsn = std::max(first_, store_.stable_tail_); lsn < next_.at; ++lsn) {
      const auto header = open_log_page(page_at(lsn), store_.superblock_);
      if (header.ok() && header->lsn == lsn) continue;
      store_.note_damaged("log page " + std::to_string(lsn));
      return store_.renew_metadata(then_end());
    }
    done_(next_);
  }

  void verify_homes() {
    for (auto page = static_cast<uint32_t>(first_); page < next_.at; ++page) {
      const uint64_t sequence = sequences_[page - first_];
      if (sequence == 0 || sequence != table().durable_sequence(page) ||
          store_.loader_.open_home(page, page_at(page)).ok())
        continue;
      store_.note_damaged(home_page_name(layout(), page));
      damaged_.push_back(page);
      if (!store_.loader_.is_here(page) && is_unused(page)) table().pages().fill(page, {});
    }
    if (damaged_.empty()) return done_(next_);
    store_.loader_.load(store_.disk(), damaged_,
                        [self = shared_from_this()](Result<PagePins> loaded) {
                          self->write_homes(std::move(loaded));
                        });
  }

  bool is_unused(uint32_t page) {
    const uint32_t first = page * disk::slots_per_table_page;
    const uint32_t end = first + std::min(disk::slots_per_table_page, table().slot_count() - first);
    return table().next_owned(first, end) == end;
  }

  void write_homes(Result<PagePins> loaded) {
    if (!loaded.ok()) store_.fail(loaded.error());
    if (!loaded.ok() || store_.failure_) return done_(next_);
    pins_ = std::move(loaded).value();
    for (const uint32_t page : damaged_) table().mark_dirty(page, store_.next_lsn_);
    store_.renew_metadata(then_end());
  }

  void verify_index() {
    const auto chunk = static_cast<uint32_t>(first_);
    if (index_.lsn != store_.saved_.newest.lsn ||
        open_index_chunk(buffer_.bytes(), store_.superblock_, index_, chunk).ok())
      return done_(next_);
    store_.note_damaged("the saved index");
    next_ = {ScrubPlace::Part::end};
    store_.save_index(then_end());
  }

  static constexpr uint32_t pages_passed_max = 1 << 16;  // in one turn, of those never written

  StoreImpl& store_;
  ScrubPlace next_;
  uint64_t pages_max_;
  Scrubbed done_;
  uint64_t first_ = 0;  // of what is in the buffer
  Buffer buffer_;
  std::vector<uint64_t> sequences_;  // by page; 0: it is not in this home
  std::vector<uint32_t> damaged_;
  PagePins pins_;
  IndexBody index_{};
};

void StoreImpl::note_damaged(const std::string& what) {
  ++metadata_errors_;
  host_.log.warning("damaged metadata found", {{"disk", superblock_.disk}, {"what", what}});
}

void StoreImpl::renew_metadata(Done durable) {
  want_round_ = true;  // so that the checkpoint also covers what is dirty since next_lsn_
  checkpoint([this, call = std::make_unique<Done>(std::move(durable))](Status status) {
    if (!status.ok() || failure_) return call->call_once(std::move(status));
    save_index(std::move(*call));
  });
}

void scrub_metadata(Store& store, ScrubPlace from, uint32_t pages, Scrubbed done) {
  std::make_shared<ScrubStep>(static_cast<StoreImpl&>(store), from, pages, std::move(done))
      ->start();
}

uint32_t take_metadata_errors(Store& store) {
  return static_cast<StoreImpl&>(store).take_metadata_errors();
}

}  // namespace sp::store
