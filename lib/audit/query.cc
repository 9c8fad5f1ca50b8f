#include "audit/query.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "platform/base/text.h"

namespace sp::audit {

namespace {

std::string_view without_tilde(std::string_view volume) {
  return volume.substr(volume.starts_with('~') ? 1 : 0);
}

// Which record stands for a request. An agreed command outranks a failure, because a request may
// fail, or lose its service, after it has changed something.
enum class Rank { begun, unknown, refused_command, failed_request, agreed_command, done_request };

Rank folding_rank(const Record& record) {
  if (record.outcome == "begun") return Rank::begun;
  if (record.outcome == "unknown") return Rank::unknown;
  const bool is_ok = record.outcome == "ok";
  if (record.kind == "command") return is_ok ? Rank::agreed_command : Rank::refused_command;
  return is_ok ? Rank::done_request : Rank::failed_request;
}

// Each name of a call or a command has a capital letter.
bool is_part_of_name(std::string_view call) {
  return std::ranges::none_of(call, [](char c) { return c >= 'A' && c <= 'Z'; });
}

bool matches_call(std::string_view name, std::string_view wanted) {
  if (!is_part_of_name(wanted)) return name == wanted;
  return !wanted.empty() && lower_case(name).find(wanted) != std::string::npos;
}

}  // namespace

void add_volumes(Record& record, const std::vector<NamedVolume>& volumes) {
  for (const NamedVolume& volume : volumes) {
    const auto same = std::ranges::find_if(record.volumes, [&volume](const NamedVolume& known) {
      return known.name == volume.name &&
             (known.id == volume.id || known.id.empty() || volume.id.empty());
    });
    if (same == record.volumes.end())
      record.volumes.push_back(volume);
    else if (same->id.empty())
      same->id = volume.id;
  }
}

bool Query::selects(const Record& record) const {
  if (is_folded && (record.kind == "start" || record.kind == "gap")) return false;
  const auto is_wanted = [this](const NamedVolume& named) {
    return named.name == volume || named.id == without_tilde(volume);
  };
  const bool has_failed = !record.outcome.empty() && record.outcome != "ok" &&
                          record.outcome != "begun" && record.outcome != "unknown";
  return record.time_ms >= since_ms && record.time_ms < until_ms &&
         (token.empty() || record.token == token || record.token_id == token) &&
         (tenant.empty() || record.tenant == tenant) &&
         (call.empty() || matches_call(record.call, call) || matches_call(record.command, call)) &&
         (volume.empty() || std::ranges::any_of(record.volumes, is_wanted)) &&
         (!refused || has_failed);
}

bool Query::may_select(std::string_view line) const {
  const auto has = [line](std::string_view text) { return line.find(text) != line.npos; };
  if (refused && (has(R"("outcome":"ok")") || has(R"("outcome":"begun")"))) return false;
  return has(token) && has(tenant) && (is_part_of_name(call) || has(call)) &&
         has(without_tilde(volume));
}

std::string to_json(const std::vector<Verdict>& verdicts) {
  api::Json json;
  json.begin_array();
  for (const Verdict& verdict : verdicts) {
    json.begin_object().put_number("node", verdict.node).put("chain", verdict.chain);
    json.put_number("records", verdict.records).put_number("lost", verdict.lost);
    json.put("first", verdict.records == 0 ? "" : time_text(verdict.first_ms));
    json.put("last", verdict.records == 0 ? "" : time_text(verdict.last_ms));
    json.put_boolean("intact", verdict.fault.empty()).put("fault", verdict.fault);
    json.put("hash", verdict.hash).key("found").begin_array();
    for (const std::string& hash : verdict.found) json.text(hash);
    json.end_array().end_object();
  }
  return json.end_array().take();
}

void sort_newest_first(std::vector<Record>& records) {
  std::ranges::stable_sort(records, std::greater<>(), [](const Record& record) {
    return std::pair(record.time_ms, record.index);
  });
}

std::string folding_key(const Record& record) {
  if (!record.request.empty()) return record.request;
  if (record.kind == "command")
    return fmt::format("{} {} {}", record.era, record.index, record.command);
  return record.hash;
}

std::vector<Record> fold(std::vector<Record> records) {
  std::vector<Record> folded;
  std::map<std::string, size_t> places;
  for (Record& record : records) {
    const auto [place, is_new] = places.emplace(folding_key(record), folded.size());
    if (is_new) {
      add_volumes(record, std::exchange(record.volumes, {}));  // each of them once
      folded.push_back(std::move(record));
      continue;
    }
    Record& kept = folded[place->second];
    if (folding_rank(record) > folding_rank(kept)) std::swap(record, kept);
    add_volumes(kept, record.volumes);
    if (folding_rank(record) == Rank::failed_request && record.hash != kept.hash)
      folded.push_back(std::move(record));
  }
  sort_newest_first(folded);
  return folded;
}

}  // namespace sp::audit
