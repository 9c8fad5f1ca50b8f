// Messages between servers that make and keep stripes (stripe/names.h), from protocol version 9 on.
// Each names its type, and a request its reply. Fields: sp-protocol(7).
#pragma once
#include <string>
#include <vector>

#include "cluster/stripe/names.h"
#include "cluster/wire/message.h"

namespace sp::wire {

constexpr uint32_t proposals_max = 256, listed_stripes_max = 4096;

// To the coder (upkeep/coder.h): there may be something to do.
struct Proposal {
  stripe::Unit unit;
  uint16_t shift = 0;
  // Version 13. If not 0, it is proposed only because the sender's disk is nearly full.
  uint8_t waste_percent = 0;
  auto operator<=>(const Proposal&) const = default;
};
struct Propose {
  static constexpr MessageType type = MessageType::propose;
  SetId set;  // the coder's
  std::vector<Proposal> units;
  uint8_t fill_percent = 0;  // version 13: of the sender's disk
};

enum class LendMode : uint8_t {
  ask,    // nothing happens
  plain,  // what is plain and quiet
  all,    // and what is coded and counts
  thaw,   // no loan: what is coded becomes plain, by and by
  again,  // after `working`: it opens no loan
};
enum class LendStatus : uint8_t { ok, working, refused };  // working: ask again
struct UsedShelf {
  Version number;
  uint8_t shelf = 0;
  uint16_t all = 0;  // stripe::Part::all
};
struct LendReply {
  static constexpr MessageType type = MessageType::lend_reply;
  LendStatus status = LendStatus::refused;
  uint16_t quiet = 0;  // blocks that are plain, if the object is quiet
  uint16_t coded = 0;  // that count
  bool stuck = false;  // some of them could not be read lately
  std::vector<UsedShelf> shelves;
  stripe::BlockSet blocks;  // lent, and durable in the column
  std::string text;
};
// To the primary of a member's set (upkeep/loans.h).
struct Lend {
  static constexpr MessageType type = MessageType::lend;
  using Reply = LendReply;
  SetId set;
  uint64_t revision = 0;  // of the band
  ObjectId object;
  Version number;
  uint8_t shelf = 0;
  LendMode mode = LendMode::ask;
};
// Ends a loan.
struct Seal {
  static constexpr MessageType type = MessageType::seal;
  SetId set;
  ObjectId object;
  Version number;
  uint16_t all = 0, rows = 0;  // of the stripe, whose columns are durable; 0: it was given up
};

enum class ColumnStatus : uint8_t {
  ok,
  away,      // this disk is not that column by its map, or not now: later, or another, may do
  absent,    // it is the column, and has nothing under that number
  occupied,  // put: the shelf holds another stripe
  no_space,
};
// What is put or fetched.
struct ColumnObject {
  map::Column column;
  DiskId disk = 0;
  uint64_t uuid = 0;
  stripe::Stripe stripe;
  bool head = false;  // of a column of parity: not its rows
};
struct PutColumnReply {
  static constexpr MessageType type = MessageType::put_column_reply;
  ColumnStatus status = ColumnStatus::away;  // ok: durable
  std::string text;
};
// Adds blocks; the data has their content.
struct PutColumn {
  static constexpr MessageType type = MessageType::put_column;
  using Reply = PutColumnReply;
  ColumnObject what;
  uint64_t revision = 0;
  std::vector<uint16_t> blocks;  // ascending, at most limits::io_blocks_max
  std::vector<uint64_t> crcs;
};
// The data has one block for each that was asked for.
struct FetchColumnReply {
  static constexpr MessageType type = MessageType::fetch_column_reply;
  ColumnStatus status = ColumnStatus::away;
  stripe::BlockSet good;  // of them, those that were verified; of the others it says nothing
  std::vector<uint64_t> crcs;
};
struct FetchColumn {
  static constexpr MessageType type = MessageType::fetch_column;
  using Reply = FetchColumnReply;
  ColumnObject what;
  // Ascending, at most limits::io_blocks_max. None: no data; `good` is all that the column has,
  // damaged or not, and `crcs` their checksums.
  std::vector<uint16_t> blocks;
};

struct ListedStripe {
  stripe::Stripe stripe;
  uint16_t shift = 0;
  uint16_t had = 0, all = 0, rows = 0;  // as stripe::Part; 0: no note names it, only a loan
  uint16_t counts = 0;                  // blocks of it that are neither discarded nor written over
};
struct ListStripesReply {
  static constexpr MessageType type = MessageType::list_stripes_reply;
  bool ok = false;
  stripe::Unit to;  // the lists are whole before this; it may be `from` while notes are being read
  std::vector<ListedStripe> stripes;  // ascending by unit
  std::vector<stripe::Unit> unknown;  // no copy can give the note: all of these may be needed
  std::string text;
};
// To the primary of a member's set: which stripes it needs, by a row of the band that is no older.
struct ListStripes {
  static constexpr MessageType type = MessageType::list_stripes;
  using Reply = ListStripesReply;
  SetId set;
  uint64_t revision = 0;
  stripe::Unit from, to;  // not including the latter
};
// To the keeper of a column (upkeep/keeper.h): less may be needed of these than there is.
struct LookAt {
  static constexpr MessageType type = MessageType::look_at;
  map::Column column;
  DiskId disk = 0;
  std::vector<stripe::Unit> units;  // at most proposals_max
};

constexpr uint32_t aged_sets_max = 64, ages_of_set_max = 65;
struct Age {  // all of the set up to this version was decided so long ago
  SetId set;
  Version decided_to;
  uint64_t age_ms = 0;
};
struct AgesReply {
  static constexpr MessageType type = MessageType::ages_reply;
  std::vector<Age> ages;
};
// To another copy of these sets (upkeep/coding_pace.h). From protocol version 10 on.
struct AskAges {
  static constexpr MessageType type = MessageType::ask_ages;
  using Reply = AgesReply;
  std::vector<SetId> sets;  // at most aged_sets_max
};

}  // namespace sp::wire
