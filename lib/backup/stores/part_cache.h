// PartCache: bounded room for downloaded frames. The oldest entries go first. Its users check what
// they get from it. Thread rule: one thread; its calls may block.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <string>

namespace sp::stores {

// All frames of a part without an index have to fit.
constexpr uint64_t cache_bytes_min = 128U << 20;

class PartCache {
 public:
  virtual ~PartCache() = default;
  virtual void put(uint64_t key, std::string_view content) = 0;
  virtual std::optional<std::string> get(uint64_t key) = 0;
};

class MemoryCache final : public PartCache {
 public:
  explicit MemoryCache(uint64_t bytes_max = cache_bytes_min) : bytes_max_(bytes_max) {}
  void put(uint64_t key, std::string_view content) override;
  std::optional<std::string> get(uint64_t key) override;

 private:
  uint64_t bytes_max_, bytes_ = 0;
  std::map<uint64_t, std::string> entries_;
  std::deque<uint64_t> keys_;  // the oldest first
};

}  // namespace sp::stores
