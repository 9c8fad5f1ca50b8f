// One member of a SystemRig loses its agreed state, and is rebuilt from all its disks. The hosts
// and the other members run on. This class compares the rebuilt state with the lost one, and says
// which effects sp-system(7) and sp-state(8) then allow. The rig outlives it.
#pragma once
#include "cluster/map/rebuilds.h"
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {

// The services whose log says that they refuse a rebuilt state (STATE-LOST in sp-recovery(7)).
class Refusals {
 public:
  // This object outlives the clusters of the result.
  ClusterSetup listening(ClusterSetup setup) {
    if (!setup.line_sink) setup.world.log_least = LogLevel::error;
    setup.line_sink = [this, next = setup.line_sink](std::string_view line) {
      if (line.find("the beacons have a state of an older day") != std::string_view::npos)
        lines_.emplace_back(line);
      if (next) next(line);
    };
    return setup;
  }
  // Each refusal is taken once.
  bool take(const io::SimHost& process) {
    const std::string name = " " + process.name() + ": ";
    return std::erase_if(lines_, [&name](const std::string& line) {
             return line.find(name) != std::string::npos;
           }) != 0;
  }
  std::string first() const { return lines_.empty() ? "" : lines_.front(); }

 private:
  std::vector<std::string> lines_;
};

class MemberRebuild {
 public:
  explicit MemberRebuild(SystemRig& rig) : rig_(rig) {}
  ~MemberRebuild() { rig_.each_turn.erase("rebuild"); }
  MemberRebuild(const MemberRebuild&) = delete;
  MemberRebuild& operator=(const MemberRebuild&) = delete;

  // Once. Returns when a beacon has the rebuilt state.
  void run(size_t i, uint64_t era_id) {
    const map::Map lost = rig_.map(i);
    REQUIRE_NE(lost.index, 0);
    stopped_at_ = rig_.world().now();
    rig_.end_member(i);
    REQUIRE_EQ(rebuild_stopped(rig_.member(i), era_id), "");
    rig_.until([&] { return rig_.map(i).index != 0; });
    const map::Map& rebuilt = rig_.map(i);
    REQUIRE_GT(rebuilt.cluster.incarnation, lost.cluster.incarnation);
    compare_rows(lost, rebuilt);
    compare_moves(lost, rebuilt);
    rig_.each_turn["rebuild"] = [this] { look_for_salvaged(); };
  }

  // All ids are "~GLOBALID".

  // "Metadata changes from the last second may be missing."
  bool may_have_lost(const std::string& snapshot, io::Instant taken_at) const {
    return missing_.contains(snapshot) && taken_at + state_on_disks_within >= stopped_at_;
  }
  // The rebuilt state lacks a new size. A service that writes this volume has to refuse it.
  bool lacks_size_of(const std::string& volume) const { return changed_.contains(volume); }
  // The source had handed the volume over, and the rebuilt destination lacks the end of its copy.
  // It has become a snapshot in the source, which has to have all writes.
  bool is_salvaged(const std::string& volume) const { return salvaged_.contains(volume); }
  bool may_be_salvaged(const std::string& volume) const { return at_risk_.contains(volume); }
  // The rebuilt source lists the volume, and has to ask whether it has arrived.
  bool is_in_doubt(const std::string& volume) const {
    return in_doubt_.contains(volume) && in_doubt_.at(volume).is_open(rig_);
  }

 private:
  struct Move {
    size_t source = 0;
    map::MoveId id = 0;
    bool is_open(SystemRig& rig) const {
      return rig.map(source).index == 0 || rig.map(source).departures.contains(id);
    }
  };

  static std::string id_of(const map::Map& map, VolumeId serial) {
    return "~" + api::global_id(map, serial);
  }

  void compare_rows(const map::Map& lost, const map::Map& rebuilt) {
    for (const auto& [serial, row] : lost.volumes) {
      const auto kept = rebuilt.volumes.find(serial);
      if (kept == rebuilt.volumes.end())
        missing_.insert(id_of(lost, serial));
      else if (kept->second.size_bytes != row.size_bytes)
        changed_.insert(id_of(lost, serial));
    }
  }

  static bool lacks_copy(const map::Map& rebuilt, const map::Arrival& lost) {
    const auto kept = rebuilt.arrivals.find(lost.id);
    if (kept == rebuilt.arrivals.end()) return true;
    const map::Arrival& row = kept->second;
    if (row.phase != map::ArrivalPhase::expected) return false;
    return lost.phase == map::ArrivalPhase::arrived || row.contents != lost.contents ||
           row.targets != lost.targets || row.snapshots != lost.snapshots;
  }

  void compare_moves(const map::Map& lost, const map::Map& rebuilt) {
    for (size_t i = 0; i < rig_.size(); ++i) {
      for (const auto& [id, departure] : rig_.map(i).departures) {
        const auto arrival = lost.arrivals.find(id);
        for (const VolumeId serial : departure.volumes) {
          if (!rig_.map(i).volumes.contains(serial)) continue;
          if (departure.is_in_doubt) in_doubt_[id_of(rig_.map(i), serial)] = {i, id};
          if (arrival != lost.arrivals.end() && lacks_copy(rebuilt, arrival->second))
            at_risk_[id_of(rig_.map(i), serial)] = {i, id};
        }
      }
    }
  }

  void look_for_salvaged() {
    std::erase_if(at_risk_, [this](const auto& entry) {
      const auto& [volume, move] = entry;
      if (is_salvaged(volume) || move.is_open(rig_)) return false;
      const map::Volume* const row = rig_.row_in(move.source, volume);
      if (row == nullptr || !row->tags.contains("salvaged")) return true;
      REQUIRE_EQ(row->tags.at("salvaged"), "complete");
      salvaged_.insert(volume);
      return false;
    });
  }

  SystemRig& rig_;
  io::Instant stopped_at_;
  std::set<std::string> missing_, changed_, salvaged_;
  std::map<std::string, Move> at_risk_, in_doubt_;
};

}  // namespace sp::sim
