#include "rescue/extract/content.h"

#include <algorithm>
#include <set>

#include "cluster/stripe/note.h"
#include "platform/base/units.h"

namespace sp::bare {

namespace {

constexpr size_t objects_at_a_time = 4096;

// Adds all objects with this id that the disk has.
void add_objects(const store::Store& store, VolumeId id, std::vector<Sighting>& seen) {
  for (const store::SetRecord& record : store.sets()) {
    ObjectId cursor{id - 1, UINT32_MAX};
    for (bool more = true; more;) {
      const auto objects = store.changed_objects(record.set, {}, cursor, objects_at_a_time);
      more = objects.size() == objects_at_a_time && objects.back().volume == id;
      for (const ObjectId object : objects) {
        if (object.volume != id) break;
        if (stripe::kind_of(object) != stripe::Kind::notes) {
          seen.push_back({object, record.set});
          continue;
        }
        store::BlockSet notes;
        store.add_present(object, 0, limits::blocks_per_object, notes);
        for (const uint16_t block : stripe::numbers_of(notes))
          seen.push_back({object, record.set, block});
      }
      if (!objects.empty()) cursor = objects.back();
    }
  }
}

std::vector<Sighting> sightings_of(const Disks& disks, const std::vector<VolumeId>& layers) {
  std::vector<Sighting> seen;
  for (const BareDisk& disk : disks.disks)
    for (const VolumeId layer : layers)
      for (const VolumeId id : {layer, layer | map::hole_bit})
        if (disk.store) add_objects(*disk.store, id, seen);
  return seen;
}

std::optional<std::vector<VolumeId>> layers_in(const std::string& text) {
  std::vector<VolumeId> layers;
  // A comma at the end tells a layer from a volume whose name is a number.
  for (size_t at = 0; at < text.size() || layers.empty();) {
    const size_t end = std::min(text.find(',', at), text.size());
    const auto number = parse_number(text.substr(at, end - at), map::hole_bit - 1);
    if (!number.ok() || *number == 0) return std::nullopt;
    layers.push_back(static_cast<VolumeId>(*number));
    at = end + 1;
  }
  return layers;
}

bool has_layer(const Disks& disks, VolumeId layer) {
  return std::ranges::any_of(disks.disks, [layer](const BareDisk& disk) {
    return disk.store && disk.store->volumes(layer - 1, 1) == std::vector{layer};
  });
}

// Null: there is none. A name that is in use means the volume that has it, unless deleted ones are
// asked for.
Result<const map::Volume*> find_volume(const Disks& disks, const std::string& name, bool deleted) {
  if (!disks.map) return nullptr;
  const map::Map& map = *disks.map;
  std::vector<const map::Volume*> found;
  if (const map::Volume* const volume = map.find_volume(name)) found.push_back(volume);
  for (const auto& [id, volume] : map.volumes)
    if (name == "~" + map::global_id_text(map, id)) found.push_back(&volume);
  if (found.empty() || deleted)
    for (const auto& [id, trashed] : map.trash)
      if (trashed.name == name) found.push_back(&map.volumes.at(id));
  if (found.empty()) return nullptr;
  const auto layers = layers_in(name);
  const bool is_layer = layers && layers->front() != map::layer_of(map, found.front()->id) &&
                        has_layer(disks, layers->front());
  if (found.size() == 1 && !is_layer) return found.front();
  std::string text =
      "'" + name + "' fits more than one; name one of these instead (a higher id was made later):";
  for (const map::Volume* volume : found)
    text += "\n~" + std::to_string(volume->id) + "  " + format_size(volume->size_bytes) +
            (map::is_snapshot(map, volume->id) ? " snapshot" : " volume") +
            (map.trash.contains(volume->id) ? ", deleted" : "");
  if (is_layer) text += "\n" + name + ",  the layer with this number";
  return Error(Code::invalid, text);
}

// A layer that is newer than the state, and lies where the volume does; 0: there is none.
VolumeId newer_layer(const Disks& disks, VolumeId known_last, const map::Striping& striping) {
  std::set<VolumeId> newer;
  for (const BareDisk& disk : disks.disks)
    if (disk.store)
      for (const VolumeId id : disk.store->volumes())
        if (map::layer_of_holes(id) > known_last) newer.insert(map::layer_of_holes(id));
  for (const VolumeId layer : newer) {
    std::vector<Sighting> seen = sightings_of(disks, {layer});
    std::erase_if(seen, [](const Sighting& one) {
      return map::is_column(one.set) || stripe::kind_of(one.object) == stripe::Kind::notes;
    });
    // A disk may have missed splits.
    const auto split = disks.splits.find(striping.first.group);
    const uint32_t modulus = split == disks.splits.end() ? striping.set_count : split->second.first;
    const auto fits = [&striping, modulus](const Sighting& one) {
      return set_before_split(striping.set_of(one.object.index), modulus) ==
             set_before_split(one.set, modulus);
    };
    // Of a layer that is all coded nothing tells whose it is.
    if (std::ranges::all_of(seen, fits)) return layer;
  }
  return 0;
}

// See Content::doubt.
std::string doubt_of(const Disks& disks, const map::Volume& volume, const Content& content) {
  const map::Map& map = *disks.map;
  if (volume.transit != 0)
    return "'" + content.name +
           "' was moving between two members of a system, so this copy may be incomplete or old. "
           "Read it in the other member, or give --outdated";
  if (map::is_snapshot(map, volume.id) || !content.striping) return {};
  const VolumeId layer = newer_layer(disks, map.cluster.volume_last, *content.striping);
  if (layer == 0) return {};
  std::string chain = std::to_string(layer);
  for (const VolumeId below : content.layers) chain += "," + std::to_string(below);
  return "layer " + std::to_string(layer) + " is newer than the state on these disks, and may " +
         "hold the newest writes of '" + content.name + "'. Give the other disks too; or name " +
         chain + " to read it with that layer; --outdated reads it without";
}

// The volume or snapshot that has this layer, or one above it.
const map::Volume* holder_of(const map::Map& map, VolumeId layer) {
  for (const auto& [id, volume] : map.volumes) {
    const auto chain = map::chain_of(map, map::layer_of(map, id));
    if (std::find(chain.begin(), chain.end(), layer) != chain.end()) return &volume;
  }
  return nullptr;
}

void place(Content& content, const map::Map& map, const map::Volume& volume) {
  content.size_bytes = volume.size_bytes;
  if (map.groups.contains(volume.group)) content.striping = map::striping_of(map, volume);
}

struct Extent {
  uint64_t objects = 0, size_bytes = 0;
};

// Of the layers that have content, plain or coded.
std::map<VolumeId, Extent> extents_of(const Disks& disks) {
  std::set<VolumeId> layers;
  for (const BareDisk& disk : disks.disks)
    if (disk.store)
      for (const VolumeId id : disk.store->volumes()) layers.insert(map::layer_of_holes(id));
  std::map<VolumeId, Extent> extents;
  for (const VolumeId layer : layers) {
    std::vector<Sighting> seen = sightings_of(disks, {layer});
    std::erase_if(seen, [](const Sighting& one) {
      return stripe::kind_of(one.object) == stripe::Kind::holes;
    });
    const Spread spread = spread_of(disks, seen);
    if (!spread.objects.empty()) extents[layer] = {spread.objects.size(), spread.end_bytes()};
  }
  return extents;
}

}  // namespace

Result<Content> find_content(const Disks& disks, const std::string& name,
                             std::optional<uint64_t> size_bytes, bool deleted) {
  Content content;
  content.name = name;
  SP_TRY(const map::Volume* const volume, find_volume(disks, name, deleted));
  if (volume != nullptr) {
    content.layers = map::chain_of(*disks.map, map::layer_of(*disks.map, volume->id));
    place(content, *disks.map, *volume);
    content.doubt = doubt_of(disks, *volume, content);
  } else if (const auto layers = layers_in(name)) {
    content.name = "layer " + name;
    content.layers = *layers;
    const map::Volume* const holder =
        disks.map ? holder_of(*disks.map, content.layers.front()) : nullptr;
    if (holder != nullptr) place(content, *disks.map, *holder);
  } else {
    return Error(Code::not_found, "'" + name + "' is not in the newest state on these disks" +
                                      (disks.map ? "" : ", which have none") +
                                      "; --list names what is there");
  }
  if (!content.striping) {
    content.spread = spread_of(disks, sightings_of(disks, content.layers));
    if (!content.spread.objects.empty()) content.size_bytes = content.spread.end_bytes();
  }
  if (size_bytes) content.size_bytes = *size_bytes;
  if (content.size_bytes == 0 && !deleted)
    return Error(Code::not_found, "no disk has anything of " + content.name);
  return content;
}

std::vector<Listed> list_content(const Disks& disks) {
  const std::map<VolumeId, Extent> extents = extents_of(disks);
  std::vector<Listed> all;
  std::set<VolumeId> named;
  if (disks.map) {
    const map::Map& map = *disks.map;
    for (const auto& [id, volume] : map.volumes) {
      Listed row;
      row.id = id;
      const auto trashed = map.trash.find(id);
      row.is_deleted = trashed != map.trash.end();
      row.name = row.is_deleted ? trashed->second.name : volume.name;
      row.layers = map::chain_of(map, map::layer_of(map, id));
      row.size_bytes = volume.size_bytes;
      row.is_snapshot = map::is_snapshot(map, id);
      const auto held = extents.find(row.layers.front());
      row.objects = held == extents.end() ? 0 : held->second.objects;
      named.insert(row.layers.begin(), row.layers.end());
      all.push_back(std::move(row));
    }
  }
  for (const auto& [layer, held] : extents) {
    if (named.contains(layer)) continue;
    Listed row;
    row.id = layer;
    row.layers = {layer};
    row.size_bytes = held.size_bytes;
    row.objects = held.objects;
    row.is_deleted = disks.map.has_value();
    all.push_back(std::move(row));
  }
  return all;
}

}  // namespace sp::bare
