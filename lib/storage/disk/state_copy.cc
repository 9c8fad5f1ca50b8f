#include "storage/disk/state_copy.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "platform/base/buffer.h"
#include "storage/disk/state_head.h"

namespace sp::disk {

namespace {

constexpr uint64_t home_bytes_max = 32 << 20;  // in a home of the saved index
constexpr uint64_t piece_bytes = 1 << 20;

// Of each of two homes between the saved index and the last superblock; 0: there are none.
uint64_t own_home_bytes(const Layout& layout) {
  const uint64_t used = layout.index_offset + layout.index_bytes + superblock_bytes;
  if (layout.index_bytes == 0 || layout.device_bytes < used) return 0;
  return (layout.device_bytes - used) / 2 / index_chunk_bytes * index_chunk_bytes;
}

StateStamp stamp_of(const StateHead& head) {
  return {
      head.sequence,
      head.incarnation,
      head.era,
      head.era_id,
      head.index,
      head.written_ms,
      {head.scrub_begun_ms, head.scrub_ended_ms, head.scrub_at, head.scrub_bytes, head.scrubs_done,
       head.errors, head.blocks_repaired, head.blocks_lost, head.counted_ms, head.scrubs_begun},
      head.nonce,
      head.volume_last};
}

// Reads both heads, then the state of the newest, or that of the other one if it is damaged, then
// the records of its journal.
class CopyReading : public std::enable_shared_from_this<CopyReading> {
 public:
  CopyReading(io::Disk& disk, const Superblock& superblock, Callback<void(Result<StateCopy>)> done)
      : disk_(disk),
        superblock_(superblock),
        room_(state_home_bytes(superblock.layout)),
        done_(std::move(done)) {}

  void start() {
    // Without room a read is made all the same, so that completion is never inside the call.
    for (uint32_t home = 0; home < 2; ++home)
      disk_.read(room_ == 0 ? 0 : state_home_offset(superblock_.layout, home),
                 pages_[home].mutable_bytes(),
                 [self = shared_from_this(), home](const Status& status) {
                   if (status.ok()) self->take_head(home);
                   if (--self->heads_left_ == 0) self->choose();
                 });
  }

 private:
  void take_head(uint32_t home) {
    const auto head = load<StateHead>(pages_[home].bytes());
    const uint64_t magic = head.nonce == 0 ? plain_copy_magic : journalled_copy_magic;
    if (room_ != 0 && head.magic == magic && head.crc == state_head_crc(pages_[home].bytes()) &&
        head.cluster == superblock_.cluster && head.uuid == superblock_.uuid &&
        head.state_bytes <= room_ - state_copy_head_bytes)
      heads_[home] = head;
  }

  void choose() {
    if (!heads_[0] && !heads_[1])
      return done_.call_once(
          Error(Code::not_found, room_ == 0 ? "the disk has no space for a copy of the agreed state"
                                            : "the disk has no copy of the agreed state"));
    home_ = !heads_[0] || (heads_[1] && heads_[1]->sequence > heads_[0]->sequence) ? 1 : 0;
    part_ = *std::exchange(heads_[home_], std::nullopt);
    in_journal_ = false;
    copy_ = {};
    // A journal is seldom larger than its copy, and memory that is not touched costs nothing.
    copy_.state.reserve(part_->nonce == 0 ? part_->state_bytes : 2 * part_->state_bytes);
    at_ = state_copy_head_bytes;
    window_ = {};
    window_at_ = whole_bytes_ = crc_ = 0;
    parse();
  }

  // Takes what the window has of the copy and its records.
  void parse() {
    while (true) {
      const uint64_t taken = copy_.state.size() - whole_bytes_;
      if (part_ && taken == part_->state_bytes) {
        if (crc_ != part_->state_crc) return stop();
        end_part();
        if (copy_.nonce == 0 || at_ == room_) return stop();
        continue;
      }
      if (at_ >= window_at_ + window_.size()) return read_window();
      const Bytes rest = window_.bytes().subspan(at_ - window_at_);
      if (!part_) {
        if (!begin_record(rest)) return stop();
        continue;
      }
      const Bytes more = rest.first(std::min<uint64_t>(rest.size(), part_->state_bytes - taken));
      copy_.state.insert(copy_.state.end(), more.begin(), more.end());
      crc_ = crc64(more, crc_);
      at_ += more.size();
    }
  }

