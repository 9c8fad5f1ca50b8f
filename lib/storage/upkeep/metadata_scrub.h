// MetadataScrub: the first part of a Scrubber's pass. It reads what only an opening would read: the
// superblocks with their key slots, the copy of the agreed state, and the metadata of the store
// (store/scrubbing.h). Damage is repaired, and counts as an error of the disk.
//
// Thread rule: the server's reactor. The disk and its Encrypter live while a step is open.
#pragma once
#include <functional>

#include "platform/base/lifetime.h"
#include "storage/store/scrubbing.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class Encrypter;

void count_errors(LocalDisk& disk, uint64_t count);  // the disk has a keeper

class MetadataScrub {
 public:
  // `encrypter` may be null.
  MetadataScrub(Context& context, LocalDisk& disk, Encrypter* encrypter)
      : context_(context), disk_(disk), encrypter_(encrypter) {}

  void restart();
  bool is_done() const { return place_.part == store::ScrubPlace::Part::end; }
  // Reads about so many pages. One step at a time. `done` may run inside the call.
  void step(uint32_t pages, std::function<void()> done);

 private:
  enum class Next : uint8_t { superblocks, state_copy, store };

  void verify_superblocks();
  void take_superblocks(const Result<disk::SuperblockCopies>& copies);
  void release_superblocks();
  void note_damaged(const char* what);
  void end_step() { std::exchange(done_, nullptr)(); }

  Context& context_;
  LocalDisk& disk_;
  Encrypter* encrypter_;
  Next next_ = Next::superblocks;
  store::ScrubPlace place_;
  std::function<void()> done_;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
