// Bad days, one by one: wrong clocks, floods, mistaken edits, machines that are deleted.
#include "backup/volumecare/forecast.h"
#include "model/care/shelf.h"

namespace sp::care {
namespace {

std::string all_under(const std::string& rules) {
  return "[policy:p]\n" + rules + "\n[template:*]\npolicy = p\n";
}

size_t created_before(const Shelf& shelf, int64_t time_s) {
  return static_cast<size_t>(std::ranges::count_if(
      shelf.snapshots, [&](const Row& row) { return row.created_s < time_s; }));
}

TEST_CASE("a clock that is 400 days ahead for three points costs three periods of history") {
  Shelf shelf(all_under("every = 1d\ndaily = 30"));
  shelf.add_volume("v", {});
  for (int64_t n = 0; n < 40; ++n) shelf.run(epoch + n * day);
  for (int64_t n = 40; n < 43; ++n) shelf.run(epoch + (400 + n) * day);
  CHECK(created_before(shelf, epoch + 40 * day) == 27);
  CHECK(shelf.take_due(epoch + 43 * day) == 1);
}

TEST_CASE(
    "a sender that floods, lies about the time and names a smaller policy thins out nothing") {
  Shelf shelf(
      "[policy:p]\nevery = 1d\nlast = 1\nremote.daily = 30\n[policy:q]\nevery = 1d\nlast = 1");
  shelf.delays_s["far"] = 0;
  for (int64_t n = 0; n < 30; ++n) shelf.receive("p", epoch + n * day, epoch + n * day);
  const int64_t now_s = epoch + 30 * day;
  for (int64_t n = 0; n < 100; ++n) {
    shelf.receive(n < 50 ? "p" : "q", now_s + n * day, now_s + n);
    shelf.run(now_s + n);
  }
  CHECK(created_before(shelf, now_s) == 29);
  CHECK(shelf.snapshots.size() == 30);
}

TEST_CASE("locked points stay whatever the rules say, and then go without the brake") {
  Shelf shelf(all_under("every = 1h\nlast = 1\nlocked = 3h"));
  for (int n = 0; n < 60; ++n) shelf.add_volume("v" + std::to_string(n), {});
  CHECK(snapshots_after(shelf.estate(), shelf.estate().entities.begin()->first,
                        {epoch, epoch, epoch}, 1) == 3);
  for (int64_t n = 0; n < 6; ++n) {
    const int64_t now_s = epoch + n * hour;
    shelf.take_due(now_s);
    for (Row& row : shelf.snapshots)
      row.locked_s = std::max<int64_t>(row.created_s + 3 * hour - now_s, 0);
    const Estate estate = shelf.estate();
    const Pruning pruning = plan_pruning(estate, {now_s, now_s, now_s});
    CHECK(std::ranges::all_of(pruning.deletions, &Pruning::Deletion::for_good));
    CHECK(shelf.prune({now_s, now_s, now_s}) == (n < 3 ? 0 : 60));
  }
}

TEST_CASE("the choice of another policy for a volume ends none of its points early") {
  Shelf shelf(all_under("every = 1d\nlast = 10\nafter-delete = 30d") +
              "[policy:q]\nevery = 5m\nlast = 1\nafter-delete = 1h\n");
  shelf.add_volume("v", {});
  for (int64_t n = 0; n < 10; ++n) shelf.run(epoch + n * day);
  const int64_t chosen_s = epoch + 9 * day + 300;
  shelf.volumes[0].tags[tag::policy] = "q";
  for (int64_t n = 0; n < 12; ++n) shelf.run(chosen_s + n * 300);
  CHECK(created_before(shelf, chosen_s) == 9);
  SUBCASE("they end with their after-delete") {
    shelf.volumes.clear();
    for (const int64_t days : {1, 2, 30}) shelf.run(chosen_s + days * day);
    CHECK(shelf.snapshots.size() == 9);
    CHECK(created_before(shelf, chosen_s) == 9);
    shelf.run(chosen_s + 32 * day);
    CHECK(shelf.snapshots.empty());
  }
  SUBCASE("they end in their rotation") {
    for (int64_t n = 1; n <= 10; ++n) shelf.run(chosen_s + n * day);
    CHECK(created_before(shelf, chosen_s) == 0);
  }
}

TEST_CASE("what a reduced policy deletes goes to the trash") {
  Shelf shelf(all_under("every = 1d\nlast = 10"));
  shelf.add_volume("v", {});
  for (int64_t n = 0; n < 10; ++n) shelf.run(epoch + n * day);
  shelf.configure(all_under("every = 1d\nlast = 1"));
  const Estate estate = shelf.estate();
  const int64_t now_s = epoch + 9 * day;
  const Pruning pruning = plan_pruning(estate, {now_s, now_s, now_s});
  CHECK(pruning.deletions.size() == 9);
  CHECK(std::ranges::none_of(pruning.deletions, &Pruning::Deletion::for_good));
}

TEST_CASE("nothing received goes before its delay, whatever one clock shows") {
  Shelf shelf("[policy:p]\nevery = 1h\nlast = 1");
  for (int64_t n = 0; n < 5; ++n) shelf.receive("p", epoch, epoch + n * hour);
  const int64_t later_s = epoch + 400 * day;
  CHECK(shelf.prune({later_s, later_s, later_s}) == 0);  // of a site that is not known
  shelf.delays_s["far"] = 7 * day;
  CHECK(shelf.prune({later_s, epoch + day, epoch + day}) == 0);
  CHECK(shelf.prune({later_s, later_s, 0}) == 0);
  CHECK(shelf.run(epoch + 7 * day - 1) == 0);
  CHECK(shelf.run(epoch + 7 * day + hour) == 2);
  CHECK(shelf.run(later_s) == 2);
  CHECK(shelf.snapshots.size() == 1);
  shelf.receive("unknown", later_s, later_s);
  CHECK(problems_of(shelf.estate()).size() == 1);
}

TEST_CASE("a fetched point is not the newest, and stays for a week") {
  Shelf shelf("[policy:p]\nevery = 1h\nlast = 1");
  shelf.delays_s["far"] = 0;
  shelf.receive("p", epoch, epoch);
  shelf.receive("p", epoch - day, epoch + 1);
  shelf.snapshots.back().tags[tag::fetched] = "1";
  CHECK(shelf.run(epoch + 6 * day) == 0);
  CHECK(shelf.run(epoch + 8 * day) == 1);
  CHECK(shelf.snapshots.at(0).created_s == epoch);
}

TEST_CASE("the brake holds after a mistaken edit, and not when all are pruned after a pause") {
  Shelf shelf(all_under("every = 1h\nlast = 3"));
  for (int n = 0; n < 60; ++n) shelf.add_volume("v" + std::to_string(n), {});
  for (int64_t n = 0; n < 3; ++n) shelf.run(epoch + n * hour);
  CHECK(shelf.run(epoch + 9 * day) == 60);
  shelf.configure(all_under("every = 1h\nlast = 1"));
  CHECK(shelf.run(epoch + 9 * day) == 0);
  CHECK(shelf.braked);
  CHECK(shelf.run(epoch + 10 * day) == 0);
  CHECK(shelf.prune({epoch + 10 * day}, true) == 180);
}

TEST_CASE("points outlive their volumes by after-delete, and held ones for good") {
  Shelf shelf(all_under("every = 1h\nlast = 3\nafter-delete = 30d"));
  shelf.add_volume("v", {});
  for (int64_t n = 0; n < 3; ++n) shelf.run(epoch + n * hour);
  shelf.snapshots[0].tags[tag::hold] = "1";
  const auto volumes = std::exchange(shelf.volumes, {});
  CHECK(shelf.run(epoch + day) == 0);
  CHECK(shelf.prune({epoch + 400 * day, epoch + 2 * day, epoch + 2 * day}) == 0);
  shelf.volumes = volumes;  // it was had back: the time begins anew
  CHECK(shelf.prune({epoch + 20 * day}) == 0);
  shelf.volumes.clear();
  CHECK(shelf.run(epoch + 21 * day) + shelf.run(epoch + 50 * day) == 0);
  CHECK(shelf.run(epoch + 51 * day) == 2);
  CHECK(shelf.snapshots.size() == 1);
}

TEST_CASE("no period relies on a point that the cluster deletes by its date") {
  Shelf shelf(all_under("every = 1h\nlast = 1"));
  shelf.add_volume("v", {});
  shelf.run(epoch);
  shelf.take_due(epoch + hour);
  shelf.snapshots.back().delete_at_s = epoch + day;
  CHECK(shelf.prune({epoch + hour}) == 0);
  CHECK(shelf.take_due(epoch + hour) == 1);
}

TEST_CASE("entities spread over the interval") {
  Shelf shelf(all_under("every = 15m\nlast = 1"));
  for (int n = 0; n < 1500; ++n) shelf.add_volume("v" + std::to_string(n), {});
  shelf.take_due(epoch);
  const Estate estate = shelf.estate();
  for (int64_t minute = 1; minute <= 15; ++minute) {
    const auto due = static_cast<int64_t>(due_entities(estate, epoch + minute * 60).size());
    CHECK(std::abs(due - minute * 100) < 60);
  }
}

TEST_CASE("forecasts say what runs make") {
  Shelf shelf(all_under("every = 6h\nlast = 2\ndaily = 7\nweekly = 4\nmonthly = 3"));
  shelf.add_volume("v", {{"cvm", "1"}});
  const uint64_t in_20_days = snapshots_after(shelf.estate(), "cvm=1", {epoch}, 20);
  const uint64_t rows = demands_of(shelf.estate(), 0).at(0).needed;
  size_t most = 0;
  for (int64_t n = 0; n <= 4 * 150; ++n) {
    shelf.take_due(epoch + n * 6 * hour);
    most = std::max(most, shelf.snapshots.size() + 1);
    shelf.prune({});
    if (n == 4 * 20) CHECK(shelf.snapshots.size() == in_20_days);
  }
  CHECK(most <= rows);
  CHECK(most + 2 >= rows);
}

}  // namespace
}  // namespace sp::care
