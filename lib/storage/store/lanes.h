// Lanes: where small rounds put their data and their cap, the image of the open log page.
//
// Each sealed round names two ranges of slots, so an opening knows where to look for caps. Capped
// rounds use the two in turn. The slot of a cap is neither free nor anybody's until the next round
// is durable. Then it is free again, and the next data of its lane lie on it:
//
//   round 1   lane A: d1 C1         one command
//   round 2   lane B: d2 C2         C2 holds all records of C1
//   round 3   lane A: d1 d3 C3      if this is torn, C2 has all that was acknowledged
//
// A lane reserves nothing: its free slots are the table's, and large rounds may take them.
// Pure memory, no I/O. Format: sp-disk-format(5).
#pragma once
#include <array>
#include <cstdint>
#include <optional>

#include "storage/store/records.h"
#include "storage/store/slot_table.h"

namespace sp::store {

// Where a cap goes: to a slot, or else to one of the two spare homes.
struct CapPlace {
  uint32_t slot = no_slot;
  uint32_t spare_home = 0;
};

class Lanes {
 public:
  explicit Lanes(SlotTable& table) : table_(table) {}

  void set_nonce(uint64_t nonce) { nonce_ = nonce; }  // of the session: all its caps carry it
  uint64_t nonce() const { return nonce_; }
  LanesBody name();  // for the last page of a sealed round
  // Whether the last naming has a lane that the one before it lacks. Then the next naming has to
  // follow soon: so caps are found, and their loss is known, also if this page decays.
  bool has_new_lane() const { return has_new_lane_; }

  // Chooses the place for a round of so many blocks. False: the lane whose turn it is has no free
  // slot, or none was named yet, so the round has to be sealed.
  bool plan(uint32_t blocks);
  uint32_t allocate();   // for a block of the planned round; the table has a free slot
  CapPlace place_cap();  // behind the blocks of the planned round
  void round_durable();  // any round: frees the slot of the cap before it

  // Slots that are kept for caps.
  uint32_t slots_held() const;

 private:
  struct Lane {
    uint32_t next = 0, end = 0;  // what is left of it
  };
  uint32_t run_length(uint32_t first, uint32_t end, uint32_t length_max) const;

  SlotTable& table_;
  std::array<Lane, 2> lanes_;
  uint32_t turn_ = 0;
  uint64_t nonce_ = 0;
  bool may_renew_ = true, has_new_lane_ = false;
  bool has_run_ = false;            // the planned round and its cap fit side by side
  std::optional<CapPlace> newest_;  // the cap of the newest durable round
  std::optional<CapPlace> coming_;  // of the round under way
};

}  // namespace sp::store
