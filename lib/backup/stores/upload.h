// The upload of one recovery point: as a full copy, or as an increment to one earlier point of its
// machine. It continues what an interrupted upload has left, and never deletes an object.
// Thread rule: one reactor. What is passed by reference outlives the tasks.
#pragma once
#include "backup/sites/reading.h"
#include "backup/stores/local_points.h"
#include "backup/stores/part_writer.h"
#include "backup/stores/replay.h"
#include "backup/volumecare/store_config.h"

namespace sp::stores {

struct Upload {
  LocalPoint local;
  std::vector<sites::Parcel> parcels{};
  PointFile file{};  // has the parts that the store has already
  // Of a stored point that was taken later. This one gets its place and its date before that.
  uint64_t newer_serial = 0;

  bool is_full() const { return file.chain.empty(); }
  // "full", "increment" or "resumed".
  const char* how() const;
};

// The longest sequence of complete parts from the beginning of the volume, among these objects.
std::vector<PartName> longest_progress(const Objects& objects, const std::string& base);

struct ChainLimits {
  int64_t age_s = 0;
  uint32_t stretch = 1;  // multiplies the age, and the size that the increments may have
};

// Only reads. `parent`: the stored point to build on, unless its chain is damaged or has to end.
Task<Result<Upload>> plan_upload(sites::Home& home, Index& index, ChainLimits limits,
                                 LocalPoint local, std::optional<LocalPoint> parent);
// Yields the bytes that it has uploaded.
Task<Result<uint64_t>> upload_point(sites::Home& home, Index& index, std::string store,
                                    Upload upload, PartOptions options, Progress progress);

}  // namespace sp::stores
