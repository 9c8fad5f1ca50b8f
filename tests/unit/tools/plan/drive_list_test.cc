// Sizes, lists of drives, and the hardware that they describe.
#include "tools/plan/drive_list.h"

#include <doctest/doctest.h>

#include "storage/disk/superblock.h"
#include "tools/plan/amounts.h"

namespace sp::plan {
namespace {

std::string said(const Result<uint64_t>& amount) {
  return amount.ok() ? std::to_string(*amount) : amount.error().message();
}

// "node/rack/disks" of each node, or the error.
std::string listed(std::string_view text) {
  Hardware hardware;
  if (const Status added = add_drive_list(text, hardware); !added.ok())
    return added.error().message();
  std::string nodes;
  for (const Hardware::Node& node : hardware.nodes) {
    nodes += node.name + "/" + node.rack + "/" + std::to_string(node.disks.size()) + " ";
    for (const Hardware::Disk& disk : node.disks)
      CHECK(disk.capacity_bytes == disk::plan_layout(3'840'000'000'000)->data_bytes);
  }
  return nodes;
}

}  // namespace

TEST_CASE("TB is a power of 1000 and TiB a power of 1024") {
  for (const char* text : {"3.84TB", "3,84 tb", "3840GB", "3.840 TB", "3,840,000,000,000"})
    CHECK(said(parse_bytes(text)) == "3840000000000");
  CHECK(said(parse_bytes("4TiB")) == "4398046511104");
  CHECK(said(parse_bytes("4", "tib")) == "4398046511104");
  CHECK(said(parse_bytes("4GB", "tib")) == "4000000000");
  CHECK(said(parse_speed("25Gbit/s")) == "3125000000");
  CHECK(said(parse_speed("500MB")) == "500000000");
}

TEST_CASE("an amount that can be read in two ways, or in none, is refused") {
  CHECK(said(parse_bytes("4T")) == "'4T' can mean powers of 1000 or of 1024; write 4TB or 4TiB");
  CHECK(said(parse_bytes("1,920GB")) ==
        "'1,920GB' can mean 1920 or 1 and a fraction; write 1920 or 1.9200");
  for (const char* text : {"", "TB", "-1TB", "0TB", "1.TB", "1.2.3TB", "1,000.5GB", "4 TBs",
                           "1e3GB", "9999PB", "99999999999999999999999"})
    CHECK(!parse_bytes(text).ok());
  for (const char* text : {"25", "25G", "25Gb/s", "1kB/s"}) CHECK(!parse_speed(text).ok());
  for (const char* text : {"3.84", "0x4TB", "x4TB", "5000x4TB", "2PB"})
    CHECK(!parse_drives(text).ok());
}

TEST_CASE("a list means the same however it was saved") {
  for (const char* text : {
           "node,rack,count,size\na,r1,2,3.84TB\nb,r2,1,3.84TB\n",
           "#,Host,Rack,Size\n1,a,r1,3.84TB\n2,b,r2,3.84TB\n#,c,r3,3.84TB\n3,a,r1,3.84TB\n",
           "a,r1,2.0,3.84TB\rb,r2,1,3.84TB",
           "a\tr1\t2x3.84TB\nb\tr2\t3.84TB\n",
           "# ours\na  r1 3.84TB\nb  r2 3.84TB\na  r1 3.84TB\n",
           "sep=;\r\nOffer, May;;\r\n;;\r\nSize (TB);Host;Qty;Fault "
           "set\r\n3,84;a;2;r1\r\n3,84;b;1;r2",
           "\"node\",\"note\",\"rack\",\"size\"\n a ,\"x,\n\"\"y\",r1,\"2 x 3,84 "
           "TB\"\nb,,r2,3840GB,\n",
       })
    CHECK(listed(text) == "a/r1/2 b/r2/1 ");
  CHECK(listed("node,count,size\na,1,3.84TB\nwitness,0,\n") == "a//1 witness//0 ");
}

TEST_CASE("a doubtful row is refused with its line and value") {
  const auto refuses = [](const char* text, const std::string& start) {
    CHECK(listed(text).substr(0, start.size()) == start);
  };
  refuses("a,8x3.84TB,2x960GB\n", "line 1: '8x3.84TB' stands in the place of a rack");
  refuses("a,r1,4TB\nb,8x4TB,2x960GB\n", "line 2: '8x4TB' stands in the place of a rack");
  refuses("a 8x 3.84TB\n", "line 1: '8x' stands in the place of a rack");
  refuses("a,8,3.84TB\n", "line 1: '8' can be a rack or a number of drives");
  refuses("node,size\r\n\r\na,4T\r\n", "line 3: '4T' can mean");
  refuses("node,size\na,3.84\n", "line 2: '3.84' is 3 B");
  refuses("node,size\na,3,84TB\n", "line 2: '84TB' is beyond the 2 columns");
  refuses("node,count,size\na,,4TB\n", "line 2: '' is not a number of drives");
  refuses("node,count,size\na,2,2x4TB\n", "line 2: '2' and '2x4TB' both");
  refuses("node,size\na,4TB\n,4TB\n", "line 3: the node is empty");
  refuses("node,size\na,4TB\nTotal,4TB\n", "line 3: 'Total' is a sum");
  refuses("node,rack,size\na,r1,4TB\nb,,4TB\n", "line 3: node 'b' has no rack");
  refuses("a,r1,4TB\na,r2,4TB\n", "line 2: node 'a' cannot be in rack 'r2'");
  refuses("a,r1,4TB\nb,R1,4TB\n", "line 2: rack 'R1' differs from 'r1' only in case");
  refuses("a,4TB\na.,4TB\n", "line 2: 'a.' is not a name");
  refuses("node,host,size\na,b,4TB\n", "line 1: the columns 'node' and 'host'");
  refuses("node,size\n\"a,4TB\n", "line 2: a quotation mark is not closed");
  refuses("name,space\na,4TB\n", "line 1: 'name,space' is neither a header");
  refuses("node,size\n", "the file lists no drives");
}

TEST_CASE("a drive above 8 TiB becomes several disks, which count for the limit") {
  Hardware hardware;
  REQUIRE(hardware.add("a", "", {2, 15'360'000'000'000}).ok());
  CHECK(hardware.disk_count() == 4);
  CHECK(hardware.drive_count == 2);
  CHECK(!hardware.add("a", "", {2046, 15'360'000'000'000}).ok());
  CHECK(hardware.add("a", "", {4091, 1'000'000'000'000}).ok());
  CHECK(!hardware.add("b", "", {1, 1'000'000'000'000}).ok());
}

TEST_CASE("new nodes go to their racks in turn, up to 63 nodes") {
  Hardware hardware;
  const std::vector<Drives> drives{{1, 1'000'000'000'000}};
  REQUIRE(hardware.add_nodes(63, drives, "a, b").ok());
  CHECK(hardware.nodes[61].rack == "b");
  CHECK(hardware.nodes[62].rack == "a");
  CHECK(!hardware.add("more", "", drives[0]).ok());
  CHECK(!Hardware().add_nodes(3, drives, "4").ok());
}

TEST_CASE("of a cluster, the disks of the group count that are up") {
  const auto layout = api::parse_json(R"({"nodes":[
    {"name":"a","faultSet":"r","voting":true,"disks":[
      {"id":1,"capacity":100,"state":"up","serial":"S"},
      {"id":2,"capacity":200,"state":"up","serial":"S"},
      {"id":3,"capacity":400,"state":"draining","serial":""},
      {"id":4,"capacity":800,"state":"up","serial":""}]},
    {"name":"w","faultSet":"","voting":false,"disks":[]}]})");
  REQUIRE(layout.ok());
  CHECK(hardware_of_cluster(*layout, {}).capacity_bytes() == 1100);
  const Hardware group = hardware_of_cluster(*layout, *api::parse_json(R"({"disks":[1,2,3]})"));
  CHECK(group.capacity_bytes() == 300);
  CHECK(group.drive_count == 1);
  CHECK(group.unused_disks == 2);
  CHECK(group.notes.size() == 1);
  CHECK(group.nodes[0].rack == "r");
  CHECK(!group.nodes[1].voting);
}

}  // namespace sp::plan
