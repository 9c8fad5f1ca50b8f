// The run that measures the control plane, at a small size. No CPU time is charged, so each figure
// here is a count or a simulated time, and the same in every run.
#include <doctest/doctest.h>

#include "sim/scale/scale_batch.h"
#include "sim/scale/scale_run.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

constexpr sim::ScaleShape small{
    .nodes = 4, .servers = 3, .racks = 4, .sets = 64, .rows = 500, .phase_ms = 300, .charge = 0};

sim::ScaleFigures measure(const sim::ScaleShape& shape) {
  const auto figures = sim::run_at_scale(1, shape);
  REQUIRE_EQ(figures.ok() ? "" : figures.error().message(), "");
  return *figures;
}

const sim::ScaleFigures& of_small() {
  static const sim::ScaleFigures figures = measure(small);
  return figures;
}

}  // namespace

TEST_CASE("a cluster with several servers on a node takes snapshots and survives a silent rack") {
  const sim::ScaleFigures& figures = of_small();
  CHECK_EQ(figures.servers, 12);
  CHECK_EQ(figures.sets, 64);
  CHECK_EQ(figures.rows, 500);
  CHECK(figures.snapshots_per_second > 180);
  CHECK(figures.write_under_snapshots < 50ms);
  CHECK(figures.write_under_silence > 500ms);
  CHECK(figures.write_under_silence < 2s);
  CHECK(figures.commands_for_silence > 0);
  CHECK(figures.commands_for_return > figures.commands_for_silence);
}

TEST_CASE("a server reports once for a snapshot, and not for a new volume") {
  CHECK(of_small().reports_for_volume < 0.1);
  CHECK(of_small().reports_for_snapshot > 0.5);
  CHECK(of_small().reports_for_snapshot < 1.2);
}

TEST_CASE("the map of a client does not grow with the volumes of others") {
  sim::ScaleShape shape = small;
  shape.rows = 10 * small.rows;
  const sim::ScaleFigures larger = measure(shape);
  CHECK(larger.server_map_bytes > 4 * of_small().server_map_bytes);
  CHECK_EQ(larger.client_map_bytes, of_small().client_map_bytes);
}

TEST_CASE("the turns of a leader at rest grow no faster than the servers, and leases stay long") {
  sim::ScaleShape shape = small;
  shape.phase_ms = 2000;  // some work comes once a second, so a shorter count depends on its start
  shape.snapshot_rate = 5;
  // The turns follow the number of other nodes. From 4 to 12 nodes, that alone is a factor of 3.7.
  shape.nodes = 8;
  const double turns_of_few = measure(shape).leader_turns_at_rest;
  shape.nodes *= 3;
  const sim::ScaleFigures many = measure(shape);
  CHECK(many.leader_turns_at_rest < 4 * turns_of_few);
  // Of 600 ms, 150 pass until a server asks again. Its request waits for one round of 29 ms, not
  // two.
  CHECK(many.lease_at_rest > 408ms);
}

TEST_CASE("a run that charges no CPU time is repeatable") {
  const sim::ScaleFigures again = measure(small);
  CHECK(again.write_under_silence == of_small().write_under_silence);
  CHECK(again.write_under_snapshots == of_small().write_under_snapshots);
  CHECK_EQ(again.commands_for_return, of_small().commands_for_return);
}

TEST_CASE("each comparison changes one knob of the run, and wrong knobs are refused") {
  const auto batch = sim::choose_scale({"racks=5"}, {"nodes=6", "rows=10000"});
  REQUIRE(batch.ok());
  REQUIRE_EQ(batch->size(), 3);
  CHECK_EQ((*batch)[1].second.nodes, 6);
  CHECK_EQ((*batch)[2].second.nodes, 63);
  CHECK_EQ((*batch)[2].second.racks, 5);
  for (const char* wrong : {"nodes=64", "servers=0", "sets=3", "rows", "rows=1x", "cameras=1"})
    CHECK_FALSE(sim::choose_scale({wrong}, {}).ok());
}
