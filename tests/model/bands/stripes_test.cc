// The protocol of stripes (upkeep/coder.h, loans.h, keeper.h), for one unit of a band with two
// members and one column of parity: a stripe that a note names, or may come to name, is on all
// columns as it was lent. Every order of all steps is tried, within the bounds of a Setup.
//
// Nobody is ever too slow to go on, so each message may be as late as it likes. A coder that gives
// up is one that is never heard of again. Requests take effect where they arrive, in one step.
#include <doctest/doctest.h>

#include <array>
#include <functional>

#include "model/bands/explore.h"

namespace sp::bands_model {
namespace {

enum class StripeRule : uint8_t {
  none,
  codes_after_all_loans,
  seals_after_parity,
  lends_a_number_once,
  lends_while_whole,
  seals_by_row_of_loan,
  lists_loans,
  lists_undecided_notes,
  lists_with_lease,
  lists_when_all_is_known,
  lists_by_new_row,
  keeper_asks_all,
  keeper_drops_what_was_there,
  keeper_minds_touch,
  drop_counts_when_begun,
  put_replaces_nothing,
};

struct Setup {
  uint8_t coders = 1, shelves = 1;
  // How often each may happen: a loan runs out, a set gets another leader, a member is written to,
  // a note loses a stripe, a column moves or is lost, a keeper looks for waste.
  uint8_t timeouts = 0, elections = 0, writes = 0, discards = 0, moves = 0, looks = 0;
};

// Stripes are 1 and 2, and bits in sets of them. Disks 0 to 2 are the columns at first, and disk 3
// takes the place of one: revision 0 is before that, 1 while it is filled, 2 afterwards.
struct StripeWorld {
  struct Leader {
    uint8_t view = 0;  // the revision that it knows
    uint8_t content = 0;
    uint8_t loan = 0, loan_revision = 0, sealed = 0;
    uint8_t note = 0;
    std::array<uint8_t, 2> undecided{};      // notes, in order
    uint8_t open = 0;                        // of them
    uint8_t inherited = 0;                   // they are on a copy that it has not heard
    uint8_t deposed = 0, deposed_needs = 0;  // an earlier leader that is still running
  };
  struct Coder {
    uint8_t members = 0, shelf = 0, revision = 0;
    uint8_t asked = 0, putting = 0, lent = 0, fetched = 0;  // sets of members
    uint8_t contents = 0;                                   // that it has fetched, a bit each
    uint8_t has_parity = 0;
    std::array<uint8_t, 2> given{};  // the content that each member has lent last
  };
  struct Shelf {
    uint8_t stripe = 0, content = 0, dropping = 0;
  };
  struct Keeper {
    uint8_t busy = 0, disk = 0, here = 0, asked = 0, needed = 0, noted = 0, touched = 0;
  };
  std::array<Leader, 2> leaders;
  std::array<Coder, 2> coders;
  std::array<std::array<Shelf, 2>, 4> disks;
  Keeper keeper;
  uint8_t revision = 0, moved = 0, lost = 0;
  Setup left;
};

class StripeModel {
 public:
  using World = StripeWorld;
  using Visit = std::function<void(const char*, const World&)>;
  StripeModel(Setup setup, StripeRule without) : setup_(setup), without_(without) {}

  World start() const { return {.left = setup_}; }

  void steps(const World& w, const Visit& visit) const {
    for (int n = 0; n < setup_.coders; ++n) {
      if (w.coders[n].members == 0) {
        begin(w, n, visit);
        break;
      }
      for (int m = 0; m < 2; ++m)
        if (has(w.coders[n].members, m)) lend(w, n, m, visit), code(w, n, m, visit);
    }
    for (int m = 0; m < 2; ++m) lead(w, m, visit), elect(w, m, visit);
    keep(w, visit);
    change_row(w, visit);
  }

  const char* fault(const World& w) const {
    for (int m = 0; m < 2; ++m) {
      for (int n = 0; n < 2; ++n) {
        if (!has(notes_of(w.leaders[m]), n)) continue;
        const World::Coder& coder = w.coders[n];
        for (int column = 0; column < 3; ++column) {
          if (column < 2 && !has(coder.members, column)) continue;
          if (w.revision == 1 && w.lost != 0 && w.moved == column) continue;
          const World::Shelf& shelf = w.disks[disk_of(w, column, w.revision)][coder.shelf];
          if (shelf.stripe != n + 1 || shelf.dropping != 0) return "a column lacks a stripe";
          if (shelf.content != content_of(coder, column)) return "parity is of other data";
          if (column == m && shelf.content != coder.given[m]) return "it is not what was lent";
        }
      }
    }
    return nullptr;
  }

