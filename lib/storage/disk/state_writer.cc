#include "storage/disk/state_writer.h"

#include <algorithm>
#include <cstring>
#include <deque>

#include "platform/base/buffer.h"
#include "platform/base/units.h"
#include "storage/disk/state_head.h"

namespace sp::disk {

namespace {

// Each disk copies a piece for itself, and those of a server may all do so in one turn.
constexpr size_t image_piece_bytes = 128 << 10;

StateHead head_of(const Superblock& superblock, const StateStamp& stamp, uint64_t bytes,
                  uint64_t crc) {
  const DiskNotes& notes = stamp.notes;
  return {stamp.nonce == 0 ? plain_copy_magic : journalled_copy_magic,
          0,
          superblock.cluster,
          superblock.uuid,
          stamp.sequence,
          bytes,
          crc,
          stamp.incarnation,
          stamp.era,
          stamp.era_id,
          stamp.index,
          stamp.written_ms,
          notes.scrub_begun_ms,
          notes.scrub_ended_ms,
          notes.scrub_at,
          notes.scrub_bytes,
          notes.scrubs_done,
          notes.errors,
          notes.blocks_repaired,
          notes.blocks_lost,
          notes.counted_ms,
          notes.scrubs_begun,
          stamp.nonce,
          stamp.volume_last,
          0};
}

StateImage head_page(StateHead head) {
  std::vector<std::byte> page(state_copy_head_bytes);
  std::memcpy(page.data(), &head, sizeof head);
  head.crc = state_head_crc(page);
  std::memcpy(page.data(), &head, sizeof head);
  StateImage image;
  image.append(page);
  return image;
}

uint64_t record_bytes(uint64_t changes) { return in_whole_pages(sizeof(StateHead) + changes); }

}  // namespace

void StateImage::append(Bytes bytes) {
  size_ += bytes.size();
  crc_ = crc64(bytes, crc_);
  while (!bytes.empty()) {
    if (pieces_.empty() || pieces_.back()->size() == image_piece_bytes)
      pieces_.push_back(std::make_shared<std::vector<std::byte>>());
    std::vector<std::byte>& piece = *pieces_.back();
    const Bytes part = bytes.first(std::min(bytes.size(), image_piece_bytes - piece.size()));
    piece.reserve(piece.size() + part.size());
    piece.insert(piece.end(), part.begin(), part.end());
    bytes = bytes.subspan(part.size());
  }
}

// Writes and flushes, each after the one before it has completed.
class StateWriter::Steps : public std::enable_shared_from_this<Steps> {
 public:
  Steps(io::Disk& disk, io::DiskDone done) : disk_(disk), done_(std::move(done)) {}

  void flush() { steps_.emplace_back(); }
  // The image is durable before the next step. One piece needs no flush of the whole device.
  void write(uint64_t offset, const StateImage& image) {
    const bool alone = image.pieces().size() == 1;
    for (const StateImage::Piece& piece : image.pieces()) {
      steps_.push_back({offset, piece, alone ? io::Durable::yes : io::Durable::no});
      offset += piece->size();
    }
    if (!alone) flush();
  }

  void run() {
    if (steps_.empty()) return done_.call_once(Status{});
    const Step step = std::move(steps_.front());
    steps_.pop_front();
    auto then = [self = shared_from_this()](const Status& status) {
      if (status.ok()) return self->run();
      self->done_.call_once(Error(status.error()).with("writing the copy of the state"));
    };
    if (!step.piece) return disk_.flush(then);
    const size_t size = step.piece->size();
    buffer_ = Buffer::allocate(in_whole_pages(size));
    std::memcpy(buffer_.data(), step.piece->data(), size);
    std::memset(buffer_.data() + size, 0, buffer_.size() - size);
    const Bytes bytes = buffer_.bytes();
    disk_.write_gathered(step.offset, {&bytes, 1}, step.durable, then);
  }

