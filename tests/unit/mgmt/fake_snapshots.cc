// What a FakeMember does with commands about snapshots: enough of their rules that the map looks as
// a real one does.
#include "fake_member.h"

namespace sp::api::test {

VolumeId FakeMember::named(const std::string& name) const {
  for (const auto& [id, volume] : row.volumes) {
    if (volume.name == name) return id;
  }
  return 0;
}

Status FakeMember::open_cut(const map::OpenCut& command) {
  for (const auto& item : command.items) {
    if (named(item.name) != 0)
      return Error(Code::exists, "snapshot '" + item.name + "' exists already");
  }
  map::Cut cut;
  for (const auto& item : command.items) {
    const VolumeId id = ++row.cluster.volume_last;
    if (cut.id == 0) cut.id = id;
    cut.volumes.push_back(item.volume);
    cut.snapshots.push_back(id);
    map::Volume snapshot = row.volumes.at(item.volume);
    snapshot.id = id;
    snapshot.name = item.name;
    snapshot.created_ms = command.created_ms;
    snapshot.tags = item.tags;
    row.volumes[id] = snapshot;
    map::Lineage& of = row.lineages[item.volume];
    of.volume = item.volume;
    if (of.layer == 0) of.layer = item.volume;
    row.layers.try_emplace(of.layer, map::Layer{.id = of.layer, .writer = item.volume});
    ++row.layers.at(of.layer).holders;
    of.cut = cut.id;
    row.lineages[id] = {id, of.layer, true, item.volume, cut.id, item.delete_at_s};
  }
  row.cuts[cut.id] = cut;
  if (cuts == Cuts::left_open) return {};
  later(
      [this, close = map::CloseCut{cut.id, cuts == Cuts::taken}] {
        close_cut(close);
        ++row.index;
        if (changed) changed();
      },
      false);
  return {};
}

void FakeMember::close_cut(const map::CloseCut& command) {
  const map::Cut cut = row.cuts.at(command.cut);
  row.cuts.erase(command.cut);
  for (size_t i = 0; i < cut.volumes.size(); ++i) {
    map::Lineage& of = row.lineages.at(cut.volumes[i]);
    of.cut = 0;
    if (!command.taken) {
      row.volumes.erase(cut.snapshots[i]);
      row.lineages.erase(cut.snapshots[i]);
      continue;
    }
    row.lineages.at(cut.snapshots[i]).cut = 0;
    const VolumeId layer = ++row.cluster.volume_last;
    row.layers[layer] = {.id = layer, .parent = of.layer, .writer = cut.volumes[i]};
    ++row.layers.at(of.layer).children;
    of.layer = layer;
  }
}

Status FakeMember::apply_of_snapshots(const map::Command& command) {
  if (const auto* open = command.get_if<map::OpenCut>()) return open_cut(*open);
  if (const auto* close = command.get_if<map::CloseCut>()) {
    close_cut(*close);
  } else if (const auto* clone = command.get_if<map::CloneVolume>()) {
    map::Volume volume = row.volumes.at(clone->snapshot);
    volume.id = ++row.cluster.volume_last;
    volume.name = clone->name;
    if (clone->size_bytes != 0) volume.size_bytes = clone->size_bytes;
    volume.created_ms = clone->created_ms;
    volume.tags = clone->tags;
    row.volumes[volume.id] = volume;
    row.layers[volume.id] = {
        .id = volume.id, .parent = row.lineages.at(clone->snapshot).layer, .writer = volume.id};
    ++row.layers.at(row.lineages.at(clone->snapshot).layer).children;
    row.lineages[volume.id] = {volume.id, volume.id, false, clone->snapshot};
  } else if (const auto* freeze = command.get_if<map::FreezeVolume>()) {
    const VolumeId id = freeze->volume;
    const bool taken = cuts == Cuts::taken;
    const VolumeId layer = map::layer_of(row, id);
    row.lineages[id] = {id, layer, taken, taken ? id : 0, 0, freeze->delete_at_s};
    row.layers.try_emplace(layer, map::Layer{.id = layer, .writer = id}).first->second.holders = 1;
  } else if (const auto* revert = command.get_if<map::RevertVolume>()) {
    row.volumes.at(revert->volume).size_bytes = row.volumes.at(revert->snapshot).size_bytes;
  } else if (const auto* move = command.get_if<map::MoveVolume>()) {
    map::Volume copy = row.volumes.at(move->volume);
    copy.id = ++row.cluster.volume_last;
    copy.name.clear();
    copy.template_name = move->template_name;
    row.volumes[copy.id] = copy;
    row.moves[move->volume] = {.volume = move->volume,
                               .copy = copy.id,
                               .parent = move->parent,
                               .started_ms = move->started_ms};
  } else if (const auto* cancel = command.get_if<map::CancelMove>()) {
    const auto known = row.moves.find(cancel->volume);
    if (known == row.moves.end()) return Error(Code::not_found, "the volume is not being moved");
    row.volumes.erase(known->second.copy);
    row.moves.erase(known);
  } else if (const auto* update = command.get_if<map::UpdateSnapshot>()) {
    row.lineages.at(update->snapshot).delete_at_s = update->delete_at_s;
  }
  return {};
}

}  // namespace sp::api::test
