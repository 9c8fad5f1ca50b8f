// Clones that move to another member, and the replicas of their images.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

class Clones {
 public:
  static constexpr size_t blocks = 8;

  explicit Clones(uint64_t seed) : rig(seed, 3, SystemRig::setup_of(1)) {}

  // A snapshot whose blocks all hold `fill`. Returns the id of its volume.
  std::string add_image_of_volume(const std::string& name, uint8_t fill) {
    std::string id = rig.create(0, "work");
    add_image_to(id, name, fill);
    return id;
  }
  void add_image_to(const std::string& id, const std::string& name, uint8_t fill) {
    SystemRig::ok(rig.reassign(0, id, "rw"));
    for (size_t block = 0; block < blocks; ++block) write(id, block, fill);
    SystemRig::ok(rig.post(0, "VolumeSnapshot/work", fmt::format(R"({{"name":"{}"}})", name)));
    SystemRig::ok(rig.reassign(0, id, "detach"));
    fills_[name] = fill;
  }
  void add_image(const std::string& name, uint8_t fill) {
    SystemRig::ok(rig.post(0, "VolumeDelete/" + add_image_of_volume(name, fill)));
  }
  // It stays attached, and has one block of its own.
  std::string add_clone(const std::string& image) {
    const std::string json =
        fmt::format(R"({{"name":"clone{}","parent":"{}"}})", expected_.size(), image);
    std::string id =
        "~" + SystemRig::ok(rig.post(0, "VolumeCreate", json))["globalId"].text_or_empty();
    SystemRig::ok(rig.reassign(0, id, "rw"));
    const size_t own = expected_.size() % blocks;
    expected_[id].assign(blocks, fills_.at(image));
    expected_[id][own] = static_cast<uint8_t>(100 + own);
    write(id, own, expected_[id][own]);
    return id;
  }
  void move(const std::string& id, size_t to) {
    SystemRig::ok(rig.move(0, id, to));
    rig.until_moved(id, to);
  }
  // As sp-snap does it.
  void roll_back(size_t owner, const std::string& id, const std::string& image) {
    SystemRig::ok(rig.reassign(0, id, "detach"));
    std::optional<SystemRig::Answer> answer;
    auto call =
        Management::post("VolumeRevert/" + id, fmt::format(R"({{"toSnapshot":"{}"}})", image));
    call.careful = true;
    rig.member(owner).management.call(call, 10, [&](const auto& given) { answer = given; });
    rig.until([&] { return answer.has_value(); });
    SystemRig::ok(answer.value_or(SystemRig::Answer()));
    SystemRig::ok(rig.reassign(0, id, "rw"));
    expected_[id].assign(blocks, fills_.at(image));
  }
  void remove(const std::string& id) {
    SystemRig::ok(rig.reassign(0, id, "detach"));
    SystemRig::ok(rig.post(0, "MultiCluster/VolumeDelete/" + id));
    expected_.erase(id);
  }

  void verify() {
    for (const auto& [id, fills] : expected_) {
      std::vector<std::byte> data(blocks * limits::block_bytes);
      bool is_read = false;
      rig.hosts[0].at(id).device->read(0, data,
                                       [&](const Status& status) { is_read = status.ok(); });
      rig.until([&] { return is_read; });
      std::vector<uint8_t> found;
      for (size_t at = 0; at < data.size(); at += limits::block_bytes)
        found.push_back(static_cast<uint8_t>(data[at]));
      CHECK(found == fills);
    }
  }
  uint64_t blocks_stored(size_t member) {
    int64_t bytes = 0;
    for (const char* call : {"VolumesSpace", "SnapshotsSpace"}) {
      const api::Value rows = SystemRig::ok(rig.get(member, call));
      for (const api::Value& row : rows.elements()) bytes += row["storedSize"].integer_or_zero();
    }
    return static_cast<uint64_t>(bytes) / limits::block_bytes;
  }
  void give_to_new_tenant(const std::string& id, const std::string& tenant) {
    for (size_t member = 0; member < rig.size(); ++member)
      SystemRig::ok(rig.post(member, "SpTenantCreate", fmt::format(R"({{"name":"{}"}})", tenant)));
    SystemRig::ok(
        rig.post(0, "SpVolumeSetTenant/" + id, fmt::format(R"({{"tenant":"{}"}})", tenant)));
  }
  // The blocks of each tenant in all members, from the figures that sp-usage adds up.
  std::string bills() {
    std::map<std::string, uint64_t> bytes;
    for (size_t member = 0; member < rig.size(); ++member) {
      const api::Value figures = SystemRig::ok(rig.get(member, "SpSpaceFigures"));
      for (const api::Value& row : figures["volumes"].elements())
        bytes[row["tenant"].text_or_empty()] +=
            static_cast<uint64_t>(row["stored"].integer_or_zero());
    }
    bytes.erase("");
    std::string text;
    for (const auto& [tenant, sum] : bytes)
      text += fmt::format("{}{}={}", text.empty() ? "" : " ", tenant, sum / limits::block_bytes);
    return text;
  }

