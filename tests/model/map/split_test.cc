// One disk set splits while its old primary goes on writing (storage/serve/splits.h). All orders of
// events are explored, for two acting copies and a third disk that both primaries may want to fill.
// Object 0 stays in the set, and object 1 goes to the new one.
#include <doctest/doctest.h>

#include <array>

#include "model/bands/explore.h"

namespace sp::split_model {
namespace {

enum class Mistake : uint8_t {
  none,
  keeps_epoch_open,
  seal_lost_at_restart,
  drops_undecided,
  begins_before_split,
  begins_old_epoch,
};

constexpr size_t halves = 2, acting = 2, disk_count = 3;
constexpr uint8_t old_epoch = 1, new_epoch = 2;

struct SplitDisk {
  std::array<uint8_t, halves> epoch{};  // of its record; 0: it has none
  std::array<bool, halves> sealed{};
  std::array<std::array<bool, halves>, halves> holds{};  // by set, by object
  bool is_split = false;                                 // it has heard of the split
  bool has_old_span = false;                             // its record of set 0 is for both objects
};

struct SplitWorld {
  std::array<SplitDisk, disk_count> disks{};
  bool is_agreed = false;
  // The old primary, by object.
  std::array<std::array<bool, acting>, halves> acknowledged{};
  std::array<bool, halves> answered{};
  // The new primaries, by set. Each may go on without the first copy.
  std::array<std::array<bool, acting>, halves> begun{};
  std::array<bool, halves> inherited{}, is_active{};
};

struct SplitModel {
  Mistake mistake = Mistake::none;

  static SplitWorld start() {
    SplitWorld world;
    for (size_t disk = 0; disk < acting; ++disk) {
      world.disks[disk].epoch[0] = old_epoch;
      world.disks[disk].has_old_span = true;
    }
    return world;
  }

  void split(SplitDisk& disk) const {
    disk.is_split = true;
    if (!std::exchange(disk.has_old_span, false)) return;
    disk.epoch[1] = disk.epoch[0];
    disk.sealed.fill(mistake != Mistake::keeps_epoch_open);
    disk.holds[1][1] =
        std::exchange(disk.holds[0][1], false) && mistake != Mistake::drops_undecided;
  }

  template <class Visit>
  void old_primary_steps(const SplitWorld& world, const Visit& visit) const {
    for (size_t object = 0; object < halves; ++object) {
      for (size_t at = 0; at < disk_count; ++at) {
        if (world.disks[at].epoch[0] != old_epoch || world.disks[at].sealed[0]) continue;
        SplitWorld next = world;
        next.disks[at].holds[0][object] = true;
        if (at < acting) next.acknowledged[object][at] = true;
        visit("a copy takes a write of the old epoch", next);
      }
      if (!world.acknowledged[object][0] || !world.acknowledged[object][1]) continue;
      SplitWorld next = world;
      next.answered[object] = true;
      visit("the old primary answers", next);
    }
    const SplitDisk& third = world.disks[acting];
    if (third.epoch[0] != 0 || (third.is_split && mistake != Mistake::begins_old_epoch)) return;
    SplitWorld next = world;
    next.disks[acting].epoch[0] = old_epoch;
    next.disks[acting].has_old_span = true;
    visit("the third disk joins the old epoch", next);
  }

  template <class Visit>
  void new_primary_steps(const SplitWorld& world, size_t set, const Visit& visit) const {
    for (size_t at = 0; at < disk_count; ++at) {
      SplitWorld next = world;
      SplitDisk& disk = next.disks[at];
      if (mistake != Mistake::begins_before_split) split(disk);
      disk.epoch[set] = new_epoch;
      disk.sealed[set] = false;
      if (at < acting && !world.is_active[set]) {
        next.begun[set][at] = true;
        next.inherited[set] = next.inherited[set] || disk.holds[set][set];
      }
      visit("a disk begins the new epoch", next);
    }
    if (!world.begun[set][1]) return;
    SplitWorld next = world;
    next.is_active[set] = true;
    visit(world.begun[set][0] ? "a set is activated" : "a set is activated with one copy", next);
  }

  template <class Visit>
  void steps(const SplitWorld& world, const Visit& visit) const {
    old_primary_steps(world, visit);
    if (!world.is_agreed) {
      SplitWorld next = world;
      next.is_agreed = true;
      return visit("the split is agreed", next);
    }
    for (size_t set = 0; set < halves; ++set) new_primary_steps(world, set, visit);
    for (size_t at = 0; at < disk_count; ++at) {
      SplitWorld next = world;
      split(next.disks[at]);
      visit("a disk splits by the map", next);
      next = world;
      SplitDisk& disk = next.disks[at];
      disk.is_split = disk.is_split && (disk.epoch[0] != 0 || disk.epoch[1] != 0);
      if (mistake == Mistake::seal_lost_at_restart) disk.sealed.fill(false);
      visit("a server restarts", next);
    }
  }

  static const char* fault(const SplitWorld& world) {
    for (size_t set = 0; set < halves; ++set) {
      if (world.answered[set] && world.is_active[set] && !world.inherited[set])
        return "an answered write is lost";
    }
    for (const SplitDisk& disk : world.disks) {
      if (disk.holds[0][1] && disk.epoch[1] != 0) return "an object is in the wrong set";
    }
    return nullptr;
  }
};

}  // namespace

TEST_CASE("no order of events around a split loses an answered write") {
  const bands_model::Explored found = bands_model::explore(SplitModel{});
  CHECK(found.fault.empty());
  CHECK(found.steps.size() == 9);
}

TEST_CASE("each rule of a split is needed") {
  for (const Mistake mistake :
       {Mistake::keeps_epoch_open, Mistake::seal_lost_at_restart, Mistake::drops_undecided,
        Mistake::begins_before_split, Mistake::begins_old_epoch}) {
    CAPTURE(static_cast<int>(mistake));
    CHECK_FALSE(bands_model::explore(SplitModel{mistake}).fault.empty());
  }
}

}  // namespace sp::split_model
