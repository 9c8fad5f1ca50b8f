// The content of one block of a layer that has a parent (serve/content.h, upkeep/loans.h, thaw.h):
// whatever is lent, given back and thawed, under clients and changes of leaders, readers see what
// clients have written and discarded. Every order of all steps is tried, within bounds.
//
// A new leader inherits the undecided records up to any one; of them a full copy may have refused
// any that needs room, and taken those behind it.
#include <doctest/doctest.h>

#include <array>
#include <functional>

#include "model/bands/explore.h"

namespace sp::bands_model {
namespace {

enum class BlockRule : uint8_t {
  none,
  plain_wins,
  hole_before_note,
  note_before_discard,
  discard_overtakes_no_note,
  discard_overtakes_no_hole,
  note_overtakes_no_hole,
  discard_waits_for_inherited,
  no_loan_beside_open_record,
  note_lacks_what_was_discarded,
  gives_back_after_decision,
  gives_back_nothing_written,
  thaws_nothing_covered,
  thaws_nothing_discarded,
  no_thaw_beside_open_write,
  clears_note_after_decision,
  no_thaw_beside_loan,
};

// Contents are numbers; a write has one of its own.
struct BlockWorld {
  static constexpr uint8_t nothing = 0, zeros = 1, of_parent = 2, first = 3;
  enum Kind : uint8_t { no_record, write, discard, hole, note };
  // What a reader may see once it is decided.
  enum Shows : uint8_t { the_same, its_content, zeros_or_the_same };
  struct Record {
    Kind kind = no_record;
    uint8_t content = nothing;  // of a note: what its stripe has
    Shows shows = the_same;
  };
  enum Step : uint8_t { idle, lent, copied, noted, given_back };
  struct Loan {
    Step step = idle;
    uint8_t is_plain = 0, content = nothing, written = 0, discarded = 0;
    uint8_t waits = 0;  // for so many records to be decided
  };
  uint8_t plain = first, coded = nothing, has_hole = 0;
  std::array<Record, 5> log;
  uint8_t open = 0, inherited = 0;  // of the log
  Loan loan;
  uint8_t thawed = nothing;  // what has been read to become plain
  uint8_t written = 0, discards = 0, elections = 0;
  uint8_t wrong = 0;
};

class BlockModel {
 public:
  using World = BlockWorld;
  using Visit = std::function<void(const char*, const World&)>;
  // Clients write and discard so often each, and the set gets so many new leaders.
  BlockModel(uint8_t times, BlockRule without) : times_(times), without_(without) {}

  static World start() { return {}; }
  static const char* fault(const World& w) {
    return w.wrong != 0 ? "a reader sees what no client has asked for" : nullptr;
  }

  void steps(const World& w, const Visit& visit) const {
    if (w.open > 0) decide(w, visit);
    if (w.elections < times_) elect(w, visit);
    if (w.open + 3u <= w.log.size() && w.discards < times_) discard(w, visit);
    if (w.open == w.log.size()) return;
    if (World next = w; w.written < times_) {
      order(next, {World::write, static_cast<uint8_t>(World::first + ++next.written),
                   World::its_content});
      next.loan.written = w.loan.step != World::idle ? 1 : 0;
      visit("a client writes", next);
    }
    if (w.inherited > 0) return;
    lend(w, visit);
    thaw(w, visit);
  }

 private:
  bool keeps(BlockRule rule) const { return without_ != rule; }
  uint8_t shown(const World& w) const {
    if (w.coded != World::nothing && !keeps(BlockRule::plain_wins)) return w.coded;
    if (w.plain != World::nothing) return w.plain;
    if (w.coded != World::nothing) return w.coded;
    return w.has_hole != 0 ? World::zeros : World::of_parent;
  }
  // As the leader knows it: it has not read the notes that it has inherited.
  static uint8_t newest_note(const World& w) {
    uint8_t coded = w.coded;
    for (size_t at = w.inherited; at < w.open; ++at)
      if (w.log[at].kind == World::note) coded = w.log[at].content;
    return coded;
  }
  static bool is_open(const World& w, World::Kind kind) {
    return std::ranges::any_of(w.log, [kind](const auto& record) { return record.kind == kind; });
  }
  // A note carries what discards before it have taken out.
  static void order(World& w, World::Record record) {
    const auto of_discard = [](const auto& old) { return old.shows == World::zeros_or_the_same; };
    if (record.kind == World::note && std::ranges::any_of(w.log, of_discard))
      record.shows = World::zeros_or_the_same;
    w.log[w.open++] = record;
  }

  void decide(const World& w, const Visit& visit) const {
    World next = w;
    const World::Record record = w.log[0];
    std::shift_left(next.log.begin(), next.log.end(), 1);
    next.log.back() = {};
    --next.open;
    if (next.inherited > 0) --next.inherited;
    if (next.loan.waits > 0) --next.loan.waits;
    if (record.kind == World::write) next.plain = record.content;
    if (record.kind == World::discard) next.plain = World::nothing;
    if (record.kind == World::hole) next.has_hole = 1;
    if (record.kind == World::note) next.coded = record.content;
    const uint8_t wanted = record.shows == World::its_content ? record.content : shown(w);
    const bool may_be_zeros = record.shows == World::zeros_or_the_same;
    if (shown(next) != wanted && (!may_be_zeros || shown(next) != World::zeros)) next.wrong = 1;
    visit("a record is decided", next);
  }

