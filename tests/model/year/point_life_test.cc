// Recovery points and their copies, while volumes are renamed, restored and used in between.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>

#include "backup/stream/catalogue.h"
#include "backup/volumecare/site_config.h"
#include "model/year/model_mover.h"
#include "model/year/two_sites.h"

namespace sp::year {
namespace {

constexpr char of_machine[] = R"("vmid":"1")";

bool has_snapshot_with(ModelSite& site, uint64_t stamp) {
  const map::Map& map = site.cluster.map();
  return std::ranges::any_of(map.volumes, [&](const auto& entry) {
    return map::is_snapshot(map, entry.first) && !map::is_in_trash(map, entry.first) &&
           site.cluster.first_block_of(entry.first).stamp == stamp;
  });
}

TEST_CASE("a revert saves what was written since an earlier revert was interrupted") {
  TwoSites sites("vmid=1");
  sites.create(sites.berlin, "db", of_machine);
  const std::string slot = sites.take_points(sites.berlin);
  sites.post(sites.berlin, "VolumeUpdate/db", R"({"tags":{"sp-revert":")" + slot + R"("}})");
  sites.write(sites.berlin, "db", 2);
  REQUIRE_EQ(trouble(sites.revert(sites.berlin, "vmid=1", slot)), "");
  CHECK(sites.read(sites.berlin, "db") == 1);
  CHECK(has_snapshot_with(sites.berlin, 2));
  CHECK(sites.berlin.look()->estate.series("vmid=1")->size() == 1);
}

TEST_CASE("a stream takes the room of a volume that cannot fit, and not of a complete small one") {
  TwoSites sites("vmid=1");
  const std::string section = sites.rome.read(api::sites_bucket)->value("berlin");
  const auto send_with_room = [&](const std::string& entity, int64_t blocks) {
    const int64_t used = (*sites.rome.cluster.get("SpSitesSpace"))["berlin"].integer_or_zero();
    const std::string room = std::to_string(used + blocks * limits::block_bytes);
    sites.store(sites.rome, api::sites_bucket, {{"berlin", section + "room = " + room}});
    return (*sites.berlin.dial(sites.rome))->send({.entities = {entity}}).status();
  };
  sites.create(sites.berlin, "db", of_machine);
  sites.send_points(sites.berlin);
  sites.write(sites.berlin, "db", 2);
  for (const char* const disk : {"root", "data"}) sites.create(sites.berlin, disk, R"("vmid":"2")");
  sites.create(sites.berlin, "huge");
  for (uint32_t block = 0; block < 200; block += 2)
    sites.berlin.cluster.write(sites.berlin.cluster.map().find_volume("huge")->id, block, {1});
  sites.pass(std::chrono::hours(1));
  sites.take_points(sites.berlin);
  REQUIRE(fails_with(send_with_room("huge", 50), "no free space"));
  REQUIRE(fails_with(send_with_room("vmid=2", 1), "no free space"));
  REQUIRE_EQ(trouble(send_with_room("vmid=1", 0)), "");
  // Its first disk is still there.
  CHECK_EQ(trouble(send_with_room("vmid=2", 1)), "");
}

TEST_CASE("a revert is refused while two volumes are known as the same one") {
  TwoSites sites("vmid=1");
  sites.create(sites.berlin, "db", of_machine);
  const std::string slot = sites.take_points(sites.berlin);
  sites.write(sites.berlin, "db", 2);
  sites.post(sites.berlin, "VolumeDelete/db");
  REQUIRE_EQ(trouble(sites.revert(sites.berlin, "vmid=1", slot)), "");
  sites.post(sites.berlin, "SpVolumeUndelete/db", R"({"name":"rescued"})");
  CHECK(fails_with(sites.revert(sites.berlin, "vmid=1", slot), "the same volume"));
  CHECK(sites.read(sites.berlin, "rescued") == 2);
}

TEST_CASE("a half received volume that somebody has renamed is not used or deleted") {
  TwoSites sites("vmid=1");
  sites.create(sites.berlin, "db", of_machine);
  const std::string slot = sites.take_points(sites.berlin);
  const map::Map& map = sites.berlin.cluster.map();
  const std::string identity = api::identity_of(map, *map.find_volume("db@vc-" + slot));
  const std::string token = replicate::Token{identity, "", 4 << 20}.text();
  sites.create(sites.rome, "adopted", R"("sp-from":"berlin","sp-receive":")" + token + R"(")");
  sites.write(sites.rome, "adopted", 2);
  REQUIRE_EQ(trouble(sites.send(sites.berlin)), "");
  CHECK(sites.read(sites.rome, "berlin:db@vc-" + slot) == 1);
  CHECK(sites.read(sites.rome, "adopted") == 2);
}

TEST_CASE("a point that the site refuses to name does not hold up newer ones") {
  TwoSites sites("vmid=1");
  const std::string as_one_volume = std::string(of_machine) + R"(,"vc-id":"twin")";
  sites.create(sites.berlin, "root", as_one_volume);
  sites.create(sites.potsdam, "data", as_one_volume);
  REQUIRE(sites.take_points(sites.berlin) == sites.take_points(sites.potsdam));
  REQUIRE_EQ(trouble(sites.send(sites.berlin)), "");
  REQUIRE(fails_with(sites.send(sites.potsdam), "are not one complete point"));
  const std::string slot = sites.send_points(sites.potsdam);
  CHECK(sites.read(sites.rome, "berlin:data@vc-" + slot) == 1);
}

TEST_CASE("the snapshots that name a template for their clones follow when it is renamed") {
  TwoSites sites("vmid=1");
  ModelSite& berlin = sites.berlin;
  sites.post(berlin, "VolumeTemplateCreate",
             R"({"name":"home","placeAll":"all","replication":1,"minCopies":1,"diskSets":4})");
  sites.create(berlin, "db");
  for (const std::string name : {"home", "all"})
    sites.post(berlin, "VolumeSnapshot/db",
               fmt::format(R"({{"name":"of-{0}","tags":{{"sp-home":"{0}","mine":"{0}"}}}})", name));
  sites.post(berlin, "SnapshotUpdate/of-home", R"({"template":"home"})");
  sites.post(berlin, "KV/Create/sp-settings", "{}");
  sites.post(berlin, "KV/Set/sp-settings", R"({"set":{"default-template":"home"}})");
  sites.post(berlin, "VolumeTemplateUpdate/home", R"({"rename":"fast"})");
  CHECK_EQ(berlin.cluster.map().buckets.at("sp-settings").pairs.at("default-template"), "fast");
  const auto tag = [&](const char* snapshot, const char* key) {
    return berlin.cluster.map().find_volume(snapshot)->tags.at(key);
  };
  CHECK_EQ(tag("of-home", "sp-home"), "fast");
  CHECK_EQ(tag("of-home", "mine"), "home");
  CHECK_EQ(tag("of-all", "sp-home"), "all");
  sites.post(berlin, "VolumeCreate", R"({"name":"clone","parent":"of-home"})");
  berlin.cluster.settle(true);
  CHECK_EQ(berlin.cluster.map().find_volume("clone")->template_name, "fast");
}

TEST_CASE("a move to a template of another member sends the clones of its snapshots there") {
  TwoSites sites("vmid=1");
  sites.create(sites.berlin, "db");
  sites.post(sites.berlin, "VolumeSnapshot/db",
             R"({"name":"old","tags":{"sp-home":"only-here","clone-template":"only-here"}})");
  const auto moved = move_to_member(sites.berlin.cluster, sites.potsdam.cluster,
                                    sites.berlin.cluster.map().find_volume("db")->id, "all");
  REQUIRE_EQ(trouble(cli::checked(moved)), "");
  CHECK_EQ(sites.potsdam.cluster.map().find_volume("old")->tags.at("sp-home"), "all");
  sites.post(sites.potsdam, "VolumeCreate", R"({"name":"clone","parent":"old"})");
}

TEST_CASE("a move tells apart the points of two members also on a lower tier") {
  TwoSites sites("vmid=1");
  const map::Map& map = sites.berlin.cluster.map();
  for (const auto& [name, member] : {std::pair{"moves", "143t.b"}, {"stays", "1fi1.b"}}) {
    sites.create(sites.berlin, name);
    sites.post(sites.berlin, fmt::format("VolumeSnapshot/{}", name),
               fmt::format(R"({{"name":"of-{}","tags":{{"vc-entity":"vmid:9","vc-slot":"same",)"
                           R"("vc-of":"1","vc-volume":"{}","sp-copy":"{}.7.1800000000"}}}})",
                           name, map::global_id_text(map, map.find_volume(name)->id), member));
  }
  const auto moved = move_to_member(sites.berlin.cluster, sites.potsdam.cluster,
                                    map.find_volume("moves")->id, "all");
  REQUIRE_EQ(trouble(cli::checked(moved)), "");
  CHECK(sites.read(sites.potsdam, "of-moves") == 1);
  CHECK(sites.read(sites.berlin, "of-stays") == 1);
}

TEST_CASE("points that no policy prunes do not move to a member that would prune them") {
  TwoSites sites("vmid=9");
  sites.create(sites.berlin, "db", of_machine);
  sites.take_points(sites.berlin);
  sites.create(sites.berlin, "plain");
  sites.store(sites.berlin, care::config_bucket, {{care::config_key, "[volumecare]\n"}});
  const auto move = [&sites](const char* name) {
    const VolumeId id = sites.berlin.cluster.map().find_volume(name)->id;
    return cli::checked(move_to_member(sites.berlin.cluster, sites.potsdam.cluster, id, "all"));
  };
  CHECK(fails_with(move("db"), "the same settings in both members"));
  CHECK_EQ(trouble(move("plain")), "");
}

}  // namespace
}  // namespace sp::year