 private:
  struct Step {
    uint64_t offset = 0;
    StateImage::Piece piece;  // null: a flush
    io::Durable durable = io::Durable::no;
  };
  io::Disk& disk_;
  io::DiskDone done_;
  std::deque<Step> steps_;
  Buffer buffer_;
};

StateWriter::StateWriter(io::Disk& disk, const Superblock& superblock, uint64_t sequence)
    : disk_(disk),
      superblock_(superblock),
      room_(std::max(state_home_bytes(superblock.layout), state_copy_head_bytes) -
            state_copy_head_bytes),
      sequence_(sequence) {}

uint64_t StateWriter::home_offset(uint64_t sequence) const {
  return state_home_offset(superblock_.layout, static_cast<uint32_t>(sequence % 2));
}

void StateWriter::fill(const StateImage& image, io::DiskDone done) {
  SP_ASSERT(room_ != 0 && image.size() <= room_);
  filled_bytes_ = image.size();
  filled_crc_ = image.crc();
  const auto steps = std::make_shared<Steps>(disk_, std::move(done));
  // What an earlier process has left may still be in the cache of the device.
  if (whole_bytes_ == 0) steps->flush();
  steps->write(home_offset(sequence_ + 1) + state_copy_head_bytes, image);
  steps->run();
}

bool StateWriter::can_seal_with(uint64_t bytes) const {
  return in_whole_pages(filled_bytes_) + record_bytes(bytes) <= room_;
}

void StateWriter::seal(StateStamp stamp, const StateStamp* newer, Bytes changes,
                       io::DiskDone done) {
  stamp.sequence = ++sequence_;
  nonce_ = stamp.nonce;
  whole_bytes_ = in_whole_pages(filled_bytes_);
  journal_bytes_ = 0;
  const auto steps = std::make_shared<Steps>(disk_, std::move(done));
  if (newer != nullptr) add_record(*steps, *newer, changes);
  steps->write(home_offset(sequence_),
               head_page(head_of(superblock_, stamp, filled_bytes_, filled_crc_)));
  steps->run();
}

bool StateWriter::can_append(uint64_t bytes) const {
  return nonce_ != 0 && whole_bytes_ + journal_bytes_ + record_bytes(bytes) <= room_;
}

void StateWriter::append(const StateStamp& stamp, Bytes changes, io::DiskDone done) {
  const auto steps = std::make_shared<Steps>(disk_, std::move(done));
  add_record(*steps, stamp, changes);
  steps->run();
}

void StateWriter::add_record(Steps& steps, StateStamp stamp, Bytes changes) {
  SP_ASSERT(can_append(changes.size()));
  const uint64_t at = state_copy_head_bytes + whole_bytes_ + journal_bytes_;
  stamp.sequence = sequence_;
  stamp.nonce = nonce_;
  StateHead head = head_of(superblock_, stamp, changes.size(), crc64(changes));
  head.magic = state_record_magic;
  head.page = static_cast<uint32_t>(at / 4096);
  head.crc = state_head_crc(struct_bytes(head));
  StateImage record;
  record.append(struct_bytes(head));
  record.append(changes);
  journal_bytes_ += record_bytes(changes.size());
  steps.write(home_offset(sequence_) + at, record);
}

void StateWriter::write_spare_page(io::DiskDone done) {
  const auto steps = std::make_shared<Steps>(disk_, std::move(done));
  StateImage zeros;
  zeros.append(std::vector<std::byte>(4096));
  steps->flush();
  if (room_ != 0) steps->write(home_offset(sequence_ + 1) + room_, zeros);
  steps->run();
}

Error state_does_not_fit(uint64_t bytes, uint64_t room) {
  return {Code::no_space, "the agreed state has " + format_size(bytes) +
                              ", and the disk has space for " + format_size(room)};
}

void write_state_copy(io::Disk& disk, const Superblock& superblock,
                      const std::shared_ptr<const StateCopy>& copy, io::DiskDone done) {
  struct Work {
    StateWriter writer;
    StateStamp stamp;
    io::DiskDone done;
  };
  const auto work =
      std::make_shared<Work>(Work{{disk, superblock, copy->sequence - 1}, *copy, std::move(done)});
  const uint64_t size = copy->state.size(), room = work->writer.room();
  if (room == 0 || size > room)
    return disk.flush([work, size, room](const Status&) {
      work->done.call_once(state_does_not_fit(size, room));
    });
  StateImage image;
  image.append(copy->state);
  work->writer.fill(image, [work](const Status& status) {
    if (!status.ok()) return work->done.call_once(Status(status));
    work->writer.seal(work->stamp, nullptr, {}, std::move(work->done));
  });
}

}  // namespace sp::disk
