// The rules of reservations, and how an export keeps to them.
#include "unit/access/target/stage.h"

namespace sp::target::test {
namespace {

using Action = ReservationRequest::Action;
using Refusal = ReservationChange::Refusal;
using Type = ReservationType;

ReservationRequest registering(uint64_t key) { return {Action::set_key, 0, key, true}; }

// Hosts a, b and c with the keys 1, 2 and 3; a holds a reservation of this type.
map::Reservation reserved(Type type) {
  map::Reservation row;
  row.registrants = {{"a", 1}, {"b", 2}, {"c", 3}};
  return change(row, "a", {Action::reserve, 1, 0, false, type}).row;
}

}  // namespace

TEST_CASE("each type of reservation admits whom the standards name") {
  // Read and write: of the holder, of a registrant, of a stranger.
  const std::map<Type, std::string> table = {{Type::write_exclusive, "rw r- r-"},
                                             {Type::exclusive_access, "rw -- --"},
                                             {Type::write_exclusive_registrants, "rw rw r-"},
                                             {Type::exclusive_access_registrants, "rw rw --"},
                                             {Type::write_exclusive_all, "rw rw r-"},
                                             {Type::exclusive_access_all, "rw rw --"}};
  for (const auto& [type, expected] : table) {
    std::string rights;
    for (const char* nexus : {"a", "b", "x"}) {
      rights += permits(reserved(type), nexus, Need::read) ? 'r' : '-';
      rights += permits(reserved(type), nexus, Need::write) ? "w " : "- ";
    }
    CHECK_EQ(rights, expected + ' ');
  }
}

TEST_CASE("a wrong key, or none, changes nothing") {
  const map::Reservation row = reserved(Type::write_exclusive);
  for (int action = 0; action <= static_cast<int>(Action::preempt_and_abort); ++action) {
    const ReservationRequest request{Action(action), 9, 1, false, Type::write_exclusive};
    CHECK(change(row, "b", request).refusal == Refusal::conflict);
    if (Action(action) != Action::add_key) CHECK(change(row, "x", request).row == row);
  }
  CHECK(change(row, "a", {Action::release, 1, 0, false, Type::exclusive_access}).refusal ==
        Refusal::invalid_release);
  CHECK(change(row, "b", {Action::release, 2, 0, false, Type::write_exclusive}).row == row);
  CHECK(change(row, "b", {Action::preempt, 2, 0, false, Type::write_exclusive}).refusal ==
        Refusal::invalid_key);
}

TEST_CASE("a reservation ends with its holder, one of all registrants with the last of them") {
  const ReservationChange alone =
      change(reserved(Type::write_exclusive_registrants), "a", registering(0));
  CHECK(type_of(alone.row) == Type::none);
  CHECK_EQ(alone.notices.size(), 2u);
  map::Reservation row = reserved(Type::write_exclusive_all);
  for (const char* nexus : {"a", "b", "c"}) {
    CHECK(type_of(row) == Type::write_exclusive_all);
    row = change(row, nexus, registering(0)).row;
  }
  CHECK(type_of(row) == Type::none);
  CHECK_EQ(row.generation, 3u);
}

TEST_CASE("preempting takes the reservation from its holder, and else only registrations") {
  const map::Reservation row = reserved(Type::write_exclusive);
  const ReservationChange taken =
      change(row, "b", {Action::preempt, 2, 1, false, Type::exclusive_access});
  CHECK_EQ(taken.row.holder, "b");
  CHECK(type_of(taken.row) == Type::exclusive_access);
  CHECK(taken.notices ==
        std::vector<std::pair<std::string, Notice>>{{"a", Notice::registration_preempted},
                                                    {"c", Notice::reservation_released}});
  const ReservationChange removed =
      change(row, "b", {Action::preempt, 2, 3, false, Type::exclusive_access});
  CHECK_EQ(removed.row.holder, "a");
  CHECK(removed.preempted == std::vector<std::string>{"c"});
  const ReservationChange all = change(reserved(Type::write_exclusive_all), "b",
                                       {Action::preempt, 2, 0, false, Type::write_exclusive});
  CHECK(all.row.registrants == std::map<std::string, uint64_t>{{"b", 2}});
  CHECK_EQ(all.row.revision, row.revision + 1);
}

TEST_CASE("there is room for 256 registrants") {
  map::Reservation row;
  for (uint32_t i = 0; i < map::registrants_max; ++i)
    row = change(row, std::to_string(i), registering(1)).row;
  CHECK_EQ(row.registrants.size(), 256u);
  CHECK(change(row, "x", registering(1)).refusal == Refusal::too_many);
}

TEST_CASE("nothing of a preempted host lands after the answer") {
  Stage stage;
  Access victim(stage.device, "a"), taker(stage.device, "b");
  stage.reserve(victim, registering(1));
  stage.reserve(taker, registering(2));
  stage.reserve(victim, {Action::reserve, 1, 0, false, Type::write_exclusive});
  CHECK(stage.write(taker, 0, 512, 7) == Verdict::conflict);
  Answer write, preempt;
  Action action = Action::preempt;
  SUBCASE("plainly") {}
  SUBCASE("with an abort") { action = Action::preempt_and_abort; }
  stage.memory->hold(true);
  victim.write(0, filled(4096, 1), write.done());
  taker.reserve({action, 2, 1, false, Type::write_exclusive}, preempt.done());
  stage.settle();
  CHECK_FALSE(preempt.outcome.has_value());
  stage.memory->hold(false);
  stage.settle();
  CHECK(preempt.is(Verdict::done));
  CHECK(write.is(action == Action::preempt ? Verdict::done : Verdict::aborted));
  CHECK(stage.write(victim, 0, 512, 2) == Verdict::conflict);
  CHECK(stage.write(taker, 0, 512, 3) == Verdict::done);
}

TEST_CASE("a repeated command waits for the writes of the loser, as the first one did") {
  Stage stage;
  Access loser(stage.device, "a");
  std::optional<Access> taker(std::in_place, stage.device, "b");
  stage.reserve(loser, registering(1));
  stage.reserve(*taker, registering(2));
  ReservationRequest request{Action::reserve, 2, 0, false, Type::write_exclusive};
  Verdict expected = Verdict::done;
  SUBCASE("a reservation") {}
  SUBCASE("a preemption") {
    stage.reserve(loser, {Action::reserve, 1, 0, false, Type::write_exclusive});
    request = {Action::preempt, 2, 1, false, Type::write_exclusive};
    expected = Verdict::conflict;  // the key is gone
  }
  std::array<Answer, 20> writes;  // one after the other, so they outlast the proof of ownership
  Answer first;
  stage.memory->hold(true);
  for (Answer& write : writes) loser.write(4096, filled(4096, 1), write.done());
  taker->reserve(request, first.done());
  stage.settle();
  taker.emplace(stage.device, "b");
  std::optional<Verdict> verdict;
  taker->reserve(request, [&](const Outcome& outcome) {
    CHECK(writes.back().is(Verdict::done));
    verdict = outcome.verdict;
  });
  stage.memory->hold(false);
  stage.settle();
  CHECK(verdict == expected);
}

TEST_CASE("a change of reservations counts when the cluster has agreed, one after the other") {
  std::vector<std::pair<map::Reservation, Callback<void(Status)>>> asked;
  Stage stage(1, [&asked](const map::Reservation& row, Callback<void(Status)> kept) {
    asked.emplace_back(row, std::move(kept));
  });
  asked.reserve(2);
  Access access(stage.device, "a");
  Answer first, second;
  access.reserve(registering(1), first.done());
  access.reserve(registering(2), second.done());
  stage.settle();
  REQUIRE_EQ(asked.size(), 1u);
  CHECK(access.reservation().registrants.empty());
  asked[0].second(Status());
  stage.settle();
  CHECK(first.is(Verdict::done));
  REQUIRE_EQ(asked.size(), 2u);
  CHECK_EQ(asked[1].first.revision, 2u);
  asked[1].second(Error(Code::stale, "another one owns it"));
  CHECK(second.is(Verdict::away));
  CHECK_EQ(access.reservation().registrants.at("a"), 1u);
}

TEST_CASE("a service that has lost the volume, and does not know, tells no old reservation") {
  Stage stage;
  Access holder(stage.device, "a"), other(stage.device, "b");
  stage.reserve(holder, registering(1));
  stage.reserve(holder, {Action::reserve, 1, 0, false, Type::exclusive_access});
  stage.memory->fail_all(Code::closed);
  Answer answer;
  SUBCASE("in a report") { other.report(answer.done()); }
  SUBCASE("by a conflict") { other.read(0, 512, answer.done()); }
  SUBCASE("by saying that it is held already") {
    holder.reserve({Action::reserve, 1, 0, false, Type::exclusive_access}, answer.done());
  }
  stage.settle();
  CHECK(answer.is(Verdict::away));
}

TEST_CASE("a reservation of the whole unit ends with the last session of its nexus") {
  Stage stage;
  auto holder = std::make_unique<Access>(stage.device, "a");
  Access other(stage.device, "b");
  CHECK(holder->reserve_unit());
  CHECK_FALSE(other.reserve_unit());
  CHECK(other.release_unit());
  CHECK(stage.read(other, 0).verdict == Verdict::conflict);
  CHECK(stage.reserve(other, registering(1)) == Verdict::conflict);
  holder.reset();
  CHECK(stage.read(other, 0).ok());
}

}  // namespace sp::target::test
