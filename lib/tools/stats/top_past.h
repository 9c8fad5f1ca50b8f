// The past of sp-top: samples from a database of series (sp-monitoring(7)) in place of scrapes.
// Pure.
#pragma once
#include "tools/stats/top.h"

namespace sp::stats {

using SamplesByNode = std::map<std::string, std::vector<Sample>>;

// In MetricsQL: the last sample of each series that the table needs, if it is at most so old.
std::string past_query(const std::string& cluster, const TopChoice& choice, int64_t age_s);
// Of the answer to /api/v1/query. Code::failed: it is no such answer.
Result<SamplesByNode> parse_past(std::string_view answer);
// A node that has samples at only one of the two moments is left out, with a remark.
std::vector<Interval> past_intervals(const SamplesByNode& before, const SamplesByNode& after,
                                     double seconds, std::vector<std::string>& remarks);

}  // namespace sp::stats
