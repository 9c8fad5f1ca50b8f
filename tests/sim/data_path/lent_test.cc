// Writes that are sent from the memory of their caller, who may change it or take it away.
#include "cluster/meter/snapshot.h"
#include "platform/base/loan.h"
#include "rig.h"

namespace sp::sim {
namespace {

struct LentRig : Rig {
  static constexpr uint64_t blocks = 64;

  struct Pages final : Loan {
    explicit Pages(LentRig& the_rig) : rig(the_rig) { ++rig.loans; }
    ~Pages() override { --rig.loans; }
    bool is_intact() const override { return !rig.is_gone; }
    Buffer copy() const override {
      ++rig.copies;
      return rig.is_gone ? Buffer() : Buffer::copy_of(rig.pages.bytes());
    }
    LentRig& rig;
  };

  LentRig() : Rig(quiet()) { REQUIRE(write(0, 1).ok()); }
  void fill(uint64_t stamp) {
    for (uint64_t block = 0; block < blocks; ++block) {
      encode_stamp(pages.mutable_bytes().subspan(block * limits::block_bytes, limits::block_bytes),
                   {clients[0].volume_id, block}, stamp);
    }
  }
  // The checksums exist when this returns. The send begins later.
  void begin() {
    copies = 0;
    is_done = false;
    clients[0].volume->write_lent(
        0, lend(pages.bytes(), std::make_unique<Pages>(*this)),
        [this](Status status) { outcome = std::move(status), is_done = true; });
  }
  Status end() {
    REQUIRE(world.run_until([&] { return is_done && loans == 0; }, seconds(30)));
    return std::move(outcome);
  }
  Status write_lent(uint64_t stamp) {
    fill(stamp);
    begin();
    return end();
  }
  bool holds(uint64_t stamp) { return content(0) == stamp && content(blocks - 1) == stamp; }
  uint64_t blamed_on_network() {
    meter::Snapshot snapshot;
    servers[0].server->describe(snapshot);
    return snapshot.service.messages_garbled;
  }

