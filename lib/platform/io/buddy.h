// Buddy: hands out runs of pages whose length is a power of two, each aligned to its length
// (Knowlton, 1965). A freed run joins its free neighbour, so memory that served small runs serves
// large ones later. It knows page numbers only and never touches the pages. Not thread-safe.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

namespace sp::io {

class Buddy {
 public:
  // A run of order n has 2^n pages. Room is added in runs of `top_order`, and no run is longer.
  explicit Buddy(unsigned top_order) : first_free_(top_order + 1, none) {}

  // Adds one run of the top order behind the pages that exist.
  void grow();
  // The first page of the run; nothing when no free run is long enough.
  std::optional<uint32_t> take(unsigned order);
  void give_back(uint32_t page, unsigned order);

 private:
  static constexpr uint32_t none = UINT32_MAX;
  // Means something only in the first page of a free run.
  struct Page {
    uint32_t free_order = none;
    uint32_t next = none;
    uint32_t previous = none;
  };

  unsigned top_order() const { return static_cast<unsigned>(first_free_.size() - 1); }
  void link(uint32_t page, unsigned order);
  void unlink(uint32_t page);

  std::vector<uint32_t> first_free_;  // by order
  std::vector<Page> pages_;
};

}  // namespace sp::io