  bool begin_record(Bytes page) {
    const auto head = load<StateHead>(page);
    if (head.magic != state_record_magic || head.crc != state_head_crc(page.first(sizeof head)) ||
        head.nonce != copy_.nonce || head.sequence != copy_.sequence || head.page != at_ / 4096 ||
        head.state_bytes > room_ - at_ - sizeof head)
      return false;
    part_ = head;
    at_ += sizeof head;
    return true;
  }

  void end_part() {
    static_cast<StateStamp&>(copy_) = stamp_of(*part_);
    part_.reset();
    in_journal_ = true;
    whole_bytes_ = copy_.state.size();
    crc_ = 0;
    at_ = in_whole_pages(at_);
  }

  // A page that cannot be read may lie behind the end of the journal: then one is read at a time.
  void read_window() {
    const uint64_t wanted = copy_.nonce != 0 || part_->nonce != 0
                                ? room_ - at_
                                : in_whole_pages(part_->state_bytes - copy_.state.size());
    window_at_ = at_;
    window_ = Buffer::allocate(std::min(window_bytes_, wanted));
    disk_.read(state_home_offset(superblock_.layout, home_) + at_, window_.mutable_bytes(),
               [self = shared_from_this()](const Status& status) {
                 if (status.ok()) return self->parse();
                 if (self->window_.size() == 4096) return self->stop();
                 self->window_bytes_ = 4096;
                 self->read_window();
               });
  }

  // Nothing more is whole in this home.
  void stop() {
    if (!in_journal_) return choose();
    copy_.state.resize(whole_bytes_);
    done_.call_once(std::move(copy_));
  }

  io::Disk& disk_;
  Superblock superblock_;
  uint64_t room_;
  Callback<void(Result<StateCopy>)> done_;
  Buffer pages_[2] = {Buffer::zeroed(state_copy_head_bytes), Buffer::zeroed(state_copy_head_bytes)};
  std::optional<StateHead> heads_[2];  // that are whole, and were not tried yet
  int heads_left_ = 2;
  uint32_t home_ = 0;
  StateCopy copy_;
  uint64_t whole_bytes_ = 0;       // of copy_.state, that their checksums vouch for
  std::optional<StateHead> part_;  // of the copy or the record that is being read
  uint64_t crc_ = 0;               // of what was read of that
  bool in_journal_ = false;
  uint64_t at_ = 0;  // in the home
  Buffer window_;
  uint64_t window_at_ = 0, window_bytes_ = piece_bytes;
};

}  // namespace

uint64_t state_bytes_in_index_home(const Layout& layout) {
  const uint64_t chunks = index_chunk_count(layout);
  if (chunks < 2 || own_home_bytes(layout) != 0) return 0;
  const uint64_t wanted = std::min<uint64_t>(chunks / 8, home_bytes_max / index_chunk_bytes);
  return std::max<uint64_t>(wanted, 1) * index_chunk_bytes;
}

uint64_t state_home_bytes(const Layout& layout) {
  return own_home_bytes(layout) + state_bytes_in_index_home(layout);
}

uint64_t state_home_offset(const Layout& layout, uint32_t home) {
  if (const uint64_t own = own_home_bytes(layout); own != 0)
    return layout.index_offset + layout.index_bytes + home * own;
  return layout.index_offset + (home + 1) * (layout.index_bytes / 2) - state_home_bytes(layout);
}

void read_state_copy(io::Disk& disk, const Superblock& superblock,
                     Callback<void(Result<StateCopy>)> done) {
  std::make_shared<CopyReading>(disk, superblock, std::move(done))->start();
}

}  // namespace sp::disk