  const Buffer pages = Buffer::zeroed(blocks * limits::block_bytes);
  size_t loans = 0, copies = 0;
  bool is_gone = false, is_done = false;
  Status outcome;
};

TEST_CASE("lent: a write is not copied, also if limits hold it back") {
  LentRig rig;
  SUBCASE("without limits") {}
  SUBCASE("with limits") {
    map::UpdateVolume update;
    update.volume = rig.clients[0].volume_id;
    update.limits = map::Limits{0, 1 << 20};
    REQUIRE(rig.control.agree(update).ok());
    rig.world.run_for(milliseconds(100));
  }
  for (uint64_t stamp = 2; stamp < 10; ++stamp) {
    REQUIRE(rig.write_lent(stamp).ok());
    CHECK_EQ(rig.copies, 0);
  }
  CHECK(rig.holds(9));
  rig.same_copies();
}

TEST_CASE("lent: pages that change are copied for the next try, and no network is blamed") {
  LentRig rig;
  rig.fill(2);
  rig.begin();
  rig.fill(3);
  REQUIRE(rig.end().ok());
  CHECK_EQ(rig.copies, 1);
  CHECK(rig.holds(3));
  CHECK_EQ(rig.blamed_on_network(), 0);
  rig.same_copies();

  rig.fill(4);
  rig.begin();
  CHECK_EQ(rig.copies, 1);
  rig.fill(5);
  REQUIRE(rig.end().ok());
  CHECK(rig.holds(4));
  rig.world.run_for(seconds(60));
  REQUIRE(rig.write_lent(6).ok());
  CHECK_EQ(rig.copies, 0);
}

TEST_CASE("lent: a network that changes bytes is blamed when it changes the copy too") {
  LentRig rig;
  rig.world.net().set_garbling(rig.clients[0].host->ip(), rig.servers[0].ip, 1);
  rig.fill(2);
  rig.begin();
  CHECK(rig.world.run_until([&] { return rig.blamed_on_network() > 0; }, seconds(1)));
  rig.world.net().heal();
  REQUIRE(rig.end().ok());
  CHECK(rig.holds(2));
}

TEST_CASE("lent: a write that was applied is not applied again with its changed pages") {
  LentRig rig;
  const std::string client = rig.clients[0].host->ip();
  const uint64_t writes = rig.sum(&serve::Counters::writes);
  rig.world.net().hold_connections(rig.servers[0].ip, client, seconds(1));
  rig.fill(2);
  rig.begin();
  rig.world.run_for(milliseconds(100));
  REQUIRE_EQ(rig.sum(&serve::Counters::writes), writes + 1);
  rig.fill(3);
  rig.world.net().reset_connections(rig.servers[0].ip, client);
  REQUIRE(rig.end().ok());
  CHECK_EQ(rig.copies, 1);
  CHECK(rig.holds(2));
  rig.same_copies();
}

TEST_CASE("lent: what stands in the place of lost memory is never written") {
  LentRig rig;
  REQUIRE(rig.write_lent(2).ok());
  const auto lose = [&rig](int byte) {
    rig.is_gone = true;
    std::ranges::fill(rig.pages.mutable_bytes(), static_cast<std::byte>(byte));
  };
  SUBCASE("zeros, before the checksums") { lose(0), rig.begin(); }
  SUBCASE("other data, before the checksums") { lose(7), rig.begin(); }
  SUBCASE("zeros, after the checksums") { rig.fill(3), rig.begin(), lose(0); }
  CHECK_FALSE(rig.is_done);
  CHECK_FALSE(rig.end().ok());
  CHECK(rig.holds(2));
  CHECK_EQ(rig.clients[0].volume->counters().in_flight, 0);
  CHECK(rig.write(0, 4).ok());
}

TEST_CASE("lent: a write that has failed does not appear after the next read") {
  LentRig rig;
  REQUIRE(rig.write_lent(2).ok());
  rig.world.net().hold_connections(rig.servers[0].ip, rig.servers[1].ip, milliseconds(700));
  rig.fill(3);
  rig.begin();
  rig.world.run_for(milliseconds(20));
  rig.is_gone = true;
  rig.world.net().reset_connections(rig.servers[0].ip, rig.clients[0].host->ip());
  REQUIRE_FALSE(rig.end().ok());
  const uint64_t first_read = rig.content(0);
  rig.world.run_for(seconds(2));
  CHECK(rig.holds(3));
  CHECK_EQ(first_read, 3);
}

TEST_CASE("lent: a write with a run of zeros is copied, so that the run is discarded") {
  LentRig rig;
  REQUIRE(rig.write_lent(2).ok());
  rig.fill(3);
  std::ranges::fill(rig.pages.mutable_bytes().last(rig.pages.size() / 2), std::byte{0});
  rig.begin();
  REQUIRE(rig.end().ok());
  CHECK_EQ(rig.copies, 1);
  CHECK_EQ(rig.content(0), 3);
  CHECK_EQ(rig.content(LentRig::blocks - 1), 0);
}

TEST_CASE("lent: a server of an older protocol gets copies") {
  LentRig rig;
  for (ServerProcess& process : rig.servers) {
    process.versions.protocol_newest = 9;
    rig.end_server(process, Death::process);
  }
  rig.world.run_for(seconds(2));
  rig.heal();
  REQUIRE(rig.write(0, 1).ok());
  const uint64_t retries = rig.clients[0].volume->counters().retries;
  for (const uint64_t stamp : {2, 3, 4}) {
    REQUIRE(rig.write_lent(stamp).ok());
    CHECK_EQ(rig.copies, 1);
  }
  CHECK(rig.holds(4));
  CHECK_EQ(rig.clients[0].volume->counters().retries, retries + 1);
}

}  // namespace
}  // namespace sp::sim
