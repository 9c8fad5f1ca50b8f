// Needs: which stripes the k primaries of a band need, of a range of units. What one of them needs
// of a stripe is needed on all its columns. Thread rule: one reactor; a question ends once, in a
// later turn, unless the server ends first.
#pragma once
#include <array>
#include <functional>
#include <map>
#include <set>

#include "storage/serve/seat.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

// A seat over time: it is gone when the band's row has changed, or the disk was opened anew.
struct Post {
  DiskId disk = 0;
  map::Column column;
  uint64_t revision = 0;
  std::weak_ptr<LocalDisk> opened;

  static Post of(const Seat& seat);
  std::optional<Seat> seat(Context& context) const;
};

struct Need {
  uint16_t shift = 0;
  uint16_t all = 0, rows = 0;                         // 0: only loans name it
  std::array<uint16_t, map::data_columns_max> had{};  // by position; 0: no note there names it
  uint32_t counts = 0;                                // blocks, of all members
  bool lent = false;

  bool is_noted() const { return all > 0; }
};

struct Needs {
  stripe::Unit to;  // they are whole before this; it may be where they begin
  std::map<stripe::Stripe, Need> stripes;
  std::set<stripe::Unit> unknown;  // a note cannot be read: any stripe of these may be needed
};

constexpr stripe::Unit behind(stripe::Unit unit) { return {unit.layer, unit.index + 1}; }

// An Error: one of them does not say, for now.
void ask_needs(Context& context, const Seat& seat, stripe::Unit from, stripe::Unit to,
               std::function<void(Result<Needs>)> done);
// Whether a note still names it: then no column has dropped it, and what they lack is lost.
void ask_whether_noted(Context& context, const Seat& seat, const stripe::Stripe& stripe,
                       std::function<void(Result<bool>)> done);

}  // namespace sp::upkeep
