#include "mgmt/service/unlocking.h"

#include "api/fields.h"
#include "cluster/map/lock.h"
#include "platform/io/waits.h"

namespace sp::mgmt {

namespace {

constexpr auto unlock_patience = std::chrono::seconds(30);
constexpr auto unlock_look_interval = std::chrono::milliseconds(50);

}  // namespace

Task<Result<size_t>> unlock_snapshots(io::Host& host, member::Member& member,
                                      std::vector<std::string> names) {
  const io::Instant deadline = host.clock.now() + unlock_patience;
  while (member.map().index == 0 || member.lease_until() <= host.clock.now()) {
    if (host.clock.now() >= deadline)
      co_return Error(Code::unreachable,
                      "the beacon of this node does not answer, or has no quorum: see sp-status");
    SP_AWAIT_DONE(io::delay(host.reactor, unlock_look_interval));
  }
  api::VolumeNames known;
  std::vector<VolumeId> ids;
  for (const std::string& name : names) {
    SP_CO_TRY(const map::Volume* const row, api::find_snapshot(member.map(), known, name));
    ids.push_back(row->id);
  }
  size_t count = 0;
  for (const VolumeId id : ids) {
    if (!map::is_locked(member.map(), id)) continue;
    // The length stays, so that the snapshot does not count as one that lacks its lock.
    map::UpdateVolume update{.volume = id};
    const uint64_t minutes = map::lock_in(member.map().volumes.at(id).tags).minutes;
    update.tags[map::lock_tag] = map::Lock{0, minutes}.text();
    const auto propose = [&](auto done) { member.command(update, done); };
    SP_AWAIT_CHECK(Task<Result<uint64_t>>::from_callback(propose));
    ++count;
  }
  co_return count;
}

}  // namespace sp::mgmt
