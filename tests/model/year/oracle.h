// Oracle: what users were promised, known without the product's idea of series and machines. Each
// block carries the number of the machine that wrote it, which is never given out twice. So the
// oracle reads from the data whose snapshot something is. Each check returns what is wrong.
#pragma once
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/year/model_site.h"

namespace sp::year {

constexpr int64_t hour_s = 3600, day_s = 24 * hour_s;
constexpr int64_t every_s = day_s, objective_s = 2 * every_s;

using MachineId = uint32_t;
constexpr MachineId machine_of(const Block& block) { return block.stamp >> 32; }
MachineId machine_in(const ModelCluster& cluster, VolumeId volume);  // 0: none

// The policy "gold" of one site.
struct Gold {
  uint32_t last = 3, monthly = 0;
  int64_t after_delete_s = 0, remote_after_delete_s = 0;  // 0: not set
  bool has_tier = false;
};

struct SeenPoint {
  MachineId machine = 0;
  std::string label, slot;  // as sp-vcctl takes them
  bool received = false, dated = false, has_policy = false;
  int64_t time_s = 0;
  std::vector<VolumeId> snapshots;
};
// Whole ones that are not in the trash, the last to come first.
std::vector<SeenPoint> points_at(const ModelSite& site);
// The volumes of each machine; not clones to look into.
std::map<MachineId, std::vector<const map::Volume*>> machines_at(const ModelSite& site);
std::string label_of(const ModelSite& site, const map::Volume& volume);

class Oracle {
 public:
  explicit Oracle(const Calendar& calendar) : calendar_(calendar) {}

  void note_deletion(MachineId machine) { deletions_.emplace(machine, calendar_.now_s()); }
  void note_purge(const ModelSite& site, VolumeId row);  // by an administrator
  void note_loss(const ModelSite& site);
  // `serials`: of the rows that have moved, by their serials at `from`.
  std::string note_move(const ModelSite& from, const ModelSite& to, MachineId machine,
                        const std::map<VolumeId, VolumeId>& serials);
  // After a run that has moved points to a lower tier, where they have other snapshots.
  std::string note_tiers(const ModelSite& site);
  // Snapshots that stay until somebody lets them go: held ones, and copies.
  std::set<VolumeId>& kept(const ModelSite& site) { return kept_[site.name]; }

  // To be called after each step that may delete points.
  std::string check_points(const ModelSite& site, const Gold& gold);
  std::string check_findings(ModelSite& site);
  static std::string check_usage(ModelSite& site);
  // `restored`: the volumes that 'clone LABEL latest' has made, or why it has failed.
  std::string check_latest(const ModelSite& site, const std::string& label,
                           const Result<std::vector<VolumeId>>& restored) const;
  bool may_expire(const SeenPoint& point, int64_t span_s) const;

 private:
  bool may_ask_for_a_choice(const ModelSite& site, const std::vector<SeenPoint>& points,
                            const SeenPoint& newest) const;
  void drop_overtaken_undo_points(std::vector<SeenPoint>& points) const;
  std::string check_content(const ModelSite& site, const SeenPoint& point);

  const Calendar& calendar_;
  std::multimap<MachineId, int64_t> deletions_;
  std::map<std::string, std::set<VolumeId>> kept_;          // by site
  std::map<std::string, std::vector<SeenPoint>> before_;    // by site
  std::map<std::string, std::set<VolumeId>> compared_;      // by site
  std::map<std::string, uint64_t> judged_index_;            // by site: of its map
  std::map<std::string, Content> taken_;                    // by identity of the snapshot
  std::set<std::pair<MachineId, std::string>> undo_slots_;  // of the points that reverts took
  // By machine, and by the site that has received it: the time of its newest point there.
  std::map<std::pair<MachineId, std::string>, int64_t> arrived_;
};

}  // namespace sp::year
