#include "audit/monitor.h"

namespace sp::audit {

namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr auto news_interval = std::chrono::seconds(60);

}  // namespace

void Monitor::log_news(const Health& health) {
  if (std::exchange(logged_why_, health.why) != health.why) {
    if (health.why.empty())
      host_.log.info("the audit log is written again", {{"lost", health.lost}});
    else
      host_.log.warning("the audit log cannot be written", {{"why", health.why}});
  }
  if (host_.clock.now() < next_heads_) return;
  next_heads_ = host_.clock.now() + news_interval;
  for (const auto& [chain, head] : health.flushed_heads)
    if (std::exchange(logged_sequences_[chain], head.sequence) != head.sequence)
      host_.log.info("audit chain",
                     {{"chain", chain}, {"sequence", head.sequence}, {"hash", head.hash}});
}

std::optional<map::Command> Monitor::tick(const map::Map& map) {
  const io::Instant now = host_.clock.now();
  if (now < next_look_) return std::nullopt;
  next_look_ = now + look_interval;
  const Health health = store_.health();
  log_news(health);
  if (!health.has_tried) return std::nullopt;
  const auto found = map.audit_losses.find(self_);
  const map::AuditLoss told = found == map.audit_losses.end() ? map::AuditLoss() : found->second;
  const bool fails = !health.why.empty();
  // What waited in an earlier process is lost, so its count stays.
  const uint64_t records =
      health.has_failed ? health.lost + (fails ? health.waiting : 0) : told.records;
  const bool has_turned = fails == told.why.empty();
  if (!has_turned && (records == told.records || now < next_count_)) return std::nullopt;
  next_count_ = now + news_interval;
  return map::NoteAuditLoss{{self_, records, host_.clock.wall_ms(), health.why}};
}

}  // namespace sp::audit
