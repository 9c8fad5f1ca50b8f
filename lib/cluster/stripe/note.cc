#include "cluster/stripe/note.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::stripe {

BlockSet Note::blocks() const {
  BlockSet all;
  for (const Part& part : parts) all |= part.blocks;
  return all;
}

const Part* Note::part_with(uint32_t block) const {
  for (const Part& part : parts)
    if (part.blocks.test(block)) return &part;
  return nullptr;
}

void Note::remove(const BlockSet& blocks) {
  for (Part& part : parts) part.blocks &= ~blocks;
  std::erase_if(parts, [](const Part& part) { return part.blocks.none(); });
}

Buffer encode(const Note& note) {
  SP_ASSERT_OP(note.parts.size(), <=, size_t{shelves});
  Writer out;
  for (const Part& part : note.parts) {
    out.number(part.number.packed()).number(part.shelf).number(part.k);
    out.number(part.had).number(part.all).number(part.rows);
    put_blocks(out, part.blocks);
  }
  const std::vector<std::byte> bytes = std::move(out).take();
  Buffer block = Buffer::zeroed(limits::block_bytes);
  std::copy(bytes.begin(), bytes.end(), block.data());
  return block;
}

std::optional<Note> decode_note(Bytes block) {
  if (block.size() != limits::block_bytes) return std::nullopt;
  Reader in(block);
  Note note;
  uint32_t taken = 0;
  while (!std::all_of(in.rest().begin(), in.rest().end(),
                      [](std::byte byte) { return byte == std::byte{0}; })) {
    Part part;
    part.number = Version::from_packed(in.number<uint64_t>());
    part.shelf = in.number<uint8_t>(), part.k = in.number<uint8_t>();
    part.had = in.number<uint16_t>(), part.all = in.number<uint16_t>();
    part.rows = in.number<uint16_t>();
    part.blocks = take_blocks(in);
    const bool sound = !part.number.is_zero() && part.shelf < shelves &&
                       (taken >> part.shelf & 1) == 0 &&
                       (part.k == 2 || part.k == 4 || part.k == 8) && part.blocks.any() &&
                       (part.blocks & note.blocks()).none() && part.blocks.count() <= part.had &&
                       part.had <= part.rows && part.rows <= limits::blocks_per_object &&
                       part.rows <= part.all && part.all <= part.rows * part.k;
    if (!sound) return std::nullopt;
    taken |= 1u << part.shelf;
    note.parts.push_back(part);
  }
  return note;
}

void put_blocks(Writer& out, const BlockSet& blocks) {
  const BlockSet word(UINT64_MAX);
  for (size_t at = 0; at < blocks.size(); at += 64)
    out.number(uint64_t{((blocks >> at) & word).to_ullong()});
}

BlockSet take_blocks(Reader& in) {
  BlockSet blocks;
  for (size_t at = 0; at < blocks.size(); at += 64) blocks |= BlockSet(in.number<uint64_t>()) << at;
  return blocks;
}

std::vector<uint16_t> numbers_of(const BlockSet& blocks) {
  std::vector<uint16_t> numbers;
  numbers.reserve(blocks.count());
  // The search of libstdc++ skips whole words.
  for (size_t block = blocks._Find_first(); block < blocks.size(); block = blocks._Find_next(block))
    numbers.push_back(static_cast<uint16_t>(block));
  return numbers;
}

}  // namespace sp::stripe