  void elect(const World& w, const Visit& visit) const {
    for (uint32_t kept = 0; kept < 1u << w.open; ++kept) {
      World next = w;
      next.log = {}, next.open = 0, next.loan = {}, next.thawed = World::nothing;
      std::array<bool, World::note + 1> lacks{};
      bool possible = true;
      for (size_t at = 0; at < w.open; ++at) {
        const World::Record& record = w.log[at];
        if ((kept >> at & 1) == 0) {
          lacks[record.kind] = true;
          continue;
        }
        const bool of_client = record.kind == World::discard && record.shows != World::the_same;
        possible = possible && !lacks[World::discard];
        if (of_client && keeps(BlockRule::discard_overtakes_no_note))
          possible = possible && !lacks[World::note];
        if (of_client && keeps(BlockRule::discard_overtakes_no_hole))
          possible = possible && !lacks[World::hole];
        if (record.kind == World::note && keeps(BlockRule::note_overtakes_no_hole))
          possible = possible && !lacks[World::hole];
        next.log[next.open++] = record;
      }
      next.inherited = next.open;
      ++next.elections;
      if (possible) visit("the set gets another leader", next);
    }
  }

  void discard(World w, const Visit& visit) const {
    if (w.inherited > 0 && keeps(BlockRule::discard_waits_for_inherited)) return;
    std::array<World::Record, 3> records{{{World::hole, World::nothing, World::zeros_or_the_same},
                                          {World::note, World::nothing, World::zeros_or_the_same},
                                          {World::discard, World::zeros, World::its_content}}};
    if (w.has_hole != 0 || is_open(w, World::hole)) records[0] = {};
    if (newest_note(w) == World::nothing) records[1] = {};
    if (!keeps(BlockRule::hole_before_note)) std::swap(records[0], records[1]);
    if (!keeps(BlockRule::note_before_discard)) std::swap(records[1], records[2]);
    for (const World::Record& record : records)
      if (record.kind != World::no_record) order(w, record);
    ++w.discards;
    w.loan.discarded = w.loan.step != World::idle ? 1 : 0;
    visit("a client discards", w);
  }

  // What is plain, or else what is coded, for a stripe that replaces the note's.
  void lend(const World& w, const Visit& visit) const {
    World next = w;
    World::Loan& loan = next.loan;
    const bool decided = w.loan.waits == 0;
    if (w.loan.step != World::idle && decided) {
      World ended = w;
      ended.loan = {};
      visit("a loan ends", ended);
    }
    switch (w.loan.step) {
      case World::idle:
        if (w.open > 0 && keeps(BlockRule::no_loan_beside_open_record)) return;
        if (w.thawed != World::nothing && keeps(BlockRule::no_thaw_beside_loan)) return;
        if (w.plain == World::nothing && w.coded == World::nothing) return;
        loan = {.step = World::lent, .is_plain = static_cast<uint8_t>(w.plain != World::nothing)};
        return visit("it is lent", next);
      case World::lent:
        loan.step = World::copied, loan.content = shown(w);
        return visit("it is put into the column", next);
      case World::copied: {
        const bool gone = loan.discarded != 0 && keeps(BlockRule::note_lacks_what_was_discarded);
        order(next, {World::note, gone ? World::nothing : loan.content});
        if (gone) loan.is_plain = 0;
        loan.step = World::noted, loan.waits = next.open;
        return visit("its note is ordered", next);
      }
      case World::noted:
        if (!decided && keeps(BlockRule::gives_back_after_decision)) return;
        if (loan.written != 0 && keeps(BlockRule::gives_back_nothing_written)) return;
        if (loan.is_plain == 0) return;
        order(next, {World::discard});
        loan.step = World::given_back, loan.waits = next.open;
        return visit("its copies are given back", next);
      case World::given_back: return;
    }
  }

  void thaw(const World& w, const Visit& visit) const {
    if (w.loan.step != World::idle && keeps(BlockRule::no_thaw_beside_loan)) return;
    const bool named = newest_note(w) != World::nothing, covered = w.plain != World::nothing;
    World next = w;
    if (w.thawed != World::nothing) {
      next.thawed = World::nothing;
      visit("a thaw ends", next);
      if (covered && keeps(BlockRule::thaws_nothing_covered)) return;
      if (!named && keeps(BlockRule::thaws_nothing_discarded)) return;
      if (is_open(w, World::write) && keeps(BlockRule::no_thaw_beside_open_write)) return;
      order(next, {World::write, w.thawed});
      return visit("it is written as plain content", next);
    }
    if (!named) return;
    if (World read = w; !covered) {
      read.thawed = shown(w);
      visit("it is read to be thawed", read);
    }
    if (!covered && (!is_open(w, World::write) || keeps(BlockRule::clears_note_after_decision)))
      return;
    order(next, {World::note});
    visit("it leaves the note", next);
  }

  const uint8_t times_;
  const BlockRule without_;
};

}  // namespace

TEST_CASE("content: readers see what clients have done, wherever a block is") {
  const Explored found = explore(BlockModel(is_deep() ? 5 : 3, BlockRule::none));
  if (is_deep()) MESSAGE(found.worlds << " worlds");
  CHECK_EQ(found.fault, "");
  for (const char* step : {"its copies are given back", "it is written as plain content",
                           "it leaves the note", "the set gets another leader"})
    CHECK_MESSAGE(found.steps.contains(step), std::string(step));
}

TEST_CASE("content: no rule can be left out") {
  for (int rule = 1; rule <= static_cast<int>(BlockRule::no_thaw_beside_loan); ++rule) {
    const std::string fault = explore(BlockModel(2, static_cast<BlockRule>(rule))).fault;
    CHECK_MESSAGE(!fault.empty(), "rule " << rule << ": " << fault);
  }
}

}  // namespace sp::bands_model
