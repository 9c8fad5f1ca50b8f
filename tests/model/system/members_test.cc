// Random runs of the agreement on the member list (cluster/map/system_rules.h), over the real
// rules. Messages are lost, late and repeated. Administrators add, remove and forget members at any
// member and at any moment. Members are down for a while, and then forget what the others have
// shown.
#include <doctest/doctest.h>

#include <cstdlib>
#include <random>
#include <set>

#include "cluster/map/system_rules.h"

namespace sp::map {

namespace {

constexpr ClusterId clusters = 5;
constexpr int steps_per_run = 150, runs = 500, runs_for_a_mistake = 10000;

enum class Mistake {
  none,
  listens_to_marked,
  records_without_all,
  anybody_records,
  compares_only_epochs,
  newer_list_drops_marks,
  ignores_memberships,
  leaves_without_a_word,
  takes_a_newcomers_word,
  takes_any_dismissal,
};

struct Message {
  ClusterId to = 0;
  MemberLink link;
  MemberList list;
  bool is_answer = false;
  bool says_departed = false;
};

struct Site {
  MemberList list;
  ShownLists shown;
  bool is_down = false;
};

// What an epoch says.
uint64_t roster_of(MemberList list) {
  for (auto& [id, row] : list) {
    row.is_leaving = row.is_lost = false;
    row.contact = {};
  }
  return checksum_of(list);
}

class Run {
 public:
  Run(uint64_t seed, Mistake mistake) : random_(seed), mistake_(mistake) {}

  // What went wrong first, or an empty text.
  std::string outcome() {
    for (ClusterId id = 2; id <= 3 + draw(2); ++id) {
      add(1, id);
      join(invitations_.back());
      for (int round = 0; round < 3; ++round) exchange_all();
    }
    departures_max_ = draw(3) == 0 ? 1 : 6;
    for (int step = 0; step < steps_per_run && fault_.empty(); ++step) take_step();
    if (fault_.empty()) settle();
    return fault_;
  }
  uint64_t epochs() const { return parents_.size(); }

 private:
  uint64_t draw(uint64_t count) { return random_() % count; }
  void fail(const char* what) {
    if (fault_.empty()) fault_ = what;
  }
  bool is_in(ClusterId id) { return sites_[id].list.contains(id) && row_of(id).is_listed(); }
  const SystemMember& row_of(ClusterId id) { return sites_[id].list.at(id); }
  MemberLink link_of(ClusterId from, ClusterId to) {
    return {from, row_of(from).membership, sites_[from].list.at(to).membership};
  }
  MemberCard card_of(ClusterId id) {
    const bool is_linked = !peers_of(sites_[id].list, id).empty();
    const std::string name = std::to_string(id);
    return {id, name, is_linked ? row_of(id).membership : 0, {0, "address", "key" + name}};
  }

  void take_step() {
    const ClusterId at = 1 + draw(clusters), other = 1 + draw(clusters);
    const uint64_t kind = draw(100);
    Site& site = sites_[at];
    if (kind < 50) return deliver_any();
    if (kind < 52) {
      site.is_down = !site.is_down;
      return site.shown.clear();
    }
    if (site.is_down) return;
    if (kind < 78) return tell(at, other);
    if (kind < 88) return record(at);
    if (kind < 92) return add(at, other);
    if (kind < 95) return join(invitations_[draw(invitations_.size())]);
    if (kind < 96)
      return change(at, with_contact(site.list, at, {0, "new", "key" + std::to_string(at)}));
    if (kind < 97 && departures_max_ > 1) return give_up_joining(at);
    if (departures_ < departures_max_) mark(at, other, at != other && draw(2) == 0);
  }

  void change(ClusterId at, MemberList next) {
    MemberList& list = sites_[at].list;
    if (next == list) return;
    if (!check_list(next).ok()) fail("a list is malformed");
    const bool goes_on = is_in(at) && next.at(at).membership == row_of(at).membership;
    if (goes_on && !next.at(at).is_listed() && !marked_.contains(row_of(at).membership))
      fail("a member is out, though nobody has asked for that");
    if (goes_on && next.at(at).is_listed()) {
      if (epoch_of(next) < epoch_of(list)) fail("an epoch went back");
      for (const auto& [id, row] : list)
        if (!row.stays() && next.contains(id) && next.at(id).membership == row.membership &&
            next.at(id).stays())
          fail("a member that was refused is admitted again");
    }
    list = std::move(next);
    for (ClusterId other = 1; other <= clusters; ++other)
      if (takes(at, other) && takes(other, at) && !descends(list, sites_[other].list) &&
          !descends(sites_[other].list, list))
        fail("two members that take each other's lists differ about an epoch");
  }

