// Lent writes: the first try of a large write leaves from the memory of its caller.
//
// That memory may change at any time. The checksums fix the content, because a primary takes only
// blocks that fit them. Every later try sends a copy with new checksums, under the same number. If
// the first try was applied after all, the volume holds the one content or the other.
#include "access/client/volume_impl.h"
#include "platform/base/loan.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

namespace {

constexpr auto lending_pause = std::chrono::minutes(1);

Error loan_lost() { return {Code::closed, "the memory of the write is gone"}; }

}  // namespace

void VolumeImpl::write_lent(uint64_t offset, const Buffer& from, Done done) {
  const bool lends =
      from.is_borrowed() && host_.clock.now() >= lends_from_ && is_one_large_piece(offset, from);
  const Buffer data = lends || !from.is_borrowed() ? from : copy_of_loan(from);
  if (data) return write_buffer(offset, data, std::move(done));
  ++operations_open_;
  end_later(std::make_shared<Operation>(Operation{.kind = Kind::write,
                                                  .done = std::move(done),
                                                  .error = loan_lost(),
                                                  .begun = host_.clock.now()}));
}

// False: the piece has no content any more, and fails in a later turn.
bool VolumeImpl::prepare_lent(Piece& piece) {
  Operation& operation = *piece.operation;
  if (piece.attempts == 0 && !piece.data) {
    take_data(piece);
    if (is_loan_intact(piece.data)) return true;
  }
  if (piece.data && SP_PLANTED_BUG(lent_retry_not_copied)) return true;
  piece.data = {};
  piece.crcs.clear();
  if (Buffer copy = copy_of_loan(operation.from_buffer)) {
    SP_PROBE(client_lent_write_copied);
    operation.from = copy.bytes();
    operation.from_buffer = std::move(copy);
    return true;
  }
  // An earlier try was answered, or its connection has ended. It cannot pass a later write, and
  // the primary makes a later read wait for its decision.
  piece.state = PieceState::sent;
  ++piece.attempts;
  host_.reactor.post([self = shared_from_this(), id = piece.id] {
    if (const auto found = self->pieces_.find(id); found != self->pieces_.end())
      self->finish(found->second, loan_lost());
  });
  return false;
}

// The pause keeps a caller from doubling its traffic. It also lets a server blame a faulty network.
void VolumeImpl::lent_refused(Piece& piece, const std::string& why) {
  lends_from_ = host_.clock.now() + lending_pause;
  rest(piece, true, "not taken from lent memory: " + why);
}

}  // namespace sp::client
