// What sp-usage(8) learns about the snapshots of volumes that move.
#include "system_rig.h"

namespace sp::sim {
namespace {

TEST_CASE(
    "a snapshot is billed under the id of its volume, after moves and the volume's deletion") {
  SystemRig rig(3, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  const auto check_in = [&](size_t member) {
    const api::Value figures = SystemRig::ok(rig.get(member, "SpSpaceFigures"));
    REQUIRE_EQ(figures["volumes"].elements().size(), 1);
    const api::Value& row = figures["volumes"].elements().front();
    CHECK_EQ("~" + row["of"].text_or_empty(), id);
    CHECK(row["tags"].members().empty());
  };
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"kept"})"));
  SystemRig::ok(rig.move(0, id, 1));
  rig.until_at_rest();
  SystemRig::ok(rig.post(1, "VolumeDelete/disk", R"({"now":true})"));
  check_in(1);
  SystemRig::ok(rig.post(1, "SnapshotMoveToRemote/kept",
                         fmt::format(R"({{"cluster":"{}"}})", SystemRig::name(0))));
  rig.until_at_rest();
  check_in(0);
}

}  // namespace
}  // namespace sp::sim
