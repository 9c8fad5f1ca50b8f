// Patches: partial writes at a primary (wire::PartialWrite).
//
// The primary merges the parts into the *base*, which is what the block holds after all writes that
// are ordered. It orders the result in the same turn, as an ordinary write or discard. So no other
// write comes in between, and the copies know nothing of parts.
//
// The base is an undecided write, or a block in RecentBlocks, or it is read. Other writes do not
// wait for that read. Each of them replaces the base, so they cannot starve the partial write.
//
// The waiting requests and the read own a PatchBase together. Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>

#include "platform/base/block_parts.h"
#include "platform/base/result.h"
#include "storage/serve/client_request.h"
#include "storage/serve/recent_blocks.h"

namespace sp::serve {

struct PatchBase {
  RecentBlocks::Key block;
  Buffer content;               // empty: not known yet
  std::optional<Error> damage;  // no copy has the block intact
  bool is_being_read = false;
  bool needs_repair = false;  // the first read has failed
  bool is_void = false;       // background work may have changed the block
  Ticket ticket;              // of the request that has started the read, while that runs
};

struct Patch {
  BlockParts parts;
  Buffer given;  // the block that the client has sent
  std::shared_ptr<PatchBase> base;
};

// Null: the message is malformed.
std::shared_ptr<Patch> make_patch(const wire::PartialWrite& message, const Buffer& data);

}  // namespace sp::serve
