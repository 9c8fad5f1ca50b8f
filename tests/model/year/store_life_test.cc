// Single stories of a store: each verb is killed at each step, and each object is damaged.
#include "model/year/shop.h"

namespace sp::year {
namespace {

TEST_CASE("an upload to a store that is killed at any step, and then again, goes on") {
  size_t resumed = 0;
  for (uint64_t steps = 0;; ++steps) {
    CAPTURE(steps);
    Shop shop;
    shop.next_point();
    shop.backups.steps_left = steps;
    if (shop.backups.run(shop.berlin).status().ok()) break;
    REQUIRE_EQ(trouble(shop.backups.check_restores()), "");
    shop.backups.steps_left = steps;
    shop.backups.run(shop.berlin);
    shop.next_point();
    resumed += shop.upload().starts_with("resumed") ? 1 : 0;
    shop.upload();
    REQUIRE_EQ(trouble(shop.backups.check_restores()), "");
    CHECK_EQ(shop.faults(), "");
    CHECK_EQ(shop.alarms(), "");
  }
  CHECK_GT(resumed, 5);
}

TEST_CASE("a prune of a store that is killed at any step leaves only points that restore") {
  Shop shop;
  shop.add_chain(3);
  shop.add_chain(2);
  shop.pass(days(8));
  const auto before = shop.backups.store.objects;
  REQUIRE_EQ(shop.left_after_prune(), 2);
  const auto after = shop.backups.store.objects;
  for (uint64_t steps = 0;; ++steps) {
    CAPTURE(steps);
    shop.backups.store.objects = before;
    shop.backups.steps_left = steps;
    if (shop.backups.prune(shop.berlin).status().ok()) break;
    REQUIRE_EQ(trouble(shop.backups.check_restores()), "");
    shop.left_after_prune();
    CHECK((shop.backups.store.objects == after));
  }
}

TEST_CASE("a fetch from a store that is killed at any step gives no name to half a point") {
  for (uint64_t steps = 0;; ++steps) {
    Shop shop;
    shop.add_chain(3);
    const ListedPoint last = shop.backups.listed().back();
    shop.backups.steps_left = steps;
    if (shop.backups.fetch(shop.rome, last.id, false).ok()) break;
    CHECK(shop.rome.look()->estate.points.empty());
    CHECK((*shop.backups.fetch(shop.rome, last.id, false) == last.contents));
    CHECK_EQ(trouble(Shop::revert(shop.rome, "vmid=7", "vault:latest")), "");
  }
}

TEST_CASE("a fetch from a store builds on what the cluster has, and expires after a week") {
  Shop shop;
  shop.add_chain(3);
  std::vector<uint64_t> parts;
  for (const ListedPoint& point : shop.backups.listed()) {
    const uint64_t before = shop.backups.store.downloaded_parts;
    CHECK((*shop.backups.fetch(shop.rome, point.id, false) == point.contents));
    parts.push_back(shop.backups.store.downloaded_parts - before);
  }
  CHECK_LT(parts[1], parts[0]);
  shop.pass(days(8));
  Shop::run_care(shop.rome);
  CHECK(shop.rome.look()->estate.points.empty());
}

// Such a part ends where the one before it ends.
std::set<std::string> parts_without_blocks(const MemoryStore& store) {
  std::set<std::string> paths;
  std::map<std::string, uint64_t> ends;  // by folder
  for (const auto& [path, object] : store.objects) {
    const size_t name_at = path.rfind('/') + 1;
    stores::PartName part;
    if (part.from_text(path.substr(path.rfind('/', name_at - 2) + 1)) &&
        std::exchange(ends[path.substr(0, name_at)], part.end) == part.end)
      paths.insert(path);
  }
  return paths;
}

TEST_CASE("each missing, cut or changed object of a store is named, and gives no wrong data") {
  Shop shop;
  shop.add_chain(2);
  const auto intact = shop.backups.store.objects;
  const std::set<std::string> blockless = parts_without_blocks(shop.backups.store);
  for (const auto& object : intact) {
    for (int kind = 0; kind < 3; ++kind) {
      shop.backups.store.objects = intact;
      std::string& content = shop.backups.store.objects[object.first].content;
      if (kind == 0) content.pop_back();
      if (kind == 1) content[content.size() / 2] ^= 1;
      if (kind == 2) shop.backups.store.objects.erase(object.first);
      const Status restored = shop.backups.check_restores();
      const bool is_data = object.first.ends_with(".zst");
      CHECK_MESSAGE((restored.ok() || (is_data && fails_with(restored, object.first))),
                    object.first);
      if (is_data && kind == 2)
        CHECK_MESSAGE(restored.ok() == blockless.contains(object.first), object.first);
      CHECK_MESSAGE(shop.faults().find(object.first) != std::string::npos, object.first);
      if (object.first.ends_with(".json")) CHECK_EQ(shop.faults(), "");
    }
  }
}

TEST_CASE("damage in a store raises an alarm, starts a full copy, and keeps the intact chain") {
  Shop shop("min-delete-delay = 0\n");
  shop.add_chain(1);
  const auto first_chain = shop.backups.store.objects;
  shop.add_chain(2);
  for (auto& [path, object] : shop.backups.store.objects)
    if (path.find("/full_") != std::string::npos && !first_chain.contains(path)) object = {};
  CHECK_NE(shop.faults(), "");
  CHECK_NE(shop.alarms().find("is damaged"), std::string::npos);
  CHECK(shop.backups.prune(shop.berlin).outcomes.empty());
  shop.next_point(std::chrono::hours(1));
  CHECK_EQ(shop.upload(), "full");
  CHECK_EQ(shop.left_after_prune(), 1);
  CHECK_EQ(shop.alarms(), "");
}

TEST_CASE("a point that has vanished from a store is named, and nothing builds on it") {
  Shop shop;
  shop.add_chain(3);
  const std::string middle = shop.backups.listed()[1].id;
  shop.erase_objects(middle);
  shop.next_point();
  CHECK_EQ(shop.upload(), "full");
  CHECK_NE(shop.faults().find(middle), std::string::npos);
  const ListedPoint last = shop.backups.listed().back();
  shop.erase_objects(last.id);
  CHECK(fails_with(shop.backups.prune(shop.berlin).status(), "does not list point " + last.slot));
  CHECK_NE(shop.faults().find(last.slot), std::string::npos);
  CHECK_EQ(shop.upload(), "full");
}

TEST_CASE("a run that finds the points of a store gone raises an alarm, and their data stays") {
  Shop shop;
  shop.add_chain(2);
  shop.erase_objects(".json");
  shop.next_point(days(30));
  CHECK_EQ(shop.upload(), "full");
  shop.next_point();
  CHECK(shop.backups.prune(shop.berlin).outcomes.empty());
  CHECK_NE(shop.faults().find("has vanished"), std::string::npos);
  CHECK_NE(shop.alarms().find("(lost)"), std::string::npos);
}

TEST_CASE("a point that is uploaded after an empty listing is the newest in the store") {
  Shop shop;
  shop.add_chain(3);
  shop.backups.store.faults.lists_no_points = true;
  shop.add_chain(1);
  shop.backups.store.faults = {};
  CHECK(shop.backups.listed().back().is_full);
  CHECK_EQ(shop.left_after_prune(), 1);
}

TEST_CASE("the damaged backup of a deleted machine goes to the store again") {
  Shop shop;
  shop.add_chain(1);
  for (const std::string name : {"root", "data"}) shop.post(shop.berlin, "VolumeDelete/" + name);
  shop.next_point();
  shop.upload();
  shop.erase_objects("/0000001_");
  CHECK_NE(shop.faults(), "");
  CHECK_EQ(shop.backups.prune(shop.berlin, {"vmid=7", "all"}).outcomes.size(), 1);
  CHECK_EQ(shop.upload(), "full");
  CHECK_EQ(shop.backups.prune(shop.berlin, {"vmid=7", "all"}).outcomes.size(), 1);
  CHECK_EQ(shop.upload(), "");
}

TEST_CASE("a store gets the state after a revert at once, and never the discarded one") {
  Shop shop("every = 1000d\n");
  shop.add_chain(1);
  shop.change(3);
  REQUIRE_EQ(trouble(Shop::revert(shop.berlin, "vmid=7", "latest")), "");
  CHECK_EQ(shop.upload({.now = true}), "");
  shop.next_point(std::chrono::hours(1));
  CHECK_EQ(shop.upload(), "increment");
  CHECK_EQ(trouble(shop.backups.check_restores()), "");
}

TEST_CASE("a store that is full, unreachable or listed as empty loses nothing") {
  for (const MemoryStore::Faults& faults :
       std::initializer_list<MemoryStore::Faults>{{.failing_percent = 100},
                                                  {.is_full = true},
                                                  {.is_full = true, .lists_no_points = true}}) {
    Shop shop;
    shop.add_chain(3);
    shop.backups.store.faults = faults;
    for (int week = 0; week < 8; ++week) {
      shop.next_point(days(7));
      shop.backups.prune(shop.berlin, {.past_brake = true});
      CHECK(!shop.backups.run(shop.berlin).status().ok());
    }
    CHECK_NE(shop.alarms().find("the objective is"), std::string::npos);
    shop.backups.store.faults = {};
    CHECK_EQ(shop.backups.listed().size(), 3);
    CHECK_EQ(trouble(shop.backups.check_restores()), "");
  }
}

TEST_CASE("a store gets one of the hourly points each day, and no request in between") {
  Shop shop("");
  shop.backups.store.faults.refuses_deletions = true;
  shop.add_chain(1);
  for (int hour = 0; hour < 72; ++hour) {
    shop.next_point(std::chrono::hours(1));
    const uint64_t steps = shop.backups.store.steps;
    const std::string kind = shop.upload();
    CHECK((kind.empty() ? shop.backups.store.steps == steps : kind == "increment"));
    CHECK_EQ(shop.alarms(), "");
  }
  CHECK_EQ(shop.backups.listed().size(), 4);
}

TEST_CASE("a chain in a store goes on behind large full copies, up to twice its age") {
  for (const int age_days : {31, 61}) {
    Shop shop;
    shop.create(shop.berlin, "other", R"("vmid":"8")");
    for (const std::string name : {"root", "other"})
      shop.post(shop.berlin, "VolumeUpdate/" + name, fmt::format(R"({{"size":{}}})", 300 * gib));
    shop.next_point();
    CHECK_EQ(shop.upload(), "fullfull");
    shop.next_point(days(age_days));
    CHECK_EQ(shop.upload().find("increment") != std::string::npos, age_days < 60);
    CHECK_EQ(trouble(shop.backups.check_restores()), "");
  }
}

TEST_CASE("monthly rules keep the full copies of a store, and a reduced policy meets the brake") {
  Shop shop("");
  shop.set_rules("last = 1\nremote.daily = 100\nremote.monthly = 12\n");
  for (int day = 0; day < 100; ++day) {
    shop.next_point();
    CHECK_EQ(shop.upload(), day % 30 == 0 ? "full" : "increment");
  }
  CHECK_EQ(shop.left_after_prune(), 100);
  shop.set_rules("last = 1\nremote.monthly = 12\n");
  CHECK(fails_with(shop.backups.prune(shop.berlin).status(), "87 points would be deleted"));
  CHECK_EQ(shop.backups.prune(shop.berlin, {.past_brake = true}).outcomes.size(), 87);
  CHECK_EQ(std::ranges::count(shop.backups.listed(), true, &ListedPoint::is_full), 4);
}

TEST_CASE("a store keeps a deleted machine until remote.after-delete and its own delay are over") {
  Shop shop("every = 0\nmin-delete-delay = 30d\n");
  shop.add_chain(2);
  shop.add_chain(2);
  CHECK_EQ(shop.left_after_prune(), 4);
  for (const std::string name : {"root", "data"}) shop.post(shop.berlin, "VolumeDelete/" + name);
  shop.next_point();
  shop.upload();
  shop.pass(days(50));
  CHECK_EQ(shop.left_after_prune(), 2);
  shop.set_rules("last = 1\nremote.after-delete = 60d\n");
  CHECK_EQ(shop.left_after_prune(), 2);
  shop.pass(days(11));
  CHECK_EQ(shop.left_after_prune(), 0);
  CHECK_EQ(shop.backups.store.objects.size(), 1);
}

}  // namespace
}  // namespace sp::year
