#include "audit/tally.h"

#include <fmt/format.h>

#include <utility>

namespace sp::audit {

bool Tally::is_first(const Record& record) {
  const std::string sender =
      fmt::format("{} {} {} {}", record.source, record.service, record.token, record.outcome);
  const bool is_known = sums_.contains(sender);
  if (!is_known && sums_.size() < senders_max) {
    sums_.emplace(sender, Record());
    return true;
  }
  Record& sum = sums_[is_known ? sender : ""];
  const uint64_t count = sum.count + 1;
  sum = record;
  sum.count = count;
  if (!is_known) {
    sum.source = "others";
    sum.token = sum.token_id = sum.tenant = sum.service = "";
  }
  return false;
}

std::vector<Record> Tally::end_period() {
  std::vector<Record> records;
  for (auto& [sender, sum] : std::exchange(sums_, {}))
    if (sum.count != 0) records.push_back(std::move(sum));
  return records;
}

}  // namespace sp::audit
