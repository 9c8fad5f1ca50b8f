// DamageMap: which parts of an image are there, in the format of the map files of ddrescue(1), so
// that its tools, and a second try with it, go on from there. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace sp::replicate {

class DamageMap {
 public:
  enum class Kind : char { there = '+', lost = '-', unknown = '?' };
  struct Range {
    uint64_t offset = 0, size = 0;
    Kind kind = Kind::there;
    std::string why;  // lost
  };
  // In order of offset, without gaps.
  void add(Kind kind, uint64_t size, const std::string& why = {});
  const std::vector<Range>& ranges() const { return ranges_; }
  uint64_t bytes(Kind kind) const;
  // "4 KiB at 1638400 are lost: WHY": one line each, of the first ones.
  std::string lost_text() const;
  std::string file(const std::string& program) const;

 private:
  std::vector<Range> ranges_;
  uint64_t end_ = 0;
};

}  // namespace sp::replicate
