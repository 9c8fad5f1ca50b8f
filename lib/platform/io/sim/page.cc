#include "platform/io/sim/page.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "platform/base/assert.h"

namespace sp::io {

namespace {
constinit std::byte zero_bytes[SimPage::size_bytes]{};  // never written to
}

thread_local constinit SimPage::Content SimPage::zeros{zero_bytes, 1};

// Pages come and go all the time, and worlds come one after the other: memory that was taken once
// is kept, in large pages, as a run touches tens of thousands of ours.
struct SimPage::Pool {
  static constexpr size_t slab_bytes = 2u << 20;
  static constexpr size_t slab_pages = slab_bytes / size_bytes;
  struct Slab {
    std::byte* memory;
    std::array<Content, slab_pages> contents;
  };
  std::vector<std::unique_ptr<Slab>> slabs;
  std::vector<Content*> free;

  void grow() {
    auto slab = std::make_unique<Slab>();
    void* const memory = std::aligned_alloc(slab_bytes, slab_bytes);
    SP_ASSERT(memory != nullptr);
    madvise(memory, slab_bytes, MADV_HUGEPAGE);  // where the kernel has none, small ones do
    slab->memory = static_cast<std::byte*>(memory);
    for (size_t i = slab_pages; i-- > 0;) {
      slab->contents[i] = {slab->memory + i * size_bytes, 0};
      free.push_back(&slab->contents[i]);
    }
    slabs.push_back(std::move(slab));
  }
  ~Pool() {
    for (const auto& slab : slabs) std::free(slab->memory);
  }
  static Pool& get() {
    thread_local Pool pool;
    return pool;
  }
};

SimPage SimPage::fresh() {
  Pool& pool = Pool::get();
  if (pool.free.empty()) pool.grow();
  Content* const content = pool.free.back();
  pool.free.pop_back();
  content->references = 1;
  return SimPage(content);
}

void SimPage::give_back(Content* content) noexcept { Pool::get().free.push_back(content); }

SimPage SimPage::of(Bytes bytes) {
  SP_ASSERT_OP(bytes.size(), ==, size_bytes);
  if (std::memcmp(bytes.data(), zero_bytes, size_bytes) == 0) {
    ++zeros.references;
    return SimPage(&zeros);
  }
  SimPage page = fresh();
  std::memcpy(page.content_->memory, bytes.data(), size_bytes);
  return page;
}

std::byte* SimPage::own() {
  SP_ASSERT(content_ != nullptr);
  if (content_->references > 1) {
    SimPage copy = fresh();
    std::memcpy(copy.content_->memory, content_->memory, size_bytes);
    *this = std::move(copy);
  }
  return content_->memory;
}

SimWrite::SimWrite(uint64_t at, Bytes bytes) : offset(at), size(bytes.size()) {
  constexpr uint64_t unit = SimPage::size_bytes;
  pages.reserve((at + size + unit - 1) / unit - at / unit);
  while (!bytes.empty()) {
    const uint64_t within = at % unit;
    const uint64_t length = std::min<uint64_t>(bytes.size(), unit - within);
    if (length == unit) {
      pages.push_back(SimPage::of(bytes.first(unit)));
    } else {
      pages.push_back(SimPage::fresh());
      std::memcpy(pages.back().own() + within, bytes.data(), length);
    }
    bytes = bytes.subspan(length);
    at += length;
  }
}

bool SimWrite::holds(const std::byte* bytes) const {
  bool same = true;
  each_page([&](uint64_t, uint64_t within, uint64_t length, const SimPage& page) {
    same = same && std::memcmp(bytes, page.data() + within, length) == 0;
    bytes += length;
  });
  return same;
}

void SimWrite::copy_to(MutableBytes bytes) const {
  SP_ASSERT_OP(bytes.size(), ==, size);
  std::byte* to = bytes.data();
  each_page([&](uint64_t, uint64_t within, uint64_t length, const SimPage& page) {
    std::memcpy(to, page.data() + within, length);
    to += length;
  });
}

SimWrite SimWrite::at(uint64_t other_offset) && {
  if (other_offset % SimPage::size_bytes == offset % SimPage::size_bytes) {
    offset = other_offset;
    return std::move(*this);
  }
  std::vector<std::byte> bytes(size);
  copy_to(bytes);
  return {other_offset, bytes};
}

}  // namespace sp::io