 private:
  static bool has(int set, int bit) { return (set >> bit & 1) != 0; }
  static uint8_t bit(int which) { return static_cast<uint8_t>(1 << which); }
  bool keeps(StripeRule rule) const { return without_ != rule; }
  static int disk_of(const World& w, int column, int revision) {
    return revision == 2 && w.moved == column ? 3 : column;
  }
  static uint8_t content_of(const World::Coder& coder, int column) {
    return column == 2 ? coder.contents : coder.contents >> column & 1;
  }
  static uint8_t notes_of(const World::Leader& leader) {
    return leader.note | leader.undecided[0] | leader.undecided[1];
  }
  static uint8_t newest_note(const World::Leader& leader) {
    return leader.open == 0 ? leader.note : leader.undecided[leader.open - 1];
  }
  static void end_loan(World::Leader& leader) {
    leader.loan = leader.loan_revision = leader.sealed = 0;
  }
  static void touch(World& w, int disk, int n) {
    if (w.keeper.busy != 0 && w.keeper.disk == disk) w.keeper.touched |= bit(n) & w.keeper.here;
  }
  bool is_there(const World& w, int disk, int n) const {
    const World::Shelf& shelf = w.disks[disk][w.coders[n].shelf];
    return shelf.stripe == n + 1 &&
           (shelf.dropping == 0 || !keeps(StripeRule::drop_counts_when_begun));
  }
  // A store keeps what it has under a version.
  bool put(World& w, int disk, int n, uint8_t content) const {
    World::Shelf& shelf = w.disks[disk][w.coders[n].shelf];
    if (!is_there(w, disk, n)) {
      if (shelf.dropping != 0 || (shelf.stripe != 0 && keeps(StripeRule::put_replaces_nothing)))
        return false;
      shelf = {static_cast<uint8_t>(n + 1), content, 0};
    }
    touch(w, disk, n);
    return true;
  }

  // By any survey, however old. The first one has no choice where both are alike.
  void begin(const World& w, int n, const Visit& visit) const {
    for (uint8_t members = 1; members <= 3; ++members)
      for (uint8_t shelf = 0; shelf < setup_.shelves; ++shelf) {
        if (n == 0 && (members == 2 || shelf > 0)) continue;
        World next = w;
        next.coders[n] = {.members = members, .shelf = shelf, .revision = w.revision};
        visit("a coder begins", next);
      }
  }

  void lend(const World& w, int n, int m, const Visit& visit) const {
    const World::Coder& coder = w.coders[n];
    const World::Leader& leader = w.leaders[m];
    World next = w;
    if (has(coder.putting, m)) {
      next.coders[n].putting ^= bit(m);
      const bool ok = put(next, disk_of(w, m, coder.revision), n, coder.given[m]);
      if (ok && leader.loan == n + 1) next.coders[n].lent |= bit(m);
      if (!ok && leader.loan == n + 1) end_loan(next.leaders[m]);
      return visit(ok ? "a member is put" : "a put is refused", next);
    }
    const bool again = has(coder.asked, m) && keeps(StripeRule::lends_a_number_once);
    const bool whole = leader.view != 1 || !keeps(StripeRule::lends_while_whole);
    if (again || has(coder.lent, m) || leader.loan != 0 || leader.open != 0 ||
        leader.view != coder.revision || !whole)
      return;
    for (int other = 0; other < 2; ++other)
      if (has(leader.note, other) && w.coders[other].shelf == coder.shelf) return;
    next.leaders[m].loan = static_cast<uint8_t>(n + 1);
    next.leaders[m].loan_revision = leader.view;
    next.coders[n].asked |= bit(m);
    next.coders[n].putting |= bit(m);
    next.coders[n].given[m] = leader.content;
    visit("a leader lends", next);
  }

  void code(const World& w, int n, int m, const Visit& visit) const {
    const World::Coder& coder = w.coders[n];
    const World::Leader& leader = w.leaders[m];
    const int disk = disk_of(w, m, coder.revision);
    const bool lent =
        keeps(StripeRule::codes_after_all_loans) ? coder.lent == coder.members : has(coder.lent, m);
    if (lent && !has(coder.fetched, m) && is_there(w, disk, n)) {
      World next = w;
      touch(next, disk, n);
      next.coders[n].fetched |= bit(m);
      next.coders[n].contents |= static_cast<uint8_t>(w.disks[disk][coder.shelf].content << m);
      visit("a coder fetches", next);
    }
    if (coder.fetched != coder.members) return;
    if (World next = w;
        coder.has_parity == 0 && put(next, disk_of(w, 2, coder.revision), n, coder.contents)) {
      next.coders[n].has_parity = 1;
      visit("parity is put", next);
    }
    const bool durable = coder.has_parity != 0 || !keeps(StripeRule::seals_after_parity);
    const bool same =
        leader.view == leader.loan_revision || !keeps(StripeRule::seals_by_row_of_loan);
    if (!durable || !same || leader.loan != n + 1 || leader.sealed != 0 || leader.open == 2) return;
    World next = w;
    next.leaders[m].undecided[next.leaders[m].open++] = newest_note(leader) | bit(n);
    next.leaders[m].sealed = 1;
    visit("a leader orders its note", next);
  }

