#include "consensus/beacon/wipe.h"

#include <algorithm>
#include <cstring>

#include "consensus/beacon/consensus.h"

namespace sp::beacon {

namespace {

// Followers get the entries from the log in this time. Afterwards they would need a snapshot.
constexpr auto wipe_pause = std::chrono::seconds(1);

struct PieceWiper : std::enable_shared_from_this<PieceWiper> {
  io::Disk* disk = nullptr;
  uint64_t offset = 0;
  Buffer piece;
  std::function<bool(uint64_t)> is_needed;
  io::DiskDone done;

  bool must_go(size_t at) const {
    static constexpr std::byte zeros[raft_page_bytes] = {};
    return std::memcmp(piece.bytes().data() + at, zeros, raft_page_bytes) != 0 &&
           !is_needed(offset + at);
  }

  void go_on(size_t at, Status status) {
    if (!status.ok()) return done.call_once(std::move(status));
    while (at < piece.size() && !must_go(at)) at += raft_page_bytes;
    size_t end = at;
    while (end < piece.size() && must_go(end)) end += raft_page_bytes;
    if (at == end) return done.call_once(Status());
    std::memset(piece.data() + at, 0, end - at);
    disk->write(
        offset + at, piece.bytes().subspan(at, end - at),
        [self = shared_from_this(), end](Status written) { self->go_on(end, std::move(written)); });
  }
};

}  // namespace

void wipe_piece(io::Disk& disk, uint64_t offset, uint64_t end,
                std::function<bool(uint64_t)> is_needed, io::DiskDone done) {
  const auto wiper = std::make_shared<PieceWiper>();
  wiper->disk = &disk;
  wiper->offset = offset;
  wiper->piece = Buffer::allocate(std::min(end - offset, wipe_piece_bytes));
  wiper->is_needed = std::move(is_needed);
  wiper->done = std::move(done);
  disk.read(offset, wiper->piece.mutable_bytes(),
            [wiper](Status read) { wiper->go_on(0, std::move(read)); });
}

// The log

// Two headers first: an opening must not look for what is overwritten.
void RaftLog::wipe(Done done) {
  SP_ASSERT(!wipe_done_);
  wipe_done_ = std::move(done);
  ask_header(2, [this](Status status) {
    if (!status.ok()) return wipe_done_.call_once(std::move(status));
    wipe_offset_ = identity_.frames_offset();
    pump();
  });
}

bool RaftLog::is_needed(uint64_t offset) const {
  if (offset >= identity_.snapshot_offset(0)) {
    const uint64_t kept = identity_.snapshot_offset(now_.snapshot_region);
    return offset >= kept && offset < kept + now_.snapshot_size;
  }
  const uint64_t ring = identity_.frames_bytes;
  const uint64_t in_ring = offset - identity_.frames_offset();
  return (in_ring + ring - durable_start_ % ring) % ring < now_.end - durable_start_;
}

void RaftLog::wipe_next() {
  busy_ = true;
  wipe_piece(
      *disk_, wipe_offset_, identity_.disk_bytes(),
      [this](uint64_t offset) { return is_needed(offset); },
      [this](Status status) { piece_wiped(std::move(status)); });
}

void RaftLog::piece_wiped(Status status) {
  busy_ = false;
  // The space that a frame skips at the end of the ring counts as needed, and keeps its old bytes.
  const uint64_t ring = identity_.frames_bytes;
  if (status.ok() && durable_start_ / ring != now_.end / ring)
    status = Error(Code::transient, "the entries wrap around the end of the log");
  if (failed_) status = *failed_;
  wipe_offset_ += wipe_piece_bytes;
  if (!status.ok()) {
    wipe_offset_ = 0;
    wipe_done_.call_once(std::move(status));
  } else if (wipe_offset_ >= identity_.disk_bytes()) {
    wipe_offset_ = 0;
    ask_header(1, std::exchange(wipe_done_, nullptr));  // for its flush
  }
  pump();
}

// The snapshots

void SnapshotFile::wipe(Callback<void(Status)> done) {
  SP_ASSERT(written_index_ != 0 && !writing_);
  wipe_done_ = std::move(done);
  wipe_from(0);
}

void SnapshotFile::wipe_from(uint64_t offset) {
  const uint64_t end = disk_bytes(capacity_bytes_);
  if (offset >= end) return disk_->flush(std::exchange(wipe_done_, nullptr));
  const auto is_newest = [this](uint64_t page) {
    const uint64_t head = place_offset(1 - next_place_);
    return page >= head && page < head + raft_page_bytes + written_bytes_;
  };
  wipe_piece(*disk_, offset, end, is_newest, [this, offset](Status status) {
    if (!status.ok()) return wipe_done_.call_once(std::move(status));
    wipe_from(offset + wipe_piece_bytes);
  });
}

// Both

// A frame goes only with its last entry. So all entries that the log has at this moment must go.
void Consensus::wipe(Callback<void(Status)> done) {
  SP_ASSERT(!wiping_);
  wiping_ = Wiping{state_->applied_index(), raft_->last_index(), host_.clock.now() + wipe_pause,
                   std::move(done)};
}

void Consensus::go_on_wiping() {
  const io::Instant now = host_.clock.now();
  if (!wiping_ || compacting_ || slicing_ || now < wiping_->next || now < compact_next_) return;
  const raft::Index applied = state_->applied_index();
  const bool is_compacted = raft_->log().mark().index >= wiping_->through;
  if (!is_compacted && applied < wiping_->through) return;
  if (!is_compacted || snapshots_->written_index() < wiping_->state_index) {
    wiping_->next = now + wipe_pause;
    compacting_ = true;
    begin_snapshot();
    slicing_->through = std::min(applied, wiping_->through);
    return;
  }
  if (log_->acknowledged().base.index < wiping_->through) return;
  wiping_->next = io::Instant{INT64_MAX};
  compacting_ = true;  // no snapshot is written meanwhile
  snapshots_->wipe([this](Status status) {
    compacting_ = false;
    if (!status.ok()) return end_wiping(std::move(status));
    log_->wipe([this](Status of_log) {
      if (!of_log.ok()) return end_wiping(std::move(of_log));
      old_state_.emplace(host_, OldStateCopies::Work::wipe,
                         std::vector<std::string>{options_.log_path, options_.snapshot_path},
                         [this](Status of_copies) { end_wiping(std::move(of_copies)); });
    });
  });
}

void Consensus::end_wiping(Status status) {
  std::exchange(wiping_, std::nullopt)->done.call_once(std::move(status));
}

}  // namespace sp::beacon
