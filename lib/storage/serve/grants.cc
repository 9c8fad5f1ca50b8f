#include "storage/serve/grants.h"

#include <algorithm>

#include "platform/base/limits.h"
#include "platform/base/planted.h"

namespace sp::serve {

void CopyGrants::open(const wire::OpenGrant& told) {
  if (told.grant <= last_ && !SP_PLANTED_BUG(grant_opened_again)) return;
  last_ = told.grant;
  open_[told.grant] = {told, early_version(told.grant, 0)};
}

void CopyGrants::end(GrantNumber number) {
  last_ = std::max(last_, number);
  if (!SP_PLANTED_BUG(early_of_any_grant)) open_.erase(number);
}

void CopyGrants::ordered(Version early) {
  const auto found = open_.find(grant_of(early));
  if (found != open_.end() && !SP_PLANTED_BUG(early_after_its_order))
    found->second.newest = std::max(found->second.newest, early);
}

CopyGrants::Open* CopyGrants::covering(const wire::DirectWrite& request) {
  const auto found = open_.find(grant_of(request.early));
  if (!is_early(request.early) || found == open_.end()) return nullptr;
  const wire::OpenGrant& grant = found->second.told;
  const wire::WriteRequest& write = request.write;
  const uint64_t end = uint64_t{write.object.index} * limits::object_bytes +
                       (uint64_t{write.first_block} + write.block_count) * limits::block_bytes;
  const bool covers = write.attachment.client == grant.attachment.client &&
                      write.attachment.generation == grant.attachment.generation &&
                      write.object.volume == grant.volume && end <= grant.end && !write.discard &&
                      write.block_count <= limits::direct_blocks_max;
  return covers ? &found->second : nullptr;
}

}  // namespace sp::serve
