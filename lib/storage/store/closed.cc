#include "storage/store/closed.h"

#include "storage/store/store_impl.h"

namespace sp::store {

// Behind what the index holds, the log has one page: that which names the index.
bool closed_in_order(const Store& store) {
  const LogPosition& found = static_cast<const StoreImpl&>(store).log_position();
  return found.next_lsn <= found.saved_lsn + 1;
}

}  // namespace sp::store
