#include "mgmt/requests/safeguard_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "mgmt/planning/settings.h"
#include "platform/base/checksum.h"

namespace sp::mgmt {

namespace {

constexpr char safeguards_bucket[] = "sp-safeguards";
// Of each kind. Each change of a bucket sends all of it to every service.
constexpr size_t safeguard_events_kept = 100;
constexpr int64_t safeguard_event_shown_ms = 86'400'000;

std::string safeguard_key(SafeguardEvent event, int64_t time_ms) {
  return fmt::format("{}-{:010}", event == SafeguardEvent::warned ? "warned" : "stayed",
                     std::max<int64_t>(time_ms, 0) / 1000);
}

// The oldest comes first.
Pairs safeguard_events(const map::Map& map, SafeguardEvent event, int64_t since_ms) {
  const Pairs& all = pairs_of(map, safeguards_bucket);
  return {all.lower_bound(safeguard_key(event, since_ms)),
          all.upper_bound(safeguard_key(event, INT64_MAX))};
}

Task<Status> store_safeguard_event(Core& core, SafeguardEvent event, std::string text) {
  SP_AWAIT_CHECK(core.create_bucket(safeguards_bucket));
  map::SetBucket command{.name = safeguards_bucket};
  for (Pairs kept = safeguard_events(core.map(), event, 0); kept.size() >= safeguard_events_kept;
       kept.erase(kept.begin()))
    command.set[kept.begin()->first] = "";
  command.set[fmt::format("{}-{:08x}", safeguard_key(event, core.time_ms()),
                          crc32c(std::as_bytes(std::span(text))))] = text;
  SP_AWAIT_CHECK(core.propose(command));
  co_return {};
}

}  // namespace

Task<> record_safeguard(Core& core, SafeguardEvent event, std::string text) {
  if (text.empty()) co_return;
  const Pairs shown =
      safeguard_events(core.map(), event, core.time_ms() - safeguard_event_shown_ms);
  if (std::ranges::count(shown, text, &Pairs::value_type::second) != 0) co_return;
  core.host.log.warning("a safeguard warns", {{"what", text}});
  SP_AWAIT_VALUE(const Status stored, store_safeguard_event(core, event, text));
  if (!stored.ok())
    core.host.log.warning("sp-status will not show that warning",
                          {{"why", stored.error().message()}});
}

Task<> tell_safeguard(Context& context, SafeguardEvent event, std::string text) {
  if (!text.empty()) context.note(text);
  if (context.is_dry_run()) return Nothing{};
  return record_safeguard(context.core(), event, std::move(text));
}

std::string warnings_text(const std::string& change, const std::vector<std::string>& warnings) {
  return warnings.empty() ? "" : change + ": " + some_of(warnings);
}

void find_safeguard_events(const map::Map& map, int64_t now_ms, Findings& findings) {
  for (const SafeguardEvent event : {SafeguardEvent::warned, SafeguardEvent::stayed}) {
    const Pairs shown = safeguard_events(map, event, now_ms - safeguard_event_shown_ms);
    if (shown.empty()) continue;
    std::string text = shown.rbegin()->second;
    if (shown.size() > 1) text += fmt::format(" (and {} more in 24 hours)", shown.size() - 1);
    // A warning would stop whatever waits for a healthy cluster, for a day.
    findings.note(FindingCode::safeguard, text);
  }
}

}  // namespace sp::mgmt
