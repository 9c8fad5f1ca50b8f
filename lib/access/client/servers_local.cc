// Servers of the own node are reached through shared memory, and over TCP while that fails.
#include <algorithm>

#include "access/client/servers.h"
#include "cluster/wire/handshake.h"
#include "cluster/wire/networks.h"

namespace sp::client {

namespace {
constexpr io::Duration local_pause_min = std::chrono::seconds(1);
constexpr io::Duration local_pause_max = std::chrono::seconds(30);
}  // namespace

bool Servers::is_local_due(const Link& link) const {
  return !link.is_shared && !link.attempt && networks_->may_dial_locally(link.service) &&
         host_.clock.now() >= link.local_next;
}

// Also beside a connection over TCP, which it then replaces.
void Servers::dial_locally(Link& link) {
  const auto take = [this, &link](Result<std::unique_ptr<io::Socket>> socket) {
    link.attempt.reset();
    if (!socket.ok()) {
      const Error& why = socket.error();
      local_failed(link, why);
      if (link.connection) return;
      // The requests do not wait a second time for a server that hangs.
      return why.code() == Code::timed_out ? lost(link, why) : dial(link);
    }
    if (link.connection) {
      lost(link, Error(Code::closed, "the server can be reached through shared memory again"));
      link.redial.cancel();
    }
    link.is_shared = true;
    link.local_failure.reset();
    start(link, std::move(socket).value());
  };
  link.attempt = networks_->dial_locally(link.service, link.start_id, take);
}

void Servers::local_failed(Link& link, const Error& why) {
  const io::Instant now = host_.clock.now();
  if (link.is_shared && now - link.local_next > local_pause_max)
    link.local_pause = {};  // it had worked for long
  link.local_pause = std::clamp(2 * link.local_pause, local_pause_min, local_pause_max);
  link.local_next = now + link.local_pause;
  if (link.is_shared || !link.ready) link.local_failure = why;
}

// The reason is logged only when TCP works. Otherwise the server is simply down.
void Servers::report_fallbacks() {
  uint64_t count = 0;
  for (auto at = links_.lower_bound({ServiceKind::server, self_.service.node, 0});
       at != links_.end() && networks_->may_dial_locally(at->first); ++at) {
    Link& link = *at->second;
    if (!link.ready || link.is_shared) continue;
    ++count;
    const std::optional<Error> why = std::exchange(link.local_failure, {});
    if (!why) continue;
    // A server may have no socket, and commands must stay quiet beside it.
    const auto say = why->code() == Code::unreachable ? &Log::info : &Log::warning;
    (host_.log.*say)("a server of this node is reached without shared memory: see sp-serve(8)",
                     {{"server", wire::service_text(link.service)}, {"why", why->message()}});
  }
  networks_->set_local_fallbacks(count);
}

}  // namespace sp::client
