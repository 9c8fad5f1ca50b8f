// StateWriter: writes copies of the agreed state, and records of their journals, to one disk
// (disk/state_copy.h).
//
// A whole copy takes two steps. fill() writes its bytes to the home that is not in use, while
// records are still appended in the other one. seal() writes the head that makes it count. A crash
// at any moment leaves all that has completed. Only a copy that this writer has sealed is appended
// to: so no record ever stands behind one that a crash has torn.
//
// Thread rule: one reactor. One fill() may run beside one of the other calls. The disk lives until
// they complete; the writer need not. After an error of the disk the writer is not used any more.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "storage/disk/state_copy.h"

namespace sp::disk {

// The bytes of a whole copy. Copies of this value share them, so all disks of a server write one
// image, and each piece is freed when the last of them has it.
class StateImage {
 public:
  using Piece = std::shared_ptr<std::vector<std::byte>>;
  void append(Bytes bytes);  // not after it was copied
  uint64_t size() const { return size_; }
  uint64_t crc() const { return crc_; }
  const std::vector<Piece>& pieces() const { return pieces_; }

 private:
  std::vector<Piece> pieces_;
  uint64_t size_ = 0, crc_ = 0;
};

class StateWriter {
 public:
  // `sequence`: of the copy that counts on the disk; 0: it has none.
  StateWriter(io::Disk& disk, const Superblock& superblock, uint64_t sequence);

  uint64_t room() const { return room_; }  // of a home, for a whole copy and its journal
  // Of the copy that was sealed last, as they lie on the disk; 0: none was.
  uint64_t whole_bytes() const { return whole_bytes_; }
  uint64_t journal_bytes() const { return journal_bytes_; }

  // The image has at most room() bytes.
  void fill(const StateImage& image, io::DiskDone done);
  // Whether seal() has room for a first record with so many bytes of changes.
  bool can_seal_with(uint64_t bytes) const;
  // After fill(). `stamp` is that of the image; its sequence is set here, and with a nonce it gets
  // a journal. `newer`: that of `changes`, which count together with the copy; null: none.
  void seal(StateStamp stamp, const StateStamp* newer, Bytes changes, io::DiskDone done);

  bool can_append(uint64_t bytes) const;
  // The sequence and the nonce of the stamp are set here.
  void append(const StateStamp& stamp, Bytes changes, io::DiskDone done);

  // Writes a page of the home that is not in use, to see whether the disk takes it. Not between
  // fill() and the end of seal().
  void write_spare_page(io::DiskDone done);

 private:
  class Steps;
  void add_record(Steps& steps, StateStamp stamp, Bytes changes);
  uint64_t home_offset(uint64_t sequence) const;

  io::Disk& disk_;
  Superblock superblock_;
  uint64_t room_;
  uint64_t sequence_, nonce_ = 0;
  uint64_t whole_bytes_ = 0, journal_bytes_ = 0;
  uint64_t filled_bytes_ = 0, filled_crc_ = 0;
};

// Both steps for one copy, in the home that its sequence belongs to. Code::no_space when it does
// not fit.
void write_state_copy(io::Disk& disk, const Superblock& superblock,
                      const std::shared_ptr<const StateCopy>& copy, io::DiskDone done);

// Code::no_space, with both sizes.
Error state_does_not_fit(uint64_t bytes, uint64_t room);

}  // namespace sp::disk
