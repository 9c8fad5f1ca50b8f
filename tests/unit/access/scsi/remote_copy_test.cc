// EXTENDED COPY to an export that another service owns.
#include "access/target/remote_copies.h"
#include "unit/access/scsi/copy_list.h"

namespace sp::scsi::test {
namespace {

using namespace std::chrono_literals;
using wire::CopyPhase;

// The Shelf is service 1. Service 2 owns volume 3, and reads the others from their devices.
struct TwoServices : Shelf {
  TwoServices() {
    view.self = 1;
    exported(3).owner = 2;
    view.copy_elsewhere = std::bind_front(&target::RemoteCopies::prepare, &first);
    second_view.self = 2;
    second_view.groups["group"].exports[3] = exported(3);
    second_view.groups["group"].exports[3].device = elsewhere->device();
    second_view.read_elsewhere = [this](VolumeId volume, const std::string& nexus, uint64_t offset,
                                        uint32_t size, target::Access::Done done) {
      readers.emplace_back(exported(volume).device, nexus).read(offset, size, std::move(done));
    };
  }
  void pass_on(const wire::CopyNote& note) {
    const auto delay = delay_of(note.phase);
    if (!delay) return;
    host.reactor.later(*delay, [this, sent = std::make_shared<wire::CopyNote>(note)] {
      (sent->receiver == 1 ? first : second).receive(*sent);
    });
  }
  // By a host of service 2.
  void write_there(uint64_t block, const Buffer& data) {
    elsewhere->write(block * 512, data, [](const target::Outcome& told) { CHECK(told.ok()); });
  }
  bool has_there(uint64_t block, const Buffer& data) {
    Buffer found;
    elsewhere->read(block * 512, static_cast<uint32_t>(data.size()),
                    [&found](const target::Outcome& read) { found = read.data; });
    world.run_for(20s);
    return same(found, data);
  }

