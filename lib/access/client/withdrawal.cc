#include "access/client/withdrawal.h"

#include "access/client/volume_handle.h"
#include "access/client/volume_impl.h"

namespace sp::client {

namespace {
Error withdrawn() { return {Code::interrupted, "the operation was withdrawn"}; }
}  // namespace

bool Abandoned::has_change(uint64_t offset, uint64_t size) const {
  const auto after = changes.upper_bound(offset);
  return after != changes.begin() && offset + size <= std::prev(after)->second;
}

void withdraw_from(BlockDevice& device, const Abandoned& abandoned) {
  if (auto* const withdrawal = dynamic_cast<Withdrawal*>(&device)) withdrawal->withdraw(abandoned);
}

void VolumeHandle::withdraw(const Abandoned& abandoned) {
  const auto is_meant = [&abandoned](const Call& call) {
    return call.kind == Call::Kind::read ? abandoned.reads.contains(call.into.data())
                                         : abandoned.has_change(call.offset, call.size);
  };
  for (Lane& one : lanes_) {
    for (Call& call : one.calls)
      if (is_meant(call)) engine_->end_as_withdrawn(std::move(call.done));
    std::erase_if(one.calls, is_meant);
  }
  engine_->withdraw(abandoned);
}

void VolumeImpl::end_as_withdrawn(Done done) {
  host_.reactor.post([self = shared_from_this(), box = std::make_shared<Done>(std::move(done))] {
    if (!self->closed_) box->call_once(withdrawn());
  });
}

// The newest go first, so that none is sent because an earlier one has gone.
void VolumeImpl::withdraw(const Abandoned& abandoned) {
  for (auto at = pieces_.rbegin(); at != pieces_.rend(); ++at) {
    Piece& piece = at->second;
    const Operation& operation = *piece.operation;
    const void* const answer = operation.kind == Kind::read
                                   ? static_cast<const void*>(operation.into.data())
                                   : operation.blocks;
    // The oldest read stays, because its age tells the alarms how long the volume has hung.
    const bool is_meant =
        changes(operation.kind)
            ? abandoned.has_change(operation.offset, operation.size)
            : abandoned.reads.contains(answer) && piece.id != pieces_.begin()->first;
    if (is_meant && !std::exchange(piece.is_abandoned, true)) withdraw_soon(piece.id);
  }
}

// A read that is at a server keeps its place until the server answers, or is given up. Else each
// round of repeats would add to the queue of a slow server.
void VolumeImpl::withdraw_soon(uint64_t id) {
  host_.reactor.post([self = shared_from_this(), id] {
    const auto found = self->pieces_.find(id);
    if (found == self->pieces_.end()) return;
    Piece& piece = found->second;
    const Operation& operation = *piece.operation;
    if (changes(operation.kind) ? !operation.was_sent : piece.state != PieceState::sent)
      self->finish(piece, withdrawn());
  });
}

}  // namespace sp::client
