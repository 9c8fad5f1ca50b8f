// Names that come again, and volumes that change their names: whose points are whose.
#include <random>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/times.h"
#include "model/care/shelf.h"

namespace sp::care {
namespace {

constexpr char gold_for_all[] =
    "[policy:p]\nevery = 1h\nlast = 3\nafter-delete = 30d\n[template:*]\npolicy = p\n";

size_t snapshots_of(const Shelf& shelf, const std::string& volume) {
  return static_cast<size_t>(std::ranges::count_if(
      shelf.snapshots, [&](const Row& row) { return row.tag(tag::name) == volume; }));
}

void run_hours(Shelf& shelf, int64_t from_s, int64_t hours) {
  for (int64_t n = 0; n < hours; ++n) shelf.run(from_s + n * hour);
}

// The name of the first snapshot of the point, or the error.
std::string found_by(const Shelf& shelf, const std::string& called, const std::string& text) {
  const Estate estate = shelf.estate();
  const auto entity = find_entity(estate, called);
  const auto point = entity.ok() ? find_point(estate, *entity, text, called) : entity.error();
  return point.ok() ? (*point)->snapshots[0].name : point.error().message();
}

// A point of machine cvm=far from a site, whose volume was made at `born_s`; 0: it does not say.
Tags& receive_of(Shelf& shelf, const std::string& site, const std::string& volume, int64_t born_s,
                 int64_t time_s) {
  shelf.receive("p", time_s, time_s);
  Row& row = shelf.snapshots.back();
  row.name = site + ":" + volume;
  row.tags[tag::from] = site;
  row.tags[tag::name] = volume;
  row.tags[tag::volume] = site + ".b.1";
  row.tags[tag::origin] = site + ".b.9." + std::to_string(time_s);
  if (born_s != 0) row.tags[tag::born] = std::to_string(born_s);
  shelf.delays_s[site] = 0;
  return row.tags;
}

TEST_CASE("a machine with the number of a deleted one displaces none of its points") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("old", {{"vmid", "100"}});
  run_hours(shelf, epoch, 3);
  shelf.volumes.clear();
  shelf.add_volume("new", {{"vmid", "100"}});
  CHECK(found_by(shelf, "vmid=100", "latest").find("has no point yet") != std::string::npos);
  run_hours(shelf, epoch + 3 * hour, 5);
  CHECK(snapshots_of(shelf, "old") == 3);
  CHECK(found_by(shelf, "vmid=100", "latest").starts_with("new@"));
  CHECK(found_by(shelf, "old", "latest").starts_with("old@"));
  shelf.run(epoch + 31 * day);
  CHECK(snapshots_of(shelf, "old") == 0);
  CHECK(snapshots_of(shelf, "new") == 3);
}

TEST_CASE("before:TIME is the newest older point of the machine, whatever the clock has done") {
  std::mt19937 random(7);
  for (int round = 0; round < 20; ++round) {
    Shelf shelf(gold_for_all);
    shelf.add_volume("old", {{"vmid", "100"}});
    shelf.take_due(epoch - hour);
    shelf.volumes.clear();
    shelf.add_volume("db", {{"vmid", "100"}});
    for (int n = 0; n < 8; ++n) shelf.take_due(epoch + static_cast<int64_t>(random() % 30) * hour);
    std::map<int64_t, const Row*> by_time;
    for (const Row& row : shelf.snapshots)
      if (row.tag(tag::name) == "db") by_time[row.created_s] = &row;
    std::string earlier = "has no point before";
    for (const auto& [time_s, row] : by_time) {
      for (const std::string& limit : {time_text(time_s), std::string(row->tag(tag::slot))})
        CHECK(found_by(shelf, "vmid=100", "before:" + limit).find(earlier) != std::string::npos);
      earlier = row->name;
      CHECK(found_by(shelf, "vmid=100", "before:" + time_text(time_s + 1)) == earlier);
    }
  }
}

TEST_CASE("before:TIME takes zones and sites, and no time that moves") {
  Shelf shelf(gold_for_all);
  receive_of(shelf, "rome", "v", 0, epoch);  // 2023-11-14T22:13:20Z
  for (const char* text : {"before:2023-11-15", "before:2023-11-14T22:14", "rome:before:2024-01-01",
                           "before:2023-11-14T23:14+01:00"})
    CHECK(found_by(shelf, "v", text) == "rome:v");
  for (const char* text : {"before:2023-11-14T23:13+01:00", "oslo:before:2024-01-01"})
    CHECK(found_by(shelf, "v", text).find("has no point before") != std::string::npos);
  for (const char* text : {"before:", "before:2h", "before:2023-02-30", "before:latest"})
    CHECK(found_by(shelf, "v", text).find("is no time") != std::string::npos);
  CHECK(found_by(shelf, "v", "rome:before:20240101T0000Z").find("no slot") != std::string::npos);
  CHECK_FALSE(check_fit_to_delete("rome:before:2024-01-01").ok());
  CHECK(check_fit_to_delete("rome:2023-11-14T22:13:20Z").ok());
  receive_of(shelf, "before", "w", 0, epoch);
  CHECK(found_by(shelf, "w", "before:latest") == "before:w");
}

TEST_CASE("the parts of a machine that come together from two clusters keep the points of both") {
  constexpr char policy[] =
      "[policy:p]\nevery = 1h\nlast = 3\ndaily = 4\nyearly = 9\n[template:*]\npolicy = p\n";
  Shelf here(policy), there(policy);
  there.serial = 10'000;
  here.add_volume("root", {{"vmid", "100"}});
  there.add_volume("data", {{"vmid", "100"}});
  run_hours(here, epoch, 120);
  run_hours(there, epoch, 1);  // in the same second as the oldest point here
  run_hours(there, epoch + hour + 1, 119);
  Shelf alone = here;
  here.volumes.push_back(there.volumes.front());
  here.snapshots.insert(here.snapshots.end(), there.snapshots.begin(), there.snapshots.end());
  here.serial = there.serial;
  CHECK(here.prune({epoch + 119 * hour, epoch + 119 * hour, epoch + 119 * hour}) == 0);
  for (int64_t hours = 120; hours < 250; ++hours) {
    for (Shelf* const shelf : {&here, &alone}) shelf->run(epoch + hours * hour);
    for (const char* volume : {"root", "data"})
      REQUIRE(snapshots_of(here, volume) >= snapshots_of(alone, "root"));
  }
  CHECK(snapshots_of(here, "root") <= snapshots_of(alone, "root") + 1);
}

TEST_CASE("a sender that was set up again continues no series, also none of version 0.1.0") {
  for (const int64_t born_s : {epoch - day, int64_t{0}}) {
    Shelf shelf(gold_for_all);
    for (int64_t n = 0; n < 3; ++n) receive_of(shelf, "far", "accounts", born_s, epoch + n);
    for (int64_t n = 0; n < 4; ++n) receive_of(shelf, "far", "scratch", epoch + 5, epoch + 9 + n);
    shelf.run(epoch + day);
    CHECK(snapshots_of(shelf, "accounts") == 3);
    CHECK(snapshots_of(shelf, "scratch") == 3);
  }
}

TEST_CASE("points of version 0.1.0 and later ones of the same volume are one series") {
  Shelf shelf(gold_for_all);
  for (int64_t n = 0; n < 6; ++n) receive_of(shelf, "far", "v", n < 3 ? 0 : epoch - day, epoch + n);
  shelf.add_volume("own", {});
  run_hours(shelf, epoch, 3);
  shelf.volumes[0].created_s = epoch + day;  // by a clock that was wrong
  run_hours(shelf, epoch + 3 * hour, 3);
  CHECK(snapshots_of(shelf, "v") == 3);
  CHECK(snapshots_of(shelf, "own") == 3);
}

TEST_CASE("a copy with the tags of a point spoils nothing, and outlives the point") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {});
  shelf.run(epoch);
  Tags tags = shelf.snapshots[0].tags;
  tags[tag::origin] = "c.b.2.1";
  shelf.snapshots.push_back(shelf.row("year-end", tags));
  CHECK(shelf.run(epoch + hour) == 0);
  run_hours(shelf, epoch + 2 * hour, 5);
  CHECK(shelf.snapshots.size() == 4);
  CHECK(shelf.snapshots[0].name == "year-end");
}

