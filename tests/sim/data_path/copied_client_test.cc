// A host that was copied while it ran has the number of the original and its attachments, with
// their generations: only the number that a process draws at its start tells the two apart.
#include "platform/base/client_id.h"
#include "rig.h"

namespace sp::sim {
namespace {

TEST_CASE("a second process with the number and the attachment of a client is not served") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  SUBCASE("the first process is connected to the servers") {}
  SUBCASE("the first process has not connected yet") {
    rig.end_client(rig.clients[0], Death::process);
    rig.start_client(rig.clients[0]);
  }
  const ClientProcess& original = rig.clients[0];
  const map::Map& map = rig.control.map();
  const ServiceId service = service_of_client(original.id);
  REQUIRE(rig.world.run_until([&] { return map.services.contains(service); }, seconds(10)));
  rig.world.run_for(milliseconds(500));  // all servers know who the client is

  Buffer written = Buffer::allocate(limits::block_bytes);
  Buffer read = Buffer::allocate(limits::block_bytes);
  encode_stamp(written.mutable_bytes(), {original.volume_id, 1}, 12);
  uint32_t served = 0;
  const auto count = [&served](const Status& status) { served += status.ok() ? 1 : 0; };
  io::Host& host = original.host->host();
  const wire::Identity other{map.cluster.id, 1, service, original.start_id + 1000};
  client::VolumeOptions options;
  options.volume = original.volume_id;
  options.generation = map.attachment(original.volume_id, original.id)->generation;
  const auto servers = client::make_servers(host, cluster_key(), other, rig.options.client);
  const auto copy = client::Volume::open(host, *original.member, servers, options);
  REQUIRE(rig.world.run_until([&] { return copy->size_bytes() > 0; }, seconds(10)));
  copy->read(2 * limits::block_bytes, read.mutable_bytes(), count);
  copy->write(limits::block_bytes, written.bytes(), count);
  rig.world.run_for(seconds(3));

  CHECK_EQ(served, 0);
  CHECK_EQ(rig.content(1), 11);
  CHECK(rig.write(1, 13).ok());
}

}  // namespace
}  // namespace sp::sim
