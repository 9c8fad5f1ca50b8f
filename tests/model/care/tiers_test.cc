// Lower tiers: plans are carried out on a Shelf, and interrupted at random steps. A second Shelf
// without a tier says which points there must be.
#include <random>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/tier_plan.h"
#include "model/care/shelf.h"

namespace sp::care {
namespace {

std::string tier_policies(const std::string& keys) {
  return "[policy:p]\nevery = 1h\nhourly = 6\ndaily = 4\nafter-delete = 5d\n" + keys +
         "\n[template:t]\npolicy = p\n";
}

struct TieredShelf : Shelf {
  explicit TieredShelf(const std::string& keys = "tier = hdd\ntier-after = 3h")
      : Shelf(tier_policies(keys)) {
    for (const char* name : {"a", "b"}) add_volume(name, {{"vmid", "1"}});
  }

  Row* copy_of(const Row& original) {
    const auto at = std::ranges::find_if(
        snapshots, [&](const Row& row) { return row.tag(tag::copy) == copy_tag_of(original); });
    return at == snapshots.end() ? nullptr : &*at;
  }
  void erase(const Row& gone) {
    std::erase_if(snapshots, [&](const Row& row) { return row.serial == gone.serial; });
  }
  bool copy(const Point& point, int64_t now_s) {
    for (const Row& original : point.snapshots) {
      if (copy_of(original) != nullptr) continue;
      if (steps_left-- == 0) return false;
      const auto is_base = [&](const Row& other) {
        return other.tag(tag::volume) == original.tag(tag::volume) && copy_of(other) != nullptr;
      };
      full_copies += std::ranges::any_of(snapshots, is_base) ? 0 : 1;
      snapshots.push_back(
          row(original.name + ".tier", {{tag::copy, copy_tag_of(original)}}, now_s));
      snapshots.back().template_name = "hdd";
    }
    return true;
  }
  bool release(const Point& point) {
    for (const Row& original : point.snapshots) {
      if (steps_left-- == 0) return false;
      Row* const made = copy_of(original);
      REQUIRE(made != nullptr);
      made->tags = tags_of_copy(original, made->serial);
    }
    if (steps_left-- == 0) return false;
    for (const Row& original : point.snapshots) erase(original);
    return true;
  }
  // It is killed after so many changes.
  void move(int64_t now_s, size_t steps = SIZE_MAX) {
    steps_left = steps;
    const Estate before = estate();
    const TierPlan plan = plan_tiers(before, {now_s, now_s, now_s});
    for (const Row* const stray : plan.stray_copies) erase(*stray);
    for (const Row* const named : plan.misnamed)
      std::ranges::find(snapshots, named->serial, &Row::serial)
          ->name.resize(named->name.size() - copy_ending.size());
    for (const TierPlan::Chain& chain : plan.chains) {
      for (size_t i = 0; i <= chain.steps.size(); ++i) {
        if (i < chain.steps.size() && !copy(*chain.steps[i].point, now_s)) return;
        if (i > 0 && chain.steps[i - 1].leaves && !release(*chain.steps[i - 1].point)) return;
      }
    }
  }
  // Returns the time after them.
  int64_t run_hours(int64_t hours) {
    for (int64_t n = 0; n < hours; ++n) run(epoch + n * hour);
    return epoch + (hours - 1) * hour;
  }
  size_t on(const char* name) const {
    return static_cast<size_t>(std::ranges::count(snapshots, name, &Row::template_name));
  }

