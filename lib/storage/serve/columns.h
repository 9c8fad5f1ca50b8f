// Columns: the columns of stripes (map/coding.h, stripe/names.h) on the disks of one server. It
// answers PutColumn and FetchColumn, and is the only way by which blocks come and go.
//
//  - A put replaces nothing: while a shelf holds, or is being given, another number, it is refused.
//  - A drop counts as done once it is begun: nothing of that shelf is fetched or put until it ends.
//  - Each fetch and put is a *touch*, told before it is answered. The keeper (upkeep/keeper.h), who
//    alone drops, spares what was touched while it asked.
//  - A column's set is opened only on a disk that has no column of an earlier life of the group.
//
// Thread rule: one reactor. Calls end once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "cluster/wire/stripe_messages.h"
#include "storage/serve/seat.h"

namespace sp::serve {

class Columns {
 public:
  struct Piece {
    stripe::Stripe stripe;
    bool head = false;
    std::vector<uint16_t> blocks;  // ascending
    std::vector<uint64_t> crcs;
    Buffer data;        // one block for each, or
    bool lost = false;  // nobody has their content: they are stored as damaged
  };
  using Stored = std::function<void(const wire::PutColumnReply&)>;
  using Event = std::function<void(DiskId, map::Column, const stripe::Stripe&)>;

  explicit Columns(Context& context);

  Event on_touch;
  Event on_change;    // blocks have come or gone
  Event on_doubt;     // the shelf may hold what nobody needs, or too little
  Event on_scrubbed;  // and its parity is to be computed again
  // A block of it cannot be computed. That is a loss only if a note names the stripe: the columns
  // of one that is being made or dropped are not all there.
  std::function<void(const Seat&, const stripe::Stripe&, std::function<void(bool is_loss)>)>
      on_lost;

  // Sees to the set record, which says `recovering` while the disk is only to be the column. False:
  // something has to be removed first.
  bool open(const Seat& seat);
  // For keeper and repair, which know what is needed: as a coder's put, of any revision and epoch.
  void put(const Seat& seat, Piece piece, Stored done);
  // Removes what the shelf has under that number. Code::transient: it is in use.
  void drop(const Seat& seat, const stripe::Stripe& stripe, std::function<void(Status)> done);
  // Removes the column sets that the disk has left, or that are of another life. While it is held.
  void sweep(LocalDisk& disk);
  std::string open_work() const;

 private:
  struct Shelf {
    DiskId disk = 0;
    SetId set;
    stripe::Unit unit;
    uint8_t shelf = 0;
    auto operator<=>(const Shelf&) const = default;
  };
  struct Use {
    Version number;
    uint32_t calls = 0;  // of the store
    bool drops = false;
  };
  struct Fetch;
  struct Put;
  using SetOnDisk = std::pair<DiskId, SetId>;

  std::optional<Seat> asked_seat(const wire::ColumnObject& what);
  void answer_put(const wire::PutColumn& request, Buffer data, const Stored& done);
  void answer_fetch(const wire::FetchColumn& request, Exchange::Answer<wire::FetchColumn> answer);
  wire::PutColumnReply admit(const Seat& seat, const stripe::Stripe& stripe);
  void store(const Seat& seat, Piece piece, Stored done);
  void stored(const Put& put, const Result<store::ObjectState>& state);
  void remove(LocalDisk& disk, SetId set);
  bool is_dropping(const Seat& seat, const stripe::Stripe& stripe) const;
  void release(const Shelf& shelf);
  void later(std::function<void()> work);
  static Shelf shelf_of(const Seat& seat, const stripe::Stripe& stripe);

  Context& context_;
  std::map<Shelf, Use> uses_;
  std::map<SetOnDisk, store::SetRecord> opening_;
  std::set<SetOnDisk> removing_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::serve
