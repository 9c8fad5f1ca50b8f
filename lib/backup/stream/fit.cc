#include "backup/stream/fit.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stream/stream_format.h"
#include "platform/base/units.h"
#include "platform/io/waits.h"

namespace sp::replicate {

namespace {

// What was just deleted may still be on its way out.
constexpr auto fit_pause = std::chrono::seconds(1);
constexpr int fit_looks_max = 5;  // without a gain of free space

Error does_not_fit(const api::SpIncomingSpace::Answer& space, uint64_t bytes) {
  const uint64_t free = space.free_bytes.value_or(0);
  const std::string trash = space.free_without_trash_bytes > free
                                ? fmt::format(" (without the trash: {}, and what it frees)",
                                              format_size(space.free_without_trash_bytes))
                                : "";
  return {Code::no_space,
          fmt::format("the data need at least {}, and template '{}' has {} of free space for "
                      "incoming data{}: delete volumes or snapshots with --now, add disks, or "
                      "choose another template",
                      format_size(bytes), space.template_name, format_size(free), trash)};
}

}  // namespace

Task<Status> check_fit(io::Reactor& reactor, FitCheck check) {
  SP_AWAIT_VALUE(auto space, check.ask());
  const auto free = [&space] {
    return space.ok() ? space->free_bytes.value_or(UINT64_MAX) : UINT64_MAX;
  };
  uint64_t bytes = 0, free_most = 0;
  if (check.least_bytes) {
    SP_AWAIT_VALUE(bytes, check.least_bytes(free()));
  }
  for (int looks = 0; bytes > free(); ++looks) {
    if (free() > free_most) looks = 0;
    if (looks == fit_looks_max) co_return does_not_fit(*space, bytes);
    free_most = std::max(free_most, free());
    SP_AWAIT_DONE(io::delay(reactor, fit_pause));
    SP_AWAIT_VALUE(space, check.ask());
  }
  co_return {};
}

Task<> pass_negligible_trash(io::Reactor& reactor, client::Volume& volume, AskSpace ask) {
  for (bool may_pass = false; !may_pass;) {
    SP_AWAIT_DONE(io::delay(reactor, fit_pause));
    if (volume.counters().without_room == 0) continue;
    SP_AWAIT_VALUE(const auto space, ask());
    may_pass = space.ok() && space->is_past_trash;
  }
  volume.set_writer(client::Writer::incoming_past_trash);
}

// Each block may have a record of its own, and one for the zeros after it.
uint64_t least_content_of(uint64_t stream_bytes) {
  const uint64_t records_bytes = stream_bytes - std::min<uint64_t>(stream_bytes, head_bytes_max);
  return records_bytes / (limits::block_bytes + 2 * sizeof(RecordHeader)) * limits::block_bytes;
}

Status with_space_needed(Status outcome, uint64_t size_bytes) {
  if (outcome.ok() || outcome.error().code() != Code::no_space || size_bytes == 0) return outcome;
  return std::move(outcome).error().with("the data need up to " + format_size(size_bytes));
}

}  // namespace sp::replicate
