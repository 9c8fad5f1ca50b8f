// What a target service says of itself with its reports (wire/member_messages.h). Plain values.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::wire {

constexpr uint32_t report_sessions_max = 256, report_troubles_max = 16, report_name_max = 300;

struct TargetSession {                 // an NVMe controller, an iSCSI session
  std::string host, peer, portal;      // its name, its address, where it came in
  VolumeId volume = 0;                 // iSCSI; NVMe has all of the group
  uint32_t number = 0;                 // CNTLID, TSIH
  uint32_t connections = 0, open = 0;  // open: commands
  int64_t begun_ms = 0;
  uint64_t reads = 0, writes = 0, bytes_read = 0, bytes_written = 0, aborts = 0, refused = 0;
  std::string refused_last;  // a command that is not supported, or was malformed
};
struct TargetTrouble {
  std::string text;  // for people, with what to do
};
struct TargetNews {
  uint32_t session_count = 0;  // of which the list may have only some
  std::vector<TargetSession> sessions;
  std::vector<VolumeId> serving;  // exports or shares that hosts can use here
  std::vector<TargetTrouble> troubles;
};

}  // namespace sp::wire
