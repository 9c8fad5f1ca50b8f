#include "platform/io/buddy.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::io {

void Buddy::grow() {
  const auto first = static_cast<uint32_t>(pages_.size());
  pages_.resize(pages_.size() + (size_t{1} << top_order()));
  link(first, top_order());
}

std::optional<uint32_t> Buddy::take(unsigned order) {
  unsigned found = order;
  while (found <= top_order() && first_free_[found] == none) ++found;
  if (found > top_order()) return std::nullopt;
  const uint32_t page = first_free_[found];
  unlink(page);
  while (found > order) {
    --found;
    link(page + (1u << found), found);
  }
  return page;
}

void Buddy::give_back(uint32_t page, unsigned order) {
  SP_ASSERT(page < pages_.size() && page % (1u << order) == 0 && pages_[page].free_order == none);
  for (; order < top_order(); ++order) {
    const uint32_t neighbour = page ^ (1u << order);
    if (pages_[neighbour].free_order != order) break;
    unlink(neighbour);
    page = std::min(page, neighbour);
  }
  link(page, order);
}

void Buddy::link(uint32_t page, unsigned order) {
  const uint32_t next = first_free_[order];
  pages_[page] = {order, next, none};
  if (next != none) pages_[next].previous = page;
  first_free_[order] = page;
}

void Buddy::unlink(uint32_t page) {
  const Page gone = pages_[page];
  (gone.previous == none ? first_free_[gone.free_order] : pages_[gone.previous].next) = gone.next;
  if (gone.next != none) pages_[gone.next].previous = gone.previous;
  pages_[page] = {};
}

}  // namespace sp::io
