// Clients that ask for their part of the map only.
#include "cluster.h"

using namespace sp;
using namespace sp::test;

namespace {

struct WithVolumes {
  WithVolumes() {
    c.form();
    server = &c.add_service(ServiceKind::server, 1);
    mgmt = &c.add_management(1);
    REQUIRE(c.run_until([&] { return server->leased() && c.map(1).disks.size() == 1; }, 10s));
    agree(map::UpdatePlacementGroup{.name = "all", .add = {c.map(1).disks.begin()->first}});
    map::PutTemplate put{.set_count = 2};
    put.row.name = "t";
    put.row.copies = put.row.min_copies = 1;
    put.row.place_all = put.row.place_tail = put.row.place_head = "all";
    agree(put);
    for (const char* const name : {"a", "b", "c"}) create(name);
  }
  void agree(const map::Command& command) {
    const auto done = c.command(*mgmt, command);
    REQUIRE_EQ(done.ok() ? "" : done.error().message(), "");
  }
  void create(const char* name) {
    agree(map::CreateVolume{.name = name, .size_bytes = 1u << 20, .template_name = "t"});
  }
  VolumeId id(const char* name) const { return c.map(1).find_volume(name)->id; }
  void attach(const char* name, ClientId to) {
    agree(map::Reassign{{{.volume = id(name), .read_write = {to}}}, true});
  }
  void start_client(const std::string& named) {
    client = &c.add_service(ServiceKind::client, 1);
    client->part = wire::MapPart{named};
    c.start_service(*client);
    REQUIRE(c.run_until([&] { return client->leased(); }, 10s));
  }
  // The names of the client's volumes, with a star for each attachment.
  std::string seen() {
    const map::Map& map = client->member->map();
    REQUIRE(c.run_until([&] { return map.index == c.map(1).index; }, 10s));
    std::string text;
    for (const auto& [volume, row] : map.volumes) {
      text += row.name;
      for (const auto& [key, attachment] : map.attachments) text += key.first == volume ? "*" : "";
    }
    return text;
  }

  Cluster c{1};
  Cluster::Service *server = nullptr, *mgmt = nullptr, *client = nullptr;
};

}  // namespace

TEST_CASE("a client knows the tenants of its volumes while they have limits") {
  WithVolumes w;
  const auto tenants = [&w] { return w.seen(), w.client->member->map().tenants.size(); };
  w.agree(map::PutTenant{{.name = "x", .rates = {{5}}}});
  w.agree(map::PutTenant{{.name = "y"}});
  w.agree(map::SetVolumeTenant{w.id("a"), "x"});
  w.agree(map::SetVolumeTenant{w.id("b"), "y"});
  w.attach("b", 1);
  w.start_client("");
  CHECK_EQ(tenants(), 0);
  w.attach("a", 1);
  CHECK_EQ(tenants(), 1);
  w.agree(map::PutTenant{{.name = "y", .rates = {{6}}}, false});
  CHECK_EQ(tenants(), 2);
  w.agree(map::PutTenant{{.name = "x"}, false});
  CHECK_EQ(tenants(), 1);
}

TEST_CASE("a client follows the volumes that are attached to it, and no others") {
  WithVolumes w;
  w.attach("a", 1);
  w.attach("b", 65);
  w.start_client("");
  CHECK_EQ(w.seen(), "a*");
  CHECK_EQ(w.client->member->map().sets.size(), 2);
  CHECK_EQ(w.client->member->map().disks.size(), 1);
  w.attach("c", 1);
  w.create("d");
  w.agree(map::UpdateVolume{.volume = w.id("a"), .rename = "x"});
  w.agree(map::UpdateVolume{.volume = w.id("b"), .rename = "y"});
  CHECK_EQ(w.seen(), "x*c*");
  w.agree(map::Reassign{{{.volume = w.id("c"), .detach_all = true}}, true});
  CHECK_EQ(w.seen(), "x*c");
  w.agree(map::DeleteVolume{w.id("c")});
  CHECK_EQ(w.seen(), "x*");

  w.c.kill(1);
  w.c.restart(1);
  REQUIRE(w.c.run_until([&] { return w.c.leader() == 1 && w.mgmt->member->connected(); }, 30s));
  w.attach("d", 1);
  CHECK_EQ(w.seen(), "x*d*");
}

TEST_CASE("a client knows the layer of its own volumes, and of no others") {
  WithVolumes w;
  for (const auto& [id, set] : std::map(w.c.map(1).sets))
    if (!set.activated) REQUIRE(w.c.command(*w.server, map::SetActivated{id, set.epoch}).ok());
  const auto snapshot = [&w](const char* volume, const char* name) {
    w.agree(map::OpenCut{.items = {{.volume = w.id(volume), .name = name}}});
    w.server->report.settled_index = w.c.map(1).index;
    REQUIRE(w.c.run_until([&] { return w.c.map(1).cuts.empty(); }, 10s));
  };
  const auto knows_layer = [&w] {
    CHECK_EQ(w.seen(), "a*");
    CHECK_NE(map::layer_of(w.c.map(1), w.id("a")), w.id("a"));
    CHECK_EQ(map::layer_of(w.client->member->map(), w.id("a")),
             map::layer_of(w.c.map(1), w.id("a")));
    CHECK_EQ(w.client->member->map().lineages.size(), 1);
  };
  w.attach("a", 1);
  snapshot("a", "a1");
  w.start_client("");
  knows_layer();
  snapshot("a", "a2");
  snapshot("b", "b1");
  knows_layer();
}

TEST_CASE("a client gets the volume that it names, also when the name comes later") {
  WithVolumes w;
  SUBCASE("by its id") {
    w.start_client("~" + std::to_string(w.id("b")));
    CHECK_EQ(w.seen(), "b");
  }
  SUBCASE("by a name") {
    w.start_client("later");
    CHECK_EQ(w.seen(), "");
    w.create("later");
    CHECK_EQ(w.seen(), "later");
    w.agree(map::UpdateVolume{.volume = w.id("later"), .rename = "old"});
    w.agree(map::UpdateVolume{.volume = w.id("a"), .rename = "later"});
    CHECK_EQ(w.seen(), "laterold");
  }
}
