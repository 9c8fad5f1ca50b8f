#include "rescue/rebuild/bands.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/map/band_rules.h"

namespace sp::rescue {

namespace {

constexpr size_t named_max = 5;
// A stripe lies on so many disks at least, and so does a note.
constexpr size_t disks_of_a_stripe = 1 + map::parity_columns;

struct Holder {
  const Source* source = nullptr;
  ColumnFacts facts;
  DiskId disk() const { return source->disk->id; }
};

class GroupColumns {
 public:
  GroupColumns(map::Map& map, const map::AllocationGroup& group,
               const std::map<DiskId, const Source*>& here, std::vector<Remark>& remarks,
               int64_t now_ms)
      : map_(map), group_(group), here_(here), remarks_(remarks), now_ms_(now_ms) {
    for (const auto& [id, disk] : map.disks)
      if (!here.contains(id)) away_.push_back(std::to_string(id));
  }

  Status follow(uint64_t found_index, const std::vector<Source>& sources) {
    const map::Coding* const coding = map::coding_of(map_, group_.id);
    if (coding != nullptr) made_ = coding->made, k_ = coding->data;
    for (const Source& source : sources)
      for (const ColumnFacts& column : columns_of(source))
        if (column.made > std::max(made_, found_index))
          made_ = column.made, k_ = column.k, restores_ = true;
    if (k_ == 0) return has_notes() && !away_.empty() ? refusal("no column is here") : Status();
    for (const Source& source : sources) collect(source);
    if (restores_ && striped_.empty() && !has_notes() && away_.size() < disks_of_a_stripe) {
      remark("has got a scheme after this state, and nothing is coded yet: give it again");
      return {};
    }
    if (restores_) SP_CHECK(restore_rows());
    for (auto& [id, band] : map_.bands)
      if (id.group == group_.id) SP_CHECK(follow(band));
    if (!moved_.empty()) remark("columns have moved since the state: " + listed(moved_));
    if (!gone_.empty())
      remark("columns are on none of these disks, and are rebuilt: " + listed(gone_));
    if (!lost_.empty())
      remark("more than two columns are on no disk, so coded data may be lost: " + listed(lost_));
    return {};
  }

 private:
  // As AcceptLoss does (map/loss_rules.h).
  void note_loss(SetId set) {
    if (map_.cluster.feature_level < map::level_of_systems) return;
    map::Loss& loss = map_.losses[set];
    loss.set = set;
    loss.accepted_ms = now_ms_;
    loss.last_coded = map_.cluster.volume_last;
  }

  // Without what no server would have written.
  std::vector<ColumnFacts> columns_of(const Source& source) const {
    std::vector<ColumnFacts> columns;
    if (!source.disk) return columns;
    for (const ColumnFacts& column : source.disk->columns)
      if (column.stored.group == group_.id && column.made <= UINT64_MAX / 2 &&
          (column.k == 2 || column.k == 4 || column.k == 8) && column.k <= group_.set_count)
        columns.push_back(column);
    return columns;
  }

  void collect(const Source& source) {
    for (const ColumnFacts& facts : columns_of(source)) {
      if (facts.made != made_ || facts.k != k_) continue;
      const map::Column column = map::column_stored_as(facts.stored, k_);
      const auto known = here_.find(source.disk->id);
      const bool is_known = known != here_.end() && known->second->disk->uuid == source.disk->uuid;
      if (is_known) holders_[column].push_back({&source, facts});
      if (facts.newest.is_zero()) continue;
      striped_.insert(column.band);
      if (!is_known) strangers_[column.band] = &source;
    }
  }

  bool has_notes() const {
    for (const auto& [disk, source] : here_)
      for (const SetFacts& set : source->disk->sets) {
        const auto row = map_.sets.find(set.set);
        if (set.set.group != group_.id || row == map_.sets.end()) continue;
        const bool counts =
            set.epoch > row->second.epoch || std::ranges::count(row->second.base, disk) != 0;
        if (counts && set.noted != 0 && !map_.is_deleted(set.noted)) return true;
      }
    return false;
  }

  void remark(const std::string& text) {
    remarks_.push_back({"erasure", fmt::format("template {}: {}", group_.template_name, text)});
  }

  Error refusal(const std::string& why) const {
    return {Code::refused,
            fmt::format("template {} has coded data that the newest state does not know, and {}. "
                        "Give a newer state{}. If there is no more, read the volumes with "
                        "sp-disk-read, and start no server before",
                        group_.template_name, why,
                        away_.empty() ? "" : ", or disk " + listed(away_) + " too")};
  }

  Status restore_rows() {
    if (map_.cluster.feature_level < map::level_of_coding)
      return refusal(fmt::format("that is of feature level {}", map_.cluster.feature_level));
    map_.index = std::max(map_.index, made_ + indexes_skipped);
    map_.codings[group_.id] = {group_.id, static_cast<uint8_t>(k_), map::coding_after_ms, 0, made_};
    std::erase_if(map_.bands, [this](const auto& row) { return row.first.group == group_.id; });
    for (uint32_t index = 0; index < group_.set_count / k_; ++index) {
      const SetId id{group_.id, static_cast<uint16_t>(index)};
      map_.bands[id] = {id, 0, first_choice(id), first_choice(id)};
    }
    remark(
        fmt::format("the scheme {} is restored from the disks, and paused: set its age and rate "
                    "with sp-template update",
                    map::scheme_text(k_)));
    return {};
  }

