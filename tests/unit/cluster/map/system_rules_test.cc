// Single cases of the member list. tests/model/system has the races.
#include "cluster/map/system_rules.h"

#include <doctest/doctest.h>

namespace sp::map {

namespace {

MemberCard card_named(ClusterId id, const std::string& name) {
  return {id, name, 0, {0, "address", "key" + std::to_string(id)}};
}

ShownLists shown_by_all(const MemberList& list) {
  ShownLists shown;
  for (const auto& [id, row] : list) shown[id] = checksum_of(list);
  return shown;
}

// Cluster 1 is the recorder, and each membership is the id.
MemberList system_of(ClusterId count) {
  MemberList list = founded({}, card_named(1, "m1"), 1);
  for (ClusterId id = 2; id <= count; ++id) {
    list = *added(list, 1, shown_by_all(list), card_named(id, "m" + std::to_string(id)), id);
    list = recorded(list, 1, shown_by_all(list));
  }
  return list;
}

}  // namespace

TEST_CASE("a newcomer is refused for a taken id or name, for another system, and beyond 64") {
  const auto refusal = [](const MemberList& list, const MemberCard& card) {
    const auto next = added(list, 1, shown_by_all(list), card, 99);
    REQUIRE(!next.ok());
    return next.error().code();
  };
  const MemberList list = system_of(3);
  CHECK(refusal(list, card_named(1, "new")) == Code::exists);
  CHECK(refusal(list, card_named(2, "new")) == Code::exists);
  CHECK(refusal(list, card_named(9, "m2")) == Code::exists);
  CHECK(refusal(list, card_named(9, "a/b")) == Code::invalid);
  CHECK(refusal(list, {9, "new", 77}) == Code::refused);
  CHECK(refusal(system_of(system_members_max), card_named(99, "new")) == Code::refused);
  CHECK(added(list, 1, {}, card_named(9, "new"), 99).error().code() == Code::transient);
  CHECK(added(list, 2, shown_by_all(list), card_named(9, "new"), 99).error().code() ==
        Code::refused);
}

TEST_CASE("a member that has left may come back, and one that was forgotten may not") {
  for (const bool is_lost : {false, true}) {
    MemberList list = marked(system_of(3), 1, 3, is_lost);
    list = recorded(list, 1, shown_by_all(list));
    CHECK(added(list, 1, shown_by_all(list), card_named(3, "m3"), 99).ok() == !is_lost);
    CHECK(added(list, 1, shown_by_all(list), card_named(4, "m3"), 99).ok());
  }
}

TEST_CASE("adding and joining can be repeated, and a twin with the same id cannot join") {
  const MemberCard card = card_named(2, "b");
  const MemberList invitation = *added(system_of(1), 1, {}, card, 2);
  CHECK(*added(invitation, 1, {}, card, 3) == invitation);
  CHECK(*joined(*joined({}, card, invitation), card, invitation) == invitation);
  MemberCard twin = card;
  twin.contact.keys = "another";
  CHECK(!added(invitation, 1, {}, twin, 3).ok());
  CHECK(!joined({}, twin, invitation).ok());
  CHECK(!joined(dismissed(invitation, 2), card, invitation).ok());
}

TEST_CASE("new keys spread without an epoch, by any member or by a card") {
  const MemberList old = system_of(3);
  const MemberList renewed = with_contact(old, 3, {0, "address", "rotated"});
  CHECK(epoch_of(renewed) == epoch_of(old));
  CHECK(merged(old, 2, renewed) == renewed);
  CHECK(merged(renewed, 2, old) == renewed);
  CHECK(*added(old, 2, {}, {3, "m3", 3, renewed.at(3).contact}, 99) == renewed);
  // A rebuilt state first learns its own lost version, and then goes beyond it.
  const MemberList corrected = with_contact(merged(old, 3, renewed), 3, {0, "address", "again"});
  CHECK(merged(renewed, 1, corrected).at(3).contact.keys == "again");
}

}  // namespace sp::map