  void lead(const World& w, int m, const Visit& visit) const {
    const World::Leader& leader = w.leaders[m];
    const auto step = [&](bool may, const char* name, const auto& how) {
      if (!may) return;
      World next = w;
      how(next.leaders[m], next.left);
      visit(name, next);
    };
    using Leader = World::Leader;
    step(leader.view < w.revision, "a leader gets a map", [](Leader& l, Setup&) { ++l.view; });
    step(leader.open > 0, "a note is decided", [](Leader& l, Setup&) {
      l.note = std::exchange(l.undecided[0], std::exchange(l.undecided[1], 0));
      if (--l.open == 0) l.inherited = 0;
      if (l.sealed != 0 && has(l.note, l.loan - 1)) end_loan(l);
    });
    step(leader.inherited != 0, "a copy with notes stays away",
         [](Leader& l, Setup&) { l.undecided = {}, l.open = l.inherited = 0; });
    step(w.left.timeouts > 0 && leader.loan != 0 && leader.sealed == 0, "a loan runs out",
         [](Leader& l, Setup& left) { end_loan(l), --left.timeouts; });
    step(w.left.writes > 0 && leader.loan == 0 && leader.content == 0, "a member is written to",
         [](Leader& l, Setup& left) { l.content = 1, --left.writes; });
    for (int n = 0; n < 2; ++n)
      step(w.left.discards > 0 && leader.open < 2 && leader.inherited == 0 &&
               has(newest_note(leader), n),
           "a note loses a stripe", [n](Leader& l, Setup& left) {
             const uint8_t note = newest_note(l) ^ bit(n);
             l.undecided[l.open++] = note, --left.discards;
           });
  }

  // Undecided notes come with any copy, or with none. The map that names a leader is the newest.
  void elect(const World& w, int m, const Visit& visit) const {
    const World::Leader& leader = w.leaders[m];
    for (uint8_t kept = 0; w.left.elections > 0 && kept <= leader.open; ++kept) {
      World next = w;
      World::Leader& now = next.leaders[m];
      --next.left.elections;
      if (!keeps(StripeRule::lists_with_lease))
        now.deposed = 1, now.deposed_needs = notes_of(leader);
      end_loan(now);
      while (now.open > kept) now.undecided[--now.open] = 0;
      now.inherited = kept > 0 ? 1 : 0;
      now.view = w.revision;
      visit("a set gets another leader", next);
    }
  }

  void list(const World& w, int m, const Visit& visit) const {
    const World::Leader& leader = w.leaders[m];
    const auto answer = [&](const char* name, uint8_t noted, uint8_t lent) {
      World next = w;
      next.keeper.asked |= bit(m);
      next.keeper.needed |= noted | lent;
      if (w.keeper.disk == 3) next.keeper.noted |= noted;
      visit(name, next);
    };
    if (leader.deposed != 0) answer("a deposed leader lists", leader.deposed_needs, 0);
    const bool fills = w.keeper.disk == 3 && w.revision == 1;
    if (fills && leader.view == 0 && keeps(StripeRule::lists_by_new_row)) return;
    if (leader.inherited != 0 && keeps(StripeRule::lists_when_all_is_known)) return;
    const bool all = leader.inherited == 0 && keeps(StripeRule::lists_undecided_notes);
    answer("a leader lists", all ? notes_of(leader) : leader.note,
           leader.loan != 0 && keeps(StripeRule::lists_loans) ? bit(leader.loan - 1) : 0);
  }

  // One keeper at a time.
  void keep(const World& w, const Visit& visit) const {
    for (uint8_t disk = 0; disk < 4; ++disk) {
      uint8_t here = 0;
      for (int shelf = 0; shelf < 2; ++shelf) {
        if (w.disks[disk][shelf].stripe != 0) here |= bit(w.disks[disk][shelf].stripe - 1);
        if (w.disks[disk][shelf].dropping == 0) continue;
        World next = w;
        next.disks[disk][shelf] = {};
        visit("a drop is applied", next);
      }
      const bool fills = disk == 3 && w.revision == 1;
      const bool idle = here == 0 && keeps(StripeRule::keeper_drops_what_was_there);
      if (w.keeper.busy != 0 || (!fills && (idle || w.left.looks == 0))) continue;
      World next = w;
      next.keeper = {.busy = 1, .disk = disk, .here = here};
      if (!fills) --next.left.looks;
      visit("a keeper looks", next);
    }
    if (w.keeper.busy == 0) return;
    for (int m = 0; m < 2; ++m)
      if (!has(w.keeper.asked, m)) list(w, m, visit);
    if (w.keeper.asked == 3 || (w.keeper.asked != 0 && !keeps(StripeRule::keeper_asks_all)))
      end_look(w, visit);
  }