  SystemRig rig;

 private:
  void write(const std::string& id, size_t block, uint8_t fill) {
    const std::vector<std::byte> data(limits::block_bytes, std::byte{fill});
    bool is_written = false;
    rig.hosts[0].at(id).device->write(block * data.size(), data,
                                      [&](const Status& status) { is_written = status.ok(); });
    rig.until([&] { return is_written; });
  }

  std::map<std::string, uint8_t> fills_;
  std::map<std::string, std::vector<uint8_t>> expected_;
};

TEST_CASE("clones that move share one replica of their image, which goes with the last") {
  Clones clones(31);
  SystemRig& rig = clones.rig;
  clones.add_image("debian", 1);
  clones.add_image("fedora", 2);
  const std::vector<std::string> ids{clones.add_clone("debian"), clones.add_clone("debian"),
                                     clones.add_clone("debian"), clones.add_clone("fedora")};
  SystemRig::ok(rig.post(0, "VolumeSnapshot/clone1", R"({"name":"of-clone"})"));
  for (const std::string& id : ids) clones.move(id, 1);
  clones.verify();
  CHECK_EQ(rig.map(1).replicas.size(), 2);
  CHECK_EQ(clones.blocks_stored(1), 2 * Clones::blocks + ids.size());

  // A replica of a replica is one of the same image, and at home the image itself is used.
  clones.move(ids[0], 2);
  clones.move(clones.add_clone("debian"), 2);
  CHECK_EQ(clones.blocks_stored(2), Clones::blocks + 2);
  clones.move(ids[3], 0);
  CHECK(rig.map(0).replicas.empty());
  CHECK_EQ(clones.blocks_stored(0), 2 * Clones::blocks + 1);
  clones.verify();

  clones.remove(ids[1]);
  clones.remove(ids[2]);
  SystemRig::ok(rig.post(1, "SnapshotDelete/of-clone"));
  rig.until([&] { return rig.map(1).volumes.empty(); });
  CHECK(rig.map(1).replicas.empty());
}

TEST_CASE("a snapshot without a clone that stays leaves no replica behind") {
  Clones clones(36);
  SystemRig& rig = clones.rig;
  const std::string work = clones.add_image_of_volume("debian", 1);
  clones.move(clones.add_clone("debian"), 1);
  SystemRig::ok(rig.post(0, "VolumeSnapshot/work", R"({"name":"later"})"));
  const VolumeId later = rig.map(0).find_volume("later")->id;
  const std::string id = "~" + api::global_id(rig.map(0), later);
  // Else the volume could never free what it has written over.
  SystemRig::ok(rig.post(0, "SnapshotMoveToRemote/later", R"({"cluster":"m1"})"));
  rig.until_moved(id, 1);
  CHECK(rig.map(0).replicas.empty());
  clones.move(work, 1);
  CHECK(rig.map(0).volumes.empty());
}

