// Goes through all worlds of a model, breadth first. A world is bytes without padding. A model has
// start(), steps(world, visit), which calls visit(name, next) for each thing that may happen, and
// fault(world): what is wrong with it, or null.
#pragma once
#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/checksum.h"

namespace sp::bands_model {

struct Explored {
  std::string fault;  // with a shortest way to it; empty: none
  size_t worlds = 0;
  std::set<std::string> steps;  // that were taken
};

// Bounds that take minutes.
inline bool is_deep() { return std::getenv("SP_BANDS_DEEP") != nullptr; }

// Of 64-bit hashes, none of them 0.
class Seen {
 public:
  bool add(uint64_t hash) {
    if (count_ * 2 >= slots_.size()) {
      Seen larger;
      larger.slots_.assign(slots_.size() * 4, 0);
      for (const uint64_t old : slots_)
        if (old != 0) larger.add(old);
      *this = std::move(larger);
    }
    size_t at = (hash >> 1) & (slots_.size() - 1);
    while (slots_[at] != 0 && slots_[at] != hash) at = (at + 1) & (slots_.size() - 1);
    if (slots_[at] == hash) return false;
    slots_[at] = hash;
    ++count_;
    return true;
  }

 private:
  std::vector<uint64_t> slots_ = std::vector<uint64_t>(1024);
  size_t count_ = 0;
};

template <class Model>
Explored explore(const Model& model) {
  using World = decltype(model.start());
  static_assert(std::has_unique_object_representations_v<World>);
  struct Way {
    size_t from;
    const char* step;
  };
  Explored found;
  Seen seen;
  std::set<const char*> taken;
  std::vector<Way> ways{{0, ""}};
  std::vector<World> level{model.start()}, next_level;
  for (size_t at = 0; !level.empty() && found.fault.empty();
       level = std::exchange(next_level, {})) {
    for (const World& world : level) {
      model.steps(world, [&](const char* step, const World& next) {
        taken.insert(step);
        if (!found.fault.empty() || !seen.add(mix64(crc64(struct_bytes(next))) | 1)) return;
        ways.push_back({at, step});
        next_level.push_back(next);
        const char* const fault = model.fault(next);
        if (fault == nullptr) return;
        for (size_t way = ways.size() - 1; way != 0; way = ways[way].from)
          found.fault.insert(0, std::string(ways[way].step) + "; ");
        found.fault += fault;
      });
      ++at;
    }
  }
  found.worlds = ways.size();
  found.steps.insert(taken.begin(), taken.end());
  return found;
}

}  // namespace sp::bands_model
