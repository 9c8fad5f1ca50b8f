// Snapshots: what commands that speak of them ask the control API.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "api/calls/snapshots.h"
#include "tools/cli/remote.h"

namespace sp::cli {

// How long snapshots stay: --delete-after, --bind.
struct Stay {
  std::chrono::milliseconds delete_after{0};  // 0: for good
  bool bind = false;                          // until nothing stands on them

  bool is_for_good() const { return !bind && delete_after.count() == 0; }
  void add(Options& verb);
  api::SnapshotExpiry expiry() const;  // empty if they stay permanently
};

// What snapshots get that are taken: --tag, and how long they stay.
struct SnapshotOptions {
  std::vector<std::string> tags;
  Stay stay;

  void add(Options& verb);
};

// Snapshots to be taken: "VOLUME", or "VOLUME@NAME", which is the name of the snapshot.
Status check_targets(const std::vector<std::string>& targets);
std::vector<std::string> volumes_of(const std::vector<std::string>& targets);
api::VolumesGroupSnapshot group_snapshot(const std::vector<std::string>& targets,
                                         const SnapshotOptions& options);
// Takes all of them at one moment, and prints their names.
int take_snapshots(Remote& remote, const std::vector<std::string>& targets,
                   const SnapshotOptions& options);
// Goes on after one that fails; the exit code is that of the first.
int delete_snapshots(Remote& remote, const std::vector<std::string>& names,
                     const Confirmation& confirmation);
// The detached volume becomes a snapshot. `delete_after` 0: it stays.
int freeze_volume(Remote& remote, const std::string& volume,
                  std::chrono::milliseconds delete_after);
// Instead of what was said when it was taken.
int keep_snapshot(Remote& remote, const std::string& name, const Stay& stay);

}  // namespace sp::cli
