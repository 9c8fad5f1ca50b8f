// CapSearch: what an opening learns of the open log page behind the newest sealed round. It is
// shown the spare homes and the lanes of that round, and what the ring has of a later one.
//
// Each cap and each first page of a sealed round says how many bytes of its records were *settled*:
// made durable by earlier rounds. So even a torn page proves the round before it, and tells when
// something that was acknowledged is missing. Pure memory, no I/O.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "storage/store/log_page.h"

namespace sp::store {

class CapSearch {
 public:
  // `lsn`: of the open page. `session` and `nonce`: of the sealed round before it.
  CapSearch(const disk::Superblock& superblock, uint64_t lsn, uint32_t session, uint64_t nonce)
      : superblock_(superblock), lsn_(lsn), session_(session), nonce_(nonce) {}

  void look_at(Bytes pages);            // anything from a spare home or a lane
  void note_settled(uint32_t settled);  // by a page that began to seal the open page

  // A later round was begun, so the sealed one was durable.
  bool proves_sealed_round() const { return any_; }
  // A later round tells of records that no whole cap has, or belongs to a later page: then the open
  // page was sealed, and the ring has lost it.
  bool lacks_records() const { return settled_told_ > records_.size() || has_later_page_; }

  Bytes records() const { return records_; }  // of the longest whole cap
  // So many bytes of them count for sure. The others do if their data are whole.
  size_t proven_bytes() const;

 private:
  const disk::Superblock& superblock_;
  uint64_t lsn_;
  uint32_t session_;
  uint64_t nonce_;
  bool any_ = false, has_later_page_ = false;
  std::vector<std::byte> records_;
  uint32_t settled_told_ = 0;  // the most that any page says
};

}  // namespace sp::store
