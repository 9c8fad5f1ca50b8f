#include "platform/base/own_pages_linux.h"

#include <sys/mman.h>

namespace sp {

namespace {

class OwnPages final : public BufferSource {
 public:
  std::byte* take(size_t size_bytes) override {
    void* const memory =
        ::mmap(nullptr, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? nullptr : static_cast<std::byte*>(memory);
  }
  void give_back(std::byte* memory, size_t size_bytes) noexcept override {
    ::munmap(memory, size_bytes);
  }
};

}  // namespace

BufferSource& own_pages() {
  static OwnPages pages;
  return pages;
}

}  // namespace sp
