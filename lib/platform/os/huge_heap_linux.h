// Puts the heap of a program on transparent huge pages. A server looks up a random place of its
// index for each request, and with small pages nearly each of these misses the TLB.
//
// Only a program that links tcmalloc may include this header. The library does not link it.
// Thread rule: call it once, before any other thread starts.
#pragma once
#include <gperftools/malloc_extension.h>
#include <sys/mman.h>

#include <algorithm>

#include "platform/os/os_linux.h"

namespace sp::os {

// Takes whole huge pages from tcmalloc's own source of memory.
class HugePageSource final : public SysAllocator {
 public:
  explicit HugePageSource(SysAllocator& source) : source_(source) {}

  void* Alloc(size_t size, size_t* actual_size, size_t alignment) override {
    if (actual_size == nullptr || size > SIZE_MAX - huge_page_bytes)
      return source_.Alloc(size, actual_size, alignment);
    const size_t rounded = (size + huge_page_bytes - 1) / huge_page_bytes * huge_page_bytes;
    void* const memory = source_.Alloc(rounded, actual_size, std::max(alignment, huge_page_bytes));
    if (memory != nullptr) madvise(memory, *actual_size, MADV_HUGEPAGE);
    return memory;
  }

 private:
  static constexpr size_t huge_page_bytes = size_t{2} << 20;
  SysAllocator& source_;
};

inline void put_heap_on_huge_pages() {
  // With "always" the heap has huge pages already. The advice would only add waits for compaction.
  const auto mode = read_small_file("/sys/kernel/mm/transparent_hugepage/enabled");
  if (!mode.ok() || mode->find("[madvise]") == std::string::npos) return;
  MallocExtension& heap = *MallocExtension::instance();
  SysAllocator* const source = heap.GetSystemAllocator();
  if (source == nullptr) return;  // another allocator has replaced tcmalloc
  // It is never freed, because the heap can grow until the process ends.
  static auto* const huge = new HugePageSource(*source);
  heap.SetSystemAllocator(huge);
}

}  // namespace sp::os