  // None: the note is lost.
  std::function<std::optional<io::Duration>(CopyPhase)> delay_of = [](CopyPhase) {
    return io::Duration(100us);
  };
  target::View second_view;
  std::deque<target::Access> readers;
  target::RemoteCopies first{host, view, [this](const wire::CopyNote& note) { pass_on(note); }};
  target::RemoteCopies second{host, second_view, [this](const auto& note) { pass_on(note); }};
};

auto delaying(CopyPhase slow, std::optional<io::Duration> delay) {
  return [=](CopyPhase phase) { return phase == slow ? delay : io::Duration(100us); };
}

}  // namespace

TEST_CASE("a copy of several steps arrives at the volume of another service") {
  TwoServices shelf;
  Initiator host(shelf), second(shelf, "iqn.a", 2);
  for (uint64_t at = 0; at < 10000; at += 2000) host.write(1 + at, numbered(at, 2000));
  second.write(0, blocks_of(8, 2));
  shelf.write_there(20000, blocks_of(64, 9));
  CHECK_EQ(host.how("16"), "good");  // RESERVE(6)
  const Told& told = start_copy(host, {{1, 3, 1, 5, 10000}, {2, 3, 0, 20000, 8}});
  shelf.world.run_for(1s);
  CHECK_EQ(told.how(), "good");
  CHECK_EQ(copy(host, {{1, 3, 30000, 20008, 56}}), "good");
  for (uint64_t at = 0; at < 10000; at += 2000) CHECK(shelf.has_there(5 + at, numbered(at, 2000)));
  CHECK(shelf.has_there(20000, blocks_of(8, 2)));
  CHECK(shelf.has_there(20008, blocks_of(56, 0)));
  CHECK_EQ(host.counts().refused, 0u);
  CHECK_EQ(shelf.elsewhere->device()->operations(), 0u);
}

TEST_CASE("a copy keeps to the reservations at another service, and to what it can repeat") {
  TwoServices shelf;
  Initiator host(shelf);
  host.write(0, blocks_of(8, 1));
  CHECK_EQ(copy(host, {{1, 3, 0, 0, 8}, {3, 3, 0, 4, 8}}), "0a/0d/02");
  REQUIRE(shelf.elsewhere->reserve_unit());
  CHECK_EQ(copy(host, {{1, 3, 0, 0, 8}}), "0a/0d/01");
  CHECK(shelf.has_there(0, blocks_of(16, 0)));
}

TEST_CASE("a lost note fails the copy, and leaves no write in the way of other hosts") {
  for (const auto lost :
       {CopyPhase::prepare, CopyPhase::prepared, CopyPhase::commit, CopyPhase::done}) {
    CAPTURE(static_cast<int>(lost));
    TwoServices shelf;
    Initiator host(shelf);
    host.write(0, blocks_of(8, 1));
    shelf.delay_of = delaying(lost, std::nullopt);
    const Told& told = start_copy(host, {{1, 3, 0, 0, 8}});
    CHECK(shelf.has_there(0, blocks_of(8, lost == CopyPhase::done ? 1 : 0)));
    CHECK_EQ(told.how(), "0a/0d/02");
    CHECK_EQ(shelf.elsewhere->device()->operations(), 0u);
  }
}

TEST_CASE("a late note does not overwrite what the host wrote after it gave up the copy") {
  for (const auto late : {CopyPhase::prepare, CopyPhase::prepared, CopyPhase::commit}) {
    for (const io::Duration delay : {io::Duration(500ms), io::Duration(3s), io::Duration(9s)}) {
      for (const std::string by : {"abort", "logout", "failover"}) {
        CAPTURE(static_cast<int>(late));
        CAPTURE(by);
        TwoServices shelf;
        Initiator host(shelf);
        host.write(0, blocks_of(8, 1));
        // At a failover the service does not learn that the host has left. The servers refuse it,
        // and the new owner reads the source.
        shelf.second_view.read_elsewhere = [&](VolumeId, const std::string&, uint64_t, uint32_t,
                                               target::Access::Done done) {
          shelf.host.reactor.post([done = std::make_shared<target::Access::Done>(std::move(done))] {
            (*done)(target::Outcome{target::Verdict::done, blocks_of(8, 1)});
          });
        };
        shelf.delay_of = delaying(late, delay);
        const Told& told = start_copy(host, {{1, 3, 0, 0, 8}});
        Ended ended;
        if (by == "abort") host.unit->abort(told.task, ended.over());
        if (by == "logout") host.unit.reset();
        if (by == "failover") shelf.memory[1]->fail_all(Code::closed);
        shelf.write_there(0, blocks_of(8, 2));
        shelf.world.run_for(20s);
        CHECK(shelf.has_there(0, blocks_of(8, 2)));
        CHECK_EQ(shelf.elsewhere->device()->operations(), 0u);
      }
    }
  }
}

TEST_CASE("under random delays and losses, the last thing that a host did is what stays") {
  TwoServices shelf;
  io::SeededRandom random(1);
  shelf.delay_of = [&random](CopyPhase) -> std::optional<io::Duration> {
    if (random.below(12) == 0) return std::nullopt;
    return std::chrono::milliseconds(random.below(random.below(3) == 0 ? 4000 : 5));
  };
  Initiator host(shelf);
  host.write(0, blocks_of(8, 1));
  std::map<std::string, int> ends;
  for (uint64_t block = 0; block < uint64_t{8} * 400; block += 8) {
    const Told& told = start_copy(host, {{1, 3, 0, block, 8}});
    shelf.world.run_for(std::chrono::milliseconds(random.below(7000)));
    const std::string how = told.how();
    ++ends[how];
    Ended ended;
    if (how == "open") host.unit->abort(told.task, ended.over());
    if (how != "good") shelf.write_there(block, blocks_of(8, 2));
    shelf.world.run_for(10s);
    CHECK(shelf.has_there(block, blocks_of(8, how == "good" ? 1 : 2)));
  }
  for (const char* const how : {"good", "open", "0a/0d/02"}) CHECK_GT(ends[how], 20);
}

}  // namespace sp::scsi::test
