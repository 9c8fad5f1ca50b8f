#include "api/acknowledged.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <chrono>

#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr size_t acknowledged_key_bytes_max = 1000;
constexpr uint64_t acknowledged_day_s = 86400;

constexpr FindingCode standing_codes[] = {
    FindingCode::disk_errors,   FindingCode::disk_full,     FindingCode::disk_retired,
    FindingCode::disk_drained,  FindingCode::scrub_late,    FindingCode::drive_worn,
    FindingCode::drive_failing, FindingCode::drive_hot,     FindingCode::min_copies,
    FindingCode::placement,     FindingCode::target_alone,  FindingCode::member_unreachable,
    FindingCode::journal,       FindingCode::single_point,  FindingCode::copies_crowded,
    FindingCode::room_setup,    FindingCode::token_destroys};

bool may_stand(const Finding& finding) {
  return finding.severity == Severity::warning &&
         std::ranges::count(standing_codes, finding.code) > 0;
}

std::string acknowledged_key(const Finding& finding) {
  return (code_text(finding.code) + " " + finding.text).substr(0, acknowledged_key_bytes_max);
}

int64_t left_ms(const std::string& until, int64_t now_ms) {
  const auto until_ms = parse_number(until, INT64_MAX);
  return until_ms.ok() ? static_cast<int64_t>(*until_ms) - now_ms : 0;
}

}  // namespace

Result<FindingCode> parse_acknowledged_code(const std::string& text) {
  std::string wanted = text;
  for (char& c : wanted) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  std::vector<std::string> all;
  for (const FindingCode code : standing_codes) {
    if (code_text(code) == wanted) return code;
    all.push_back(code_text(code));
  }
  return Error(Code::invalid, fmt::format("code: '{}' cannot be acknowledged; these can: {}",
                                          text.substr(0, 64), fmt::join(all, ", ")));
}

Findings with_acknowledged(const Findings& findings, const Acknowledged& pairs, int64_t now_ms) {
  Findings shown;
  for (const Finding& finding : findings.all()) {
    const auto found = may_stand(finding) ? pairs.find(acknowledged_key(finding)) : pairs.end();
    const int64_t left = found == pairs.end() ? 0 : left_ms(found->second, now_ms);
    Finding& copy = shown.add(finding.severity, finding.code, "") = finding;
    if (left <= 0) continue;
    const auto hours = std::chrono::ceil<std::chrono::hours>(std::chrono::milliseconds(left));
    copy.severity = Severity::note;
    copy.text += fmt::format(" (acknowledged for {} more)", format_duration(hours));
  }
  return shown;
}

void Acknowledging::put(Json& json) const {
  json.put_number("seconds", seconds).key("warnings").begin_array();
  for (const std::string& text : texts) json.text(text);
  json.end_array();
}

Result<Acknowledging> acknowledge(const SpAcknowledge& request, const Findings& findings,
                                  const Acknowledged& pairs, int64_t now_ms) {
  SP_TRY(const FindingCode code, parse_acknowledged_code(request.code));
  // A media error is a warning for a day, and the next one has the same text.
  const uint64_t usual_s = (code == FindingCode::drive_failing ? 1 : 30) * acknowledged_day_s;
  Acknowledging made{.seconds = request.seconds.value_or(usual_s)};
  for (const auto& [key, until] : pairs)
    if (left_ms(until, now_ms) <= 0 ||
        (made.seconds == 0 && key.starts_with(code_text(code) + " ")))
      made.changes[key] = "";
  if (made.seconds == 0) return made;
  for (const Finding& finding : findings.all()) {
    if (finding.code != code || !may_stand(finding)) continue;
    made.changes[acknowledged_key(finding)] =
        std::to_string(now_ms + static_cast<int64_t>(made.seconds) * 1000);
    made.texts.push_back(finding.text);
  }
  if (!made.texts.empty()) return made;
  return Error(Code::not_found,
               fmt::format("there is no warning {} now: see sp-status", code_text(code)));
}

}  // namespace sp::api
