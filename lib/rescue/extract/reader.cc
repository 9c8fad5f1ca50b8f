#include "rescue/extract/reader.h"

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::bare {

namespace {

constexpr uint32_t per_object = limits::blocks_per_object;

store::BlockSet decode_holes(Bytes block) {
  store::BlockSet holes;
  for (size_t i = 0; i < holes.size(); ++i)
    if ((block[i / 8] >> (i % 8) & std::byte{1}) != std::byte{0}) holes.set(i);
  return holes;
}

std::string why_not_computed(const Held::Footing& footing) {
  return "it is coded, and too much of its stripe is missing or damaged" +
         (footing.columns.empty() ? "" : "; bring " + footing.columns);
}

}  // namespace

Reader::Reader(io::Host& host, std::unique_ptr<Held> held, const Content& content)
    : host_(host),
      held_(std::move(held)),
      coded_(*held_),
      layers_(content.layers),
      size_bytes_(content.size_bytes),
      end_((content.size_bytes + limits::block_bytes - 1) / limits::block_bytes) {}

void Reader::next(Done done) {
  done_ = std::move(done);
  host_.reactor.post([self = shared_from_this()] { self->step(); });
}

void Reader::step() {
  if (at_ == end_) return done_.call_once(std::nullopt);
  const auto index = static_cast<uint32_t>(at_ / per_object);
  if (index_ == index) return give_run();
  index_ = index;
  sources_.clear();
  coded_.forget_heads();
  owners_.fill(nobody);
  open_.set();
  doubtful_.reset();
  layer_ = 0;
  footing_ = held_->look(index);
  if (!footing_.is_readable) return give_run();
  plan_layers();
}

void Reader::take(const Blocks& blocks, uint16_t owner) {
  for (size_t i = 0; i < blocks.size(); ++i)
    if (blocks.test(i)) owners_[i] = doubtful_.test(i) ? holes_lost : owner;
  open_ &= ~blocks;
}

void Reader::take(const Blocks& blocks, const Source& source) {
  if ((blocks & open_).none()) return;
  sources_.push_back(source);
  take(blocks & open_, static_cast<uint16_t>(sources_.size()));
}

// Of each layer its plain blocks, then those of its note, then its holes.
void Reader::plan_layers() {
  while (layer_ < layers_.size() && open_.any()) {
    const ObjectId object{layers_[layer_++], *index_};
    const stripe::NotePlace note = stripe::note_of(object, footing_.set_count);
    Blocks present, notes;
    held_->add_present(object, per_object, present);
    take(present, Source{object.volume, std::nullopt});
    if (footing_.hides_lower) break;
    held_->add_present(note.object, per_object, notes);
    if (notes.test(note.block) && open_.any() && !SP_PLANTED_BUG(bare_sees_no_notes)) {
      const Buffer block = Buffer::allocate(limits::block_bytes);
      return held_->read(
          note.object, note.block, 1, block.mutable_bytes(),
          [self = shared_from_this(), block](bool whole) {
            self->take_note(whole ? stripe::decode_note(block.bytes()) : std::nullopt);
            if (!self->read_holes()) self->plan_layers();
          });
    }
    if (read_holes()) return;
  }
  give_run();
}

void Reader::take_note(const std::optional<stripe::Note>& note) {
  if (!note) return take(Blocks(open_), note_lost);
  const ObjectId object{layers_[layer_ - 1], *index_};
  const uint16_t shift = stripe::shift_of(object.index, footing_.set, footing_.set_count);
  for (const stripe::Part& part : note->parts) {
    const stripe::Stripe stripe{stripe::unit_of(object, shift, part.k), part.shelf, part.number};
    const uint32_t position = map::column_of_set(footing_.set, part.k).position;
    take(part.blocks, Source{object.volume, Coded::Place{stripe, part.k, position}});
  }
}

// False: there are none that matter. Else the next layers are looked at afterwards.
bool Reader::read_holes() {
  const ObjectId object{layers_[layer_ - 1] | map::hole_bit, *index_};
  Blocks holes;
  held_->add_present(object, 1, holes);
  if (holes.none() || open_.none() || SP_PLANTED_BUG(bare_sees_no_holes)) return false;
  const Buffer block = Buffer::allocate(limits::block_bytes);
  held_->read(object, 0, 1, block.mutable_bytes(), [self = shared_from_this(), block](bool whole) {
    if (whole)
      self->take(self->open_ & decode_holes(block.bytes()), zeros);
    else
      self->doubtful_ |= self->open_;
    self->plan_layers();
  });
  return true;
}

// From here on as far as it is of one kind, and of one source.
void Reader::give_run() {
  const auto first = static_cast<uint32_t>(at_ % per_object);
  const auto end = static_cast<uint32_t>(std::min<uint64_t>(per_object, first + (end_ - at_)));
  const uint16_t owner = owners_[first];
  const bool is_data = owner != nobody && owner < zeros;
  const uint32_t most = !is_data ? per_object : at_ < alone_until_ ? 1 : limits::io_blocks_max;
  uint32_t count = 1;
  while (first + count < end && count < most && owners_[first + count] == owner) ++count;
  if (is_data) return read_run(first, count);
  if (owner == nobody) return give(footing_.absent, count, {}, footing_.why);
  if (owner == zeros) return give(Piece::Kind::zeros, count);
  give(Piece::Kind::lost, count, {},
       owner == note_lost ? "the record of what is coded there is damaged"
                          : "the record of what was discarded there is damaged");
}

void Reader::read_run(uint32_t first, uint32_t count) {
  const Source& source = sources_[owners_[first] - 1u];
  const Buffer data = Buffer::allocate(size_t{count} * limits::block_bytes);
  auto done = [self = shared_from_this(), data, count,
               coded = source.coded.has_value()](bool whole) {
    if (whole) return self->give(Piece::Kind::data, count, data);
    if (count == 1)
      return self->give(
          Piece::Kind::lost, 1, {},
          coded ? why_not_computed(self->footing_) : "it is damaged on every disk that has it");
    self->alone_until_ = self->at_ + count;
    self->give_run();
  };
  const auto block = static_cast<uint16_t>(first), blocks = static_cast<uint16_t>(count);
  if (source.coded)
    coded_.read(*source.coded, block, blocks, data.mutable_bytes(), std::move(done));
  else
    held_->read({source.layer, *index_}, block, blocks, data.mutable_bytes(), std::move(done));
}

void Reader::give(Piece::Kind kind, uint64_t blocks, Buffer data, std::string why) {
  Piece piece{kind, at_ * limits::block_bytes, 0, std::move(data), std::move(why)};
  at_ += blocks;
  piece.size = std::min(at_ * limits::block_bytes, size_bytes_) - piece.offset;
  done_.call_once(std::optional<Piece>(std::move(piece)));
}

}  // namespace sp::bare
