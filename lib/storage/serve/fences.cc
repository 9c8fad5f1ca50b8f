#include "storage/serve/fences.h"

#include <algorithm>

#include "cluster/map/set_rules.h"
#include "platform/base/planted.h"

namespace sp::serve {

void Fences::follow(const map::Map& map, const map::DiskSet& row, uint32_t min_copies, bool here) {
  if (revision_ == 0) unknown_to_ = ended_count(map);
  // A map may come several changes after the last one, and the set may have decided in between.
  if (decides_ || row.revision > revision_ + 1) generation_wrote_ = map.cluster.generation_last;
  if (decides_) undecidable_since_ = map.index;
  decides_ = map::may_decide(row, min_copies);
  revision_ = row.revision;
  here_ = here;
}

bool Fences::may_have_written(uint32_t generation) const {
  if (SP_PLANTED_BUG(serve_minds_late_fences_only)) return !decides_;
  if (SP_PLANTED_BUG(serve_minds_early_fences_only)) return decides_;
  return decides_ || generation <= generation_wrote_;
}

void Fences::add(uint32_t ended, VolumeId volume, uint32_t generation, uint32_t generation_before) {
  if (ended <= settled_ || !may_have_written(generation)) return;
  if (here_ && (open_.size() < listed_max || open_.contains(volume)))
    open_[volume] = {ended, generation_before};
  else
    unknown_to_ = ended;
}

void Fences::add_unknown(uint32_t ended, uint32_t generation) {
  if (may_have_written(generation)) unknown_to_ = ended;
}

void Fences::settle(uint32_t ended) {
  if (ended <= settled_) return;
  settled_ = ended;
  std::erase_if(open_, [ended](const auto& entry) { return entry.second.ended <= ended; });
}

bool Fences::is_open(VolumeId volume, uint32_t generation_decided) const {
  const auto found = open_.find(volume);
  return found != open_.end() && generation_decided <= found->second.generation_before;
}

}  // namespace sp::serve
