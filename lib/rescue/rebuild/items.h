// Items: what an agreed state holds, one line each, for people and scripts; and how two states
// differ. Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::rescue {

struct Item {
  std::string kind;  // such as "node", "volume" or "tenant"
  uint64_t id = 0;
  std::string name;
  uint64_t size_bytes = 0;
  std::string detail;
  std::string secret{};  // is compared, and never shown
};
std::vector<Item> items_of(const map::Map& map);

struct Difference {
  std::string change;  // "added", "removed", "changed"
  Item item;           // as it is in the second state; removed: in the first one
  std::string before;  // of what changed: what it was
};
std::vector<Difference> differences(const map::Map& before, const map::Map& after);

std::string date_text(int64_t ms);  // "2026-12-22T07:01:02Z"; "-" for 0

}  // namespace sp::rescue
