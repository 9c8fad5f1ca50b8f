#include "mgmt/jobs/sealer.h"

#include <fmt/format.h>

#include "cluster/map/host_secrets.h"
#include "mgmt/core.h"
#include "mgmt/sealing.h"

namespace sp::api {

namespace {

constexpr io::Duration sealing_step_pause = std::chrono::milliseconds(10);
// After a failure. An inactive service also leaves so much time to the active one.
constexpr io::Duration sealing_retry_pause = std::chrono::seconds(1);

}  // namespace

Sealer::Sealer(std::shared_ptr<Core> core) : core_(std::move(core)), timer_(core_->host.reactor) {}

std::string Sealer::situation() const {
  const map::Map& map = core_->member.map();
  const map::Sealing* const sealing = map::sealing_of(map);
  if (sealing == nullptr) return "";
  return fmt::format("{} {} {} {}", sealing->revision, map.cluster.trust_version, map.nodes.size(),
                     map.cluster.recovery_key);
}

void Sealer::map_changed() {
  if (is_busy_ || seen_ == situation()) return;
  seen_ = situation();
  if (timer_.armed() && core_->in_place()) return;
  timer_.arm(core_->in_place() ? sealing_step_pause : sealing_retry_pause, [this] { look(); });
}

void Sealer::look() {
  const map::Map& map = core_->member.map();
  const auto keys = wire::open_keys(map, core_->options.access.node_keys.get());
  if (!keys.ok()) return timer_.arm(sealing_retry_pause, [this] { look(); });
  const auto step = next_sealing_step(map, core_->options.self.node, *keys, core_->host.random);
  if (!step) return;
  is_busy_ = true;
  core_->member.command(*step, life_.guard([this](const Result<uint64_t>& agreed) {
    is_busy_ = false;
    timer_.arm(agreed.ok() ? sealing_step_pause : sealing_retry_pause, [this] { look(); });
  }));
}

}  // namespace sp::api