  // For columns that hold nothing. Placement moves them when it knows better.
  std::vector<DiskId> first_choice(SetId band) const {
    std::vector<DiskId> disks;
    for (uint32_t position = 0; position < k_; ++position)
      disks.push_back(map_.sets.at(map::set_of_band(band, k_, position)).target.front());
    for (uint32_t position = 0; position < k_; ++position)
      for (const DiskId disk : map_.sets.at(map::set_of_band(band, k_, position)).target)
        if (std::ranges::count(disks, disk) == 0) disks.push_back(disk);
    disks.resize(k_ + map::parity_columns, disks.back());
    return disks;
  }

  // False: no disk that is here has the column, and none that is away is believed to.
  bool follow(map::Band& band, uint8_t position) {
    DiskId& column = band.columns[position];
    DiskId& wanted = band.wanted[position];
    const Holder *named = nullptr, *best = nullptr;
    for (const Holder& holder : holders_[{band.id, position}]) {
      if (holder.disk() == column && !restores_)
        named = &holder;
      else if (!holder.facts.filling && (!best || holder.facts.newest > best->facts.newest))
        best = &holder;
      else if (restores_ && holder.facts.filling)
        wanted = holder.disk();
    }
    const bool is_away = column != 0 && !here_.contains(column) && !restores_;
    if (best == nullptr) return named != nullptr || is_away;
    if (named != nullptr && (best->facts.newest < named->facts.newest ||
                             (best->facts.newest == named->facts.newest && !named->facts.filling)))
      return true;
    // It may have been the column before the one that is away, or lost, and have missed stripes.
    if (named == nullptr && !restores_ && best->disk() != wanted && (is_away || column == 0)) {
      wanted = best->disk();
      return is_away;
    }
    const bool is_being_filled = std::ranges::any_of(
        holders_[{band.id, position}],
        [wanted](const Holder& holder) { return holder.disk() == wanted && holder.facts.filling; });
    column = best->disk();
    if (!is_being_filled) wanted = column;
    if (!restores_) moved_.push_back(fmt::format("{} to disk {}", name_of(band, position), column));
    return true;
  }

  Status follow(map::Band& band) {
    band.revision = map_.index;
    std::vector<uint8_t> missing;
    for (uint8_t position = 0; position < band.columns.size(); ++position)
      if (!follow(band, position)) missing.push_back(position);
    const bool may_be_away = restores_ && !away_.empty();
    const bool unseen = may_be_away && away_.size() >= disks_of_a_stripe;
    if (!striped_.contains(band.id) && !unseen) return {};
    if (missing.size() > map::parity_columns) {
      const std::string lacks =
          fmt::format("{} lacks {} columns", map::band_text(band.id), missing.size());
      if (const auto stranger = strangers_.find(band.id); stranger != strangers_.end())
        return refusal(fmt::format("{}: one is on {}, a disk that the state does not know", lacks,
                                   stranger->second->name()));
      if (may_be_away) return refusal(lacks);
      // Their disks stay in the row, and make what can be made.
      lost_.push_back(map::band_text(band.id));
      note_loss(map::set_of_band(band.id, k_, 0));
      return {};
    }
    for (const uint8_t position : missing)
      if (std::exchange(band.columns[position], 0) != 0) gone_.push_back(name_of(band, position));
    return {};
  }

  static std::string name_of(const map::Band& band, uint8_t position) {
    return fmt::format("{} of {}", position, map::band_text(band.id));
  }

  map::Map& map_;
  const map::AllocationGroup& group_;
  const std::map<DiskId, const Source*>& here_;
  std::vector<Remark>& remarks_;
  const int64_t now_ms_;
  std::vector<std::string> away_;  // disks

  // The life of its coding that counts.
  uint64_t made_ = 0;
  uint32_t k_ = 0;
  bool restores_ = false;  // the state does not know it
  std::map<map::Column, std::vector<Holder>> holders_;
  std::set<SetId> striped_;                   // bands
  std::map<SetId, const Source*> strangers_;  // by band: has stripes, and is no disk of the state
  std::vector<std::string> moved_, gone_, lost_;
};

}  // namespace

Result<std::vector<Remark>> follow_columns(map::Map& map, uint64_t found_index,
                                           const std::map<DiskId, const Source*>& here,
                                           const std::vector<Source>& sources, int64_t now_ms) {
  std::vector<Remark> remarks;
  for (const auto& [id, group] : map.groups)
    SP_CHECK(GroupColumns(map, group, here, remarks, now_ms).follow(found_index, sources));
  return remarks;
}

std::string listed(const std::vector<std::string>& names) {
  std::string text;
  for (size_t i = 0; i < std::min(names.size(), named_max); ++i)
    text += (i == 0 ? "" : ", ") + names[i];
  if (names.size() > named_max) text += fmt::format(" and {} more", names.size() - named_max);
  return text;
}

}  // namespace sp::rescue
