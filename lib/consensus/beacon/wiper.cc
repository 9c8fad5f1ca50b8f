#include "consensus/beacon/wiper.h"

#include <algorithm>

#include "cluster/map/host_secrets.h"

namespace sp::beacon {

namespace {

constexpr auto wipe_again_after = std::chrono::seconds(5);

}  // namespace

void Wiper::tick(Consensus& consensus) {
  const map::Map& map = consensus.state().map();
  const map::Sealing* const sealing = map::sealing_of(map);
  if (sealing == nullptr || is_busy_ || host_.clock.now() < next_) return;
  if (!map.nodes.contains(self_) || std::ranges::binary_search(sealing->wiped, self_)) return;
  if (map::sealing_progress(map).hosts_in_clear != 0) return;
  is_busy_ = true;
  if (wiped_round_ == sealing->round)
    return proposals_.propose(map::encode(map::NoteWiped{self_, sealing->round}), false,
                              [this](const Result<uint64_t>& agreed) {
                                ended(agreed.ok() ? Status() : Status(agreed.error()));
                              });
  consensus.wipe([this, round = sealing->round](const Status& status) {
    if (status.ok()) wiped_round_ = round;
    ended(status);
  });
  // The log is compacted only up to a command. This one is stale, and changes nothing.
  if (consensus.raft().last_index() > map.index)
    proposals_.propose(map::encode(map::NoteWiped{self_, UINT32_MAX}), false,
                       [](const Result<uint64_t>&) {});
}

void Wiper::ended(const Status& status) {
  is_busy_ = false;
  if (status.ok()) return;
  next_ = host_.clock.now() + wipe_again_after;
  host_.log.warning("the wiping of old secrets is not finished, and is tried again",
                    {{"why", status.error().message()}});
}

}  // namespace sp::beacon
