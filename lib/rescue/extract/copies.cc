#include "rescue/extract/copies.h"

#include <algorithm>
#include <tuple>

#include "platform/base/planted.h"
#include "storage/store/damage.h"

namespace sp::bare {

namespace {

struct Candidate {
  const BareDisk* disk = nullptr;
  store::SetRecord record;
  bool is_complete = false;
  Version newest;

  auto rank() const {
    const store::Damage* const damage = disk->store->damage();
    const int intact = damage == nullptr ? 2 : damage->may_be_outdated ? 0 : 1;
    return std::tuple(is_complete, is_complete ? intact : 0, !record.recovering, record.epoch,
                      newest, intact);
  }
};

// The first candidate is damaged, and so are all that are complete.
void add_fellows(Copies& copies, const std::vector<Candidate>& candidates) {
  const store::Damage& damage = *copies.truth->store->damage();
  copies.may_be_outdated = damage.may_be_outdated;
  auto common = damage.orphan_crcs();
  for (const Candidate& other : std::span(candidates).subspan(1)) {
    if (!other.is_complete || other.record.span != candidates.front().record.span) continue;
    const store::Damage& theirs = *other.disk->store->damage();
    if (theirs.may_be_outdated && !damage.may_be_outdated) continue;
    copies.fellows.push_back(other.disk);
    const auto crcs = theirs.orphan_crcs();
    if (!common) common = crcs;
    if (crcs)
      std::erase_if(*common, [&](uint64_t crc) { return !std::ranges::binary_search(*crcs, crc); });
  }
  copies.may_lack_blocks = damage.may_be_outdated || !common || !common->empty();
}

// They may have the blocks of a lost log page. For coded data, see upkeep/gatherer.cc.
void add_stale_fellows(Copies& copies, const std::vector<Candidate>& candidates, bool is_coded) {
  if (is_coded && !copies.fellows.empty()) return;
  for (const Candidate& other : std::span(candidates).subspan(1))
    if (!other.is_complete && other.record.span == candidates.front().record.span)
      copies.fellows.push_back(other.disk);
}

// The record of the set, or of the one that has its objects on a disk that has missed a split.
std::optional<store::SetRecord> record_for(const store::Store& store, SetId set, uint32_t first) {
  if (auto own = store.set_record(set); own || first == 0) return own;
  for (uint32_t count = first; count <= set.index; count *= 2) {
    auto record = store.set_record(set_before_split(set, count));
    if (record && record->span.count <= count && !SP_PLANTED_BUG(bare_misses_unsplit_copies))
      return record;
  }
  return std::nullopt;
}

std::string listed(const std::vector<DiskId>& disks, const Disks& here) {
  std::string text;
  for (const DiskId disk : disks)
    if (disk != 0 && here.find(disk) == nullptr)
      text += (text.empty() ? "disk " : ", ") + std::to_string(disk);
  return text;
}

std::string columns_away(const Disks& disks, SetId set) {
  const auto coding = disks.map->codings.find(set.group);
  if (coding == disks.map->codings.end()) return {};
  const auto band = disks.map->bands.find(map::column_of_set(set, coding->second.data).band);
  return band == disks.map->bands.end() ? "" : listed(band->second.columns, disks);
}

}  // namespace

Copies copies_of(const Disks& disks, SetId set) {
  std::vector<Candidate> candidates;
  uint32_t epoch = 0;
  const auto split = disks.splits.find(set.group);
  const uint32_t first = split == disks.splits.end() ? 0 : split->second.first;
  for (const BareDisk& disk : disks.disks) {
    const auto record = disk.store ? record_for(*disk.store, set, first) : std::nullopt;
    if (!record) continue;
    candidates.push_back({&disk, *record, false, disk.ordered_to.at(record->set)});
    if (!record->recovering) epoch = std::max(epoch, record->epoch);
  }
  const map::DiskSet* row = nullptr;
  if (disks.map)
    if (const auto found = disks.map->sets.find(set); found != disks.map->sets.end())
      row = &found->second;
  const bool row_counts = row != nullptr && row->epoch >= epoch;
  for (Candidate& candidate : candidates) {
    const DiskId id = candidate.disk->superblock.disk;
    candidate.is_complete =
        row_counts ? std::find(row->base.begin(), row->base.end(), id) != row->base.end()
                   : !candidate.record.recovering && candidate.record.epoch == epoch;
    if (store::is_outdated(candidate.record)) candidate.is_complete = false;
    if (SP_PLANTED_BUG(bare_believes_old_copies)) candidate.is_complete = true;
  }
  // The row may be a moment old. An intact copy must not pass a damaged one that is newer.
  Version decided;
  for (const Candidate& one : candidates)
    if (one.is_complete && one.disk->store->damage() != nullptr)
      decided = std::max(decided, one.disk->decided_to.at(one.record.set));
  for (Candidate& one : candidates) {
    const store::Damage* const damage = one.disk->store->damage();
    if (std::max(one.newest, one.record.complete_to) < decided &&
        (damage == nullptr || !damage->may_be_outdated))
      one.is_complete = false;
  }
  std::stable_sort(candidates.begin(), candidates.end(),
                   [](const Candidate& a, const Candidate& b) { return a.rank() > b.rank(); });
  Copies copies;
  copies.set = set;
  if (row != nullptr) copies.newer = listed(row_counts ? row->base : row->target, disks);
  if (row != nullptr) copies.columns = columns_away(disks, set);
  if (candidates.empty()) return copies;
  copies.truth = candidates.front().disk;
  copies.set = candidates.front().record.set;
  copies.modulus = std::max<uint32_t>(candidates.front().record.span.count, first);
  copies.is_complete = candidates.front().is_complete;
  copies.is_partial = candidates.front().record.recovering && !copies.is_complete;
  for (size_t i = 1; i < candidates.size(); ++i) copies.others.push_back(candidates[i].disk);
  if (copies.truth->store->damage() != nullptr) add_fellows(copies, candidates);
  if (copies.may_be_outdated)
    add_stale_fellows(copies, candidates, !disks.map || disks.map->codings.contains(set.group));
  return copies;
}

}  // namespace sp::bare
