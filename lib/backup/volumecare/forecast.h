// Forecast: what the policies will make of a cluster, beside its limits. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "backup/volumecare/plan.h"

namespace sp::care {

// What beacons have room for, with a log of the default size.
constexpr uint64_t agreed_bytes_max = 128u << 20;
constexpr uint64_t near_limit_percent = 80;

struct Demand {
  std::string what;  // "layers", "depth", "state", "store"
  uint64_t needed = 0, limit = 0;
  std::string text;  // for people: what is counted
  bool exceeded() const { return needed > limit; }
  bool near() const { return needed * 100 > limit * near_limit_percent; }
};

// Once all rules are full, with today's volumes. `store_bytes`: what all buckets will hold.
std::vector<Demand> demands_of(const Estate& estate, uint64_t store_bytes);

// The snapshots of an entity's own points after so many days of runs.
uint64_t snapshots_after(const Estate& estate, const std::string& entity, const Now& now,
                         int64_t days);

}  // namespace sp::care
