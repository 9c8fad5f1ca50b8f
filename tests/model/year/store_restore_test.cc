// Single stories of a store on the day of a restore: objects are damaged, lost or archived, a prune
// runs meanwhile, and a policy ends the backups.
#include "backup/stores/damage_record.h"
#include "backup/stores/in_use.h"
#include "backup/stores/stored_device.h"
#include "backup/volumecare/store_bytes.h"
#include "block_source.h"
#include "model/year/shop.h"

namespace sp::year {
namespace {

std::vector<std::string> parts_in(const MemoryStore& store) {
  std::vector<std::string> paths;
  for (const auto& [path, object] : store.objects)
    if (path.ends_with(".zst")) paths.push_back(path);
  return paths;
}

// As 'sp-backup open' serves it.
Status check_opened(Shop& shop, const stores::StoredPoint& point, const ListedPoint& listed) {
  Calendar& calendar = shop.berlin.cluster.calendar();
  SP_TRY(const auto chains, calendar.wait(get_chains(*point.index, point.name.id)));
  stores::MemoryCache cache;
  stores::PartSource source(calendar.host, *point.index, cache);
  for (size_t index = 0; index < chains.size(); ++index) {
    test::Stamps stamps;
    for (const auto& [block, value] : listed.contents[index]) stamps[block] = value.stamp;
    stores::StoredDevice device(calendar.host, source, chains[index], [](const std::string&) {});
    SP_CHECK(test::BlockSource(calendar.world, calendar.host.host(), device)
                 .check(limits::object_bytes, stamps));
  }
  return {};
}

TEST_CASE("each point of a chain of 30 increments gives its content, and reports its holes") {
  Shop shop("every = 0\nfull-every = 90d\n");
  for (uint32_t block = 1; block < 600; ++block) shop.change(block);
  shop.add_chain(31);
  stores::Catalogue catalogue(shop.backups.store);
  REQUIRE(shop.berlin.cluster.calendar().wait(catalogue.read({})).ok());
  const std::vector<ListedPoint> listed = shop.backups.listed();
  REQUIRE_EQ(listed.size(), 31);
  for (size_t index = 0; index < listed.size(); ++index)
    CHECK_EQ(trouble(check_opened(shop, catalogue.points()[index], listed[index])), "");
}

TEST_CASE("a fetch and a verification make as many requests for 20 increments as for 4") {
  const auto requests = [](int increments) {
    Shop shop("every = 0\nfull-every = 90d\n");
    for (uint32_t block = 1; block < 600; ++block) shop.change(block);
    shop.add_chain(increments + 1);
    MemoryStore& store = shop.backups.store;
    const ListedPoint last = shop.backups.listed().back();
    REQUIRE_FALSE(last.is_full);
    const uint64_t before = store.steps;
    CHECK((shop.backups.fetch(shop.berlin, last.id, true).value() == last.contents));
    CHECK_EQ(shop.backups.verify(shop.berlin).value().size(), increments + 1);
    const uint64_t count = store.steps - before;
    store.faults.joins_backwards = true;
    CHECK_EQ(trouble(shop.backups.check_restores()), "");
    return count;
  };
  CHECK_EQ(requests(20), requests(4));
}

TEST_CASE("a verification finds two small objects that have exchanged their contents") {
  Shop shop;
  shop.add_chain(3);
  const std::vector<std::string> paths = parts_in(shop.backups.store);
  auto& objects = shop.backups.store.objects;
  std::swap(objects[paths.front()].content, objects[paths.back()].content);
  const stores::Verdicts verdicts = shop.backups.verify(shop.berlin).value();
  std::string faults;
  for (const stores::Verdict& verdict : verdicts)
    for (const std::string& fault : verdict.faults) faults += fault;
  CHECK_NE(faults.find(paths.front()), std::string::npos);
  CHECK_NE(faults.find(paths.back()), std::string::npos);
}

TEST_CASE("a changed byte of a part costs at most the blocks of that part, and none in its index") {
  Shop shop;
  shop.add_chain(2);
  const std::string id = shop.backups.listed().back().id;
  size_t harmless = 0, harmful = 0;
  for (const std::string& path : parts_in(shop.backups.store)) {
    std::string& content = shop.backups.store.objects[path].content;
    const size_t index_at = content.size() - stores::index_bytes_in(content);
    for (size_t at = 0; at < content.size(); at += 7) {
      CAPTURE(path);
      CAPTURE(at);
      content[at] ^= 0x10;
      const auto lost = shop.backups.read_in_place(id);
      REQUIRE_EQ(trouble(sites::status_of(lost)), "");
      CHECK_LE(*lost, at < index_at ? 8 : 0);
      const Status restored = shop.backups.restores().at(id);
      CHECK((*lost == 0 ? restored.ok() : fails_with(restored, path)));
      ++(*lost == 0 ? harmless : harmful);
      content[at] ^= 0x10;
    }
  }
  CHECK_GT(harmless, 0);
  CHECK_GT(harmful, 0);
}

TEST_CASE("the bill has the bytes in a store after each upload and prune, by owner and template") {
  Shop shop;
  const auto billed = [&] {
    const auto facts = check::look_at_care(shop.berlin);
    REQUIRE(facts.ok());
    CHECK_FALSE(facts->has_uncounted_store);
    std::map<std::string, uint64_t> tenants;
    for (const auto& row : facts->stored) {
      CHECK(row.template_name == shop.berlin.cluster.map().find_volume("data")->template_name);
      tenants[row.tenant] += row.bytes;
    }
    return tenants;
  };
  const auto bytes_in_store = [&] {
    uint64_t bytes = 0;
    for (const std::string& path : parts_in(shop.backups.store))
      bytes += shop.backups.store.objects[path].content.size();
    return bytes;
  };
  const auto count = [&] {
    const auto home = shop.berlin.home();
    auto task = stores::count_listed_points(*home, store_name, shop.backups.store);
    REQUIRE_EQ(trouble(shop.berlin.cluster.calendar().wait(std::move(task))), "");
  };
  using Bill = std::map<std::string, uint64_t>;
  CHECK(billed().empty());
  shop.add_chain(2);
  count();
  const uint64_t of_nobody = bytes_in_store();
  CHECK(billed() == Bill{{"", of_nobody}});
  shop.post(shop.berlin, "SpTenantCreate", R"({"name":"acme","generation":1})");
  for (const char* const name : {"root", "data"})
    shop.post(shop.berlin, std::string("SpVolumeSetTenant/") + name,
              R"({"tenant":"acme","merge":true})");
  shop.add_chain(2);
  count();
  const uint64_t of_acme = bytes_in_store() - of_nobody;
  CHECK(billed() == Bill{{"", of_nobody}, {"acme/1", of_acme}});
  shop.pass(days(8));
  const std::string before_prune = shop.berlin.read(care::store_bytes_bucket)->value(store_name);
  REQUIRE_EQ(shop.left_after_prune(), 2);
  CHECK(billed() == Bill{{"acme/1", of_acme}});
  // As after a prune that was killed.
  shop.store(shop.berlin, care::store_bytes_bucket, {{store_name, before_prune}});
  count();
  CHECK(billed() == Bill{{"acme/1", of_acme}});
  // As after an upgrade.
  shop.store(shop.berlin, care::store_bytes_bucket, {{store_name, ""}});
  CHECK(check::look_at_care(shop.berlin)->has_uncounted_store);
}

TEST_CASE("an open backup reads an object again that was repaired") {
  Shop shop;
  shop.add_chain(1);
  Calendar& calendar = shop.berlin.cluster.calendar();
  stores::Catalogue catalogue(shop.backups.store);
  REQUIRE(calendar.wait(catalogue.read({})).ok());
  const stores::StoredPoint& point = catalogue.points().front();
  const auto chains = calendar.wait(get_chains(*point.index, point.name.id));
  REQUIRE(chains.ok());
  const auto intact = shop.backups.store.objects;
  for (const bool keeps_index : {false, true}) {
    stores::MemoryCache cache;
    stores::PartSource source(calendar.host, *point.index, cache);
    const auto losses = [&] {
      size_t count = 0;
      for (const stores::Chain& chain : *chains) {
        stores::ChainReader reader(source, chain);
        std::vector<std::byte> bytes(size_t{64} * limits::block_bytes);
        count += calendar.wait(reader.read(0, bytes)).value().size();
      }
      return count;
    };
    for (const std::string& path : parts_in(shop.backups.store)) {
      std::string& content = shop.backups.store.objects[path].content;
      std::fill(content.begin(),
                content.end() -
                    (keeps_index ? static_cast<ptrdiff_t>(stores::index_bytes_in(content)) : 0),
                'x');
    }
    CHECK_GT(losses(), 0);
    shop.backups.store.objects = intact;
    calendar.wait(io::delay(calendar.host, std::chrono::minutes(1)));
    CHECK_EQ(losses(), 0);
  }
}

TEST_CASE("a deletion that succeeds although the store reports a failure is no loss") {
  Shop shop;
  for (int round = 0; round < 60; ++round) {
    shop.add_chain(2);
    shop.backups.store.faults.failing_percent = 4;
    const sites::Report ignored = shop.backups.prune(shop.berlin, {.past_brake = true});
    shop.backups.store.faults = {};
    REQUIRE_EQ(trouble(shop.backups.prune(shop.berlin, {.past_brake = true}).status()), "");
    REQUIRE_EQ(shop.alarms().find("lost"), std::string::npos);
  }
}

TEST_CASE("a part under the name of another one is never served") {
  Shop shop;
  shop.add_chain(3);
  const std::string id = shop.backups.listed().back().id;
  const auto intact = shop.backups.store.objects;
  const std::vector<std::string> paths = parts_in(shop.backups.store);
  for (const std::string& path : paths) {
    for (const std::string& other : paths) {
      shop.backups.store.objects = intact;
      shop.backups.store.objects[path] = intact.at(other);
      REQUIRE_EQ(trouble(sites::status_of(shop.backups.read_in_place(id))), "");
    }
  }
}

TEST_CASE("damage in blocks that a later point has replaced does not cost that point") {
  Shop shop;
  for (uint32_t block = 100; block < 200; ++block) shop.change(block);
  shop.add_chain(1);
  const auto before = shop.backups.store.objects;
  shop.change(3);
  shop.pass(days(1));
  Shop::run_care(shop.berlin);
  REQUIRE_EQ(shop.upload(), "increment");
  for (auto& [path, object] : shop.backups.store.objects)
    if (path.ends_with(".zst") && !before.contains(path))
      object.content[object.content.size() - stores::index_bytes_in(object.content) - 9] ^= 1;
  shop.change(3);
  shop.next_point();
  REQUIRE_EQ(shop.upload(), "increment");
  CHECK_EQ(trouble(shop.backups.restores().at(shop.backups.listed().back().id)), "");
}

TEST_CASE("a prune leaves a point and its chain while a command reads it") {
  Shop shop;
  shop.add_chain(3);
  shop.add_chain(1);
  sites::Report pruned;
  const std::string id = shop.backups.listed()[1].id;
  CHECK_EQ(trouble(shop.backups.restore_during_prune(shop.berlin, id, pruned)), "");
  CHECK_EQ(pruned.outcomes.size(), 1);
  CHECK_EQ(shop.left_after_prune(), 1);
}

TEST_CASE("the mark of a reader that was killed keeps its point for an hour") {
  Shop shop;
  shop.add_chain(1);
  shop.add_chain(1);
  const ListedPoint old = shop.backups.listed()[0];
  const std::string mark = fmt::format("{}/{}_0.in-use", old.cluster, old.id);
  shop.backups.store.objects[mark] = {"\n", shop.berlin.cluster.calendar().now_s()};
  CHECK_EQ(shop.left_after_prune(), 2);
  CHECK(fails_with(shop.backups.prune(shop.berlin, {"vmid=7", old.slot}).status(), "restored"));
  shop.pass(std::chrono::seconds(stores::use_mark_lasts_s));
  CHECK_EQ(shop.left_after_prune(), 1);
  CHECK(!shop.backups.store.objects.contains(mark));
}

TEST_CASE("a prune leaves a point whose fetch was interrupted, or whose copy is in the cluster") {
  Shop shop;
  shop.add_chain(2);
  shop.add_chain(2);
  Shop::run_care(shop.berlin);
  const ListedPoint old = shop.backups.listed()[1];
  shop.backups.steps_left = 2;
  REQUIRE(!shop.backups.fetch(shop.berlin, old.id, true).ok());
  shop.backups.prune(shop.berlin);
  const auto fetched = shop.backups.fetch(shop.berlin, old.id, true);
  REQUIRE_EQ(trouble(sites::status_of(fetched)), "");
  CHECK((*fetched == old.contents));
  CHECK_EQ(shop.left_after_prune(), 4);
}

TEST_CASE("a prune finds a lost part without a download, and keeps the older chain") {
  Shop shop;
  shop.add_chain(1);
  const auto first_chain = shop.backups.store.objects;
  shop.add_chain(2);
  for (const std::string& path : parts_in(shop.backups.store))
    if (path.find("/full_") != std::string::npos && !first_chain.contains(path))
      shop.backups.store.objects.erase(path);
  CHECK(fails_with(shop.backups.prune(shop.berlin).status(), "lacks"));
  const std::vector<ListedPoint> listed = shop.backups.listed();
  REQUIRE_EQ(listed.size(), 3);
  CHECK_EQ(std::ranges::count(listed, true, &ListedPoint::is_marked), 2);
  CHECK_NE(shop.alarms().find("is damaged"), std::string::npos);
  shop.next_point();
  CHECK_EQ(shop.upload(), "full");
}

TEST_CASE("an older point that vanishes from a store raises an alarm") {
  Shop shop;
  shop.set_rules("last = 1\nremote.daily = 30\n");
  shop.add_chain(1);
  shop.add_chain(1);
  REQUIRE_EQ(shop.left_after_prune(), 2);
  shop.erase_objects(shop.backups.listed()[0].id);
  shop.backups.prune(shop.berlin);
  CHECK_NE(shop.alarms().find("(lost)"), std::string::npos);
}

TEST_CASE("an archived chain stays, and the newer one is restored, extended and pruned") {
  Shop shop;
  shop.add_chain(2);
  shop.pass(days(1));
  shop.backups.store.archived_before_s = shop.berlin.cluster.calendar().now_s();
  const auto archived = shop.backups.store.objects;
  shop.next_point();
  CHECK_EQ(shop.upload(), "full");
  shop.add_chain(2);
  CHECK_EQ(shop.backups.prune(shop.berlin).outcomes.size(), 1);
  for (const ListedPoint& point : shop.backups.listed())
    CHECK_EQ(trouble(shop.backups.restores().at(point.id)), "");
  for (const auto& [path, object] : archived) CHECK(shop.backups.store.objects.contains(path));
  CHECK_EQ(shop.alarms(), "");
}

TEST_CASE("a policy that no longer names the store raises a warning, and its chain can go on") {
  Shop shop;
  shop.add_chain(2);
  shop.store(
      shop.berlin, care::config_bucket,
      {{care::config_key, "[template:all]\npolicy = gold\n[policy:gold]\nevery = 1h\nlast = 1\n"}});
  for (int day = 0; day < 3; ++day) {
    shop.next_point();
    CHECK_EQ(shop.upload(), "");
    CHECK_NE(shop.lapses().find("sp-vcctl end vault"), std::string::npos);
  }
  shop.set_rules("last = 1\n");
  shop.next_point();
  CHECK_EQ(shop.upload(), "increment");
  CHECK_EQ(shop.lapses().find("vault"), std::string::npos);
}

TEST_CASE("a held point goes to the store although a newer one exists, before or after it") {
  for (const bool is_late : {false, true}) {
    CAPTURE(is_late);
    Shop shop;
    shop.set_rules("last = 5\n");
    shop.add_chain(1);
    shop.next_point();
    const care::Point held = shop.berlin.look()->estate.points.begin()->second.front();
    shop.next_point();
    if (is_late) shop.upload();
    for (const care::Row& row : held.snapshots)
      shop.post(shop.berlin, "SnapshotUpdate/~" + row.global_id, R"({"tags":{"sp-hold":"law"}})");
    shop.upload();
    const std::vector<ListedPoint> listed = shop.backups.listed();
    REQUIRE_EQ(listed.size(), 3);
    CHECK_EQ(listed[1].slot, held.slot);
    CHECK_EQ(trouble(shop.backups.check_restores()), "");
  }
}

}  // namespace
}  // namespace sp::year
