// Shares through the API, over the rules of the real state.
#include "access/nfs/next_owner.h"
#include "cluster/map/share_options.h"
#include "target_bench.h"

namespace sp::mgmt::test {

namespace {

struct ShareBench : TargetBench {
  ShareBench() {
    for (const NodeId node : {1, 2}) start_target(member.row, map::Protocol::nfs, node);
    member.row.volumes.at(beta).size_bytes = 100 << 20;
  }
  static std::string with(const std::string& rest) {
    return "{'name':'home','volume':'beta'," + rest + "}";
  }
  void create(const std::string& more = "") {
    post("SpShareCreate", with("'address':'FD00::0:5/64','clients':['10.0.0.0/24']" + more));
  }
  const map::Share& row() { return member.row.shares.at(beta); }
  std::string shown(const char* key) {
    report();
    return to_json(data("GET", "SpShareDescribe/home")[key]);
  }
  void become_ready() {
    const uint32_t generation = member.row.attachment(beta, row().owner)->generation;
    REQUIRE(apply_really(member.row, map::AttachmentReady{beta, row().owner, generation}).ok());
  }
  const VolumeId beta = member.named("beta");
};

}  // namespace

TEST_CASE_FIXTURE(ShareBench, "a share is made, changed, moved and deleted") {
  create(",'readOnly':true,'anyPort':true");
  CHECK_EQ(shown("source"), "\"[fd00::5]:/home\"");
  post("SpShareUpdate/home", "{'readOnly':false}");
  CHECK_EQ(shown("readOnly") + shown("anyPort") + shown("clients"), "falsetrue[\"10.0.0.0/24\"]");
  post("SpShareUpdate/home", "{'clients':['10.0.0.7','::/0']}");
  CHECK_EQ(row().clients, "10.0.0.7/32 ::/0");
  const std::string node = shown("node");
  post("SpShareMove/home");
  CHECK(shown("node") != node);
  post("SpShareMove/home", "{'node':" + node + "}");
  CHECK_EQ(shown("node"), node);
  CHECK_EQ(data("GET", "SpSharesList").elements().size(), 1u);
  post("SpShareDelete/home");
  CHECK((member.row.shares.empty() && member.row.volumes.contains(beta)));
  CHECK_REFUSED(refusal("SpShareDelete/home"), "objectDoesNotExist", "sp-share list");
}

TEST_CASE_FIXTURE(ShareBench, "the state of a share is what its owner says of this attachment") {
  create();
  wire::TargetNews& said = news[row().owner];
  said.troubles = {{"share 'home2': no"}};
  said.serving = {beta};
  CHECK_EQ(shown("state"), "\"starting\"");
  become_ready();
  CHECK_EQ(shown("state"), "\"served\"");
  said = {.troubles = {{"share 'home': cannot mount"}}};
  CHECK_EQ(shown("state") + shown("trouble"), "\"failing\"\"cannot mount\"");
  said.troubles = {{"share 'home': cannot be served: no"}};
  CHECK_EQ(shown("state"), "\"refused\"");
  for (const NodeId node : {1, 2}) stop(map::Protocol::nfs, node);
  CHECK_EQ(shown("state") + shown("node"), "\"down\"0");
}

TEST_CASE_FIXTURE(ShareBench, "a share that its owner fails to start is a critical finding") {
  create();
  const auto is_unserved = [this](const wire::TargetNews& said) {
    news[row().owner] = said;
    report();
    return mentions(call("GET", "SpStatus"), "EXPORT-UNSERVED");
  };
  CHECK_FALSE(is_unserved({}));
  CHECK(is_unserved({.troubles = {{"share 'home': cannot mount"}}}));
  CHECK(is_unserved({.troubles = {{"share 'home': cannot be served: no"}}}));
  wire::TargetNews growing{.troubles = {{"share 'home': cannot grow"}}};
  growing.serving = {beta};
  CHECK_FALSE(is_unserved(growing));
}

TEST_CASE_FIXTURE(ShareBench, "a share that is handed on reaches every node") {
  start_target(member.row, map::Protocol::nfs, 3);
  create();
  std::set<ClientId> owners;
  for (int turn = 0; turn < 3; ++turn) {
    owners.insert(row().owner);
    const map::MoveExport move{beta, share::next_owner(member.row, beta)};
    REQUIRE(apply_really(member.row, move).ok());
  }
  CHECK_EQ(owners.size(), 3u);
}

TEST_CASE_FIXTURE(ShareBench, "the volume of a share grows, and does not shrink") {
  create();
  const std::string shrink = "{'size':52428800,'shrinkOk':true}";
  CHECK_REFUSED(refusal("VolumeUpdate/beta", shrink), "operationRefused", "destroy");
  post("VolumeUpdate/beta", "{'sizeAdd':1048576}");
  CHECK_EQ(member.row.volumes.at(beta).size_bytes, 101 << 20);
}

TEST_CASE_FIXTURE(ShareBench, "leave to erase ends before a share is served, and never returns") {
  create(",'erase':true");
  post("SpShareUpdate/home", "{'readOnly':true}");
  const map::Share before = row();
  CHECK(before.options.contains(map::share_option::erase));
  become_ready();
  REQUIRE(apply_really(member.row, map::PutShare{before, false}).ok());
  CHECK_FALSE(row().options.contains(map::share_option::erase));
  CHECK_REFUSED(refusal("SpShareUpdate/home", "{'erase':true}"), "invalidParam", "erase");
}

TEST_CASE_FIXTURE(ShareBench, "content needs trust only for tenants and in a hardened cluster") {
  const auto must_be_empty = [&](const std::string& more) {
    create(more);
    const map::Share before = row();
    become_ready();
    REQUIRE(apply_really(member.row, map::PutShare{before, false}).ok());
    CHECK_FALSE(row().options.contains(map::share_option::only_empty));
    return before.options.contains(map::share_option::only_empty);
  };
  SUBCASE("by default") { CHECK_FALSE(must_be_empty("")); }
  SUBCASE("of a tenant") {
    member.row.volumes.at(beta).tenant = "acme";
    CHECK(must_be_empty(""));
  }
  member.row.cluster.node_keys_required = true;
  SUBCASE("hardened") { CHECK(must_be_empty("")); }
  SUBCASE("trusted") { CHECK_FALSE(must_be_empty(",'trustContent':true")); }
  SUBCASE("erased") { CHECK_FALSE(must_be_empty(",'erase':true")); }
}

TEST_CASE_FIXTURE(ShareBench, "what cannot be a share is refused with what to do") {
  const std::pair<const char*, const char*> faults[] = {
      {"'address':'host','clients':['::/0']", "address: write"},
      {"'address':'224.0.0.1','clients':['::/0']", "of one host"},
      {"'address':'10.5.0.1'", "clients"},
      {"'address':'10.5.0.1','clients':[]", "name the networks"},
      {"'address':'10.5.0.1','clients':['::/0 *']", "is no network"},
      {"'address':'10.5.0.1','clients':['fd00::/112']", "prefixes up to 99"},
      {"'address':'10.5.0.1','clients':['::/0'],'fileSystem':'xfs'", "300 MiB"}};
  for (const auto& [rest, part] : faults)
    CHECK_REFUSED(refusal("SpShareCreate", with(rest)), "invalidParam", part);
  CHECK(member.row.shares.empty());
  create();
  CHECK_REFUSED(refusal("SpShareMove/home", "{'node':3}"), "operationRefused", "start it there");
  CHECK_REFUSED(refusal("SpShareMove/home", "{'node':9}"), "objectDoesNotExist", "node 9");
}

}  // namespace sp::mgmt::test
