// What holds for a primary between any two events. Inherited records come from disks and peers, so
// nothing is asserted of their content.
#include <algorithm>

#include "platform/base/assert.h"
#include "storage/serve/primary.h"

namespace sp::serve {

// Records get their numbers at the back and are decided at the front. So those that this leadership
// has numbered are the newest ones, without a gap.
size_t Primary::own_undecided() const { return std::min<size_t>(undecided_.size(), sequence_); }

void Primary::check_invariants() const {
  const size_t own = own_undecided();
  const Version last(epoch(), sequence_);
  SP_ASSERT(phase_ == Phase::active || sequence_ == 0);
  if (own > 0) SP_ASSERT(undecided_.back()->prepare.record.version == last);
  if (own < sequence_) SP_ASSERT(decided_to_ == Version(epoch(), sequence_ - own));
  SP_ASSERT(std::max({direct_to_, inherited_to_, ended_to_}) <= last);
  SP_ASSERT_OP(orders_untold_, <=, own);
  SP_ASSERT_OP(epoch_checks_.passed, <=, epoch_checks_.begun);
  SP_ASSERT(!evicting_self_ || holds_reads());
  if (context_.host.buggify != nullptr) check_each_record();
}

// Only in the simulator, because it takes time for each undecided record.
void Primary::check_each_record() const {
  uint32_t copies = 0;
  for (const Copy& copy : copies_) copies |= copy.bit();
  const size_t own = own_undecided();
  size_t newer = undecided_.size();
  Version before = decided_to_;
  for (const Write* const write : undecided_) {
    --newer;
    const wire::CopyRecord& record = write->prepare.record;
    SP_ASSERT(newer < own ? record.version == Version(epoch(), sequence_ - newer)
                          : record.version > before);
    before = record.version;
    SP_ASSERT_OP(write->is_untold, ==, newer < orders_untold_);
    SP_ASSERT_OP((write->acked | write->failed | write->counts | write->has_early) & ~copies, ==,
                 0U);
    if (!write->loaded || record.discard) continue;
    SP_ASSERT_OP(write->prepare.crcs.size(), ==, size_t{record.block_count});
    SP_ASSERT_OP(write->data.size(), ==, size_t{record.block_count} * limits::block_bytes);
  }
  for (const auto& [volume, grant] : grants_) SP_ASSERT_OP(grant.number, <=, grant_last_);
}

}  // namespace sp::serve
