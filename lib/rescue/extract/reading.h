// Reading: one whole job: opens the disks, finds what was asked for, and writes it to a ByteSink as
// a raw image. What cannot be had ends it with an error that names it, or is noted and written as
// zeros where that was asked for. Thread rule: one reactor; `done` runs in a later turn, once.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/stream/byte_stream.h"
#include "backup/stream/damage_map.h"
#include "rescue/extract/reader.h"
#include "rescue/extract/remains.h"

namespace sp::bare {

struct ReadRequest {
  std::vector<std::string> disks;
  std::string name;  // see find_content
  std::optional<uint64_t> size_bytes;
  bool deleted = false;   // by the records that are left, see remains.h
  bool outdated = false;  // see held_by_copies
  bool skip_damaged = false;
  disk::Keyring keys{};
};

class Reading {
 public:
  // Makes the sink once it is known that there is something to write.
  using Open = std::function<Result<std::unique_ptr<replicate::ByteSink>>()>;
  Reading(io::Host& host, ReadRequest request, Open open, Callback<void(Status)> done);
  const Disks* disks() const { return disks_.get(); }  // null: not opened yet
  const replicate::DamageMap& damage() const { return damage_; }
  uint64_t position() const { return reader_ ? reader_->position() : 0; }
  uint64_t size_bytes() const { return reader_ ? reader_->size_bytes() : 0; }

 private:
  void opened();
  void begin(std::unique_ptr<Held> held);
  void step();
  void have(Piece piece);
  void end(Status status);

  io::Host& host_;
  ReadRequest request_;
  Open open_;
  Callback<void(Status)> done_;
  std::shared_ptr<Disks> disks_;
  Content content_;
  std::shared_ptr<Reader> reader_;
  std::unique_ptr<replicate::ByteSink> sink_;
  replicate::DamageMap damage_;
  Piece piece_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

// All that these disks have a part of.
struct Listing {
  std::shared_ptr<Disks> disks;
  std::vector<Listed> rows;
};
void list_disks(io::Host& host, const std::vector<std::string>& disks, bool deleted,
                Callback<void(Result<Listing>)> done, const disk::Keyring& keys = {});

}  // namespace sp::bare
