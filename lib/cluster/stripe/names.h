// Stripes, and under which ids stores keep them. Pure arithmetic. Format: sp-disk-format(5).
//
// Object i of a layer, on set s of N, has the *place* p = i + (s - i) mod N: places are counted so
// that they begin at set 0. The k places of *unit* p / k are on the sets of one band
// (map/coding.h). A *stripe* is blocks of these objects, its members, with two columns of parity
// over them. It never changes. Its *row* r is the r-th block that each member has in it, or zeros.
// A unit has at most `shelves` stripes, each on a shelf of its own. While the sets of a group
// split, N is the modulus of the set (base/set_span.h); only band_of takes the number of all sets.
//
// All of it is content of `layer | hole_bit`, so it goes with the layer. The upper four bits of an
// object's index, which volumes do not use, say what it is. In columns, each block has the
// stripe's number as its version.
#pragma once
#include <bit>
#include <bitset>
#include <optional>

#include "cluster/map/coding.h"
#include "cluster/map/lineage.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::stripe {

using BlockSet = std::bitset<limits::blocks_per_object>;

constexpr uint32_t shelves = 4;
constexpr uint32_t kind_shift = 28, places = 1u << kind_shift;  // later ones are not coded
static_assert(limits::volume_bytes_max / limits::object_bytes <= places);

struct Unit {
  VolumeId layer = 0;
  uint32_t index = 0;
  auto operator<=>(const Unit&) const = default;
};
constexpr Unit behind_all_units{map::hole_bit, 0};

struct Stripe {
  Unit unit;
  uint8_t shelf = 0;
  Version number;
  auto operator<=>(const Stripe&) const = default;
};

// The epoch of the coder's set, a count within it, and the index of that set: so the numbers of one
// unit rise, and no two stripes of a group ever have the same, whatever its scheme was.
constexpr uint32_t number_set_bits = 14;
constexpr uint64_t numbers_per_epoch = Version::sequence_max >> number_set_bits;
static_assert(map::coded_sets_max == 1u << number_set_bits);
constexpr Version number_of(SetId coder, uint32_t epoch, uint64_t count) {
  return {epoch, count << number_set_bits | coder.index};
}
constexpr SetId coder_of(GroupId group, Version number) {
  return {group, static_cast<uint16_t>(number.sequence() & (map::coded_sets_max - 1))};
}

// Places less indices: the same for all objects of a layer.
constexpr uint16_t shift_of(uint32_t object_index, SetId set, uint32_t set_count) {
  return static_cast<uint16_t>((set.index - object_index) & (set_count - 1));
}
constexpr Unit unit_of(ObjectId object, uint16_t shift, uint32_t k) {
  return {object.volume, (object.index + shift) / k};
}
// Nothing: that place is before the layer's first object, or behind the last that is coded.
constexpr std::optional<ObjectId> member_of(Unit unit, uint16_t shift, uint32_t k,
                                            uint32_t position) {
  const uint64_t place = uint64_t{unit.index} * k + position;
  if (place < shift || place >= places) return std::nullopt;
  return ObjectId{unit.layer, static_cast<uint32_t>(place - shift)};
}
constexpr SetId band_of(GroupId group, Unit unit, uint32_t k, uint32_t set_count) {
  const uint32_t bands = set_count / k, span = std::bit_ceil(bands);
  const uint32_t index = unit.index & (span - 1);
  return {group, static_cast<uint16_t>(index < bands ? index : index - span / 2)};
}
// Whose primary makes the stripes of this band.
constexpr SetId coder_set(SetId band, uint32_t k) {
  return map::set_of_band(band, k, band.index % k);
}

enum class Kind : uint8_t { content, holes, notes, data, parity, head, unknown };
constexpr uint32_t notes_bits = 1, data_bits = 2, parity_bits = 6, head_bits = 10;

constexpr Kind kind_of(ObjectId stored) {
  if ((stored.volume & map::hole_bit) == 0) return Kind::content;
  const uint32_t bits = stored.index >> kind_shift;
  if (bits < data_bits) return bits == notes_bits ? Kind::notes : Kind::holes;
  if (bits < head_bits) return bits < parity_bits ? Kind::data : Kind::parity;
  return bits < head_bits + shelves ? Kind::head : Kind::unknown;
}
constexpr ObjectId stored(VolumeId layer, uint32_t bits, uint32_t index) {
  return {layer | map::hole_bit, bits << kind_shift | index};
}

// The notes (stripe/note.h) of 1024 objects that follow each other on one set are the blocks of one
// object of that set.
struct NotePlace {
  ObjectId object;
  uint16_t block = 0;
};
constexpr NotePlace note_of(ObjectId object, uint32_t set_count) {
  const uint32_t nth = object.index / set_count;
  const uint32_t index = nth / limits::blocks_per_object * set_count + object.index % set_count;
  return {stored(object.volume, notes_bits, index),
          static_cast<uint16_t>(nth % limits::blocks_per_object)};
}
constexpr ObjectId noted_by(NotePlace note, uint32_t set_count) {
  const uint32_t index = note.object.index & (places - 1);
  const uint32_t nth = index / set_count * limits::blocks_per_object + note.block;
  return {map::layer_of_holes(note.object.volume), nth * set_count + index % set_count};
}

// What a column holds of a stripe. Data: the member's blocks, under their own numbers and with the
// checksums that their writer made. Parity: row r is block r.
constexpr ObjectId object_of(const Stripe& stripe, uint32_t k, uint32_t position) {
  const Unit unit = stripe.unit;
  if (position < k) return stored(unit.layer, data_bits + stripe.shelf, unit.index * k + position);
  return stored(unit.layer, parity_bits + stripe.shelf, unit.index * 2 + (position - k));
}
// On each column of parity (stripe/head.h).
constexpr ObjectId head_of(const Stripe& stripe, uint32_t k, uint32_t position) {
  const Unit unit = stripe.unit;
  return stored(unit.layer, head_bits + stripe.shelf, unit.index * 2 + (position - k));
}
// Of an object of a column, whose blocks have this version.
constexpr Stripe stripe_of(ObjectId stored, Version number, uint32_t k) {
  const uint32_t index = stored.index & (places - 1);
  const uint32_t unit = kind_of(stored) == Kind::data ? index / k : index / 2;
  const auto shelf = static_cast<uint8_t>(((stored.index >> kind_shift) - data_bits) % shelves);
  return {{map::layer_of_holes(stored.volume), unit}, shelf, number};
}

}  // namespace sp::stripe
