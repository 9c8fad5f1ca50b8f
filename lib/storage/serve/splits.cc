#include "storage/serve/splits.h"

#include <memory>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {

bool is_outdated(const LocalDisk& disk, SetId set, SetSpan span) {
  const auto known = disk.set_counts.find(set.group);
  if (known == disk.set_counts.end() || SP_PLANTED_BUG(split_disk_begins_old_epoch)) return false;
  const uint32_t count = span.first == 0 ? known->second.first : span.count;
  return set.index < known->second.least && modulus_of(set.index, known->second.least) > count;
}

// `count`: the sets before `set` have been split as far as that.
void split_from(io::Host& host, LocalDisk& disk, SetId set, SetSpan span, uint32_t count,
                std::function<void(Status)> done) {
  for (; count < span.count; count *= 2) {
    const SetId earlier = set_before_split(set, count);
    const auto found = disk.replicas.find(earlier);
    if (found == disk.replicas.end()) continue;
    Replica& replica = *found->second;
    const auto record = disk.store->set_record(earlier);
    // A change that is in progress may be about to create the record.
    if (!replica.is_changing() && (!record || record->span.count > count)) continue;
    if (2 * count < span.count) SP_PROBE(serve_set_split_twice_at_once);
    const SetId half{set.group, static_cast<uint16_t>(earlier.index + count)};
    auto go_on = [&host, &disk, &replica, set, span, count, half,
                  done = std::move(done)](Status status) mutable {
      // Code::stale: nothing was split. After an earlier split, each half counts its own revisions.
      if (!status.ok() && status.error().code() != Code::stale) return done(std::move(status));
      const auto made = disk.store->set_record(half);
      if (status.ok() && made && made->sealed && !disk.replica(host, half).is_changing())
        disk.replica(host, half).come_from(replica);
      split_from(host, disk, set, span, 2 * count, std::move(done));
    };
    return replica.split({span.first, static_cast<uint16_t>(2 * count)}, std::move(go_on));
  }
  done({});
}

}  // namespace

void note_span(LocalDisk& disk, SetId set, SetSpan span) {
  if (span.first != 0) disk.set_counts[set.group].note(set, span);
}

void split_to(io::Host& host, LocalDisk& disk, SetId set, SetSpan span,
              std::function<void(Status)> done) {
  note_span(disk, set, span);
  split_from(host, disk, set, span, span.first, std::move(done));
}

void begin_epoch_at(io::Host& host, LocalDisk& disk, const wire::BeginEpoch& request,
                    Callback<void(wire::BeginEpochReply)> done) {
  const auto answer = std::make_shared<Callback<void(wire::BeginEpochReply)>>(std::move(done));
  const auto refuse = [answer](uint32_t epoch, std::string why) {
    wire::BeginEpochReply reply;
    reply.known = true;
    reply.epoch = epoch;
    reply.text = std::move(why);
    answer->call_once(std::move(reply));
  };
  if (!request.span.is_valid_for(request.set)) return refuse(0, "the set cannot have that span");
  split_to(host, disk, request.set, request.span, [=, &host, &disk](const Status& status) {
    if (!status.ok()) return refuse(0, status.error().message());
    if (is_outdated(disk, request.set, request.span)) {
      SP_PROBE(serve_epoch_of_before_split);
      return refuse(request.epoch + 1, "the set has been split since that epoch");
    }
    disk.replica(host, request.set).begin_epoch(request, std::move(*answer));
  });
}

}  // namespace sp::serve
