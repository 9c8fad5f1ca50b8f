#include "backup/stores/byte_count.h"

#include "backup/volumecare/store_bytes.h"
#include "platform/base/checksum.h"

namespace sp::stores {

namespace {

// Of the points up to this serial. It has 63 bits, which JSON can carry.
uint64_t digest_of_points(const Index& index, uint64_t serial) {
  uint64_t digest = 0;
  for (const auto& [id, entry] : index.entries())
    if (entry.name.serial <= serial) digest = crc64(as_bytes(id), digest);
  return digest >> 1;
}

Task<Status> add_and_record(sites::Home& home, const std::string& store, const Index& index,
                            const Catalogue& added, care::StoreBytes counted,
                            const std::string& recorded) {
  for (const StoredPoint& point : added.points()) {
    if (!index.entries().contains(point.name.id)) continue;
    for (size_t i = 0; i < point.file.snapshots.size(); ++i) {
      const StoredSnapshot& snapshot = point.file.snapshots[i];
      const std::string owner =
          map::owner_text(map::owner_from_tag(snapshot.row().tag(map::owner_tag)));
      counted.bytes[owner][snapshot.template_name] += point.snapshot_bytes[i];
    }
  }
  for (const auto& [id, entry] : index.entries())
    counted.serial = std::max(counted.serial, entry.name.serial);
  counted.digest = digest_of_points(index, counted.serial);
  const std::string text = api::encode(counted);
  if (text == recorded) return Status();
  return home.write_bucket(care::store_bytes_bucket, {{store, text}});
}

}  // namespace

Task<Status> count_bytes(sites::Home& home, std::string store, Index& index) {
  SP_AWAIT(sites::Pairs records, home.read_bucket(care::store_bytes_bucket));
  auto counted = care::parse_store_bytes(records[store]).value_or(care::StoreBytes());
  if (counted.digest != digest_of_points(index, counted.serial)) counted = {};
  Catalogue added(index.store());
  SP_AWAIT_CHECK(added.read_above(index, counted.serial));
  SP_AWAIT_RETURN(add_and_record(home, store, index, added, counted, records[store]));
}

Task<Status> count_bytes(sites::Home& home, std::string store, Catalogue& catalogue) {
  SP_AWAIT(sites::Pairs records, home.read_bucket(care::store_bytes_bucket));
  const Index& index = catalogue.indexes().at(home.id());
  SP_AWAIT_RETURN(add_and_record(home, store, index, catalogue, {}, records[store]));
}

}  // namespace sp::stores
