// Note: which blocks of one object are in which stripes. One ordinary block of the object's disk
// set. Plain content of the object lies above all that it names. A value; format:
// sp-disk-format(5).
#pragma once
#include <optional>
#include <vector>

#include "cluster/stripe/names.h"
#include "platform/base/buffer.h"

namespace sp::stripe {

// What an object has in one stripe.
struct Part {
  Version number;
  uint8_t shelf = 0, k = 0;
  uint16_t had = 0;   // blocks in its column
  uint16_t all = 0;   // of all members
  uint16_t rows = 0;  // of the stripe
  BlockSet blocks;    // that count; never none, and in no other part
  bool operator==(const Part&) const = default;
};

struct Note {
  std::vector<Part> parts;  // each on a shelf of its own

  BlockSet blocks() const;
  const Part* part_with(uint32_t block) const;  // null: none has it
  void remove(const BlockSet& blocks);          // parts that have no others go
  bool operator==(const Note&) const = default;
};

Buffer encode(const Note& note);               // one block
std::optional<Note> decode_note(Bytes block);  // accepts exactly what encode makes

// 128 bytes: block b is bit b mod 8 of byte b / 8.
void put_blocks(Writer& out, const BlockSet& blocks);
BlockSet take_blocks(Reader& in);
std::vector<uint16_t> numbers_of(const BlockSet& blocks);  // ascending

}  // namespace sp::stripe
