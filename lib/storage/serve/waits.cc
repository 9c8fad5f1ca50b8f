#include "storage/serve/waits.h"

#include "platform/base/assert.h"

namespace sp::serve {

namespace {

std::string own_text(Wait wait) {
  switch (wait) {
    case Wait::activation: return "activation";
    case Wait::leadership: return "the map: this disk may no longer be the primary";
    case Wait::min_copies: return "min_copies: too few copies are in sync";
    case Wait::command: return "the beacons: they decide whether this disk stays the primary";
    case Wait::epoch_check: return "an epoch check: the other copies must confirm the primary";
    case Wait::decision: return "an earlier write: it is not committed yet";
    case Wait::state_copy: return "the state copy: the agreed state is being written to the disk";
    case Wait::metadata: return "metadata: the records of discarded or coded blocks are being read";
    case Wait::direct_write: return "a direct write: the copies must confirm its order";
    case Wait::second_copy: return "a second copy: an offline copy may hold a newer write";
    case Wait::move: return "a move: the volume is changing its disks or its cluster";
    case Wait::read_again: return "another read: the blocks could not be read, or have moved";
    case Wait::window: return "the queue: too many writes of the disk set are not committed";
    case Wait::new_writer: return "a new writer: all servers must learn of its attachment";
    case Wait::cut: return "a snapshot: it is being taken, or the volume is about to move";
    case Wait::rest_of_block: return "the rest of the block: it is read before a part is written";
    case Wait::space: return "space: it is not known yet whether each copy has enough";
  }
  SP_UNREACHABLE();
}

}  // namespace

std::string wait_text(Wait wait, const std::string& of_set) {
  if (of_set.empty()) return own_text(wait);
  return wait <= Wait::min_copies ? of_set : own_text(wait) + "; " + of_set;
}

}  // namespace sp::serve
