// The comparison of copies, of disk sets that take longer than a request may.
#include "access/client/compare.h"

#include "access/client/servers.h"
#include "rig.h"

namespace sp::sim {
namespace {

TEST_CASE("copies are compared although reading one takes longer than a request may") {
  constexpr uint64_t objects = 48, blocks = 128;
  ClusterOptions options = quiet();
  options.volume_bytes = objects * limits::object_bytes;
  options.disk_bytes = uint64_t{128} << 20;
  options.store.table_bytes_max = 1;
  Rig rig(options);
  for (uint64_t object = 0; object < objects; ++object)
    for (uint64_t block = 0; block < blocks; ++block)
      REQUIRE(rig.write(object * limits::blocks_per_object + block, 1).ok());
  rig.world.run_for(seconds(1));
  io::Host& host = rig.world.add_host("admin", "10.0.9.1").host();
  member::Options who;
  who.key = cluster_key();
  who.self = {rig.control.map().cluster.id, 1, {ServiceKind::client, 1, 9}, 99};
  const auto member = rig.control.join(host, who, {});
  REQUIRE(rig.world.run_until([&] { return member->map().index != 0; }, seconds(5)));
  io::SimDiskOptions slow = options.world.disk;
  slow.latency_base = milliseconds(1400);
  slow.tail_probability = 0;
  rig.world.disks().set_options(rig.servers[1].paths[0], slow);
  const io::Instant began = rig.world.now();
  std::optional<client::Comparison> found;
  const auto comparing =
      client::Comparing::start(host, *member, client::make_servers(host, cluster_key(), who.self),
                               [&found](client::Comparison all) { found = std::move(all); });
  REQUIRE(rig.world.run_until([&] { return found.has_value(); }, seconds(120)));
  CHECK(rig.world.now() - began > limits::request_timeout);
  CHECK(found->differences.empty());
  CHECK_EQ(found->copies, 3);
  CHECK_EQ(found->blocks, objects * blocks);
}

}  // namespace
}  // namespace sp::sim
