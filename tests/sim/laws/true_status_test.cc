// Law 3: the status tells the truth. The cases of law 1 ask it under each trouble.
#include <fmt/format.h>

#include <memory>

#include "sim/laws/shapes.h"
#include "sim/workload/visitor.h"

namespace sp::sim::laws {

namespace {

constexpr uint32_t harmless_seconds = 25;
constexpr uint32_t other_volume_blocks = 1024;

struct HarmlessLoad {
  std::string name;
  std::function<void(ClusterSetup&)> change{};
  std::function<Status(Case&)> begin{};
};

Status fill_other_volume(Case& one) {
  SP_CHECK(one.post("VolumeCreate", R"({"name":"other","template":"work","size":8388608})"));
  Visitor writer(one.cluster, 0, one.advance());
  SP_CHECK(writer.attach("other", map::Rights::read_write));
  for (uint32_t block = 0; block < other_volume_blocks; block += limits::io_blocks_max)
    SP_CHECK(writer.write(block, 1, limits::io_blocks_max));
  return writer.detach();
}

Status set_limit(Case& one, const char* json) {
  SP_CHECK(one.post("VolumeUpdate/volume1", json));
  return {};
}

Status limit_tenant(Case& one) {
  SP_CHECK(one.post("SpTenantCreate", R"({"name":"acme","bw":8192})"));
  SP_CHECK(one.post("SpVolumeSetTenant/volume1", R"({"tenant":"acme","keepAccess":true})"));
  return {};
}

Status move_slowly(Case& one) {
  SP_CHECK(fill_other_volume(one));
  const ClusterSetup& setup = one.cluster.setup;
  SP_CHECK(
      one.post("VolumeTemplateCreate",
               fmt::format(R"({{"name":"far","placeAll":"all","replication":{},"minCopies":{},)"
                           R"("diskSets":{}}})",
                           setup.copies, setup.min_copies, setup.sets)));
  SP_CHECK(one.post("SpVolumeMove/other", R"({"template":"far","bw":131072})"));
  return {};
}

Status scrub_all(Case& one) {
  for (const Cluster::Node& node : one.cluster.nodes) {
    if (node.server && node.server->up)
      SP_CHECK(one.post(fmt::format("DiskScrubStart/{}", node.server->disks.front()), "{}"));
  }
  return {};
}

// The reader ends without a word, as a backup that is killed.
Status read_snapshot(Case& one) {
  SP_CHECK(fill_other_volume(one));
  SP_CHECK(one.post("VolumeSnapshot/other", R"({"name":"point"})"));
  Visitor reader(one.cluster, 1, one.advance());
  SP_CHECK(reader.attach("point", map::Rights::read_only));
  for (uint32_t block = 0; block < other_volume_blocks; block += 16) SP_CHECK(reader.read(block));
  return {};
}

void queue_deeply(ClusterSetup& setup) { setup.work.depth = 32; }

const std::vector<HarmlessLoad>& harmless_loads() {
  static const std::vector<HarmlessLoad> all = {
      {"no load", {}, [](Case& one) { return one.cluster.stop_work(), Status(); }},
      {"limit of operations", queue_deeply,
       [](Case& one) { return set_limit(one, R"({"iops":2})"); }},
      {"limit of a tenant's bandwidth", queue_deeply, limit_tenant},
      {"deep queue", queue_deeply},
      {"slow move", {}, move_slowly},
      {"scrub", {}, scrub_all},
      {"reader of a backup", {}, read_snapshot},
  };
  return all;
}

Status raises_nothing(Case& one, const Shape& shape, const HarmlessLoad& load) {
  SP_TRY(const Health before, shape.form(one));
  if (load.begin) SP_CHECK(load.begin(one));
  for (uint32_t second = 0; second < harmless_seconds; ++second) {
    SP_CHECK(one.wait(std::chrono::seconds(1)));
    SP_TRY(const Health now, one.health());
    std::string raised;
    for (const Finding& finding : now.findings) {
      if (finding.severity != "note" && before.find(finding.code) == nullptr)
        raised = finding.code + ": " + finding.text;
    }
    if (!raised.empty()) return broken(std::move(raised));
  }
  return {};
}

// Each set begins a new epoch, which takes a moment. The status is asked without a pause.
Status changes_copies_without_alarm(Case& one, const std::string& template_name) {
  for (const char* change :
       {R"({"replication":2,"minCopies":1,"dropCopies":true})", R"({"replication":3})"}) {
    SP_CHECK(one.await_ok());
    SP_CHECK(one.post("VolumeTemplateUpdate/" + template_name, change));
    const io::Instant end = one.cluster.world.now() + std::chrono::seconds(3);
    while (one.cluster.world.now() < end) {
      SP_CHECK(one.wait(std::chrono::milliseconds(2)));
      SP_TRY(const Health now, one.health());
      if (now.severity == "critical" || now.find("WRITES-WAIT") != nullptr)
        return broken(now.text());
    }
  }
  return {};
}

Status survives_loss_of(Case& one, const Shape& shape, NodeId lost) {
  SP_TRY(const Health before, shape.form(one));
  if (!before.is_ok()) return {};
  Cluster::Node& node = one.cluster.node(lost);
  if (shape.is_one_server() && before.find("SINGLE-POINT") == nullptr)
    return broken("no note says that all depends on this server");
  if (shape.is_one_server())
    one.cluster.world.disks().set_dead(node.server->paths.back(), true);
  else if (node.clients.empty())
    one.cluster.end_node(node, Cluster::Death::silent);
  else
    one.cluster.end_server(node, Cluster::Death::silent);
  SP_CHECK(one.wait(std::chrono::seconds(12)));
  if (one.take_longest_wait() < std::chrono::seconds(10)) return {};
  return broken("the status was ok, and the volume stands still");
}

}  // namespace

TEST_CASE("law 3: a harmless load raises nothing above a note") {
  for (const Shape& shape : shapes()) {
    for (const HarmlessLoad& load : harmless_loads()) {
      ClusterSetup setup = shape.setup();
      if (load.change) load.change(setup);
      judge(fmt::format("law 3: {}, {}", shape.name, load.name), setup,
            [&](Case& one) { return raises_nothing(one, shape, load); });
    }
  }
}

TEST_CASE("law 3: a change of the copies never says that requests wait") {
  ClusterSetup setup = plain_setup();
  setup.world.disk.latency_base += std::chrono::milliseconds(10);
  judge("law 3: a change of the copies", setup,
        [](Case& one) { return changes_copies_without_alarm(one, "work"); });
  judge("law 3: a change of the copies, without volumes", setup, [](Case& one) -> Status {
    SP_CHECK(one.post("VolumeTemplateCreate", R"({"name":"empty","placeAll":"all","diskSets":8})"));
    return changes_copies_without_alarm(one, "empty");
  });
}

TEST_CASE("law 3: a cluster that is ok survives the loss of each node") {
  for (const Shape& shape : shapes()) {
    const ClusterSetup setup = shape.setup();
    for (NodeId lost = 1; lost <= setup.storage_nodes + (setup.witness ? 1 : 0); ++lost) {
      judge(fmt::format("law 3: {}, node {} is lost", shape.name, lost), setup,
            [&](Case& one) { return survives_loss_of(one, shape, lost); });
    }
  }
}

}  // namespace sp::sim::laws
