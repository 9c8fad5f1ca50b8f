// Held: where the blocks of a content are found: on the newest complete copy of each disk set
// (copies.h), or by the records that the disks still have (remains.h). Thread rule: one reactor.
#pragma once
#include <memory>
#include <string>

#include "rescue/extract/content.h"

namespace sp::bare {

struct Piece {
  enum class Kind : uint8_t {
    data,
    zeros,
    lost,     // there was, or may have been, content, and it is not to be had
    unknown,  // nobody has anything, and nothing tells whether there was
  };
  Kind kind = Kind::zeros;
  uint64_t offset = 0, size = 0;  // in bytes; of whole blocks, but for the end of the image
  Buffer data;
  std::string why;  // lost
};

class Held {
 public:
  virtual ~Held() = default;
  struct Footing {                            // of one object
    bool is_readable = true;                  // false: all of it is as what nobody has
    Piece::Kind absent = Piece::Kind::zeros;  // what a block is that nobody has
    std::string why;                          // if that is lost
    SetId set = {};
    uint32_t set_count = 1;    // the modulus of that set (base/set_span.h)
    std::string columns = {};  // disks that should have columns of its band, and are not here
    bool hides_lower = false;  // a block that the top layer does not show is `absent` too
  };
  // Of the object with this index, which the calls below are about until the next one.
  virtual Footing look(uint32_t index) = 0;
  virtual void add_present(ObjectId object, uint16_t count, store::BlockSet& into) = 0;
  // Of one layer. False: not all of them are whole; of one block: no disk has it. Later, never
  // inside the call. `into` lives until then.
  virtual void read(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
                    Callback<void(bool)> done) = 0;
  // Likewise of a column (stripe/names.h), from any disk that has them under this number. When none
  // has the object `done` may run inside the call.
  virtual void read_column(ObjectId object, Version number, uint16_t first, uint16_t count,
                           MutableBytes into, Callback<void(bool)> done) = 0;
};

// `outdated`: copies that were not up to date any more count where there are no others.
std::unique_ptr<Held> held_by_copies(std::shared_ptr<Disks> disks, Content content, bool outdated);

}  // namespace sp::bare
