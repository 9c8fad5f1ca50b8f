#include "storage/upkeep/rebuild_pace.h"

#include <algorithm>

namespace sp::upkeep {

namespace {

// In blocks. A chunk costs a seek, however few it has.
constexpr uint32_t chunk_cost_min = 32;
constexpr uint32_t reading_max = 1024, unanswered_max = 3072, beside_clients_max = 256;
constexpr io::Duration clients_remembered = std::chrono::seconds(2);
// A receiver that hangs must not hold up the rebuilds of others.
constexpr io::Duration turn_max = std::chrono::seconds(2);

}  // namespace

RebuildPace::Turn::~Turn() {
  if (const auto pace = pace_.lock()) (*pace)->end(open_);
}

void RebuildPace::Turn::note_read() {
  const auto pace = pace_.lock();
  if (!pace) return;
  open_->is_read = true;
  (*pace)->wake();
}

void RebuildPace::ask(uint32_t blocks, bool is_urgent, Start start) {
  (is_urgent ? urgent_ : others_).push_back({std::max(blocks, chunk_cost_min), std::move(start)});
  wake();
}

void RebuildPace::tick(bool has_clients) {
  if (has_clients) clients_until_ = clock_.now() + clients_remembered;
  wake();
}

void RebuildPace::end(std::list<Open>::iterator open) {
  open_.erase(open);
  const io::Instant now = clock_.now();
  if (open_.empty()) rests_until_ = now + std::min(now - busy_since_, turn_max);
  wake();
}

void RebuildPace::wake() {
  if (urgent_.empty() && others_.empty()) return;
  const io::Duration rest = gives_way() ? rests_until_ - clock_.now() : io::Duration();
  timer_.arm(std::max(rest, io::Duration()), [this] { start_due(); });
}

void RebuildPace::start_due() {
  const io::Instant now = clock_.now();
  uint32_t reading = 0, unanswered = 0;
  for (const Open& open : open_) {
    if (now - open.since >= turn_max) continue;
    unanswered += open.cost;
    reading += open.is_read ? 0 : open.cost;
  }
  if (gives_way() && (unanswered > 0 || now < rests_until_)) return;
  if (unanswered == 0) busy_since_ = now;
  while (!urgent_.empty() || !others_.empty()) {
    auto& queue = urgent_.empty() ? others_ : urgent_;
    const uint32_t cost = queue.front().cost;
    if (unanswered > 0 && (reading + cost > reading_max ||
                           unanswered + cost > (gives_way() ? beside_clients_max : unanswered_max)))
      return;
    reading += cost;
    unanswered += cost;
    const Start start = std::move(queue.front().start);
    queue.pop_front();
    start(std::make_shared<Turn>(self_, open_.insert(open_.end(), {cost, now})));
  }
}

}  // namespace sp::upkeep