TEST_CASE("the points of a retagged volume age by its policy, not by after-delete") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {});
  run_hours(shelf, epoch, 3);
  const std::string slot(shelf.snapshots[2].tag(tag::slot)), name = shelf.snapshots[2].name;
  shelf.volumes[0].tags["vmid"] = "17";
  CHECK(found_by(shelf, "vmid=17", "latest") == name);
  shelf.run(epoch + day);
  shelf.prune({epoch + 99 * day, epoch + 99 * day, epoch + 99 * day});
  CHECK(snapshots_of(shelf, "v") == 3);
  CHECK(found_by(shelf, "vmid=17", slot) == name);
  shelf.take_due(epoch + 100 * day);
  const Estate estate = shelf.estate();
  CHECK_FALSE(plan_pruning(estate, {}).deletions.at(0).for_good);
  run_hours(shelf, epoch + 101 * day, 2);
  CHECK(estate_of({}, {}, shelf.snapshots).points.size() == 1);
}

TEST_CASE("volumes that a plan has moved are gone only when the other site says so") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {{"cvm", "far"}});
  run_hours(shelf, epoch, 3);
  shelf.snapshots.back().tags[tag::retired] = "shop";
  const std::string key = std::exchange(shelf.volumes, {})[0].global_id;
  receive_of(shelf, "far", "there", 0, epoch + day)[tag::volume] = key;
  CHECK(shelf.run(epoch + day) + shelf.run(epoch + 99 * day) == 0);
  CHECK(found_by(shelf, "cvm=far", "latest") == "far:there");
  shelf.snapshots.back().tags.merge(Tags{{tag::ended, "1"}, {tag::gone, std::to_string(epoch)}});
  CHECK(shelf.run(epoch + 100 * day) + shelf.run(epoch + 129 * day) == 0);
  CHECK(shelf.run(epoch + 130 * day) == 3);
  shelf.configure("[policy:p]\nevery = 1h\nlast = 3\nremote.after-delete = 30d\n");
  CHECK(shelf.run(epoch + 130 * day) == 1);
}

