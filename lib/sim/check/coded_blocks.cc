#include "sim/check/coded_blocks.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/striping.h"
#include "storage/store/check.h"

namespace sp::sim {

CodedBlocks::CodedBlocks(Cluster& cluster) {
  const StripeView view(cluster);
  const map::Map& map = view.map();
  for (const VolumeId id : cluster.volumes) {
    const map::Volume& volume = map.volumes.at(id);
    const map::Coding* const coding = map::coding_of(map, volume.group);
    if (coding == nullptr) continue;
    const uint32_t k = coding->data;
    for (const uint64_t block : cluster.history.blocks(id)) {
      const ObjectId object{id, static_cast<uint32_t>(block / limits::blocks_per_object)};
      const auto within = static_cast<uint16_t>(block % limits::blocks_per_object);
      const map::DiskSet& set = map.sets.at(map::set_of(map, volume, object.index));
      const store::Store* const leader = view.store(set.acting.front());
      if (leader == nullptr || store::locate(*leader, object, within)) continue;
      const auto note = view.note(set.acting, set.id, object);
      const stripe::Part* const part = note ? note->part_with(within) : nullptr;
      if (part == nullptr) continue;
      const stripe::Stripe stripe{
          stripe::unit_of(object,
                          stripe::shift_of(object.index, set.id, map::modulus_of(map, set.id)), k),
          part->shelf, part->number};
      const map::Column column = map::column_of_set(set.id, k);
      const std::vector<DiskId>& disks = map.bands.at(column.band).columns;
      const ObjectId stored = stripe::object_of(stripe, k, column.position);
      const auto row = std::ranges::count_if(view.blocks(disks[column.position], stored),
                                             [within](auto& held) { return held.block < within; });
      Coded& coded = blocks_[{id, block}];
      coded.row = view.row(column.band, stripe, static_cast<uint32_t>(row));
      std::stable_partition(coded.row.begin(), coded.row.end(),
                            [stored](const auto& spot) { return spot.mark.object == stored; });
      for (const uint32_t position : {k, k + 1})
        coded.heads.emplace_back(disks[position], stripe::head_of(stripe, k, position));
    }
  }
}

CodedBlocks::Fate CodedBlocks::fate(const StripeView& view, BlockKey block,
                                    const std::set<DiskId>& gone) const {
  const auto is_bad = [&](const StripeView::Spot& spot) {
    return gone.contains(spot.disk) || !view.content(spot.disk, spot.mark.object, spot.mark.block);
  };
  const Coded& coded = blocks_.at(block);
  if (!is_bad(coded.row.front())) return Fate::readable;
  if (std::ranges::count_if(coded.row, is_bad) > map::parity_columns) return Fate::lost;
  const bool has_head = std::ranges::any_of(coded.heads, [&](const auto& head) {
    return !gone.contains(head.first) &&
           std::ranges::all_of(view.blocks(head.first, head.second), [&](const auto& held) {
             return view.content(head.first, head.second, held.block).has_value();
           });
  });
  return has_head ? Fate::readable : Fate::either;
}

}  // namespace sp::sim
