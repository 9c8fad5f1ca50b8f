// Quota: what one site may bring into this cluster in one session: content up to its `room`, never
// the last tenth of a template's space, and a bounded number of rows of the agreed state.
//
// A stream that was refused for lack of room keeps what it has brought, so that it can go on. It
// loses that when a smaller one needs the room: one volume that cannot fit stops nobody else.
//
// It counts what is there now and then, and adds what arrives in between. Thread rule: one reactor.
#pragma once
#include <set>
#include <vector>

#include "backup/sites/home.h"
#include "backup/stream/stream_format.h"

namespace sp::sites {

class Quota {
 public:
  // Both outlive it.
  Quota(Home& home, const api::Site& site) : home_(home), site_(site) {}
  // For one more volume that becomes a snapshot. Code::no_space.
  Status take_row(const replicate::Head& head);
  struct Stream {
    replicate::Head head;
    std::set<std::string> companions;  // of its point, by identity: they have arrived, and stay
  };
  // Code::no_space.
  Task<Status> take_bytes(Stream& stream, std::string template_name, uint64_t bytes);
  Task<> note_refusal(Stream stream);

 private:
  void count_rows();
  Task<Status> count_bytes();
  Task<Status> await_recent_count();
  const map::Volume* refused_to_drop(const Stream& stream);
  Status book(const std::string& template_name, uint64_t bytes);

  Home& home_;
  const api::Site& site_;
  uint64_t rows_ = 0, landings_ = 0;
  uint32_t rows_until_count_ = 0;
  uint64_t used_bytes_ = 0;
  std::map<std::string, uint64_t> free_bytes_;  // by template
  std::optional<io::Instant> counted_at_;
  std::set<VolumeId> dropped_;             // or being dropped; the last count includes their bytes
  std::vector<Resolver<Status>> waiting_;  // for the count
  io::TaskGroup counting_;
};

}  // namespace sp::sites
