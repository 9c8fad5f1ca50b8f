#include "backup/volumecare/standing.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/fields.h"
#include "backup/volumecare/sections.h"

namespace sp::care {

namespace {

constexpr int64_t late_after_slots = 3;

std::string standing_state(const Estate& estate, const Now& now, const Standing& standing) {
  if (!standing.problem.empty()) return "misconfigured";
  if (standing.alive == nullptr)
    return standing.points[0].point->site.empty() ? "gone" : "received";
  const Policy* const policy = estate.policy_of(*standing.alive);
  if (policy == nullptr) return "unprotected";
  const Series* const own = estate.series(standing.entity);
  const Point* const newest = own == nullptr ? nullptr : newest_whole(*own);
  const int64_t since_s = newest != nullptr ? newest->time_s : standing.alive->volumes[0].created_s;
  if (now.host_s - since_s > late_after_slots * policy->every_s) return "late";
  return newest != nullptr ? "ok" : "new";
}

}  // namespace

std::map<std::string, Standing> standings_of(const Estate& estate, const Now& now,
                                             const std::string& chosen, bool judged) {
  std::map<std::string, Standing> all;
  const auto wanted = [&](const std::string& entity) { return chosen.empty() || entity == chosen; };
  for (const auto& [name, entity] : estate.entities)
    if (wanted(name)) all[name].alive = &entity;
  // The volumes of the chosen one may have had points under another name.
  std::set<uint64_t> former;  // by serial
  if (const auto entity = estate.entities.find(chosen); entity != estate.entities.end())
    for (const Point* const point : history_of(estate, entity->second))
      former.insert(point->serial);
  const auto is_former = [&](const Point& point) { return former.contains(point.serial); };
  for (const auto& [id, series] : estate.points) {
    if (!wanted(id.entity) && std::ranges::none_of(series, is_former)) continue;
    const auto whys =
        judged ? judge(estate, series, now) : std::vector<Why>(series.size(), Why::none);
    for (size_t i = 0; i < series.size(); ++i)
      if (wanted(id.entity) || is_former(series[i]))
        all[wanted(id.entity) ? id.entity : chosen].points.push_back({&series[i], whys[i]});
  }
  for (const Problem& problem : problems_of(estate)) {
    if (!wanted(problem.entity)) continue;
    std::string& text = all[problem.entity].problem;
    text += (text.empty() ? "" : "; ") + problem.text;
  }
  for (auto& [name, standing] : all) {
    const auto rank = [&entity = name](const KeptPoint& kept) {
      return std::tuple(!kept.point->earlier, kept.point->entity == entity,
                        !kept.point->has_tag(tag::fetched), kept.point->serial);
    };
    std::ranges::sort(standing.points, std::greater(), rank);
    for (const KeptPoint& kept : standing.points)
      if (standing.newest == nullptr && kept.point->whole() && !kept.point->earlier)
        standing.newest = kept.point;
    standing.entity = name;
    standing.policy = standing.alive ? standing.alive->policy : standing.points[0].point->policy;
    standing.state = standing_state(estate, now, standing);
  }
  return all;
}

// '_' is a blank, ":XX" any other byte that a tag cannot have.
std::string reason_tag(std::string_view reason) {
  std::string text;
  for (const char c : reason) {
    const bool plain = c == '-' || c == '.' || (c != '_' && is_plain_name({&c, 1}));
    text += c == ' ' ? "_"
            : plain  ? std::string(1, c)
                     : fmt::format(":{:02x}", static_cast<unsigned char>(c));
  }
  return text;
}

std::string short_reason_tag(std::string_view reason) {
  reason = reason.substr(0, api::given_name_bytes_max);
  while (reason_tag(reason).size() > api::given_name_bytes_max) reason.remove_suffix(1);
  return reason_tag(reason);
}

std::string reason_of(const Point& point) {
  std::string_view text;
  for (const Row& snapshot : point.snapshots)
    if (text.empty()) text = snapshot.tag(tag::hold);
  return reason_from_tag(text);
}

std::string reason_from_tag(std::string_view text) {
  std::string reason;
  for (size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const char* const digits = text.data() + i + 1;
    if (text[i] == ':' && i + 2 < text.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2)
      reason += static_cast<char>(byte), i += 2;
    else
      reason += text[i] == '_' ? ' ' : text[i];
  }
  return reason;
}

}  // namespace sp::care
