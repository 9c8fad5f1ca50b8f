// Reader: a content out of bare disks, piece by piece in order of offset: of each block what the
// highest layer has that has it, plain or else coded (coded.h); a hole ends the chain as zeros
// (map/lineage.h). What is not to be had is said to be lost, never given as zeros. One call at a
// time; `done` runs in a later turn.
#pragma once
#include <array>
#include <memory>
#include <optional>

#include "cluster/stripe/note.h"
#include "rescue/extract/coded.h"

namespace sp::bare {

class Reader : public std::enable_shared_from_this<Reader> {
 public:
  Reader(io::Host& host, std::unique_ptr<Held> held, const Content& content);
  using Done = Callback<void(std::optional<Piece>)>;  // none: that was all
  void next(Done done);
  uint64_t size_bytes() const { return size_bytes_; }
  uint64_t position() const { return at_ * limits::block_bytes; }

 private:
  using Blocks = store::BlockSet;
  // Who has a block. Else one of sources_, from 1.
  static constexpr uint16_t nobody = 0, zeros = 0xfffd, note_lost = 0xfffe, holes_lost = 0xffff;
  struct Source {
    VolumeId layer = 0;
    std::optional<Coded::Place> coded;
  };

  void step();
  void plan_layers();
  void take_note(const std::optional<stripe::Note>& note);
  bool read_holes();
  void take(const Blocks& blocks, uint16_t owner);
  void take(const Blocks& blocks, const Source& source);
  void give_run();
  void read_run(uint32_t first, uint32_t count);
  void give(Piece::Kind kind, uint64_t blocks, Buffer data = {}, std::string why = {});

  io::Host& host_;
  std::unique_ptr<Held> held_;
  Coded coded_;
  std::vector<VolumeId> layers_;
  uint64_t size_bytes_, at_ = 0, end_;  // the latter in blocks
  Done done_;

  // The object at hand.
  std::optional<uint32_t> index_;
  Held::Footing footing_;
  std::vector<Source> sources_;
  std::array<uint16_t, limits::blocks_per_object> owners_{};
  Blocks open_;               // nobody has had them yet
  Blocks doubtful_;           // holes that cannot be read may hide what is below
  size_t layer_ = 0;          // to be looked at next
  uint64_t alone_until_ = 0;  // in blocks: a run with damage is read one by one
};

}  // namespace sp::bare
