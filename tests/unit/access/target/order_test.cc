// The one order of an export's commands, whoever gives them and whatever becomes of him.
#include <deque>

#include "unit/access/target/stage.h"

namespace sp::target::test {

TEST_CASE("commands of several hosts that are open at once act as if one followed the other") {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    Stage stage(seed);
    Access one(stage.device, "one"), other(stage.device, "other");
    io::Random& random = stage.world.random();
    constexpr size_t sectors = 40;
    std::vector<int> model(sectors, 0);
    struct Expected {
      Answer answer;
      Verdict verdict = Verdict::done;
    };
    std::deque<Expected> all;
    for (int value = 1; value <= 100; ++value) {
      Access& access = random.below(2) == 0 ? one : other;
      const bool whole = random.below(2) == 0;
      const size_t first = whole ? random.below(4) * 8 : random.below(sectors - 16);
      const size_t count = whole ? 8 : 1 + random.below(16);
      const auto part = std::span(model).subspan(first, count);
      Expected& expected = all.emplace_back();
      switch (random.below(4)) {
        case 0:
          access.write(first * 512, filled(count * 512, value), expected.answer.done());
          std::ranges::fill(part, value);
          break;
        case 1:
          access.zero(first * 512, count * 512, expected.answer.done());
          std::ranges::fill(part, 0);
          break;
        case 2:
          access.or_write(first * 512, filled(count * 512, value), expected.answer.done());
          for (int& sector : part) sector |= value;
          break;
        default:
          const bool right = random.below(2) == 0;
          access.compare_and_write(first * 512, filled(512, right ? part[0] : part[0] + 1),
                                   filled(512, value), expected.answer.done());
          if (right) part[0] = value;
          if (!right) expected.verdict = Verdict::miscompare;
      }
      if (random.below(8) == 0) stage.world.step();
    }
    Answer read;
    one.read(0, sectors * 512, read.done());
    stage.settle();
    for (const Expected& expected : all) REQUIRE(expected.answer.is(expected.verdict));
    REQUIRE(read.is(Verdict::done));
    for (size_t i = 0; i < sectors; ++i)
      REQUIRE_EQ(std::to_integer<int>(read.outcome->data.bytes()[i * 512 + 511]), model[i]);
    CHECK_EQ(stage.device->operations(), 0u);
  }
}

TEST_CASE("a repeated write is told that the first attempt found no space") {
  Stage stage;
  std::optional<Access> access(std::in_place, stage.device, "host");
  Answer first, repeated, other;
  stage.memory->hold(true);
  access->write(0, filled(8192, 1), first.done());
  access.emplace(stage.device, "host");
  access->write(0, filled(8192, 1), repeated.done());
  access->write(0, filled(4096, 2), other.done());
  stage.memory->fail_all(Code::no_space);
  stage.memory->hold(false);
  stage.memory->hold(true);  // each attempt would wait for the whole time again
  stage.settle();
  CHECK(repeated.is(Verdict::no_space));
  CHECK_FALSE(other.outcome.has_value());
  stage.memory->fail_all(std::nullopt);
  stage.memory->hold(false);
  stage.settle();
  CHECK(other.is(Verdict::done));
}

TEST_CASE("a write that is repeated after its abort is told once that there was no space") {
  Stage stage;
  Access access(stage.device, "host");
  Answer first, abort;
  stage.memory->hold(true);
  access.abort(access.write(0, filled(4096, 1), first.done()), abort.done());
  stage.memory->fail_all(Code::no_space);
  stage.memory->hold(false);
  stage.settle();
  REQUIRE(abort.is(Verdict::done));
  stage.memory->fail_all(std::nullopt);
  SUBCASE("soon") { CHECK(stage.write(access, 0, 4096, 1) == Verdict::no_space); }
  SUBCASE("much later") { stage.world.run_for(std::chrono::minutes(1)); }
  CHECK(stage.write(access, 0, 4096, 1) == Verdict::done);
}

TEST_CASE("a miscompare names the first byte that differs, and writes nothing") {
  Stage stage;
  Access access(stage.device, "host");
  const Buffer expected = filled(512, 0);
  expected.mutable_bytes()[77] = std::byte(1);
  const Outcome outcome = stage.outcome_of(
      [&](auto done) { access.compare_and_write(512, expected, filled(512, 9), std::move(done)); });
  CHECK(outcome.verdict == Verdict::miscompare);
  CHECK_EQ(outcome.number, 77u);
  CHECK_EQ(stage.byte_at(access, 512), 0);
}

