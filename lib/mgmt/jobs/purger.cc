#include "mgmt/jobs/purger.h"

#include "mgmt/core.h"
#include "platform/io/buggify.h"

namespace sp::api {

namespace {

constexpr uint32_t purge_late_ms_max = 3000;

}  // namespace

void Purger::propose(map::Command command, std::function<void()> over) {
  const auto send = [core = core_.get()](const map::Command& what, std::function<void()> then) {
    core->member.command(what, [then = std::move(then)](const Result<uint64_t>&) { then(); });
  };
  const uint32_t draw =
      command.is<map::PurgeVolumes>() ? SP_BUGGIFY(api_purges_late, core_->host) : 0;
  if (draw == 0) return send(command, std::move(over));
  if (draw % 2 == 0) std::exchange(over, [] {})();  // its answer is lost, too
  late_.remove_if([](const io::Timer& timer) { return !timer.armed(); });
  const auto work = std::make_shared<std::function<void()>>(
      [send, command = std::move(command), over = std::move(over)] { send(command, over); });
  late_.emplace_back(core_->host.reactor)
      .arm(std::chrono::milliseconds(1 + draw / 2 % purge_late_ms_max), [work] { (*work)(); });
}

}  // namespace sp::api
