// sp-bench --record and --check, on drives with a cache that lose their power: the check names each
// drive that has lied, and no other.
#include <fmt/format.h>

#include <sstream>

#include "sim/laws/law.h"
#include "storage/store/check.h"
#include "tools/bench/record_check.h"
#include "tools/bench/recorder.h"

namespace sp::sim::laws {

namespace {

using bench::DiskResult;

// A process on the node of the clients, which keeps its power.
class PlugTester {
 public:
  explicit PlugTester(Case& one)
      : one_(one),
        node_(one.cluster.clients.front().node),
        host_(one.cluster.world.add_host("bench", one.cluster.node(node_).ip)) {}
  ~PlugTester() { host_.kill(Cluster::Death::process); }

  Status begin(uint64_t write_bytes) {
    SP_CHECK(one_.post("VolumeCreate", R"({"name":"v","template":"work","size":8388608})"));
    client::StandaloneOptions options = one_.cluster.standalone_options(node_);
    options.volume = "v";
    options.instance = 30;
    attempt_ = client::Standalone::attach(
        host_.host(), options, [this](Result<std::unique_ptr<client::Standalone>> result) {
          if (result.ok()) attached_ = std::move(result).value();
        });
    SP_CHECK(until("nothing is attached", [&] { return attached_ != nullptr; }));
    volume_.emplace(bench::RecordVolume{
        host_.host(), attached_->volume(), attached_->member(), attached_->servers(),
        attached_->member().map().find_volume("v")->id, attached_->generation()});
    recorder_.emplace(*volume_, bench::RecorderOptions{.write_bytes = write_bytes, .depth = 2},
                      [this](const std::string& lines) {
                        text_ += lines;
                        return Status();
                      });
    recording_ = recorder_->run();
    return write_some();
  }

  Status write_some() {
    const uint64_t wanted = recorder_->acknowledged() + 60;
    const bool has_written = one_.cluster.world.run_until(
        [&] { return recorder_->acknowledged() >= wanted; }, std::chrono::seconds(30));
    return has_written ? Status() : broken("the recorder does not write");
  }

  Status end() {
    recorder_->stop();
    SP_CHECK(until("the recorder does not end", [&] { return recording_.is_done(); }));
    return recording_.take();
  }

  // Yields the results of the disks, and how many writes are faulty.
  Result<std::string> check() {
    bench::RecordReader reader;
    std::istringstream lines(text_);
    for (std::string line; std::getline(lines, line);) SP_CHECK(reader.take(line));
    SP_TRY(record_, reader.finish());
    check_.emplace(*volume_, record_, std::chrono::seconds(20));
    checking_ = check_->run();
    SP_CHECK(until("the check does not end", [&] { return checking_.is_done(); }));
    std::string text;
    for (const auto& [id, story] : record_.disks)
      text += fmt::format("{} ", name_of(story.result()));
    return fmt::format("{}{}, {}", text, check_->faulty_count() == 0 ? "intact" : "faulty",
                       checking_.value().ok() ? "passed" : "failed");
  }

  VolumeId volume() const { return volume_->id; }

 private:
  // The checkers of a Case would object to drives that lie.
  Status until(const std::string& what, const std::function<bool()>& reached) {
    return one_.cluster.world.run_until(reached, std::chrono::minutes(2)) ? Status() : broken(what);
  }

