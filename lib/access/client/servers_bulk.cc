// How Servers holds large requests back while small ones are about (bulk_window.h).
#include <algorithm>

#include "access/client/servers.h"

namespace sp::client {

namespace {

constexpr io::Duration small_remembered = std::chrono::seconds(1);

}  // namespace

void Servers::note_small_request(io::Instant now) {
  any_small_until_ = small_until_ = now + small_remembered;
}

void Servers::note_small_requests_at(Link& link) {
  any_small_until_ = link.small_until = link.heard + small_remembered;
}

bool Servers::holds_bulk_back(const Link& link) const {
  return host_.clock.recent() < std::max(small_until_, link.small_until);
}

void Servers::request_bulk(const map::Service& server, VolumeId volume, wire::Message message,
                           Bulk kind, uint32_t bytes, Reply reply) {
  Link& link = link_to(server);
  BulkQueue& queue = link.bulk[static_cast<size_t>(kind)];
  if (!link.ready || (queue.waiting.empty() && !(link.waiting.empty() && has_room(link))))
    return request(server, volume, std::move(message), std::move(reply));
  Waiting asked{std::move(message), std::move(reply), {kind, bytes}, volume};
  if (!tick_timer_.armed()) tick_timer_.arm({}, [this] { tick(); });
  if (queue.waiting.empty() && (queue.window.has_room(bytes) || !holds_bulk_back(link))) {
    queue.window.sent(bytes, false, host_.clock.recent());
    return send(link, std::move(asked));
  }
  if (queue.waiting.empty()) queue.has_moved = true;
  queue.next_bytes = bytes;
  queue.waiting.push(volume, std::move(asked));
}

void Servers::pump_bulk(Link& link) {
  for (BulkQueue& queue : link.bulk) {
    while (!queue.waiting.empty() && has_room(link)) {
      const bool holds = holds_bulk_back(link);
      if (holds && !queue.window.has_room(queue.next_bytes)) break;
      Waiting next = queue.waiting.pop();
      queue.next_bytes = next.charge.bytes;
      next.charge.round = queue.window.sent(next.charge.bytes, holds, host_.clock.recent());
      send(link, std::move(next));
    }
  }
}

void Servers::end_charge(Link& link, Slot& slot) {
  const Charge charge = std::exchange(slot.charge, {});
  BulkQueue& queue = link.bulk[static_cast<size_t>(charge.kind)];
  queue.window.ended(charge.bytes, charge.round, link.heard - slot.since, link.heard);
  queue.has_moved = true;
}

// Requests of a set that cannot answer must not keep those of other sets waiting.
void Servers::watch_bulk(Link& link) {
  for (size_t kind = 0; kind < link.bulk.size(); kind++) {
    BulkQueue& queue = link.bulk[kind];
    if (std::exchange(queue.has_moved, false) || queue.waiting.empty()) continue;
    for (Slot& slot : link.slots)
      if (static_cast<size_t>(slot.charge.kind) == kind)
        queue.window.forget(std::exchange(slot.charge.bytes, 0));
    release(link, queue);
  }
  pump(link);
}

void Servers::release(Link& link, BulkQueue& queue) {
  while (!queue.waiting.empty()) {
    Waiting next = queue.waiting.pop();
    next.charge = {};
    const VolumeId volume = next.volume;
    link.waiting.push(volume, std::move(next));
  }
}

void Servers::release_bulk() {
  for (const auto& [id, link] : links_) {
    if (std::ranges::all_of(link->bulk, [](const auto& queue) { return queue.waiting.empty(); }))
      continue;
    for (BulkQueue& queue : link->bulk) release(*link, queue);
    pump(*link);
  }
}

}  // namespace sp::client