TEST_CASE("a snapshot that moves away from its own volume leaves no replica, even with a clone") {
  Clones clones(37);
  SystemRig& rig = clones.rig;
  clones.add_image_of_volume("debian", 1);
  clones.add_clone("debian");
  const std::string id = "~" + api::global_id(rig.map(0), rig.map(0).find_volume("debian")->id);
  SystemRig::ok(rig.post(0, "SnapshotMoveToRemote/debian", R"({"cluster":"m1"})"));
  rig.until_moved(id, 1);
  CHECK(rig.map(0).replicas.empty());
  clones.verify();
}

TEST_CASE("an older snapshot leaves no replica for the clones of a newer one") {
  Clones clones(38);
  SystemRig& rig = clones.rig;
  const std::string work = clones.add_image_of_volume("older", 1);
  clones.add_image_to(work, "newer", 2);
  SystemRig::ok(rig.post(0, "VolumeDelete/" + work));
  clones.add_clone("newer");
  for (const std::string name : {"newer", "older"}) {
    const std::string id = "~" + api::global_id(rig.map(0), rig.map(0).find_volume(name)->id);
    SystemRig::ok(rig.post(0, "SnapshotMoveToRemote/" + name, R"({"cluster":"m1"})"));
    rig.until_moved(id, 1);
    CHECK_EQ(rig.map(0).replicas.size(), 1);
  }
  clones.verify();
}

TEST_CASE("a clone is rolled back to its image after both have moved") {
  Clones clones(39);
  SystemRig& rig = clones.rig;
  clones.add_image("debian", 1);
  const std::string clone = clones.add_clone("debian");
  const std::string image = "~" + api::global_id(rig.map(0), rig.map(0).find_volume("debian")->id);
  clones.move(clone, 1);
  SystemRig::ok(rig.post(0, "SnapshotMoveToRemote/debian", R"({"cluster":"m1"})"));
  rig.until_moved(image, 1);
  clones.roll_back(1, clone, "debian");
  clones.verify();
}

TEST_CASE("a clone arrives whole, whatever happens to its image and to the replica") {
  Clones clones(32);
  SystemRig& rig = clones.rig;
  clones.add_image("debian", 1);
  const std::string first = clones.add_clone("debian"), second = clones.add_clone("debian");
  const auto begin_slowly = [&](const std::string& id, size_t to) {
    SystemRig::ok(rig.move(0, id, to, R"(,"bw":4096)"));
    rig.until([&] { return !rig.map(to).attachments.empty(); });
  };
  size_t second_in = 1;
  SUBCASE("two moves read the image at once") {
    second_in = 2;
    begin_slowly(first, 1);
    begin_slowly(second, 2);
  }
  SUBCASE("the image is deleted while it is copied") {
    begin_slowly(first, 1);
    SystemRig::ok(rig.post(0, "SnapshotDelete/debian"));
    begin_slowly(second, 1);
  }
  SUBCASE("the image is detached from all hosts while it is copied") {
    begin_slowly(first, 1);
    SystemRig::ok(
        rig.post(0, "VolumesReassignWait",
                 R"({"reassign":[{"snapshot":"debian","detach":"all"}],"attachTimeout":1})"));
    CHECK(rig.map(1).replicas.empty());
    begin_slowly(second, 1);
  }
  SUBCASE("the replica is deleted") {
    clones.move(first, 1);
    const VolumeId replica = rig.map(1).replicas.begin()->first;
    SystemRig::ok(rig.move(0, second, 1, R"(,"bw":4096)"));
    rig.until([&] { return rig.map(1).arrivals.size() == 2; });
    SystemRig::ok(rig.post(1, "SnapshotDelete/~" + api::global_id(rig.map(1), replica)));
  }
  SUBCASE("another snapshot has the tag of a replica") {
    rig.create(1, "empty");
    const std::string image = api::global_id(rig.map(0), rig.map(0).find_volume("debian")->id);
    SystemRig::ok(rig.post(1, "VolumeSnapshot/empty",
                           fmt::format(R"({{"tags":{{"sp-replica-of":"{}"}}}})", image)));
    clones.move(first, 1);
    clones.move(second, 1);
  }
  rig.until_moved(first, 1);
  rig.until_moved(second, second_in);
  clones.verify();
  CHECK(rig.map(0).attachments.empty());
}

