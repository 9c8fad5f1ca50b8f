#include "storage/serve/operations.h"

#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::serve {

void Operations::Attachment::heard(uint64_t start_id, uint64_t oldest_open) {
  if (start_id_ != start_id) {
    start_id_ = start_id;
    oldest_open_ = 0;
  }
  if (oldest_open <= oldest_open_) return;
  oldest_open_ = oldest_open;
  operations_.erase(operations_.begin(), operations_.lower_bound(oldest_open));
}

bool Operations::Attachment::obsolete(uint64_t operation) const {
  return operation < oldest_open_ && !SP_PLANTED_BUG(serve_applies_retries_again);
}

std::optional<Version> Operations::Attachment::find(uint64_t operation) const {
  if (SP_PLANTED_BUG(serve_applies_retries_again)) return std::nullopt;
  const auto found = operations_.find(operation);
  if (found == operations_.end()) return std::nullopt;
  return found->second;
}

void Operations::Attachment::add(uint64_t operation, Version version) {
  operations_.insert_or_assign(operations_.end(), operation, version);  // mostly the newest
}

void Operations::Attachment::inherit(const Attachment& earlier, Version decided_to) {
  start_id_ = earlier.start_id_;
  oldest_open_ = earlier.oldest_open_;
  for (const auto& [operation, version] : earlier.operations_) {
    if (version <= decided_to) operations_.emplace_hint(operations_.end(), operation, version);
  }
}

void Operations::add(const wire::AttachmentId& id, uint64_t operation, Version version) {
  if (id.client != 0 && id.client != servers_client) of(id).add(operation, version);
}

void Operations::inherit(const Operations& earlier, Version decided_to) {
  for (const auto& [key, attachment] : earlier.table_) table_[key].inherit(attachment, decided_to);
}

}  // namespace sp::serve
