// The figures of a plan, on hardware for which they can be worked out by hand.
#include "tools/plan/capacity.h"

#include <doctest/doctest.h>

namespace sp::plan {
namespace {

// 100 GiB. So a percent is one GiB.
constexpr uint64_t gib = uint64_t{1} << 30, disk_bytes = 100 * gib;

Hardware equal_nodes(size_t count, size_t disks, size_t racks = 0) {
  Hardware hardware;
  for (size_t i = 0; i < count; ++i) {
    Hardware::Node& node = hardware.nodes.emplace_back();
    node.name = std::to_string(i);
    if (racks != 0) node.rack = std::to_string(i % racks);
    while (node.disks.size() < disks) node.disks.push_back({disk_bytes, hardware.drive_count++});
  }
  return hardware;
}

std::vector<SchemePlan> planned(const Hardware& hardware, const Assumptions& assumptions = {}) {
  auto plans = plan_capacity(hardware, assumptions);
  REQUIRE(plans.ok());
  REQUIRE(plans->size() == 4);
  return *plans;
}

uint64_t in_blocks(uint64_t bytes) { return bytes / 4096 * 4096; }

}  // namespace

TEST_CASE("the number of disk sets is that of a new template") {
  CHECK(set_count_for(3) == 128);
  CHECK(set_count_for(16) == 512);
  CHECK(set_count_for(17) == 1024);
  CHECK(set_count_for(1512) == 16384);
  CHECK(set_count_for(4095) == 32768);
}

TEST_CASE("three disks hold one disk of data, and nothing can be rebuilt") {
  const auto plans = planned(equal_nodes(3, 1));
  CHECK(plans[0].usable_bytes == 95 * gib);
  CHECK(plans[0].node.service == Service::read_write);
  CHECK(plans[0].node.rebuild == Rebuild::too_few_fault_sets);
  CHECK(plans[0].disk.rebuild == Rebuild::too_few_fault_sets);
  CHECK(plans[0].fatal_triples == 1);
  CHECK(plans[0].triples == 1);
  CHECK(plans[1].why_not == "needs disks in 4 fault sets, not 3");
  CHECK(plans[3].why_not == "needs disks in 10 fault sets, not 3");
  CHECK(!plan_capacity(equal_nodes(1, 1), {}).ok());
}

TEST_CASE("one server keeps two copies on different drives") {
  Hardware hardware = equal_nodes(1, 4);
  const SchemePlan plan = planned(hardware)[0];
  CHECK((plan.copies == 2 && plan.warning.empty()));
  CHECK(plan.disk.service == Service::read_write);
  CHECK(plan.node.service == Service::data_loss);
  CHECK(plan.fatal_triples == 4);
  for (Hardware::Disk& disk : hardware.nodes[0].disks) disk.drive /= 2;
  CHECK(planned(hardware)[0].disk.service == Service::read_write);
  CHECK(planned(hardware)[0].disk.rebuild == Rebuild::too_few_fault_sets);
}

TEST_CASE("of two servers, any three disks lose data unless they are in one server") {
  const SchemePlan plan = planned(equal_nodes(2, 3))[0];
  CHECK((plan.triples == 20 && plan.fatal_triples == 18));
}

TEST_CASE("four nodes rebuild one if the data fits on three") {
  // Each disk has 96 of the 128 sets, and afterwards all.
  const SchemePlan plan = planned(equal_nodes(4, 1))[0];
  CHECK(plan.usable_bytes == in_blocks(gib * 95 * 4 / 3));
  CHECK(plan.data_bytes == plan.usable_bytes / 4 * 3);
  CHECK(plan.node.rebuildable_bytes == 90 * gib);
  CHECK(plan.node.rebuild == Rebuild::too_full);
  CHECK(planned(equal_nodes(4, 1), {.data_bytes = 90 * gib})[0].node.rebuild == Rebuild::fits);
}

TEST_CASE("the slower of drive and network decides the time of a rebuild") {
  // The other disk of the node gets half of the data, and no disk reads more than that.
  const Hardware hardware = equal_nodes(3, 2);
  const auto seconds = [&](uint64_t drive, uint64_t network) {
    return planned(hardware, {drive, network, 64'000'000'000, {}})[0].disk.rebuild_s;
  };
  CHECK(seconds(100'000'000, 1'000'000'000) == 320);
  CHECK(seconds(100'000'000, 50'000'000) == 640);
}

TEST_CASE("a lost column is computed from as many columns as the scheme has for data") {
  // The other disk of the node gets half of the 32 GB of one column, and its node receives twice
  // that.
  const SchemePlan plan =
      planned(equal_nodes(4, 2), {1'000'000'000, 10'000'000, 64'000'000'000, {}})[1];
  CHECK(plan.disk.rebuild_s == 3200);
  CHECK(plan.node.rebuild == Rebuild::too_few_fault_sets);
}

TEST_CASE("a scheme on as many disks as it has columns uses each for one column") {
  const SchemePlan narrow = planned(equal_nodes(4, 1))[1], wide = planned(equal_nodes(10, 1))[3];
  CHECK(narrow.usable_bytes == in_blocks(gib * 4 * 95 * 100 / 201));
  CHECK(narrow.fatal_triples == 4);
  CHECK(wide.usable_bytes == in_blocks(gib * 10 * 95 * 100 / 126));
  CHECK(wide.fatal_triples == 120);
  CHECK(wide.triples == 120);
  CHECK(wide.node.service == Service::read_write);
}

TEST_CASE("only disks of three different nodes lose data together") {
  const SchemePlan plan = planned(equal_nodes(3, 2))[0];
  CHECK(plan.usable_bytes == 190 * gib);
  CHECK(plan.fatal_triples == 8);
  CHECK(plan.triples == 20);
}

TEST_CASE("the smallest of three racks limits the space") {
  Hardware hardware = equal_nodes(3, 2);
  hardware.nodes[2].disks.pop_back();
  CHECK(planned(hardware)[0].usable_bytes == 95 * gib);
}

TEST_CASE("the loss of a rack is survived with three racks, and rebuilt with four") {
  const auto rack = [](size_t nodes, size_t racks) {
    return planned(equal_nodes(nodes, 1, racks), {.data_bytes = gib})[0].rack;
  };
  CHECK(rack(4, 1).service == Service::data_loss);
  CHECK(rack(4, 1).rebuild == Rebuild::data_loss);
  CHECK(rack(6, 3).service == Service::read_write);
  CHECK(rack(6, 3).rebuild == Rebuild::too_few_fault_sets);
  CHECK(rack(8, 4).rebuild == Rebuild::fits);
  CHECK(rack(8, 4).rebuildable_bytes == 180 * gib);
}

TEST_CASE("a node is rebuilt within one rack only if three nodes remain") {
  const auto node = [](size_t nodes) {
    return planned(equal_nodes(nodes, 2, 1), {.data_bytes = gib})[0].node.rebuild;
  };
  CHECK(node(3) == Rebuild::too_few_fault_sets);
  CHECK(node(4) == Rebuild::fits);
}

TEST_CASE("the disks of one drive are lost together") {
  const auto with_halves = [](size_t drives) {
    Hardware hardware = equal_nodes(3, 2 * drives);
    for (Hardware::Node& node : hardware.nodes)
      for (Hardware::Disk& disk : node.disks) disk.drive /= 2;
    return planned(hardware, {.data_bytes = gib})[0].disk;
  };
  CHECK(with_halves(1).rebuild == Rebuild::too_few_fault_sets);
  CHECK(with_halves(2).rebuildable_bytes == 180 * gib);
}

TEST_CASE("two racks need a witness for reads, and writes wait even then") {
  Hardware hardware = equal_nodes(4, 1, 2);
  CHECK(planned(hardware)[0].rack.service == Service::no_quorum);
  CHECK(planned(hardware)[0].warning.starts_with("too few fault sets"));
  REQUIRE(hardware.add("witness", "elsewhere", {0, 0}).ok());
  CHECK(planned(hardware)[0].rack.service == Service::read_only);
}

TEST_CASE("a rack with half of the votes takes the quorum with it") {
  Hardware hardware = equal_nodes(4, 1, 3);
  CHECK(planned(hardware)[0].rack.service == Service::no_quorum);
  hardware.nodes[3].voting = false;
  CHECK(planned(hardware)[0].rack.service == Service::read_write);
}

}  // namespace sp::plan
