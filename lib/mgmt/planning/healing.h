// Whether healing (sp-healing(7)) is due, and why it waits. The job (jobs/healer.cc), sp-status
// and the API all ask these functions. They read no clock and do no I/O.
//
// How long a disk is down is not in the map. Each management service measures it on its monotonic
// clock, whether it is active or not. So the time of day does not matter, and a service that
// becomes active continues the count. A service that starts counts from then, which only delays
// healing.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/heal_rules.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"
#include "platform/io/clock.h"

namespace sp::mgmt {

struct Usage;

// What is healed by itself: a template, or one room of a template that spans rooms. Copies never
// leave their room, so disks that are down in one room are no reason to wait in the other.
using HealingScope = std::pair<GroupId, std::string>;

// What one management service has seen of the disks.
struct HealingWatch {
  struct Down {
    io::Instant since;
    io::Instant counts_from;  // `since`, or the end of the maintenance of its node
    io::Instant seen{};       // last
  };
  struct Misfit {  // the last result of fit_healing()
    std::vector<DiskId> disks;
    std::optional<map::Obstacle> obstacle;
  };
  std::map<DiskId, Down> down;         // map::disks_to_heal(), until they have caught up
  std::map<DiskId, io::Instant> back;  // healed disks that serve, and since when
  std::map<HealingScope, Misfit> of_down;
  Misfit of_back;
  std::map<HealingScope, std::vector<DiskId>> tried;  // the disks that were due last
  uint32_t incarnation = 0;

  // To be called with a current map, at least once a second while is_idle() is false.
  void follow(const map::Map& map, io::Instant now, int64_t now_ms);
  // Cheap, for each change of the map: a disk that is back may be down for only a moment.
  void forget_changed(const map::Map& map);
  bool is_idle() const { return down.empty() && back.empty(); }
};

struct HealingVerdict {
  GroupId group = 0;                      // as in HealDisks
  std::string room{};                     // of the disks, if the group spans rooms
  std::vector<DiskId> disks;              // empty: there is nothing to do
  std::optional<map::Obstacle> obstacle;  // nothing: HealDisks may be proposed, if it fits
  io::Duration longest{};                 // for which one of the disks is down, or back
  io::Duration left{};                    // of the delay
  HealingScope scope() const { return {group, room}; }
  // The obstacle is none, or one that fit_healing() has found and that may have gone since.
  bool is_due() const {
    return !disks.empty() && !(obstacle && obstacle->kind <= map::Hindrance::delay);
  }
};

// One for each HealingScope with disks that are down, the most endangered first.
// `now_ms`: the time of the cluster, for maintenance.
std::vector<HealingVerdict> judge_templates(const map::Map& map, const HealingWatch& watch,
                                            io::Instant now, int64_t now_ms);
// All disks that are down, with the first obstacle of those verdicts.
HealingVerdict judge_healing(const map::Map& map, const HealingWatch& watch, io::Instant now,
                             int64_t now_ms);
// Of healed disks that are up again: they get their share when they have stayed up for a while.
HealingVerdict judge_return(const map::Map& map, const HealingWatch& watch, io::Instant now);

struct HealingFit {
  std::optional<map::HealDisks> command;
  std::optional<map::Obstacle> misfit;  // of the first choice that did not fit
};
// Tries all disks of the verdict, and then those of each fault set. Computes their placements.
HealingFit fit_healing(const map::Map& map, const HealingVerdict& verdict, bool undo,
                       int64_t now_ms, const std::vector<member::ServiceReport>& reports,
                       const Usage& usage);

}  // namespace sp::mgmt
