// StripeView: notes and columns as they lie on the disks of a simulated cluster at this moment. It
// looks into stores and media, and asks no server. For checkers, and for faults that aim.
//
// Not to be kept while the world runs; some beacon has to have a map. Thread rule: the world's.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/stripe/note.h"
#include "platform/base/buffer.h"
#include "platform/io/random.h"
#include "sim/cluster/cluster.h"
#include "sim/fault/atlas.h"

namespace sp::sim {

std::string stripe_text(const stripe::Stripe& stripe);

class StripeView {
 public:
  struct Spot {  // one block of one disk
    DiskId disk = 0;
    Atlas::Mark mark;
  };

  explicit StripeView(Cluster& cluster);

  const map::Map& map() const { return map_; }
  const store::Store* store(DiskId disk) const;  // null: no server has it open
  const std::string& path(DiskId disk) const { return disks_.at(disk).path; }
  std::vector<store::BlockState> blocks(DiskId disk, ObjectId object) const;
  stripe::BlockSet present(DiskId disk, ObjectId object) const;
  // Nothing: it is not there, or not as it was written.
  std::optional<Buffer> content(DiskId disk, ObjectId object, uint16_t block) const;
  // By the first of these copies that can tell; without parts where the object has none. Nothing:
  // none can.
  std::optional<stripe::Note> note(const std::vector<DiskId>& copies, SetId set,
                                   ObjectId object) const;
  // On the disks that are the columns, by position; none of members that have fewer blocks.
  std::vector<Spot> row(SetId band, const stripe::Stripe& stripe, uint32_t row) const;
  // A note, a block of a head, or a block of a row, and then at times another one of that row.
  std::vector<Spot> draw(DiskId disk, io::Random& random) const;

 private:
  struct Open {
    store::Store* store = nullptr;
    std::string path;
  };

  const map::Map& map_;
  const io::SimDisks& media_;
  std::map<DiskId, Open> disks_;
};

}  // namespace sp::sim
