// Bare disks around a split: one has made it, and the other one and the state may have missed it.
#include "cluster/map/split_rules.h"
#include "unit/rescue/extract/rig.h"

namespace sp::test {
namespace {

// Object 0 stays in the set, and object 1 goes to the new one.
struct HalfSplit : TwoDisks {
  HalfSplit() {
    map.volumes.at(web).size_bytes = limits::object_bytes + limits::block_bytes;
    for (TestDisk* disk : {&a, &b}) {
      disk->write({web, 0}, 0, Version(1, 1), 1);
      disk->write({web, 1}, 0, Version(1, 2), 2);
    }
    const Status status = a.rig.blocking([this](store::Store::Done done) {
      a.rig.store->split_set(set, {1, 2}, std::move(done));
    });
    REQUIRE(status.ok());
  }
  void check(const std::string& name, std::vector<std::string> disks, uint64_t second) {
    bare::ReadRequest request;
    request.name = name;
    request.size_bytes = map.volumes.at(web).size_bytes;
    const Outcome outcome = read(request, std::move(disks));
    REQUIRE(outcome.status->ok());
    CHECK(outcome.holds(0, 1));
    CHECK(outcome.holds(limits::blocks_per_object, second));
  }
};

}  // namespace

TEST_CASE("a disk that has missed a split has a copy of both halves") {
  HalfSplit disks;
  map::follow_splits(disks.map, 1, {1, 2});
  disks.b.keep(disks.map);
  disks.check("web", {"b"}, 2);
  disks.check("web", {"a", "b"}, 2);
}

TEST_CASE("a split that the state does not know is read from the disks") {
  HalfSplit disks;
  REQUIRE(disks.a.rig.put_set({{1, 1}, 2, false, {}, {1, 2}}).ok());
  REQUIRE(disks.a.rig.write({web, 1}, 0, 1, Version(2, 1), 3, {1, 1}).ok());
  disks.b.keep(disks.map);
  disks.check("web", {"b", "a"}, 3);
  disks.check(std::to_string(web) + ",", {"a"}, 3);
}

}  // namespace sp::test