  bool takes(ClusterId at, ClusterId from) {
    return is_in(from) && sites_[from].list.contains(at) &&
           standing_of(sites_[at].list, at, link_of(from, at)) == Standing::member;
  }

  bool descends(const MemberList& list, const MemberList& from) const {
    const uint64_t wanted = roster_of(from);
    for (uint64_t roster = roster_of(list); roster != wanted; roster = parents_.at(roster))
      if (!parents_.contains(roster)) return false;
    return true;
  }

  void begin_epoch(ClusterId at, const MemberList& before, MemberList next) {
    if (epoch_of(next) > epoch_of(before)) parents_.emplace(roster_of(next), roster_of(before));
    change(at, std::move(next));
  }

  ShownLists shown_at(ClusterId at, const MemberList& list) {
    ShownLists shown = sites_[at].shown;
    for (const auto& [id, row] : list) {
      if (mistake_ == Mistake::records_without_all ||
          (mistake_ == Mistake::compares_only_epochs && epochs_shown_[{at, id}] == epoch_of(list)))
        shown[id] = checksum_of(list);
    }
    return shown;
  }

  void record(ClusterId at) {
    if (!is_in(at)) return;
    const MemberList list = sites_[at].list;
    ShownLists shown = shown_at(at, list);
    ClusterId as = at;
    if (mistake_ == Mistake::anybody_records && row_of(at).stays()) {
      as = recorder_of(list)->id;
      shown[at] = checksum_of(list);
    }
    begin_epoch(at, list, recorded(list, as, shown));
  }

  void add(ClusterId at, ClusterId newcomer) {
    const MemberList list = founded(sites_[at].list, card_of(at), ++membership_last_);
    ShownLists shown = shown_at(at, list);
    ClusterId as = at;
    if (mistake_ == Mistake::anybody_records && list.at(at).stays()) {
      as = recorder_of(list)->id;
      shown[at] = checksum_of(list);
    }
    const auto next = added(list, as, shown, card_of(newcomer), ++membership_last_);
    if (!next.ok()) return;
    begin_epoch(at, list, *next);
    invitations_.emplace_back(newcomer, *next);
  }

  void join(const std::pair<ClusterId, MemberList>& invitation) {
    const auto& [at, list] = invitation;
    if (sites_[at].is_down) return;
    if (const auto next = joined(sites_[at].list, card_of(at), list); next.ok()) change(at, *next);
  }

  void mark(ClusterId at, ClusterId member, bool is_lost) {
    const MemberList& list = sites_[at].list;
    if (!is_in(at) || !list.contains(member) || !list.at(member).is_listed()) return;
    ++departures_;
    marked_.insert(list.at(member).membership);
    const bool is_rash = mistake_ == Mistake::leaves_without_a_word && member == at;
    change(at, is_rash ? dismissed(list, at) : marked(list, at, member, is_lost));
  }

  // Its invitation may be from a recorder that the others had forgotten.
  void give_up_joining(ClusterId at) {
    if (!is_in(at) || row_of(at).state != MemberState::joining) return;
    if (departures_max_ > 1) departures_ += 2;  // it may have gone without a word
    marked_.insert(row_of(at).membership);
    change(at, dismissed(sites_[at].list, at));
  }

  void tell(ClusterId from, ClusterId to) {
    const MemberList& list = sites_[from].list;
    if (from != to && list.contains(to) && list.at(to).stays())
      messages_.push_back({to, link_of(from, to), list});
  }

  void deliver_any() {
    if (messages_.empty()) return;
    const auto chosen = messages_.begin() + static_cast<ptrdiff_t>(draw(messages_.size()));
    const Message message = *chosen;
    if (draw(8) != 0) messages_.erase(chosen);
    if (draw(8) != 0 && !sites_[message.to].is_down) deliver(message);
  }

  Standing standing_at(ClusterId at, MemberLink link) {
    const MemberList& list = sites_[at].list;
    if (mistake_ == Mistake::ignores_memberships && is_in(at) && list.contains(link.from))
      link = {link.from, list.at(link.from).membership, row_of(at).membership};
    return standing_of(list, at, link);
  }

