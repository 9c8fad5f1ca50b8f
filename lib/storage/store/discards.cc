#include "storage/store/discards.h"

#include "storage/store/store_impl.h"

namespace sp::store {

std::vector<WriteRecord> known_discards(const Store& store, ObjectId id) {
  const Object* const object = static_cast<const StoreImpl&>(store).state().find(id);
  std::vector<WriteRecord> discards;
  if (object == nullptr) return discards;
  for (const DiscardRange& range : object->ranges()) {
    WriteRecord& discard = discards.emplace_back();
    discard.kind = WriteKind::discard;
    discard.set = object->set;
    discard.version = range.version;
    discard.object = id;
    discard.first_block = range.first;
    discard.block_count = range.count;
  }
  return discards;
}

}  // namespace sp::store
