// Changes of the number of copies through the API, and what the status says of small clusters.
#include "state_bench.h"

namespace sp::mgmt::test {

namespace {

struct CopiesBench : StateBench {
  CopiesBench() : StateBench(12) {}
  Value update(const std::string& json) { return post("VolumeTemplateUpdate/t", json); }
  bool refuses(const std::string& json, const std::string& words) {
    const Response answer = call("POST", "VolumeTemplateUpdate/t", json);
    return mentions(answer, "operationRefused") && mentions(answer, words);
  }
  void come_to_rest() {
    complete_recoveries();
    agree(map::NodeUp{1});  // the bench takes over the state
  }
  // Node 1 and the next ones keep their disks. All four vote.
  void keep_servers(NodeId count) {
    update(R"({"replication":2,"minCopies":1,"dropCopies":true})");
    for (NodeId node = 4; node > count; --node) {
      const auto first = static_cast<DiskId>(10 * node), second = static_cast<DiskId>(first + 1);
      agree(map::UpdatePlacementGroup{.name = "ssd", .remove = {first, second}});
      come_to_rest();
      agree(map::ServiceDown{state::test::server(node), node});
      for (const DiskId disk : {first, second}) agree(map::ForgetDisk{disk});
    }
    come_to_rest();
  }
  std::vector<std::string> findings(const std::string& code) {
    std::vector<std::string> lines;
    const Value status = data("GET", "SpStatus");
    for (const Value& row : status["warnings"].elements()) {
      if (row["code"].text_or_empty() == code &&
          row["text"].text_or_empty().find("sp-mgmt") == std::string::npos)
        lines.push_back(row["severity"].text_or_empty() + " " + row["text"].text_or_empty());
    }
    return lines;
  }
  bool finds_only(const std::string& code, const std::string& words) {
    const auto lines = findings(code);
    return lines.size() == 1 && lines[0].starts_with(words);
  }
};

}  // namespace

TEST_CASE("the copies of a template change from feature level 12 on") {
  StateBench old;
  CHECK(
      mentions(old.call("POST", "VolumeTemplateUpdate/t", R"({"replication":2,"dropCopies":true})"),
               "raise-level"));
  old.post("VolumeTemplateUpdate/t", R"({"replication":3})");
}

TEST_CASE_FIXTURE(CopiesBench,
                  "fewer copies need a confirmation, and more copies wait for nothing") {
  CHECK(refuses(R"({"replication":2})", "--yes"));
  CHECK(data("POST", "DryRun/VolumeTemplateUpdate/t",
             R"({"replication":2,"dropCopies":true})")["note"]
            .text_or_empty()
            .starts_with("writes need all 2"));
  CHECK(member.row.templates.at("t").copies == 3);
  update(R"({"replication":2,"minCopies":1,"dropCopies":true})");
  come_to_rest();
  CHECK(update(R"({"replication":3})")["note"].text_or_empty().find("from 1 to 2") !=
        std::string::npos);
  update(R"({"replication":3})");
  CHECK(data("GET", "VolumeTemplateDescribe/t")["minCopiesNext"].integer_or_zero() == 2);
  CHECK(finds_only("MIN-COPIES", "note template t needs one copy for a write, and 2 once"));
  come_to_rest();
  CHECK(data("GET", "VolumeTemplateDescribe/t")["minCopies"].integer_or_zero() == 2);
  CHECK(findings("MIN-COPIES").empty());
}

TEST_CASE_FIXTURE(CopiesBench, "two servers get a note with a witness, and a warning without") {
  keep_servers(2);
  CHECK(finds_only("SINGLE-POINT", "note nodes 1, 2 are the only servers"));
  CHECK(findings("MIN-COPIES").empty());
  CHECK(data("GET", "SpNodeCheckStop/1")["mayStop"].boolean_or_false());
  CHECK(refuses(R"({"replication":3})", "different nodes"));
  update(R"({"replication":3,"force":true})");
  for (const NodeId node : {NodeId{3}, NodeId{4}}) member.row.nodes.erase(node);
  CHECK(finds_only("SINGLE-POINT", "warning only nodes 1, 2 vote"));
}

TEST_CASE_FIXTURE(CopiesBench, "one server gets a note, and may stop while no volume is in use") {
  keep_servers(1);
  CHECK(finds_only("SINGLE-POINT", "note node 1 is the only server"));
  CHECK((findings("MIN-COPIES").empty() && findings("PLACEMENT").empty()));
  const VolumeId volume = create("v", R"("template":"t","size":4096)");
  CHECK(data("GET", "SpNodeCheckStop/1")["mayStop"].boolean_or_false());
  agree(state::test::reassign(volume, {2}));
  CHECK(to_json(data("GET", "SpNodeCheckStop/1")["reasons"]).find("in use: v;") !=
        std::string::npos);
  update(R"({"replication":1,"dropCopies":true})");
  CHECK(finds_only("MIN-COPIES", "warning template t keeps one copy"));
}

}  // namespace sp::mgmt::test