  Case& one_;
  const NodeId node_;
  io::SimHost& host_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  std::optional<bench::RecordVolume> volume_;
  std::optional<bench::Recorder> recorder_;
  std::string text_;
  bench::Record record_;
  std::optional<bench::RecordCheck> check_;
  Task<Status> recording_, checking_;
};

struct PulledPlug {
  const char* name;
  std::vector<NodeId> cut, liars;
  const char* expected;
  uint64_t write_bytes = 4096;
  bool has_journals = false;
  uint32_t restarts = 1;
  bool records_on = false;  // after the power has returned
};

const PulledPlug pulled_plugs[] = {
    {"all honest", {1, 2, 3}, {}, "kept kept kept intact, passed"},
    {"large writes", {1, 2, 3}, {}, "kept kept kept intact, passed", 65536},
    {"journals", {1, 2, 3}, {}, "kept kept kept intact, passed", 4096, true},
    {"one honest node", {2}, {}, "untested kept untested intact, passed"},
    {"two starts", {2}, {}, "untested unknown untested intact, failed", 4096, false, 2},
    {"one liar of three", {1, 2, 3}, {2}, "kept lost kept intact, failed"},
    {"the others repair a liar", {3}, {3}, "untested untested lost intact, failed"},
    {"a liar while it records",
     {3},
     {3},
     "untested untested lost intact, failed",
     4096,
     false,
     1,
     true},
    {"all lie", {1, 2, 3}, {1, 2, 3}, "lost lost lost faulty, failed"},
};

ClusterSetup plug_setup(bool has_journals) {
  ClusterSetup setup = plain_setup();
  setup.volumes = 0;
  setup.sets = 2;
  setup.world.disk.volatile_cache = true;
  if (has_journals) setup.hard_disks = 0b111, setup.journal_bytes = 2u << 20;
  return setup;
}

void let_flushes_lie(Cluster& cluster, const std::vector<NodeId>& nodes, bool lies) {
  io::SimDiskOptions options = cluster.setup.world.disk;
  options.lying_flush = lies ? 1 : 0;
  options.crash_keep = options.crash_tear = options.crash_garbage = 0;
  for (const NodeId id : nodes)
    cluster.world.disks().set_options(cluster.node(id).server->paths[0], options);
}

Status expect_of_check(PlugTester& tester, const std::string& expected) {
  const Result<std::string> found = tester.check();
  if (!found.ok()) return found.error();
  return found->starts_with(expected) ? Status() : broken("the check says: " + *found);
}

Status pull_plug(Case& one, const PulledPlug& row) {
  Cluster& cluster = one.cluster;
  PlugTester tester(one);
  SP_CHECK(tester.begin(row.write_bytes));
  let_flushes_lie(cluster, row.liars, true);
  SP_CHECK(tester.write_some());
  for (uint32_t start = 0; start < row.restarts; ++start) {
    for (const NodeId id : row.cut) cluster.end_node(cluster.node(id), Cluster::Death::power);
    if (start == 0 && !row.records_on) SP_CHECK(tester.end());
    let_flushes_lie(cluster, row.liars, false);
    for (const NodeId id : row.cut) cluster.start_node(cluster.node(id));
    if (!row.records_on) cluster.world.run_for(std::chrono::seconds(3));
  }
  if (row.records_on) {
    const Cluster::ServerProcess& server = *cluster.node(row.cut[0]).server;
    cluster.world.run_until([&] { return !server.server->disks().empty(); },
                            std::chrono::seconds(9));
    cluster.world.run_for(std::chrono::milliseconds(500));
    SP_CHECK(tester.end());
  }
  return expect_of_check(tester, row.expected);
}

Status damage_one_copy(Case& one, NodeId node) {
  PlugTester tester(one);
  SP_CHECK(tester.begin(4096));
  SP_CHECK(tester.end());
  const Cluster::ServerProcess& server = *one.cluster.node(node).server;
  const auto place = store::locate(*server.server->store(server.disks[0]), {tester.volume(), 0}, 1);
  if (!place) return broken("the block is not stored");
  one.cluster.world.disks().corrupt(server.paths[0], place->device_offset, 512);
  std::string expected;
  for (NodeId id = 1; id <= 3; ++id) expected += id == node ? "damaged " : "untested ";
  return expect_of_check(tester, expected + "intact, failed");
}

}  // namespace

TEST_CASE("the check after a pulled plug names each drive that has lied, and no other") {
  for (const PulledPlug& row : pulled_plugs)
    judge(fmt::format("plug: {}", row.name), plug_setup(row.has_journals),
          [&](Case& one) { return pull_plug(one, row); });
  // At most one of them is the primary, which alone is read.
  for (const NodeId node : {NodeId{1}, NodeId{2}})
    judge(fmt::format("plug: node {} has its log, and not a block", node), plug_setup(false),
          [&](Case& one) { return damage_one_copy(one, node); });
}

}  // namespace sp::sim::laws
