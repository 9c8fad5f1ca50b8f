#include "mgmt/calls/page.h"

#include <algorithm>
#include <sstream>

#include "cluster/wire/route.h"
#include "mgmt/planning/data_effect.h"
#include "mgmt/planning/disk_state.h"
#include "mgmt/planning/down_reasons.h"
#include "mgmt/planning/planned_warnings.h"

namespace sp::mgmt {

namespace {

char small_letter(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
bool is_figure(char c) { return c >= '0' && c <= '9'; }

// Takes the number in front away, and gives it without leading zeros.
std::string_view take_figures(std::string_view& text) {
  size_t end = 0, begin = 0;
  while (end < text.size() && is_figure(text[end])) ++end;
  while (begin < end && text[begin] == '0') ++begin;
  const std::string_view number = text.substr(begin, end - begin);
  text.remove_prefix(end);
  return number;
}

void put_effect(Json& json, const DataEffect& effect) {
  const char* const severity = effect.kind > DataEffect::Kind::available ? "critical"
                               : effect.kind == DataEffect::Kind::none   ? "note"
                                                                         : "warning";
  json.key("effect").begin_object().put("severity", severity).put("text", effect.text());
  json.end_object();
}

// Into an open object.
void put_layout_disk(Json& json, const map::Disk& disk, const DiskStates& states,
                     const member::DiskReport* report) {
  json.put_number("id", disk.id).put_number("server", disk.server.instance);
  json.put("device", disk.device).put("model", disk.model).put("serial", disk.serial);
  json.put("description", disk.description).put_number("capacity", disk.capacity_bytes);
  states.put_state(json, disk.id);
  if (report != nullptr) {
    json.put_number("used", report->blocks_used * limits::block_bytes);
    json.put_number("percent", filling_of(*report).percent);
  }
}

Reply layout(Context& context) {
  Reports reports;
  if (context.member().connected() || context.member().looks_on()) {
    SP_AWAIT_VALUE(Result<Reports> received, context.reports());
    if (received.ok()) reports = std::move(*received);
  }
  const map::Map& map = context.map();
  const DiskStates states(map, reports, context.time_ms());
  std::map<DiskId, const member::DiskReport*> filled;
  for (const auto& service : reports)
    for (const auto& disk : service.report.disks)
      if (map.disk_serves(disk.disk) && map.disks.at(disk.disk).server == service.service)
        filled[disk.disk] = &disk;
  std::map<DiskId, DataEffect> effects = effects_of_down_disks(map);
  Json json;
  json.begin_object().put_number("self", context.self().node).key("nodes").begin_array();
  for (const auto& [id, node] : map.nodes) {
    json.begin_object().put_number("id", id).put("name", node.name).put("faultSet", node.fault_set);
    const auto beacon = io::Address::parse(node.address);
    json.put("address", beacon.ok() ? beacon->host : "");
    json.put_boolean("up", node.up).put_boolean("voting", node.voting);
    if (!node.room.empty()) json.put("room", node.room);
    if (is_expected_down(map, id, context.time_ms()))
      json.put("maintenance", map.maintenance.at(id).description);
    if (const auto mgmt = map.services.find({ServiceKind::mgmt, id, 1});
        mgmt != map.services.end()) {
      const auto addresses = wire::addresses_of(map, mgmt->first);
      json.put("mgmt", addresses.empty() ? "" : addresses.front().text())
          .put_boolean("mgmtUp", mgmt->second.up);
    }
    json.key("disks").begin_array();
    std::optional<DataEffect> of_node;
    for (const auto& [number, disk] : map.disks) {
      if (disk.server.node != id) continue;
      put_layout_disk(json.begin_object(), disk, states, filled[number]);
      if (!map.disk_serves(number)) {
        const DownReason reason = why_down(map, reports, number);
        json.put("downReason", reason.text);
        json.put_boolean("serverDown", reason.cause == DownCause::server);
        put_effect(json, effects[number]);
        (of_node ? *of_node : of_node.emplace()).add(effects[number]);
      }
      json.end_object();
    }
    json.end_array();
    if (of_node) put_effect(json, *of_node);
    json.end_object();
  }
  co_return json.end_array().end_object().take();
}

}  // namespace

Paging::Paging(const PageQuery& query) : offset_(query.offset), limit_(query.limit) {
  std::string match = query.match;
  std::ranges::transform(match, match.begin(), small_letter);
  std::istringstream words(match);
  for (std::string word; words >> word;)
    if (std::ranges::count(words_, word) == 0) words_.push_back(word);
}

bool Paging::matches(std::string text) const {
  std::ranges::transform(text, text.begin(), small_letter);
  return std::ranges::all_of(
      words_, [&](const std::string& word) { return text.find(word) != std::string::npos; });
}

std::pair<size_t, size_t> Paging::range(size_t rows) const {
  const size_t first = offset_ < rows ? offset_ : rows == 0 ? 0 : (rows - 1) / limit_ * limit_;
  return {first, std::min(rows, first + limit_)};
}

bool comes_before(std::string_view a, std::string_view b) {
  std::string_view x = a, y = b;
  while (!x.empty() && !y.empty()) {
    if (is_figure(x[0]) && is_figure(y[0])) {
      const std::string_view m = take_figures(x), n = take_figures(y);
      if (m != n) return m.size() != n.size() ? m.size() < n.size() : m < n;
    } else if (small_letter(x[0]) != small_letter(y[0])) {
      return small_letter(x[0]) < small_letter(y[0]);
    } else {
      x.remove_prefix(1), y.remove_prefix(1);
    }
  }
  return x.empty() != y.empty() ? x.empty() : a < b;
}

CallRows page_calls() {
  return {{{"GET", "SpLayout", "List the nodes with their disks, as the web page shows them.",
            needs(Role::viewer), even_without_quorum},
           layout}};
}

}  // namespace sp::mgmt
