#include "tools/admin/security_verbs.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/member_scope.h"

namespace sp::cli {

namespace {

constexpr const char* security_columns = "point POINT, state STATE, risk RISK, step STEP";

bool is_open_point(const api::Value& point) { return point["state"].text_or_empty() == "open"; }

// Empty: the member has closed all its points.
std::string risk_of_member(Remote& remote, const std::string& name) {
  const std::string asked = remote.member();
  remote.set_member(name);
  const auto answer = remote.get("SpSecurity");
  remote.set_member(asked);
  if (!answer.ok())
    return fmt::format("member '{}' was not checked ({})", name, answer.error().message());
  std::vector<std::string> points;
  for (const api::Value& point : (*answer)["points"].elements())
    if (is_open_point(point)) points.push_back(point["point"].text_or_empty());
  return points.empty() ? ""
                        : fmt::format("member '{}' leaves open: {}", name, fmt::join(points, ", "));
}

// The tokens and the management nodes of each member have their rights in all members.
Result<api::Value> points_of_system(Remote& remote) {
  SP_TRY(api::Value own, remote.get("SpSecurity"));
  api::Value points = own.take("points");
  SP_TRY(const api::Value system, remote.get("SpSystem"));
  const auto members = other_members(system);
  if (members.empty() || points.array() == nullptr) return points;
  std::vector<std::string> risks;
  for (const std::string& name : members)
    if (std::string risk = risk_of_member(remote, name); !risk.empty())
      risks.push_back(std::move(risk));
  api::Json json;
  json.begin_object().put("point", "members").put("state", risks.empty() ? "closed" : "open");
  json.put("risk", fmt::format("{}", fmt::join(risks, "; ")));
  json.put("step", risks.empty() ? "" : "sp-security --in MEMBER");
  SP_TRY(api::Value point, api::parse_json(json.end_object().take()));
  points.array()->push_back(std::move(point));
  return points;
}

}  // namespace

int list_security_points(Remote& remote) {
  const auto points = points_of_system(remote);
  return points.ok() ? remote.print(*points, security_columns) : remote.failed(points.error());
}

int check_security_points(Remote& remote) {
  const auto points = points_of_system(remote);
  if (!points.ok()) return remote.failed(points.error());
  const bool has_open = std::ranges::any_of(points->elements(), is_open_point);
  if (has_open || remote.output.format == Format::json)
    remote.print(*points, security_columns, false, is_open_point);
  return has_open ? 1 : 0;
}

}  // namespace sp::cli
