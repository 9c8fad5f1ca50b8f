// JournalRecords: the records of a journal that are not freed yet, in memory, and the newest
// content of each of their pages. Pure memory.
#pragma once
#include <deque>
#include <vector>

#include "platform/base/checksum.h"
#include "platform/base/flat_map.h"
#include "storage/disk/journal_format.h"

namespace sp::disk::journal {

// One page of a record. It keeps the memory of that record.
struct Page {
  uint64_t number = 0;
  Buffer record;
  const std::byte* content = nullptr;
};

class Records {
 public:
  explicit Records(uint64_t tail = 0) : tail_(tail), head_(tail) {}

  uint64_t tail() const { return tail_; }
  uint64_t head() const { return head_; }  // the position of the next record
  const Record& add(Record record);        // at the head
  void free_before(uint64_t position);

  bool has(uint64_t page) const { return newest_.contains(page); }
  std::vector<Page> pages_in(uint64_t first, uint64_t count) const;  // ascending
  // The newest content of each page among the records before this position, ascending.
  std::vector<Page> pages_before(uint64_t position) const;

 private:
  struct Place {
    const Record* record = nullptr;
    size_t index = 0;
  };
  struct PageHash {
    size_t operator()(uint64_t page) const { return mix64(page); }
  };

  uint64_t tail_, head_;
  std::deque<Record> records_;
  FlatMap<uint64_t, Place, PageHash> newest_;
};

}  // namespace sp::disk::journal
