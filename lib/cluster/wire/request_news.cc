#include "cluster/wire/request_news.h"

#include <algorithm>

namespace sp::wire {

OpenRequest* RequestNews::add(int64_t age_ns) {
  const auto age_us = static_cast<uint64_t>(std::max<int64_t>(age_ns, 0) / 1000);
  if (age_us < request_told_after_us) return nullptr;
  ++count;
  if (oldest.size() == report_requests_max) {
    if (oldest.back().age_us >= age_us) return nullptr;
    oldest.pop_back();
  }
  const auto younger = std::find_if(oldest.begin(), oldest.end(),
                                    [age_us](const auto& row) { return row.age_us < age_us; });
  OpenRequest& row = *oldest.emplace(younger);
  row.age_us = age_us;
  return &row;
}

}  // namespace sp::wire