TEST_CASE("only what a newer point has replaced in full is deleted past the trash") {
  Shelf shelf("[policy:p]\nevery = 1h\nlast = 1\n[template:*]\npolicy = p\n");
  const auto goes_for_good = [&](int64_t time_s) {
    shelf.take_due(time_s);
    const Estate estate = shelf.estate();
    const bool for_good = plan_pruning(estate, {}).deletions.at(0).for_good;
    shelf.prune({});
    return for_good;
  };
  for (const char* name : {"a", "b", "c"}) shelf.add_volume(name, {{"cvm", "1"}});
  shelf.run(epoch);
  CHECK(goes_for_good(epoch + hour));
  shelf.volumes.pop_back();
  CHECK_FALSE(goes_for_good(epoch + 2 * hour));
  shelf.snapshots.pop_back();
  CHECK_FALSE(goes_for_good(epoch + 3 * hour));
}

TEST_CASE("a sender cannot pass its point off as the latest of a machine that runs here") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {{"cvm", "far"}});
  shelf.run(epoch);
  receive_of(shelf, "far", "v", 0, epoch + day)[tag::volume] = shelf.volumes[0].global_id;
  CHECK(found_by(shelf, "v", "latest").find("shows that a plan has moved it") != std::string::npos);
}

TEST_CASE("a receiver thins out the old name of a volume only when the sender has ended it") {
  Shelf shelf(gold_for_all);
  receive_of(shelf, "far", "v", epoch - day, epoch)[tag::entity] = "cvm:old";
  for (int64_t n = 1; n <= 3; ++n) receive_of(shelf, "far", "v", epoch - day, epoch + n);
  CHECK(shelf.run(epoch + day) == 0);
  shelf.snapshots[0].tags[tag::ended] = "1";
  CHECK(shelf.run(epoch + day) == 1);
}

TEST_CASE("a point that is held beyond after-delete is marked, and goes when it is released") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {});
  run_hours(shelf, epoch, 3);
  shelf.snapshots[0].tags[tag::hold] = "1";
  shelf.volumes.clear();
  CHECK(shelf.run(epoch + day) + shelf.run(epoch + 31 * day) == 2);
  CHECK(shelf.snapshots.at(0).tag(tag::gone) == std::to_string(epoch + day));
  CHECK(shelf.snapshots.at(0).tags.contains(tag::leftover));
  shelf.snapshots[0].tags.erase(tag::hold);
  SUBCASE("at once") { CHECK(shelf.run(epoch + 31 * day) == 1); }
  SUBCASE("later, when after-delete was raised meanwhile") {
    shelf.config.policies.at("p").after_delete_s = 60 * day;
    CHECK(shelf.run(epoch + 60 * day) == 0);
    CHECK(shelf.run(epoch + 62 * day) == 1);
  }
}

TEST_CASE("a point that outlives newer ones of its old name is marked, and keeps their date") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("v", {});
  run_hours(shelf, epoch, 3);
  shelf.snapshots[0].tags[tag::hold] = "1";
  shelf.volumes[0].tags["vmid"] = "17";
  run_hours(shelf, epoch + day, 2);
  CHECK_FALSE(shelf.snapshots.at(0).tags.contains(tag::leftover));
  shelf.take_due(epoch + 2 * day);
  SUBCASE("the volume lives") {
    CHECK(shelf.run(epoch + 2 * day) == 1);
    CHECK_FALSE(shelf.snapshots.at(0).tags.contains(tag::gone));
  }
  SUBCASE("the volume is deleted") {
    shelf.volumes.clear();
    shelf.snapshots[1].tags[tag::gone] = std::to_string(epoch + 2 * day);
    CHECK(shelf.run(epoch + 3 * day) == 1);
    CHECK(shelf.snapshots.at(0).tag(tag::gone) == std::to_string(epoch + 2 * day));
  }
  CHECK(shelf.snapshots.at(0).tags.contains(tag::leftover));
}

