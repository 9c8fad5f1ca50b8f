#include "storage/serve/places.h"

#include "cluster/map/band_rules.h"
#include "cluster/map/striping.h"
#include "cluster/stripe/names.h"
#include "storage/serve/context.h"
#include "storage/serve/records.h"

namespace sp::serve {

std::optional<uint16_t> shift_of_layer(const Context& context, VolumeId layer, SetId set) {
  const map::Map& map = context.map();
  const auto volume = map.volumes.find(context.facts.viewer_of(map, layer));
  if (volume == map.volumes.end()) return std::nullopt;
  return map::striping_of(map, volume->second).first.index % map::modulus_of(map, set);
}

std::optional<UserPlace> user_place(const Context& context, SetId set, ObjectId stored,
                                    uint32_t block) {
  const stripe::Kind kind = stripe::kind_of(stored);
  if (kind == stripe::Kind::content || kind == stripe::Kind::holes)
    return UserPlace{set, stored, block};
  const map::Map& map = context.map();
  const auto group = map.groups.find(set.group);
  if (group == map.groups.end()) return std::nullopt;
  if (kind == stripe::Kind::notes) {
    const stripe::NotePlace note{stored, static_cast<uint16_t>(block)};
    return UserPlace{set, stripe::noted_by(note, map::modulus_of(map, set)), 0,
                     limits::blocks_per_object};
  }
  const map::Coding* const coding = map::coding_of(map, set.group);
  if (kind != stripe::Kind::data || coding == nullptr) return std::nullopt;
  const uint32_t k = coding->data;
  const map::Column column = map::column_stored_as(set, k);
  const stripe::Unit unit = stripe::stripe_of(stored, {}, k).unit;
  const SetId of_member = map::set_of_band(column.band, k, column.position);
  const auto shift = shift_of_layer(context, unit.layer, of_member);
  const auto member = shift ? stripe::member_of(unit, *shift, k, column.position) : std::nullopt;
  if (!member) return std::nullopt;
  return UserPlace{of_member, *member, block};
}

std::string place_text(const UserPlace& place) {
  const std::string text = block_text(place.object, place.first_block);
  if (place.block_count == 1) return text;
  return text + " to " + std::to_string(place.first_block + place.block_count - 1) +
         ", where coded";
}

std::string place_text(const Context& context, SetId set, ObjectId stored, uint32_t block) {
  if (const auto place = user_place(context, set, stored, block)) return place_text(*place);
  return "a block of a stripe of volume " + std::to_string(map::layer_of_holes(stored.volume));
}

}  // namespace sp::serve