  // As mgmt/system/keeper.cc does.
  void deliver(const Message& message) {
    const ClusterId at = message.to, from = message.link.from;
    Site& site = sites_[at];
    const Standing standing = standing_at(at, message.link);
    if (message.says_departed) {
      if ((mistake_ == Mistake::takes_any_dismissal && is_in(at)) ||
          (mistake_ == Mistake::takes_a_newcomers_word && standing == Standing::member))
        change(at, dismissed(site.list, at));
      else if (standing == Standing::member)
        change(at, dismissed_by(site.list, at, from));
      return;
    }
    if (standing == Standing::member ||
        (standing == Standing::departed && mistake_ == Mistake::listens_to_marked)) {
      site.shown[from] = checksum_of(message.list);
      epochs_shown_[{at, from}] = epoch_of(message.list);
      const bool drops = mistake_ == Mistake::newer_list_drops_marks &&
                         epoch_of(message.list) > epoch_of(site.list);
      change(at, drops ? message.list : merged(site.list, at, message.list));
    }
    const Standing after = standing_at(at, message.link);
    if (message.is_answer || after == Standing::stranger) return;
    messages_.push_back({from,
                         {at, message.link.to_membership, message.link.from_membership},
                         site.list,
                         true,
                         after == Standing::departed});
  }

  void deliver_all() {
    while (!messages_.empty()) {
      const Message message = std::move(messages_.back());
      messages_.pop_back();
      deliver(message);
    }
  }

  void exchange_all() {
    for (ClusterId from = 1; from <= clusters; ++from) {
      for (ClusterId to = 1; to <= clusters; ++to) {
        tell(from, to);
        deliver_all();
      }
      record(from);
    }
  }

  // An administrator withdraws invitations that were not used. After several departures at once,
  // a member may be gone without a word, and has to be forgotten. False: there was nothing to do.
  bool remove_a_stranger() {
    for (ClusterId at = 1; at <= clusters; ++at) {
      for (const SystemMember* const peer : peers_of(sites_[at].list, at)) {
        if (standing_of(sites_[peer->id].list, peer->id, link_of(at, peer->id)) !=
            Standing::stranger)
          continue;
        if (row_of(at).state == MemberState::joining) {
          give_up_joining(at);
          return true;
        }
        if (departures_ <= 1 && peer->state == MemberState::active)
          fail("one departure has left a member behind that has to be forgotten");
        mark(at, peer->id, peer->state == MemberState::active);
        return true;
      }
    }
    return false;
  }

  void settle() {
    for (auto& [id, site] : sites_) site.is_down = false;
    deliver_all();
    do {
      for (int round = 0; round < 3; ++round) exchange_all();
    } while (fault_.empty() && remove_a_stranger());
    for (const auto& [id, site] : sites_) {
      for (const auto& [other, row] : site.list) {
        if (!row.is_listed()) continue;
        if (!row.stays() || row.state != MemberState::active) fail("a change is never recorded");
        if (sites_.at(other).list != site.list) fail("members never come to the same list");
      }
    }
  }

  std::mt19937_64 random_;
  const Mistake mistake_;
  std::map<ClusterId, Site> sites_{{1, {}}, {2, {}}, {3, {}}, {4, {}}, {5, {}}};
  std::vector<Message> messages_;
  std::vector<std::pair<ClusterId, MemberList>> invitations_;
  std::map<uint64_t, uint64_t> parents_;  // by roster
  std::map<std::pair<ClusterId, ClusterId>, uint64_t> epochs_shown_;
  std::set<uint64_t> marked_;  // memberships
  uint64_t membership_last_ = 0;
  int departures_ = 0, departures_max_ = 0;
  std::string fault_;
};

}  // namespace

TEST_CASE("members agree on each epoch, and on one list at rest") {
  const char* const given = std::getenv("SP_MODEL_RUNS");
  const uint64_t count = given != nullptr ? std::strtoull(given, nullptr, 10) : runs;
  uint64_t epochs = 0;
  for (uint64_t seed = 1; seed <= count; ++seed) {
    CAPTURE(seed);
    Run run(seed, Mistake::none);
    REQUIRE_EQ(run.outcome(), "");
    epochs += run.epochs();
  }
  CHECK_GT(epochs, 6 * count);
}

TEST_CASE("the model of the member list finds each planted mistake") {
  using enum Mistake;
  // The search begins where it has found the mistake before, which only saves time.
  constexpr std::pair<Mistake, uint64_t> planted[] = {
      {listens_to_marked, 2002},   {records_without_all, 1},       {anybody_records, 1},
      {compares_only_epochs, 154}, {newer_list_drops_marks, 1},    {ignores_memberships, 37},
      {leaves_without_a_word, 3},  {takes_a_newcomers_word, 1346}, {takes_any_dismissal, 1110}};
  for (const auto& [mistake, first] : planted) {
    const int which = static_cast<int>(mistake);
    CAPTURE(which);
    uint64_t seed = first;
    while (seed < first + runs_for_a_mistake && Run(seed, mistake).outcome().empty()) ++seed;
    CHECK_LT(seed, first + runs_for_a_mistake);
    CHECK_EQ(Run(seed, none).outcome(), "");
  }
}

}  // namespace sp::map
