// Judging: answers of the control API as verdicts, by the thresholds of sp-alarms(7). Pure.
#pragma once
#include <cstdint>

#include "api/value.h"
#include "tools/check/facts.h"
#include "tools/check/verdict.h"

namespace sp::check {

struct Hardware {
  api::Value status, nodes, services, disks;  // SpFigures, SpNodesList, ServicesList, DisksList
};

Verdict judge_cluster(const Hardware& hardware);  // without a quorum `status` alone is read
Verdict judge_node(const Hardware& hardware, uint64_t node);
Verdict judge_disk(const Hardware& hardware, uint64_t disk);
Verdict judge_care(const CareFacts& facts);
Verdict judge_sites(const CareFacts& facts);

}  // namespace sp::check
