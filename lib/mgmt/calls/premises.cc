// Changes by programs that have looked some time before, such as VolumeCare.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/calls/snapshots.h"
#include "mgmt/calls/trash.h"
#include "mgmt/jobs/expiry.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/moving.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

Result<map::Seen> read_seen(Context& context, const Value& element) {
  Fields faults(element);
  const auto was = read_deferred<SeenVolume>(faults);
  SP_CHECK(faults.finish());
  const std::string id = "~" + was.global_id;
  SP_TRY(const map::Volume* const row, was.snapshot ? context.snapshot(id) : context.volume(id));
  const map::Seen seen = map::seen_of(context.map(), row->id);
  const std::string shown = shown_name(context.map(), *row);
  const bool same = was.name == shown && was.tags == row->tags &&
                    was.delete_at_s == std::max<int64_t>(seen.delete_at_s, 0);
  if (same || SP_PLANTED_BUG(api_ignores_what_was_seen)) return seen;
  return Error(Code::stale,
               fmt::format("'{}' has another name, other tags or another date; look again", shown));
}

Result<map::PurgeVolumes> purge_command(Context& context, const SpPurge& request) {
  const map::Command plain = deletion_of(context, 0, request.now);
  map::PurgeVolumes purge;
  if (const auto* const trash = plain.get_if<map::TrashVolume>())
    purge = {{}, false, trash->deleted_ms, trash->due_ms};
  Fields versions(request.buckets.received);
  for (const auto& [name, value] : versions.object().members())
    purge.premise.buckets[name] = versions.number(name, 0, INT64_MAX).value_or(0);
  SP_CHECK(versions.finish());
  std::set<VolumeId> named;
  for (const Value& element : request.volumes.received.elements()) {
    SP_TRY(const map::Seen seen, read_seen(context, element));
    if (!named.insert(seen.volume).second)
      return Error(Code::invalid, "a volume or snapshot is named twice; name it once");
    purge.premise.volumes.push_back(seen);
  }
  SP_CHECK(map::check_premise(context.map(), purge.premise));
  return purge;
}

Reply commit_purge(Context& context, map::PurgeVolumes purge) {
  // So that the map has the changes that this service has made.
  SP_AWAIT_DONE(context.take_turn());
  const Status holds = map::check_premise(context.map(), purge.premise);
  if (!holds.ok()) co_return context.explain(holds.error());
  std::vector<std::string> names;
  for (const map::Seen& seen : purge.premise.volumes)
    names.push_back(shown_name(context.map(), context.map().volumes.at(seen.volume)));
  SP_AWAIT(const uint64_t index, context.propose(purge));
  for (const std::string& name : names) log_deletion(context, name, !purge.for_good);
  SP_AWAIT_CHECK(context.confirm(index));
  co_return context.ok();
}

Reply volumes_purge(Context& context, SpPurge request) {
  SP_CO_TRY(const map::PurgeVolumes purge, purge_command(context, request));
  if (purge.premise.volumes.empty()) co_return context.ok();
  std::vector<VolumeId> moving;
  for (const map::Seen& seen : purge.premise.volumes) {
    const bool moves = context.map().moves.contains(seen.volume);
    if (moves) moving.push_back(seen.volume);
    if (moves || user_of(context.map(), seen.volume) != nullptr)
      SP_AWAIT_CHECK(wait_until_detached(context, seen.volume));
  }
  const auto deletion = [&context, &purge] { return commit_purge(context, purge); };
  SP_AWAIT_RETURN(instead_of_moves(context, moving, deletion));
}

Reply snapshot_redate(Context& context, SpSnapshotRedate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  if (request.delete_at_s != 0 && request.delete_at_s * 1000 <= context.time_ms())
    faults.fault("targetDeleteDate is over: SpPurge deletes at once");
  SP_CO_CHECK(faults.finish());
  SP_CO_TRY(const map::Seen seen, read_seen(context, request.seen.received));
  if (!seen.snapshot) co_return Error(Code::invalid, "only a snapshot has a date; name one");
  auto& expiry = context.core().shared<ExpiryLocks>();
  if (expiry.is_expiring(seen.volume))
    co_return Error(Code::refused, "the snapshot is being deleted: its time has come");
  const io::AtExit kept = expiry.keep(seen.volume);
  SP_AWAIT_RETURN(context.commit(map::RedateSnapshot{seen, request.delete_at_s}));
}

}  // namespace

CallRows premise_calls() { return {volumes_purge, snapshot_redate}; }

}  // namespace sp::mgmt
