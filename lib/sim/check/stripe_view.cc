#include "sim/check/stripe_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/striping.h"
#include "platform/base/checksum.h"
#include "storage/store/accounts.h"
#include "storage/store/check.h"

namespace sp::sim {

std::string stripe_text(const stripe::Stripe& stripe) {
  return fmt::format("stripe {}:{} of layer {} unit {} shelf {}", stripe.number.epoch(),
                     stripe.number.sequence(), stripe.unit.layer, stripe.unit.index, stripe.shelf);
}

StripeView::StripeView(Cluster& cluster)
    : map_(*cluster.newest_map()), media_(cluster.world.disks()) {
  for (const auto& node : cluster.nodes) {
    if (!node.server || !node.server->server) continue;
    for (size_t i = 0; i < node.server->disks.size(); ++i) {
      const DiskId disk = node.server->disks[i];
      if (store::Store* const open = node.server->server->store(disk))
        disks_[disk] = {open, node.server->paths[i]};
    }
  }
}

const store::Store* StripeView::store(DiskId disk) const {
  const auto found = disks_.find(disk);
  return found == disks_.end() ? nullptr : found->second.store;
}

std::vector<store::BlockState> StripeView::blocks(DiskId disk, ObjectId object) const {
  if (store(disk) == nullptr) return {};
  return store::state_of(*store(disk), object).value_or(store::ObjectState()).blocks;
}

stripe::BlockSet StripeView::present(DiskId disk, ObjectId object) const {
  stripe::BlockSet there;
  if (store(disk) != nullptr) store(disk)->add_present(object, 0, limits::blocks_per_object, there);
  return there;
}

std::optional<Buffer> StripeView::content(DiskId disk, ObjectId object, uint16_t block) const {
  if (store(disk) == nullptr) return std::nullopt;
  const auto location = store::locate(*store(disk), object, block);
  if (!location || location->lost ||
      media_.harmed(path(disk), location->device_offset, limits::block_bytes))
    return std::nullopt;
  Buffer data = Buffer::allocate(limits::block_bytes);
  if (!disks_.at(disk).store->device().peek(location->device_offset, data.mutable_bytes()))
    return std::nullopt;
  if (crc64(data.bytes()) != location->crc) return std::nullopt;
  return data;
}

std::optional<stripe::Note> StripeView::note(const std::vector<DiskId>& copies, SetId set,
                                             ObjectId object) const {
  const stripe::NotePlace place = stripe::note_of(object, map::modulus_of(map_, set));
  for (const DiskId disk : copies) {
    if (store(disk) == nullptr) continue;
    if (!store::locate(*store(disk), place.object, place.block)) return stripe::Note();
    if (const auto block = content(disk, place.object, place.block))
      return stripe::decode_note(block->bytes());
  }
  return std::nullopt;
}

std::vector<StripeView::Spot> StripeView::row(SetId band, const stripe::Stripe& stripe,
                                              uint32_t row) const {
  const std::vector<DiskId>& columns = map_.bands.at(band).columns;
  const uint32_t k = map_.codings.at(band.group).data;
  std::vector<Spot> spots;
  for (uint32_t position = 0; position < columns.size(); ++position) {
    const ObjectId object = stripe::object_of(stripe, k, position);
    const auto held = blocks(columns[position], object);
    if (row >= held.size() || held[row].version != stripe.number) continue;
    const SetId set = map::stored_as({band, static_cast<uint8_t>(position)}, k);
    spots.push_back(
        {columns[position], {set, object, held[row].block, 0, static_cast<uint16_t>(row)}});
  }
  return spots;
}

std::vector<StripeView::Spot> StripeView::draw(DiskId disk, io::Random& random) const {
  constexpr size_t objects_max = 1024;
  if (store(disk) == nullptr) return {};
  const bool notes = random.below(4) == 0;
  std::vector<std::pair<SetId, ObjectId>> objects;
  for (const store::SetRecord& record : store(disk)->sets()) {
    const map::Coding* const coding = map::coding_of(map_, record.set.group);
    if (coding == nullptr || map::is_column(record.set) == notes) continue;
    if (!notes) {
      if (record.complete_to.packed() != coding->made) continue;
      const map::Column column = map::column_stored_as(record.set, coding->data);
      if (map_.bands.at(column.band).columns[column.position] != disk) continue;
    }
    for (const ObjectId object : store(disk)->changed_objects(record.set, {}, {}, objects_max))
      if (!notes || stripe::kind_of(object) == stripe::Kind::notes)
        objects.emplace_back(record.set, object);
  }
  if (objects.empty()) return {};
  const auto [set, object] = objects[random.below(objects.size())];
  const auto held = blocks(disk, object);
  if (held.empty()) return {};
  const auto nth = static_cast<uint16_t>(random.below(held.size()));
  if (notes || stripe::kind_of(object) == stripe::Kind::head)
    return {{disk, {set, object, held[nth].block}}};
  const Spot first{disk, {set, object, held[nth].block, 0, nth}};
  const uint32_t k = map_.codings.at(set.group).data;
  std::vector<Spot> others =
      row(map::column_stored_as(set, k).band, stripe::stripe_of(object, held[nth].version, k), nth);
  std::erase_if(others, [&first](const Spot& other) { return other.mark.set == first.mark.set; });
  if (others.empty() || random.below(2) == 0) return {first};
  return {first, others[random.below(others.size())]};
}

}  // namespace sp::sim
