// Bare disks: devices and files of stopped servers, opened for reading only, and what the newest of
// them knows of the cluster (disk/state_copy.h). Nothing is written, and no cluster is needed.
//
// Each disk shows all that is on it, as if every write were decided: what was acknowledged is there
// on each complete copy, decided or as a record (map/set_rules.h). Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "storage/disk/superblock.h"
#include "storage/store/store.h"

namespace sp::bare {

struct BareDisk {
  std::string path;
  disk::Superblock superblock;
  map::Mark mark;          // of its copy of the agreed state; incarnation 0: it has none
  int64_t written_ms = 0;  // when that was written
  std::unique_ptr<store::Store> store;  // null: not to be read; `problem` says why
  std::string problem;
  std::map<SetId, Version> ordered_to;  // the newest write of each set, apart from early content
  std::map<SetId, Version> decided_to{};
};

struct Disks {
  std::vector<BareDisk> disks;  // in the order given
  std::optional<map::Map> map;  // the newest state that any of them has
  size_t map_from = 0;          // the disk that has it
  // What the disks and the state know of splits. The state has been split as far.
  std::map<GroupId, SetCount> splits;
  // Of the disks that are read.
  const BareDisk* find(DiskId id) const;
};

// Disks that cannot be read, or do not belong to the others, are there with their problem. An error
// when none is left, or a path is no disk of any cluster, or they are of two clusters.
void open_disks(io::Host& host, const std::vector<std::string>& paths,
                Callback<void(Result<std::shared_ptr<Disks>>)> done,
                const disk::Keyring& keys = {});

}  // namespace sp::bare
