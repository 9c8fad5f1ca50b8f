#include "backup/stream/catalogue.h"

#include <doctest/doctest.h>

#include "api/fields.h"

using namespace sp;
using namespace sp::replicate;

namespace {

// web1@mon was taken here; copy@tue was received, and is called otherwise where it is from.
api::Value snapshots() {
  return *api::parse_json(R"([
    {"name":"web1@mon","globalId":"c1.b.2","visibleVolumeId":2,"size":8192,"creationTimestamp":1700000000,
     "templateName":"demo","tags":{"job":"x"}},
    {"name":"copy@tue","globalId":"c1.b.5","visibleVolumeId":5,"size":8192,"creationTimestamp":1700000001,
     "templateName":"demo","tags":{"sp-origin":"c2.b.9"}}])");
}
api::Value volume_with(const std::string& token) {
  return *api::parse_json(R"({"name":"new.wed.receiving","size":16384,"tags":{"sp-receive":")" +
                          token + "\"}}");
}
Head stream(const std::string& base, uint64_t start = 0) {
  Head head;
  head.snapshot = "c2.b.11";
  head.base = base;
  head.base_name = "other@name";
  head.start = start;
  head.size_bytes = 16384;
  return head;
}
std::string refusal(const Result<Landing>& landing) {
  REQUIRE_FALSE(landing.ok());
  CHECK_EQ(code_name(landing.error().code()), code_name(Code::refused));
  return landing.error().message();
}

}  // namespace

TEST_CASE("a snapshot that was received is known by where it is from") {
  const api::Value rows = snapshots();
  CHECK_EQ(with_identity(rows, "c1.b.2.1700000000", "x")->name, "web1@mon");
  CHECK_EQ(with_identity(rows, "c2.b.9", "x")->name, "copy@tue");
  CHECK_FALSE(with_identity(rows, "c1.b.5.1700000001", "x").ok());
  const Snapshot first = snapshot_of(rows.elements()[0]), second = snapshot_of(rows.elements()[1]);
  const Head head = head_of(second, first, 4096);
  CHECK_EQ(head.snapshot, "c2.b.9");
  CHECK_EQ(head.base, "c1.b.2.1700000000");
  CHECK_EQ(head.start, 4096);
  CHECK(head.tags.empty());  // what streams keep there is theirs
  CHECK_EQ(head_of(first, std::nullopt, 0).tags.size(), 1);
}

TEST_CASE("a cluster that was made anew has other snapshots, under the same ids") {
  CHECK_FALSE(with_identity(snapshots(), "c1.b.2.1600000000", "x").ok());
}

TEST_CASE("a difference lands on its base, by whatever name that is here") {
  const auto landing = land(stream("c2.b.9"), "new@wed", {}, snapshots());
  REQUIRE(landing.ok());
  CHECK_EQ(landing->base, "copy@tue");
  CHECK_FALSE(landing->is_there);
  CHECK(land(stream(""), "new@wed", {}, snapshots())->base.empty());
}

TEST_CASE("what does not fit to what is here is refused, and said why") {
  const api::Value rows = snapshots();
  CHECK_NE(refusal(land(stream("c2.b.8"), "new@wed", {}, rows)).find("other@name"),
           std::string::npos);
  CHECK_NE(refusal(land(stream("", 4096), "new@wed", {}, rows)).find("beginning"),
           std::string::npos);
  CHECK_NE(refusal(land(stream(""), "new@wed", volume_with("nonsense"), rows)).find("in the way"),
           std::string::npos);
  const std::string other = Token{"c2.b.12", "", 4096}.text();
  CHECK_NE(refusal(land(stream(""), "new@wed", volume_with(other), rows)).find("c2.b.12"),
           std::string::npos);
  const std::string other_base = Token{"c2.b.11", "c2.b.9", 4096}.text();
  refusal(land(stream(""), "new@wed", volume_with(other_base), rows));
}

TEST_CASE("a stream does not go on in a volume that was resized") {
  Head head = stream("");
  head.size_bytes *= 2;
  const auto begun = [](uint64_t offset) {
    return volume_with(Token{"c2.b.11", "", offset}.text());
  };
  CHECK(land(head, "new@wed", begun(0), snapshots()).ok());
  CHECK_NE(refusal(land(head, "new@wed", begun(8192), snapshots())).find("resized"),
           std::string::npos);
}

TEST_CASE("a stream goes on where another one ended, or before that, never behind it") {
  const std::string token = Token{"c2.b.11", "", 8192}.text();
  for (const uint64_t start : {0, 4096, 8192}) {
    const auto landing = land(stream("", start), "new@wed", volume_with(token), snapshots());
    REQUIRE(landing.ok());
    CHECK(landing->is_there);
    CHECK_EQ(landing->complete_to, 8192);
  }
  const std::string why =
      refusal(land(stream("", 12288), "new@wed", volume_with(token), snapshots()));
  CHECK_NE(why.find("--resume " + token), std::string::npos);
}

TEST_CASE("the volume that a snapshot is received in has a name that volumes can have") {
  CHECK_EQ(landing_name("web1@mon"), "web1.mon.receiving");
  CHECK_EQ(landing_name("*a@b@c"), "a.b.c.receiving");
}

TEST_CASE("a name as long as names can be still has one beside it, and each its own") {
  const std::string longest(api::given_name_bytes_max, 'n');
  const std::string other = longest.substr(1) + "m", fits(longest.size() - 10, 'n');
  CHECK_EQ(name_beside(fits, ".importing"), fits + ".importing");
  for (const std::string& name : {longest, other, fits + "n"}) {
    const std::string beside = name_beside(name, ".importing");
    CHECK_EQ(beside.size(), longest.size());
    CHECK(beside.ends_with(".importing"));
    CHECK_EQ(beside, name_beside(name, ".importing"));
  }
  CHECK_NE(name_beside(longest, ".importing"), name_beside(other, ".importing"));
}
