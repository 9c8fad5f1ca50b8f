// Discards of what holds nothing: they change nothing, and nothing comes back because of them.
#include "cluster/wire/absent_messages.h"
#include "layer_rig.h"

namespace sp::sim {
namespace {

void discard(Rig& rig, uint64_t block, uint64_t count) {
  Status outcome;
  bool done = false;
  rig.clients[0].volume->discard(block * limits::block_bytes, count * limits::block_bytes,
                                 [&](Status status) { outcome = std::move(status), done = true; });
  const Status status = rig.end_of(outcome, done);
  REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
}

TEST_CASE("discards of what was never written leave nothing, and others have room") {
  ClusterOptions options = quiet();
  options.volume_bytes = uint64_t{8192} * limits::object_bytes;
  Rig rig(std::move(options));
  const uint64_t blocks = rig.options.volume_bytes / limits::block_bytes;
  REQUIRE(rig.write(5, 1).ok());
  discard(rig, 0, blocks);
  for (uint64_t object = 0; object < 8192; object += 100)
    discard(rig, object * limits::blocks_per_object + 7, 3);
  rig.world.run_for(milliseconds(100));  // until all have heard of what is decided
  for (auto& process : rig.servers) {
    const store::Space space = process.server->store(process.disks[0])->space();
    CHECK_EQ(space.objects_used, 0);
    CHECK_EQ(space.objects_discarded, 1);
  }
  CHECK_EQ(rig.sum(&serve::Counters::writes), 2);
  CHECK_EQ(rig.content(5), 0);
  CHECK(rig.write(blocks - 1, 2).ok());
  CHECK_EQ(rig.content(blocks - 1), 2);
}

TEST_CASE("a large discard removes what a snapshot below the volume shows") {
  LayerRig rig;
  REQUIRE(rig.write(limits::blocks_per_object + 1, 7).ok());
  rig.take(rig.source, "before");
  rig.world.run_for(seconds(1));  // until the servers know the new layer
  discard(rig, 0, 4 * limits::blocks_per_object);
  CHECK_EQ(rig.content(limits::blocks_per_object + 1), 0);
}

TEST_CASE("a primary that is cut off does not say that an object is absent") {
  Rig rig(quiet());
  REQUIRE(rig.write(0, 1).ok());
  ServerProcess& former = rig.servers[0];
  rig.control.set_reachable(former.id, false);
  REQUIRE(rig.world.run_until(
      [&] { return former.member->lease_until() < former.host->host().clock.now(); }, seconds(10)));
  const map::Attachment& attached =
      *rig.control.map().attachment(rig.clients[0].volume_id, rig.clients[0].id);
  const wire::AskAbsent question{
      rig.clients[0].volume_id, {rig.clients[0].id, attached.generation}, 0, 0, {1, 2}};
  std::optional<wire::AbsentReply> reply;
  rig.clients[0].servers->request(former.member->map().services.at(former.id), 0,
                                  {wire::MessageType::ask_absent, 0, encode(question), {}},
                                  [&reply](const auto& message) {
                                    if (message.ok())
                                      reply = wire::decode<wire::AbsentReply>(message->body);
                                  });
  REQUIRE(rig.world.run_until([&] { return reply.has_value(); }, seconds(1)));
  CHECK_EQ(reply->others.size(), 2);
}

TEST_CASE("what a copy missed the discard of does not come back by one that finds nothing") {
  Rig rig(quiet());
  for (uint64_t block = 0; block < 4; ++block) REQUIRE(rig.write(block, 11 + block).ok());
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[2], Death::power);
  rig.world.run_for(seconds(2));
  discard(rig, 1, 2);
  discard(rig, 1, 2);
  // Another primary knows no more of it than its disk does.
  rig.start_server(rig.servers[2]);
  discard(rig, 0, 3);
  rig.heal();
  discard(rig, 0, 3);
  rig.end_server(rig.servers[0], Death::process);
  rig.world.run_for(seconds(2));
  discard(rig, 0, 3);
  rig.heal();
  for (uint64_t block = 0; block < 4; ++block) CHECK_EQ(rig.content(block), block == 3 ? 14 : 0);
  rig.same_copies();
}

TEST_CASE("a write of a fenced client does not appear after a discard that found nothing") {
  Rig rig(quiet());
  REQUIRE(rig.write(0, 1).ok());
  rig.world.run_for(milliseconds(500));
  size_t slow = 0;
  SUBCASE("the primary's disk is slow") {}
  SUBCASE("another disk is slow, so the primary has stored the new attachment") { slow = 1; }
  rig.world.disks().stall(rig.servers[slow].paths[0], milliseconds(900));
  Buffer data = Buffer::allocate(limits::block_bytes);
  encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, 1}, 12);
  rig.clients[0].volume->write(limits::block_bytes, data.bytes(), [](const Status&) {});
  rig.world.run_for(milliseconds(20));
  rig.end_client(rig.clients[0], Death::silent);
  rig.start_client(rig.clients[0]);
  REQUIRE(
      rig.world.run_until([&] { return rig.clients[0].volume->size_bytes() > 0; }, seconds(10)));
  discard(rig, 1, 1);
  rig.world.run_for(seconds(3));
  CHECK_EQ(rig.content(1), 0);
  rig.same_copies();
}

}  // namespace
}  // namespace sp::sim
