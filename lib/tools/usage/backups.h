// Backups: the bytes that one cluster had in the stores of sp-backup(8), minute by minute.
// Plain values. Reading blocks.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tools/usage/store.h"

namespace sp::usage {

// Each list has an element for each minute.
struct Backups {
  enum class Known : uint8_t { nothing, some_stores, all_stores };
  std::vector<Known> known;
  std::map<std::pair<std::string, std::string>, std::vector<uint64_t>> bytes;  // tenant, template
};

// `tenant`: only its bytes are wanted; empty: all.
Result<Backups> read_backups(const Store& store, Period minutes, const std::string& tenant);

}  // namespace sp::usage
