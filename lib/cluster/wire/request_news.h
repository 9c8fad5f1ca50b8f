// What a client or server says with its reports (wire/member_messages.h) of the requests that it
// has not answered yet. Plain values.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::wire {

// Younger requests are ordinary traffic, and over before a report arrives.
constexpr uint64_t request_told_after_us = 100'000;
constexpr uint32_t report_requests_max = 32;

enum class RequestKind : uint8_t {
  read,
  write,
  discard,
  look_up,  // which blocks or objects hold data
  upkeep,   // a record that a server has ordered by itself
  device,   // the oldest command that a drive has not completed
};

struct OpenRequest {
  RequestKind kind = RequestKind::read;
  ClientId client = 0;  // 0: it is of none
  VolumeId volume = 0;  // or 0
  uint64_t offset = 0, size = 0;
  uint64_t age_us = 0;
  DiskId disk = 0;            // at a server: the one that it is asked of, or 0
  std::vector<DiskId> peers;  // that owe an answer to it
  std::string waits_for;      // for people
};

struct RequestNews {
  bool is_told = false;  // false: the service is of a version that does not tell
  uint64_t count = 0;    // of all that are old enough
  std::vector<OpenRequest> oldest;

  // Counts a request of this age. Returns its row, to be filled in at once, or null if it is too
  // young or not among the oldest.
  OpenRequest* add(int64_t age_ns);
};

}  // namespace sp::wire
