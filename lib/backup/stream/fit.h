// The early check of work that brings data in. The servers stop such work in any case
// (storage/serve/marks.h). This check saves the time until then, so it refuses only what cannot
// fit. Thread rule: one reactor.
#pragma once
#include <functional>

#include "access/client/volume.h"
#include "api/calls/incoming.h"
#include "platform/base/task.h"

namespace sp::replicate {

// Yields how many bytes the work writes at least. It may yield 0 if `free_bytes` are surely enough.
using LeastBytes = std::function<Task<uint64_t>(uint64_t free_bytes)>;

struct FitCheck {
  std::function<Task<Result<api::SpIncomingSpace::Answer>>()> ask{};
  LeastBytes least_bytes{};  // empty: that is not known
};

// Yields as what the work has to write. Code::no_space says how much it needs. If the management
// service does not answer, or is too old, the work may begin.
Task<Result<client::Writer>> check_fit(io::Reactor& reactor, FitCheck check);

// Of a stream that has this size, compressed or not.
uint64_t least_content_of(uint64_t stream_bytes);

// For work that the servers have stopped. `size_bytes`: 0 if unknown. Other outcomes do not change.
Status with_space_needed(Status outcome, uint64_t size_bytes);

}  // namespace sp::replicate
