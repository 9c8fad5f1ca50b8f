// Line: VolumeCare's way to the control API and to the time. A command has one that blocks, the
// simulator one that loses requests; what is above them is the same.
//
// Thread rule: one thread. No callback runs inside the call that was given it.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "api/value.h"
#include "backup/volumecare/estate.h"
#include "platform/io/clock.h"

namespace sp::keeper {

struct Call {
  std::string path;  // after the prefix
  bool changes = false;
  std::string json;
  std::vector<std::string> members;  // of the rows of a list; empty: all
};

class Line : public io::Clock {
 public:
  // Code::timed_out: a change may have been made.
  virtual void ask(Call call, std::function<void(Result<api::Value>)> done) = 0;
  virtual void pause(io::Duration length, std::function<void()> then) = 0;
  // What tells this process from all others, and whether the one of such a name has ended for sure.
  virtual std::string self() const = 0;
  virtual bool has_ended(const std::string& process) const = 0;
};

// The requests of VolumeCare.
Call get(std::string path, std::vector<std::string> members = {});
Call post(std::string path, std::string json = "");
// `version`: only if the bucket still has it (Code::stale). An empty value takes its key away.
Call set_pairs(const std::string& bucket, const care::Tags& pairs, std::optional<uint64_t> version);
Call take_point(const care::Take& take, const care::Tags& more = {}, int64_t delete_after_s = 0);
// An empty value takes its tag away.
Call tag_snapshot(const care::Row& snapshot, const care::Tags& tags);
Call tag_volume(const std::string& global_id, const care::Tags& tags);
// Without `for_good` it can be had back for a while.
Call delete_volume(const std::string& global_id, bool for_good);
// Code::stale unless they are as these rows say, and the buckets have these versions.
using BucketVersions = std::map<std::string, uint64_t>;
Call purge_snapshots(const std::vector<care::Row>& snapshots, const BucketVersions& buckets,
                     bool for_good);
// Without a `tenant`, the volume gets that of the snapshot.
Call clone_snapshot(const care::Row& snapshot, const std::string& name, const care::Tags& tags,
                    const std::string& tenant = "");
Call revert_volume(const std::string& global_id, const std::string& snapshot_id);

}  // namespace sp::keeper
