#include "storage/store/cap_search.h"

#include <algorithm>

namespace sp::store {

void CapSearch::look_at(Bytes pages) {
  for (size_t at = 0; at < pages.size(); at += page_bytes) {
    const Bytes page = pages.subspan(at, page_bytes);
    const std::optional<FoundCap> cap = open_cap(page, superblock_, nonce_);
    if (!cap || cap->header.session != session_) continue;
    if (cap->whole && cap->header.lsn > lsn_) has_later_page_ = true;
    if (cap->header.lsn != lsn_) continue;
    any_ = true;
    note_settled(settled_bytes(cap->header));
    if (!cap->whole || cap->header.record_bytes <= records_.size()) continue;
    const Bytes records = log_payload(page, cap->header);
    records_.assign(records.begin(), records.end());
  }
}

void CapSearch::note_settled(uint32_t settled) { settled_told_ = std::max(settled_told_, settled); }

size_t CapSearch::proven_bytes() const { return std::min<size_t>(settled_told_, records_.size()); }

}  // namespace sp::store