TEST_CASE("the latest point of a deleted volume is the last one that has it") {
  Shelf shelf(gold_for_all);
  shelf.add_volume("data", {{"vmid", "100"}});
  shelf.add_volume("root", {{"vmid", "100"}});
  shelf.run(epoch);
  const std::string with_data = shelf.snapshots.at(0).name;
  shelf.volumes.erase(shelf.volumes.begin());
  shelf.run(epoch + hour);
  CHECK(found_by(shelf, "data", "latest") == with_data);
  CHECK(found_by(shelf, "root", "latest") == shelf.snapshots.back().name);
}

TEST_CASE("a name that two senders use is asked about, and a site or an id chooses") {
  Shelf shelf(gold_for_all);
  for (const char* site : {"oslo", "rome"})
    receive_of(shelf, site, "disk", epoch - day, epoch)[tag::slot] = "20261222T0015Z";
  for (const char* called : {"cvm=far", "disk"}) {
    for (const char* text : {"latest", "20261222T0015Z"}) {
      const std::string said = found_by(shelf, called, text);
      CHECK_MESSAGE(said.find("several") != std::string::npos, said);
      CHECK(said.find("rome:2023-11-14T22:13:20Z") != std::string::npos);
    }
  }
  CHECK(found_by(shelf, "disk", "rome:latest") == "rome:disk");
  CHECK(found_by(shelf, "cvm=far", "oslo:2023-11-14T22:13:20Z") == "oslo:disk");
  CHECK(found_by(shelf, "~rome.b.1", "latest") == "rome:disk");
}

TEST_CASE("a volume that loses its policy has a finding, until somebody says that it is meant") {
  const std::string policy = "[policy:p]\nevery = 1h\nlast = 3\n";
  Shelf shelf(policy + "[template:t]\npolicy = p\n[template:cold]\npolicy = no\n");
  shelf.add_volume("v", {});
  shelf.add_volume("never", {});
  shelf.volumes[1].template_name = "cold";
  shelf.run(epoch);
  CHECK(lapses_of(shelf.estate()).empty());
  for (const char* moved_to : {"renamed", "cold"}) {
    shelf.volumes[0].template_name = moved_to;
    CHECK(lapses_of(shelf.estate()).size() == 1);
  }
  shelf.volumes[0].tags[tag::policy] = "no";
  CHECK(lapses_of(shelf.estate()).empty());
  shelf.volumes[0].tags.clear();
  shelf.volumes[0].template_name = "t";
  shelf.configure("[format]\nversion = 1.0\n");
  CHECK(lapses_of(shelf.estate()).size() == 1);
  shelf.configure("[template:t]\npolicy = no\n");
  CHECK(lapses_of(shelf.estate()).empty());
  shelf.configure(policy + "[template:t]\npolicy = no\n");
  shelf.volumes[0].tags[tag::policy] = "p";
  shelf.run(epoch + day);
  shelf.volumes[0].tags.clear();
  CHECK(lapses_of(shelf.estate()).size() == 1);
}

TEST_CASE("a point that is not sent does not hide how late the copy of a machine is") {
  Shelf shelf(std::string("[volumecare]\nmode = primary\nremote = far\n") + gold_for_all);
  shelf.add_volume("v", {});
  run_hours(shelf, epoch, 3);
  for (const size_t point : {1, 2}) {
    shelf.snapshots.at(point).tags[tag::policy] = "no";
    CHECK(lags_at(shelf.estate(), "far", epoch + day).at(0).lag_s == day);
  }
}

TEST_CASE("a machine that wants no more points is not late at its site") {
  Shelf shelf(std::string("[volumecare]\nmode = primary\nremote = far\n") + gold_for_all);
  shelf.add_volume("v", {});
  shelf.run(epoch);
  CHECK(lags_at(shelf.estate(), "far", epoch + day).at(0).lag_s == day);
  CHECK(wanted_sites(shelf.estate()) == std::set<std::string>{"far"});
  shelf.volumes[0].tags[tag::policy] = "no";
  CHECK(lags_at(shelf.estate(), "far", epoch + day).empty());
  CHECK(wanted_sites(shelf.estate()).empty());
}

}  // namespace
}  // namespace sp::care
