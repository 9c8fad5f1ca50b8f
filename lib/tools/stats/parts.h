// The parts of metrics.def, made of what services and the control API have answered. `labels` has
// the cluster. Pure.
#pragma once
#include <map>
#include <optional>

#include "api/value.h"
#include "health/drive.h"
#include "platform/base/ids.h"
#include "tools/check/facts.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

struct LocalService {
  bool is_target = false;
  std::optional<meter::Snapshot> snapshot;  // none: it should be there, and has not answered
};
using LocalServices = std::map<ServiceId, LocalService>;

// part_local.cc; `labels` has the node as well.
Samples local_samples(const Labels& labels, ClusterId cluster, const LocalServices& services);
// part_drives.cc; `labels` has the node as well.
void add_drives(Samples& out, const Labels& labels, const health::Sheet& sheet, int64_t now_ms);
// part_cluster.cc
Samples cluster_samples(const Labels& labels, const api::Value& figures);  // of SpFigures
// Of SpSpaceFigures and VolumeTemplatesStatus.
Samples space_samples(const Labels& labels, const api::Value& space, const api::Value& templates);
// part_care.cc
Samples care_samples(const Labels& labels, const check::CareFacts& facts);

}  // namespace sp::stats
