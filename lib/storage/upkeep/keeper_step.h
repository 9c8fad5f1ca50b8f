// KeeperStep: one look of the keeper (upkeep/keeper.h) at a range of units of one column.
//
// It remembers what is here, asks the k primaries, drops what was here and nobody needs or has
// touched since, and makes what a note names and is missing. What only a loan names is kept.
//
// Why a drop is safe. A primary that said "not needed" and names the stripe later gave its loan
// after the step began. The coder fetches from, or puts to, every column after all loans were
// given, and seals only then. If that came before the drop it was a touch, and there was no drop;
// if after, the column had nothing to give, and there was no seal. No clock is part of this.
//
// Thread rule: one reactor. It ends once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "storage/upkeep/needs.h"

namespace sp::upkeep {

struct Made;

class KeeperStep : public std::enable_shared_from_this<KeeperStep> {
 public:
  enum class Mode : uint8_t {
    keep,
    count,    // what is needed; changes nothing
    compare,  // the parity of a few stripes; changes nothing
  };
  struct Order {
    Mode mode = Mode::keep;
    stripe::Unit from, to;
    std::set<stripe::Stripe> check;  // keep: of these the parity is computed again
    std::set<stripe::Stripe> thaw;   // keep: these have lost a row
  };
  struct Outcome {
    bool listed = false;   // else nothing was done, and `trouble` says why
    stripe::Unit to;       // it has come so far; that may be `from`
    std::string trouble;   // why something that is needed is still missing, for people
    bool stopped = false;  // and there is no use in going on now
    uint64_t stripes = 0;  // that notes name
    uint64_t whole = 0, bytes_made = 0;
    std::set<stripe::Unit> again;  // are in use: what is needed of them will show soon
    std::set<stripe::Stripe> lost;
    bool thaw_refused = false;
    std::set<stripe::Stripe> unchecked, wrong;
    uint64_t compared = 0;
    std::vector<std::string> differences;
  };
  using Done = std::function<void(const Outcome&)>;

  KeeperStep(Context& context, const Seat& seat, Order order, Done done);
  void start();
  void touched(DiskId disk, map::Column column, const stripe::Stripe& stripe);

 private:
  void listed(Result<Needs> needs);
  bool may_be_needed(const stripe::Stripe& stripe) const;
  void drop(const Seat& seat);
  void propose(const Seat& seat);
  void go_on();
  void made(const stripe::Stripe& stripe, const Need& need, const Made& made);
  void thaw(const Seat& seat, const stripe::Stripe& stripe, const Need& need);
  void check(const Seat& seat, const stripe::Stripe& stripe, const Need& need);

  Context& context_;
  Post post_;
  Order order_;
  Done done_;
  std::set<stripe::Stripe> here_, touched_;
  Needs needs_;
  stripe::Unit unit_at_work_;
  uint32_t open_ = 0;    // go_on waits for so many calls
  uint32_t worked_ = 0;  // stripes that were made or checked
  Outcome outcome_;
};

}  // namespace sp::upkeep