TEST_CASE("what a host repeats by another path comes behind the write of the path that ended") {
  Stage stage;
  Answer first, queued, repeated, read;
  auto old_path = std::make_unique<Access>(stage.device, "host");
  Access new_path(stage.device, "host");
  stage.memory->hold(true);
  old_path->write(0, filled(4096, 1), first.done());
  old_path->write(0, filled(8192, 2), queued.done());
  old_path.reset();
  new_path.read(0, 8192, read.done());
  stage.settle();
  CHECK_EQ(stage.memory->operations_waiting(), 1u);
  stage.memory->hold(false);
  stage.settle();
  CHECK_FALSE((first.outcome || queued.outcome));
  REQUIRE(read.is(Verdict::done));
  CHECK(read.outcome->data.bytes()[0] == std::byte(1));
  CHECK(read.outcome->data.bytes()[4096] == std::byte(0));
}

TEST_CASE("an abort is answered when the write is over, and not before") {
  Stage stage;
  Access access(stage.device, "host");
  Answer write, over;
  stage.memory->hold(true);
  const Access::Ticket ticket = access.write(0, filled(4096, 1), write.done());
  SUBCASE("of one command") { access.abort(ticket, over.done()); }
  SUBCASE("of all") { access.abort_all(over.done()); }
  stage.settle();
  CHECK_FALSE(over.outcome.has_value());
  stage.memory->hold(false);
  stage.settle();
  CHECK(over.is(Verdict::done));
  CHECK_FALSE(write.outcome.has_value());
}

TEST_CASE("an abort of a write that was fenced is not said to be over") {
  Stage stage;
  Access access(stage.device, "host");
  Answer write, over;
  stage.memory->hold(true);
  access.abort(access.write(0, filled(4096, 1), write.done()), over.done());
  SUBCASE("by the servers") {
    stage.memory->fail_all(Code::closed);
    stage.memory->hold(false);
  }
  SUBCASE("by the map") { stage.device->close(); }
  stage.settle();
  CHECK(over.is(Verdict::away));
  CHECK(stage.write(access, 0, 512, 1) == Verdict::away);
}

TEST_CASE("a reset ends the commands of all hosts, tells the others, and waits for writes") {
  Stage stage;
  std::vector<Notice> notices;
  Access one(stage.device, "one");
  Access other(stage.device, "other", [&notices](Notice notice) { notices.push_back(notice); });
  Answer write, over;
  CHECK(other.reserve_unit());
  stage.memory->hold(true);
  other.write(0, filled(4096, 1), write.done());
  one.reset(over.done());
  stage.settle();
  CHECK(write.is(Verdict::aborted));
  CHECK(notices == std::vector{Notice::reset});
  CHECK_FALSE(over.outcome.has_value());
  stage.memory->hold(false);
  stage.settle();
  CHECK(over.is(Verdict::done));
  CHECK(one.reserve_unit());
}

TEST_CASE("when the owner lets go, hosts may end their access inside the answers") {
  Stage stage;
  auto access = std::make_unique<Access>(stage.device, "host");
  int answers = 0;
  stage.memory->hold(true);
  for (int i = 0; i < 3; ++i)
    access->write(0, filled(4096, 1 + i), [&](const Outcome& outcome) {
      CHECK(outcome.verdict == Verdict::away);
      ++answers;
      access.reset();
    });
  stage.device->let_go();
  CHECK_EQ(answers, 1);
  stage.memory->hold(false);
  Access again(stage.device, "host");
  CHECK_EQ(stage.byte_at(again, 0), 1);
}

TEST_CASE("what cannot be done is said by its name") {
  Stage stage;
  Access access(stage.device, "host");
  CHECK(stage.write(access, Stage::size_bytes - 512, 1024, 1) == Verdict::out_of_range);
  CHECK(stage.read(access, UINT64_MAX - 511).verdict == Verdict::out_of_range);
  stage.memory->fail_range(0, 4096, Code::damaged);
  CHECK(stage.read(access, 0).verdict == Verdict::damaged);
  stage.memory->fail_range(8192, 4096, Code::no_space);
  CHECK(stage.write(access, 8192, 4096, 1) == Verdict::no_space);
  stage.memory->set_read_only(true);
  CHECK(stage.write(access, 16384, 512, 1) == Verdict::read_only);
  stage.memory->hold(true);
  for (size_t i = 0; i < ExportedDevice::operations_max; ++i)
    access.read(16384, 512, [](const Outcome&) {});
  CHECK(stage.read(access, 16384).verdict == Verdict::busy);
}

TEST_CASE("a look-up says how far blocks have content, or have none") {
  Stage stage;
  Access access(stage.device, "host");
  CHECK(stage.write(access, 8192, 8192, 1) == Verdict::done);
  const auto look_up = [&](uint64_t offset) {
    const Outcome outcome =
        stage.outcome_of([&](auto done) { access.look_up(offset, std::move(done)); });
    return std::pair(outcome.mapped, outcome.number);
  };
  CHECK(look_up(512) == std::pair(false, uint64_t{7680}));
  CHECK(look_up(8192) == std::pair(true, uint64_t{8192}));
  CHECK(look_up(Stage::size_bytes - 512) == std::pair(false, uint64_t{512}));
}

}  // namespace sp::target::test
