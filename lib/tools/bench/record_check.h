// RecordCheck: holds a volume and the logs of the disks against a record. It writes nothing to the
// volume. It borrows the volume and the record, whose disks get their results. Thread rule: the
// host's reactor.
#pragma once
#include <vector>

#include "platform/io/waits.h"
#include "tools/bench/record_text.h"
#include "tools/bench/record_volume.h"

namespace sp::bench {

struct FaultyWrite {
  uint64_t offset = 0;
  WriteState state = WriteState::intact;
};

class RecordCheck {
 public:
  static constexpr size_t listed_writes_max = 100'000;

  // `patience`: with the disks at the start, and with each request.
  RecordCheck(RecordVolume& volume, Record& record, io::Duration patience)
      : volume_(volume), record_(record), patience_(patience) {}

  Status check_is_of_volume() const;
  // Once. Code::damaged: a write or a disk has failed. Other errors: the result is not certain.
  Task<Status> run();

  uint64_t objects_begun() const { return next_object_; }
  uint64_t faulty_count() const { return faulty_count_; }
  const std::vector<FaultyWrite>& faulty() const { return faulty_; }  // ascending

 private:
  Task<> hear_disks();
  Task<Status> check_objects();
  Task<Status> check_object(uint32_t object);
  Task<> verify_copies(ServiceId server, uint32_t object);
  void judge(uint64_t offset, const Result<Buffer>& content, size_t at);
  uint64_t pass_at(uint64_t offset) const;
  Status verdict(const Status& reading) const;

  RecordVolume& volume_;
  Record& record_;
  const io::Duration patience_;
  std::optional<io::Instant> asks_again_until_;  // one time for all copies that were not verified
  uint64_t next_object_ = 0, faulty_count_ = 0;
  std::vector<FaultyWrite> faulty_;
  bool is_overwritten_ = false;
};

}  // namespace sp::bench
