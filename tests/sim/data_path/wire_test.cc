// Bytes that change on the wire, and what services say of requests that hang.
#include "access/client/servers.h"
#include "cluster/meter/snapshot.h"
#include "coding_rig.h"

namespace sp::sim {
namespace {

uint64_t garbled_at_servers(Rig& rig) {
  uint64_t count = 0;
  for (ServerProcess& process : rig.servers) {
    meter::Snapshot snapshot;
    if (process.server) process.server->describe(snapshot);
    count += snapshot.service.messages_garbled;
  }
  return count;
}

void garble_between_servers(Rig& rig, double probability) {
  for (const ServerProcess& from : rig.servers)
    for (const ServerProcess& to : rig.servers)
      rig.world.net().set_garbling(from.ip, to.ip, probability);
}

uint64_t hits_of(std::string_view probe) { return probe_hits[probe_index(probe)].load(); }

TEST_CASE("garbled: a client's writes and reads are sent again") {
  Rig rig(quiet());
  REQUIRE(rig.write(0, 1).ok());
  const std::string client = rig.clients[0].host->ip();
  rig.world.net().set_garbling(client, rig.servers[0].ip, 0.3);
  for (uint64_t block = 1; block < 40; ++block) REQUIRE(rig.write(block, 100 + block).ok());
  CHECK_GT(garbled_at_servers(rig), 0);
  rig.world.net().heal();
  rig.world.net().set_garbling(rig.servers[0].ip, client, 0.3);
  for (uint64_t block = 1; block < 40; ++block) CHECK_EQ(rig.content(block), 100 + block);
  meter::Snapshot snapshot;
  rig.clients[0].servers->meters().describe(rig.control.map(), snapshot);
  CHECK_GT(snapshot.service.messages_garbled, 0);
}

TEST_CASE("garbled: a write that changes in its caller's memory fails, and is not sent for ever") {
  Rig rig(quiet());
  const Buffer data = Buffer::zeroed(limits::block_bytes);
  data.data()[0] = std::byte{1};
  Status outcome;
  bool done = false;
  rig.clients[0].volume->write_buffer(
      0, data, [&](Status status) { outcome = std::move(status), done = true; });
  data.data()[0] = std::byte{2};
  const Status status = rig.end_of(outcome, done);
  REQUIRE_FALSE(status.ok());
  CHECK_EQ(status.error().code(), Code::io);
}

TEST_CASE("garbled: copies get writes again, in their order, and none is evicted") {
  Rig rig(quiet());
  REQUIRE(rig.write(0, 1).ok());
  const uint32_t epoch = rig.control.map().sets.begin()->second.epoch;
  const uint64_t before = hits_of("serve_request_garbled");
  for (const size_t copy : {1, 2})
    rig.world.net().set_garbling(rig.servers[0].ip, rig.servers[copy].ip, 0.15);
  constexpr uint64_t together = 8;
  for (uint64_t first = 0; first < 10 * together; first += together) {
    uint64_t open = together;
    for (uint64_t block = first; block < first + together; ++block) {
      const Buffer data = Buffer::allocate(limits::block_bytes);
      encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, block}, 100 + block);
      rig.clients[0].volume->write(block * limits::block_bytes, data.bytes(),
                                   [&open, data](const Status& status) { open -= status.ok(); });
      rig.world.run_for(std::chrono::microseconds(20));
    }
    REQUIRE(rig.world.run_until([&] { return open == 0; }, seconds(10)));
  }
  rig.world.net().heal();
  CHECK_GT(hits_of("serve_request_garbled"), before);
  CHECK_EQ(rig.control.map().sets.begin()->second.epoch, epoch);
  rig.same_copies();
  for (uint64_t block = 0; block < 10 * together; ++block)
    CHECK_EQ(rig.content(block), 100 + block);
}

TEST_CASE("garbled: a copy recovers, and damage is mended, over links that change bytes") {
  Rig rig(quiet());
  rig.end_server(rig.servers[2], Death::process);
  for (uint64_t block = 0; block < 30; ++block) REQUIRE(rig.write(block, 100 + block).ok());
  garble_between_servers(rig, 0.2);
  rig.start_server(rig.servers[2]);
  // Most handshakes fail, so this takes seconds or minutes, by chance.
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(900)));
  const uint64_t before = hits_of("serve_reply_garbled");
  for (uint64_t block = 0; block < 30; ++block) {
    rig.corrupt(0, block);
    CHECK_EQ(rig.content(block), 100 + block);
  }
  CHECK_GT(hits_of("serve_reply_garbled"), before);
  rig.world.net().heal();
  rig.heal();
  rig.same_copies();
}

TEST_CASE("garbled: stripes are made over links that change bytes") {
  ClusterOptions options = CodingRig::coded();
  options.serve.stripe_rows = 1;
  CodingRig rig(options);
  rig.fill();
  const uint64_t before = hits_of("serve_request_garbled");
  for (const uint32_t part : {CodingRig::p, CodingRig::q})
    rig.world.net().set_garbling(rig.server(0).ip, rig.server(part).ip, 0.3);
  const uint64_t given_up = hits_of("upkeep_stripe_given_up");
  rig.code();
  CHECK_GT(hits_of("serve_request_garbled") - before, hits_of("upkeep_stripe_given_up") - given_up);
  rig.world.net().heal();
  CHECK_EQ(rig.wrong_without_data(), "");
}

TEST_CASE("requests: client and primary name a write that hangs, and the disk that it waits for") {
  Rig rig(quiet());
  REQUIRE(rig.write(0, 1).ok());
  CHECK_EQ(rig.servers[0].server->make_report().news.requests.count, 0);
  rig.world.disks().stall(rig.servers[2].paths[0], milliseconds(600));
  const Buffer data = Buffer::allocate(limits::block_bytes);
  encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, 3}, 2);
  bool done = false;
  rig.clients[0].volume->write(3 * limits::block_bytes, data.bytes(), [&](Status) { done = true; });
  rig.world.run_for(milliseconds(300));
  const auto check = [&](const wire::RequestNews& news, DiskId peer) {
    REQUIRE_EQ(news.oldest.size(), 1);
    const wire::OpenRequest& request = news.oldest.front();
    CHECK_EQ(request.kind, wire::RequestKind::write);
    CHECK_EQ(request.client, rig.clients[0].id);
    CHECK_EQ(request.volume, rig.clients[0].volume_id);
    CHECK_EQ(request.offset, 3 * limits::block_bytes);
    CHECK_GT(request.age_us, 250'000);
    CHECK_EQ(request.peers, std::vector<DiskId>{peer});
  };
  check(rig.clients[0].servers->meters().requests(), rig.servers[0].disks[0]);
  check(rig.servers[0].server->make_report().news.requests, rig.servers[2].disks[0]);
  REQUIRE(rig.world.run_until([&] { return done; }, seconds(5)));
  CHECK_EQ(rig.clients[0].servers->meters().requests().count, 0);
}

}  // namespace
}  // namespace sp::sim
