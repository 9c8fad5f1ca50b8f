#include "storage/disk/journal_records.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::disk::journal {

const Record& Records::add(Record record) {
  SP_ASSERT_OP(record.position, ==, head_);
  const Record& added = records_.emplace_back(std::move(record));
  for (size_t i = 0; i < added.pages.size(); i++) newest_[added.pages[i]] = {&added, i};
  head_ = added.end();
  return added;
}

void Records::free_before(uint64_t position) {
  for (; !records_.empty() && records_.front().position < position; records_.pop_front()) {
    for (const uint64_t page : records_.front().pages) {
      const auto found = newest_.find(page);
      if (found != newest_.end() && found->second.record == &records_.front()) newest_.erase(found);
    }
  }
  tail_ = position;
}

std::vector<Page> Records::pages_in(uint64_t first, uint64_t count) const {
  std::vector<Page> pages;
  for (uint64_t page = first; page < first + count && !newest_.empty(); page++) {
    const auto found = newest_.find(page);
    if (found == newest_.end()) continue;
    const auto& [record, index] = found->second;
    pages.push_back({page, record->bytes, record->content(index)});
  }
  return pages;
}

std::vector<Page> Records::pages_before(uint64_t position) const {
  std::vector<Page> pages;
  for (auto record = records_.rbegin(); record != records_.rend(); ++record) {
    for (size_t i = record->pages.size(); record->position < position && i-- > 0;)
      pages.push_back({record->pages[i], record->bytes, record->content(i)});
  }
  std::ranges::stable_sort(pages, {}, &Page::number);
  const auto is_same = [](const Page& one, const Page& other) {
    return one.number == other.number;
  };
  pages.erase(std::unique(pages.begin(), pages.end(), is_same), pages.end());
  return pages;
}

}  // namespace sp::disk::journal
