// A write that a primary has ordered and not yet decided. Plain values.
#pragma once
#include <array>

#include "cluster/wire/copy_messages.h"
#include "platform/base/early_version.h"
#include "storage/serve/client_request.h"

namespace sp::serve {

struct OrderedWrite {
  wire::Prepare prepare;
  Buffer data;
  bool loaded = false, loading = false;
  bool upkeep = false;        // ordered by nobody's request; counted in Context::upkeep
  uint32_t acked = 0;         // bit per copy
  uint32_t failed = 0;        // those of them that could not show its content
  uint32_t blocks = 0;        // that it takes on a disk
  uint32_t counts = 0;        // bit per copy for which they count as under way (Space)
  Version early;              // of a direct write
  uint32_t has_early = 0;     // bit per copy that should have its content, and needs only its order
  bool is_untold = false;     // its order waits for a list, and so do those of all later writes
  io::Duration told_after{};  // how long it has waited for that list
  uint64_t link = 0, request = 0;
  bool answers_direct = false;  // that request is answered when the primary's own disk has it
  GrantNumber grant = 0;        // for the answer to that request
  uint64_t idle_link = 0;       // of the end of an idle grant: reads over this link need not wait
  io::Instant since;
  std::array<io::Duration, limits::copies_in_rooms> acked_after{};  // by the first acting copies
  Ticket ticket;
  // When the copy at this place was asked. The primary's own disk has place 0.
  io::Instant asked(size_t place) const { return place == 0 ? since : since + told_after; }
  void note_acked(size_t place, io::Instant now) {
    acked |= 1u << place;
    if (place < acked_after.size()) acked_after[place] = now - asked(place);
  }
  void forget_client() {
    link = idle_link = 0;
    ticket = {};
    answers_direct = false;
    grant = 0;
  }
};

}  // namespace sp::serve
