// Tally: bounds the records that a flood of refusals causes. The first refusal of a sender gets a
// record at once. Its repetitions get one record with their count at the end of the period.
// Thread rule: a plain value.
#pragma once
#include <map>
#include <optional>

#include "audit/record.h"

namespace sp::audit {

class Tally {
 public:
  static constexpr size_t senders_max = 64;  // in one period; further ones are summed together

  bool is_first(const Record& record);  // false: it was counted
  std::vector<Record> end_period();

 private:
  std::map<std::string, Record> sums_;  // the last repetition, with the count of all
};

}  // namespace sp::audit
