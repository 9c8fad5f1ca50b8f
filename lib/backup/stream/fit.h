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

using AskSpace = std::function<Task<Result<api::SpIncomingSpace::Answer>>()>;

struct FitCheck {
  AskSpace ask{};
  LeastBytes least_bytes{};  // empty: that is not known
};

// Code::no_space says how much the work needs. If the management service does not answer, or is too
// old, the work may begin.
Task<Status> check_fit(io::Reactor& reactor, FitCheck check);

// Servers stop incoming work for any entry of the trash. When they do, this lets the work go on if
// the cluster would delete none of the entries. It runs beside the work.
Task<> pass_negligible_trash(io::Reactor& reactor, client::Volume& volume, AskSpace ask);

// Of a stream that has this size, compressed or not.
uint64_t least_content_of(uint64_t stream_bytes);

// For work that the servers have stopped. `size_bytes`: 0 if unknown. Other outcomes do not change.
Status with_space_needed(Status outcome, uint64_t size_bytes);

}  // namespace sp::replicate
