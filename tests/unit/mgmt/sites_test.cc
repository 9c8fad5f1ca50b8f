// Sections of sites, and the calls that act on them and on backups.
#include "backup/volumecare/site_config.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "checks.h"

namespace sp::mgmt::test {
namespace {

constexpr char bridge_to_rome[] =
    R"({"location":"rome","ip":"127.0.0.9","publicKey":"ssh-ed25519 AAAAsite x, ssh-ed25519 AAAAhost","minimumDeleteDelay":86400})";

struct TwoSites : Bench {
  TwoSites() {
    data("POST", "LocationAdd", R"({"name":"rome","id":"2gq"})");
    data("POST", "RemoteBridgeAdd", bridge_to_rome);
  }
  Site site(const std::string& name) {
    return parse_sites(member.row.buckets[sites_bucket].pairs).value().at(name);
  }
  // As a run of sp-replicate does.
  void settle_wish(const std::string& key, const std::string& left) {
    auto& wishes = member.row.buckets[wishes_bucket].pairs;
    REQUIRE(wishes.contains(key));
    wishes[key] = left;
    if (left.empty()) wishes.erase(key);
    api->map_changed();
    settle();
  }
};

TEST_CASE("all faults of a site's section are told, each with its line") {
  const auto site = parse_site("rome",
                               "[site:rome]\nid = Rome\naddress = -oProxyCommand=x\nkey = rsa\n"
                               "via = ../sh\nbandwidth = 1k\nat-once = 0\nrooms = 1\n",
                               "file");
  REQUIRE_FALSE(site.ok());
  for (int line = 1; line <= 8; ++line)
    CHECK_MESSAGE(site.error().message().find(fmt::format("file:{}: ", line)) != std::string::npos,
                  line << ": " << site.error().message());
  CHECK_FALSE(parse_site("a.b", "[site:a.b]\nid = a.b\n", "").ok());
  CHECK_FALSE(parse_site("rome", "[site:oslo]\nid = a.b\n", "").ok());
  CHECK_FALSE(parse_site("rome", "[site:rome]\nid = a.b\nkey = ssh-rsa AAAA\",x\n", "").ok());
}

TEST_CASE("addresses of ssh are taken apart") {
  const auto parts = [](const char* text) {
    const auto address = parse_ssh_address(text);
    return address.ok() ? address->user + " " + address->host + " " + address->port : "";
  };
  CHECK(parts("rome") == "sp-repl rome 22");
  CHECK(parts("me@127.0.0.1:2222") == "me 127.0.0.1 2222");
  CHECK(parts("::1") == "sp-repl ::1 22");
  CHECK(parts("[::1]") == "sp-repl ::1 22");
  CHECK(parts("[::1]:23") == "sp-repl ::1 23");
  for (const char* wrong : {"", "@", "a:0", "a:", "-a", "-l@a", "a b", "[::1", "a@b@c", "a;b"})
    CHECK_MESSAGE(parts(wrong).empty(), wrong);
}

TEST_CASE("locations, clusters and bridges are the sections of sites") {
  TwoSites bench;
  const Site rome = bench.site("rome");
  CHECK(rome.id == "2gq.b");
  CHECK(rome.addresses == std::vector<std::string>{"127.0.0.9"});
  CHECK(rome.keys == std::vector<std::string>{"ssh-ed25519 AAAAsite"});
  CHECK(rome.host_keys == std::vector<std::string>{"ssh-ed25519 AAAAhost"});
  CHECK(rome.min_delete_delay_s == 86400);
  CHECK(accepts(rome.accept, ""));
  CHECK_FALSE(accepts(rome.accept, "gold"));
  CHECK(bench.error("POST", "RemoteBridgeAdd", bridge_to_rome) == "objectExists");
  CHECK(bench.error("POST", "LocationAdd", R"({"name":"other","id":"2gq.b"})") == "objectExists");
  CHECK(bench.error("POST", "ClusterAdd", R"({"location":"rome","id":"c"})") == "operationRefused");
  CHECK(bench.error("POST", "LocationUpdate", R"({"location":"rome","sendBufferSize":9})") ==
        "operationRefused");
  CHECK(bench.error("POST", "ClusterAdd", R"({"location":"rome","id":"b","name":"a # b"})") ==
        "invalidParam");
  bench.data("POST", "ClusterAdd", R"({"location":"rome","id":"b","name":"dc #2"})");
  CHECK(bench.site("rome").cluster == "dc #2");
  bench.data("POST", "ClusterRename", R"({"cluster":"dc #2","name":"r1"})");
  bench.data(
      "POST", "RemoteBridgeAdd",
      R"({"remote":"r1","ip":"127.0.0.8","publicKey":"ssh-rsa AAAAmore","minimumDeleteDelay":1})");
  CHECK(bench.site("rome").min_delete_delay_s == 86400);
  CHECK(bench.data("GET", "RemoteBridgesList")["remoteBridges"].elements().size() == 2);
  bench.data("POST", "RemoteBridgeRemove", R"({"ip":"127.0.0.9"})");
  CHECK(bench.site("rome").keys == std::vector<std::string>{"ssh-rsa AAAAmore"});
  CHECK(bench.error("POST", "VolumeBackup", R"({"location":"rome","volume":"alpha"})") ==
        "operationRefused");
  bench.data("POST", "LocationRename", R"({"location":"rome","name":"roma"})");
  CHECK(to_json(bench.data("GET", "ClustersList")) ==
        R"({"clusters":[{"id":"b","location":"roma","name":"r1"}]})");
  bench.data("POST", "LocationRemove", R"({"location":"roma"})");
  CHECK(to_json(bench.data("GET", "LocationsList")) == R"({"locations":[]})");
}

TEST_CASE("a text of a request stays one value of a section") {
  TwoSites bench;
  const auto before = bench.member.row.buckets[sites_bucket].pairs;
  for (const char* request :
       {R"({"location":"rome","ip":"a","publicKey":"ssh-rsa AAAAx\naccept = *"})",
        R"({"location":"rome","ip":"a, ssh-rsa AAAAy","publicKey":"ssh-rsa AAAAx"})",
        R"({"location":"rome","ip":"a","publicKey":"8nz6.9dk1.x7wq"})"})
    CHECK(bench.error("POST", "RemoteBridgeAdd", request) == "invalidParam");
  CHECK(bench.error("POST", "LocationAdd", R"({"name":"a]\n[site:b","id":"x"})") == "invalidParam");
  CHECK(bench.member.row.buckets[sites_bucket].pairs == before);
}

TEST_CASE("a backup is a snapshot that has to go, and keeps its location's name") {
  TwoSites bench;
  const Value taken = bench.data("POST", "VolumeBackup", R"({"location":"rome","volume":"alpha"})");
  const std::string id = taken["remoteId"].text_or_empty();
  const Value row = bench.data("GET", "Snapshot/~" + id).elements().at(0);
  CHECK(row["tags"]["sp-to.rome"].text_or_empty() == "1");
  CHECK(row["backupOfGlobalId"].text_or_empty() == id);
  CHECK(
      bench.data("GET", "ExportsList")["exports"].elements().at(0)["backingUp"].boolean_or_false());
  CHECK(bench.error("POST", "LocationRename", R"({"location":"rome","name":"x"})") ==
        "operationRefused");
  CHECK(bench.error("POST", "SnapshotUnexport",
                    fmt::format(R"({{"snapshot":"~{}","all":true}})", id)) == "operationRefused");
  CHECK(bench.error("POST", "VolumeBackup", R"({"location":"oslo","volume":"alpha"})") ==
        "objectDoesNotExist");
  CHECK(bench.error("POST", "VolumeMoveToRemote/alpha", "{}") == "notSupported");
}

TEST_CASE("a call for another site is answered with what the run made of it") {
  TwoSites bench;
  const std::string request = R"({"remoteLocation":"rome","remoteId":"2gq.b.5"})";
  auto answer = bench.start("POST", "SnapshotFromRemote", request);
  bench.settle();
  CHECK_FALSE(answer->has_value());
  bench.settle_wish("rome/fetch/2gq.b.5", R"({"error":{"name":"noSpace","descr":"full"}})");
  CHECK(mentions(answer->value(), "noSpace"));

  answer = bench.start("POST", "SnapshotFromRemote", request);
  bench.world.run_for(std::chrono::minutes(5));
  CHECK(mentions(answer->value(), R"("name":"timeout")"));

  answer = bench.start("POST", "SnapshotFromRemote", request);
  bench.settle();
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"copy","tags":{"sp-origin":"2gq.b.5.17"}})");
  bench.settle_wish("rome/fetch/2gq.b.5", "");
  CHECK(answer->value().status == 200);
  CHECK(bench.data("GET", "Snapshot/~2gq.b.5").elements().at(0)["name"].text_or_empty() == "copy");
  CHECK(bench.error("GET", "Snapshot/~2gq.b") == "objectDoesNotExist");
  CHECK(bench.error("POST", "SnapshotFromRemote", request) == "objectExists");
}

// A cluster that was set up again gives out the ids of its old backups a second time.
TEST_CASE("a snapshot that a site has never got is not taken for the backup with its id") {
  TwoSites bench;
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"new"})");
  std::string id = bench.data("GET", "Snapshot/new").elements().at(0)["globalId"].text_or_empty();
  const auto restore = [&](const char* name) {
    auto answer = bench.start(
        "POST", "VolumeFromRemote",
        fmt::format(R"({{"remoteLocation":"rome","remoteId":"{}","name":"{}"}})", id, name));
    bench.settle();
    return answer;
  };
  const auto parent_of = [&bench](const std::string& name) {
    return bench.data("GET", "Volume/" + name).elements().at(0)["parentName"].text_or_empty();
  };
  const auto answer = restore("first");
  REQUIRE_FALSE(answer->has_value());
  bench.data(
      "POST", "VolumeSnapshot/beta",
      fmt::format(R"({{"name":"old","tags":{{"sp-origin":"{}.17","sp-from":"rome"}}}})", id));
  bench.settle_wish("rome/fetch/" + id, "");
  CHECK(answer->value().status == 200);
  CHECK(parent_of("first") == "old");
  CHECK(restore("second")->has_value());
  CHECK(parent_of("second") == "old");

  id = bench.data("GET", "Snapshot/old").elements().at(0)["globalId"].text_or_empty();
  CHECK_FALSE(restore("of-the-id-of-the-copy")->has_value());

  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"due","tags":{"sp-to.rome":"1"}})");
  id = bench.data("GET", "Snapshot/due").elements().at(0)["globalId"].text_or_empty();
  CHECK(restore("of-a-backup-on-its-way")->has_value());
  bench.member.row.buckets[copies_bucket].pairs["rome"] =
      fmt::format(R"({{"snapshots":[{{"remoteId":"{}"}}]}})", id);
  CHECK_FALSE(restore("of-the-older-one")->has_value());
}

}  // namespace
}  // namespace sp::mgmt::test