  void end_look(World w, const Visit& visit) const {
    const World::Keeper keeper = std::exchange(w.keeper, {});
    const int spared = keeper.needed | (keeps(StripeRule::keeper_minds_touch) ? keeper.touched : 0);
    const int here = keeps(StripeRule::keeper_drops_what_was_there) ? keeper.here : 3;
    const char* name = "a keeper leaves all as it is";
    for (World::Shelf& shelf : w.disks[keeper.disk])
      if (shelf.stripe != 0 && has(here & ~spared, shelf.stripe - 1))
        shelf.dropping = 1, name = "a keeper drops";
    if (keeper.disk != 3 || w.revision != 1) return visit(name, w);
    bool filled = true;
    for (int n = 0; n < 2; ++n)
      if (has(keeper.noted, n) && (w.moved == 2 || has(w.coders[n].members, w.moved)))
        filled = put(w, 3, n, content_of(w.coders[n], w.moved)) && filled;
    if (filled) w.revision = 2, w.disks[w.moved] = {};
    visit(filled ? "a column is filled" : name, w);
  }

  // Whoever has not heard of it may still use the disk of a column that is lost.
  static void change_row(const World& w, const Visit& visit) {
    if (w.left.moves == 0 || w.revision != 0) return;
    for (uint8_t column = 0; column < 3; ++column)
      for (uint8_t lost = 0; lost < 2; ++lost) {
        World next = w;
        next.revision = 1, next.moved = column, next.lost = lost;
        visit(lost != 0 ? "a column is lost" : "a column is to move", next);
      }
  }

  const Setup setup_;
  const StripeRule without_;
};

// Keepers look at the wrong moment; two coders meet on a shelf; rows change under loans.
constexpr Setup keepers{.timeouts = 1, .elections = 1, .writes = 1, .discards = 1, .looks = 2};
constexpr Setup rivals{.coders = 2, .shelves = 2, .timeouts = 1, .discards = 1, .looks = 1};
constexpr Setup rows{.elections = 1, .discards = 1, .moves = 1, .looks = 1};

}  // namespace

TEST_CASE("stripes: what a note names is on all columns, whatever is late") {
  std::vector<Setup> setups{keepers, rivals, rows};
  if (is_deep())
    setups = {{1, 1, 2, 2, 2, 2, 1, 3}, {2, 2, 1, 1, 1, 1, 0, 2}, {2, 1, 1, 0, 0, 1, 1, 1}};
  std::set<std::string> steps;
  for (const Setup& setup : setups) {
    Explored found = explore(StripeModel(setup, StripeRule::none));
    if (is_deep()) MESSAGE(found.worlds << " worlds");
    CHECK_EQ(found.fault, "");
    steps.merge(found.steps);
  }
  for (const char* step : {"a note is decided", "a put is refused", "a drop is applied",
                           "a column is filled", "a copy with notes stays away"})
    CHECK_MESSAGE(steps.contains(step), std::string(step));
}

TEST_CASE("stripes: no rule can be left out") {
  using enum StripeRule;
  const std::pair<StripeRule, Setup> cases[] = {
      {codes_after_all_loans, keepers},   {seals_after_parity, keepers},
      {lends_a_number_once, keepers},     {lends_while_whole, rows},
      {seals_by_row_of_loan, rows},       {lists_loans, keepers},
      {lists_undecided_notes, rows},      {lists_with_lease, keepers},
      {lists_when_all_is_known, keepers}, {lists_by_new_row, rows},
      {keeper_asks_all, keepers},         {keeper_drops_what_was_there, keepers},
      {keeper_minds_touch, keepers},      {drop_counts_when_begun, keepers},
      {put_replaces_nothing, rivals}};
  static_assert(std::extent_v<decltype(cases)> == static_cast<size_t>(put_replaces_nothing));
  for (const auto& [rule, setup] : cases) {
    const int number = static_cast<int>(rule);
    const std::string fault = explore(StripeModel(setup, rule)).fault;
    CHECK_MESSAGE(!fault.empty(), "rule " << number << ": " << fault);
  }
}

}  // namespace sp::bands_model