TEST_CASE("the bills of tenants stay the same wherever an image and its clones move") {
  Clones clones(34);
  SystemRig& rig = clones.rig;
  const std::string work = clones.add_image_of_volume("debian", 1);
  const std::string first = clones.add_clone("debian"), second = clones.add_clone("debian");
  // It is older than the replica that the image leaves behind.
  SystemRig::ok(rig.post(0, "VolumeSnapshot/" + second));
  clones.give_to_new_tenant(first, "acme");
  clones.give_to_new_tenant(second, "beta");
  clones.give_to_new_tenant(work, "vendor");
  const std::string bills = "acme=1 beta=1 vendor=8";
  REQUIRE_EQ(clones.bills(), bills);

  SUBCASE("the clones move away and come back") {
    for (const size_t to : {1, 0}) {
      for (const std::string& id : {first, second}) {
        clones.move(id, to);
        CHECK_EQ(clones.bills(), bills);
      }
    }
  }
  SUBCASE("the image moves without its volume") {
    const std::string image =
        "~" + api::global_id(rig.map(0), rig.map(0).find_volume("debian")->id);
    SystemRig::ok(rig.post(0, "VolumeDelete/work"));
    SystemRig::ok(rig.post(0, "SnapshotMoveToRemote/debian", R"({"cluster":"m1"})"));
    rig.until_moved(image, 1);
    CHECK_EQ(clones.bills(), bills);
  }
  SUBCASE("the image moves away and comes back") {
    for (const size_t to : {1, 0}) {
      clones.move(work, to);
      CHECK_EQ(clones.bills(), bills);
      CHECK_EQ(rig.map(0).replicas.size(), 1);
    }
  }
  SUBCASE("the image moves first, and the move of a clone is interrupted") {
    clones.move(work, 1);
    SystemRig::ok(rig.move(0, second, 1, R"(,"bw":4096)"));
    rig.until([&] { return !rig.map(1).attachments.empty(); });
    rig.end_member(1);
    rig.start_member(1);
    rig.until_moved(second, 1);
    CHECK_EQ(clones.bills(), bills);
    CHECK_EQ(clones.blocks_stored(1), Clones::blocks + 1);
    clones.move(first, 2);
    CHECK_EQ(clones.bills(), bills);
    rig.until([&] { return rig.map(0).volumes.empty(); });
  }
  clones.verify();
}

TEST_CASE("a replica outlives its image, and then its deletion charges the oldest clone") {
  Clones clones(35);
  SystemRig& rig = clones.rig;
  const std::string work = clones.add_image_of_volume("debian", 1);
  clones.give_to_new_tenant(clones.add_clone("debian"), "acme");
  clones.give_to_new_tenant(clones.add_clone("debian"), "beta");
  clones.move(work, 1);
  SystemRig::ok(rig.post(1, "SnapshotDelete/debian"));
  SystemRig::ok(rig.post(1, "VolumeDelete/work"));
  CHECK_EQ(clones.bills(), "acme=1 beta=1");
  REQUIRE_EQ(rig.map(0).replicas.size(), 1);
  const VolumeId replica = rig.map(0).replicas.begin()->first;
  SystemRig::ok(rig.post(0, "SnapshotDelete/~" + api::global_id(rig.map(0), replica)));
  CHECK_EQ(clones.bills(), "acme=9 beta=1");
  clones.verify();
}

TEST_CASE("the replica of a cancelled move is deleted") {
  Clones clones(33);
  SystemRig& rig = clones.rig;
  clones.add_image("debian", 1);
  const std::string id = clones.add_clone("debian");
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":4096)"));
  rig.until([&] { return !rig.map(1).replicas.empty(); });
  SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/" + id));
  rig.until([&] { return rig.map(1).volumes.empty(); });
  clones.verify();
}

}  // namespace
}  // namespace sp::sim
