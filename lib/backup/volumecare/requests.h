// Between the rows of VolumeCare and the calls of the control API. Plain values.
#pragma once
#include "api/async_client.h"
#include "api/calls/buckets.h"
#include "api/calls/lists.h"
#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "backup/volumecare/estate.h"

namespace sp::keeper {

using Pairs = std::map<std::string, std::string>;

// A bucket that does not exist is empty, and has no name.
Task<Result<api::Bucket>> read_bucket(api::AsyncClient& client, std::string name);
care::Row row_of(api::ListedVolume listed);
api::SeenVolume as_seen(const care::Row& row, bool is_snapshot);

api::VolumesGroupSnapshot take_point(const care::Take& take, const care::Tags& more = {},
                                     int64_t delete_after_s = 0);
// An empty value takes its tag away.
api::SnapshotUpdate tag_snapshot(const std::string& global_id, const Pairs& tags);
api::VolumeUpdate tag_volume(const std::string& global_id, const Pairs& tags);
// It fails with Code::stale unless the snapshots are still as these rows say.
api::SpPurge purge_snapshots(const std::vector<care::Row>& snapshots);

}  // namespace sp::keeper