  size_t steps_left = 0, full_copies = 0;
};

std::vector<int64_t> times_of_points(const Shelf& shelf) {
  std::vector<int64_t> times;
  for (const auto& [id, series] : shelf.estate().points)
    for (const Point& point : series)
      if (point.whole()) times.push_back(point.time_s);
  return times;
}

TEST_CASE("interrupted moves lose no point, keep the order, and need one full copy") {
  for (uint32_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    TieredShelf shelf, plain("");
    int64_t now_s = epoch;
    for (; now_s < epoch + 6 * day; now_s += hour) {
      shelf.run(now_s);
      plain.run(now_s);
      shelf.move(now_s, random() % 8);
      const std::vector<int64_t> have = times_of_points(shelf), wanted = times_of_points(plain);
      REQUIRE(std::ranges::is_sorted(have, std::greater()));
      REQUIRE(std::ranges::includes(have, wanted, std::greater()));
      REQUIRE(have.size() <= wanted.size() + 3);
      REQUIRE(problems_of(shelf.estate()).empty());
    }
    now_s -= hour;
    shelf.move(now_s);
    shelf.move(now_s);
    CHECK(shelf.full_copies == 2);
    CHECK(shelf.on("t") == 6);
    CHECK(plan_tiers(shelf.estate(), {now_s, now_s, now_s}).empty());
  }
}

TEST_CASE("the base of the next difference outlasts the rules, until the policy has no tier") {
  TieredShelf shelf;
  const int64_t moved_s = shelf.run_hours(6);
  shelf.move(moved_s);
  for (int64_t n = 1; n <= 12; ++n) shelf.run(moved_s + n * hour);
  CHECK(shelf.estate().copies.size() == 2);
  CHECK(std::ranges::count(times_of_points(shelf), moved_s - 2 * hour) == 1);
  shelf.configure(tier_policies(""));
  shelf.run(moved_s + 12 * hour);
  shelf.move(moved_s + 12 * hour);
  CHECK(shelf.estate().copies.empty());
  CHECK(std::ranges::count(times_of_points(shelf), moved_s - 2 * hour) == 0);
}

TEST_CASE("points stay that a site needs, that are attached, dated, or older than a loss") {
  TieredShelf shelf("tier = hdd\ntier-after = 0");
  const int64_t now_s = shelf.run_hours(6);
  shelf.snapshots[0].tags["sp-base.rome"] = "there";
  shelf.snapshots[2].older_than_loss = true;
  shelf.snapshots[5].delete_at_s = now_s + day;
  shelf.snapshots[8].tags[tag::hold] = "audit";
  Estate estate = shelf.estate();
  estate.attached.insert(shelf.snapshots[7].global_id);
  const TierPlan plan = plan_tiers(estate, {now_s, now_s, now_s});
  REQUIRE(plan.chains.size() == 1);
  const std::vector<TierPlan::Step>& steps = plan.chains[0].steps;
  REQUIRE(steps.size() == 2);
  CHECK((steps[0].leaves && steps[0].point->has_tag(tag::hold)));
  CHECK((!steps[1].leaves && steps[1].point->time_s == now_s));
}

TEST_CASE("all points of a deleted machine move, and after-delete removes them") {
  TieredShelf shelf;
  const int64_t now_s = shelf.run_hours(6);
  shelf.move(now_s);
  shelf.volumes.clear();
  shelf.run(now_s + hour);
  shelf.move(now_s + 4 * hour);
  CHECK(shelf.on("t") == 0);
  CHECK(shelf.full_copies == 2);
  CHECK(shelf.run(now_s + 5 * day) == 0);
  CHECK(shelf.run(now_s + 5 * day + hour) == 6);
  CHECK(shelf.snapshots.empty());
}

TEST_CASE("a copy that has lost data replaces nothing") {
  TieredShelf shelf;
  const int64_t now_s = shelf.run_hours(6);
  shelf.move(now_s, 4);
  for (Row& row : shelf.snapshots) row.older_than_loss = row.template_name == "hdd";
  const Estate estate = shelf.estate();
  CHECK(plan_tiers(estate, {now_s, now_s, now_s}).stray_copies.size() == 4);
}

TEST_CASE("points keep their order when a move to another member gives them new serials") {
  TieredShelf shelf;
  shelf.serial = 1000;
  const int64_t now_s = shelf.run_hours(6);
  shelf.move(now_s);
  const std::vector<int64_t> before = times_of_points(shelf);
  shelf.serial = 10;
  for (Row& row : shelf.snapshots) row.serial = ++shelf.serial;
  CHECK(times_of_points(shelf) == before);
}

TEST_CASE("a volume on its way back from the lower tier keeps its policy") {
  TieredShelf shelf;
  const int64_t now_s = shelf.run_hours(6);
  shelf.move(now_s);
  shelf.volumes[0].template_name = "hdd";
  CHECK(problems_of(shelf.estate()).size() == 1);
  shelf.add_volume("~c.b.99", {{"copy-of", "a"}});
  CHECK(problems_of(shelf.estate()).empty());
  CHECK(shelf.take_due(now_s + hour) == 1);
  CHECK(shelf.snapshots[shelf.snapshots.size() - 2].tag(tag::home) == "t");
}

TEST_CASE("a moved point does not pass for the last one when protection ends on purpose") {
  TieredShelf shelf;
  shelf.move(shelf.run_hours(6));
  shelf.configure("[template:t]\npolicy = no");
  CHECK(lapses_of(shelf.estate()).empty());
}

TEST_CASE("points that nothing moves for a day are a problem") {
  TieredShelf shelf;
  shelf.run_hours(20);
  CHECK(problems_of(shelf.estate()).empty());
  for (int64_t n = 20; n < 60; ++n) shelf.run(epoch + n * hour);
  CHECK(problems_of(shelf.estate()).size() == 1);
  shelf.move(epoch + 59 * hour, 1);
  CHECK(problems_of(shelf.estate()).empty());
}

TEST_CASE("a hook is only a name") {
  for (const char* keys : {"tier = hdd", "freeze = guest-agent.sh"})
    CHECK_MESSAGE(parse_config(tier_policies(keys), "test").ok(), keys);
  for (const char* keys :
       {"freeze = /bin/sh", "freeze = ../sp.toml", "freeze = ..", "freeze = a b",
        "freeze = a\nfreeze-timeout = 1h", "freeze-timeout = 5s", "tier-after = 1d", "tier = a/b"})
    CHECK_MESSAGE(!parse_config(tier_policies(keys), "test").ok(), keys);
}

}  // namespace
}  // namespace sp::care
