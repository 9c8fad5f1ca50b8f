// Opening by a saved index although a page of the log before it is lost. The log up to that page is
// ignored. The index has all of it, except for which image of each table page is the newest. The
// homes themselves tell that.
#include <algorithm>

#include "platform/base/planted.h"
#include "storage/store/recovery.h"

namespace sp::store {

void Recovery::take_unannounced(uint32_t page, Bytes even_home, Bytes odd_home) {
  SlotTable& table = store_->state().table();
  expect_newest_home(page, even_home, odd_home);
  const uint64_t sequence = homes_[page].sequence;
  if (sequence != 0) table.load_page_state(page, sequence, tail_);
  // An image that frees slots may have been on its way. The index knows only of new entries.
  if (table.is_bit_page(page) || (sequence != 0 && !table.uses_owned_bits()))
    table.mark_dirty(page, tail_);
  if (!table.is_bit_page(page) && !SP_PLANTED_BUG(store_gap_hides_table_page))
    unannounced_.push_back(page);
}

// The newest image may be damaged too. Then the one that was taken lacks blocks of the index.
void Recovery::verify_unannounced() {
  constexpr size_t batch_pages = 256;
  SlotTable& table = store_->state().table();
  table.pages().trim();
  const auto slots = std::make_shared<Slots>();
  for (size_t i = 0; i < batch_pages && !unannounced_.empty(); ++i, unannounced_.pop_back()) {
    const uint32_t first = unannounced_.back() * disk::slots_per_table_page;
    const uint32_t end = first + std::min(disk::slots_per_table_page, table.slot_count() - first);
    for (uint32_t slot = table.next_owned(first, end); slot < end; ++slot)
      if (table.owned(slot)) slots->push_back(slot);
  }
  store_->loader().load(*device_, pages_of(*slots),
                        [self = shared_from_this(), slots](Result<PagePins> loaded) {
                          if (!loaded.ok()) return self->fail(std::move(loaded).error());
                          if (!self->needs_are_of_now(*slots)) return self->fail(*self->gap_error_);
                          loaded->release();
                          self->finish();
                        });
}

}  // namespace sp::store
