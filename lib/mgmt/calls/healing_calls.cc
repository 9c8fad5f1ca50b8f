// Calls about the settings and the state of healing (mgmt/healing.h).
#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/healing.h"

namespace sp::api {

namespace {

constexpr uint64_t heal_after_s_max = uint64_t{30} * 24 * 3600;
constexpr uint64_t move_rate_min = 1 << 20, move_rate_max = uint64_t{1} << 40;

std::string_view hindrance_name(const HealingVerdict& verdict) {
  if (!verdict.obstacle) return "";
  switch (verdict.obstacle->kind) {
    case map::Hindrance::off: return "off";
    case map::Hindrance::only_copy: return "onlyCopy";
    case map::Hindrance::fault_sets: return "faultSets";
    case map::Hindrance::maintenance: return "maintenance";
    case map::Hindrance::paused: return "paused";
    case map::Hindrance::delay: return "delay";
    case map::Hindrance::placement: return "placement";
    case map::Hindrance::space: return "space";
    case map::Hindrance::uncounted: return "uncounted";
  }
  SP_UNREACHABLE();
}

void put_verdict(Json& json, std::string_view name, const HealingVerdict& verdict) {
  const auto left = std::chrono::ceil<std::chrono::seconds>(verdict.left);
  json.key(name).begin_object().put_numbers("disks", verdict.disks);
  json.put("waitsFor", hindrance_name(verdict));
  json.put("reason", verdict.obstacle ? verdict.obstacle->why : "");
  json.put_number("secondsLeft", static_cast<uint64_t>(left.count())).end_object();
}

void healing_show(const ContextPtr& context) {
  const map::Map& map = context->map();
  const bool has_level = map.cluster.feature_level >= map::level_of_healing;
  const io::Instant now = context->host().clock.now();
  const HealingWatch& watch = context->core().healing;
  Json json;
  json.begin_object().put_boolean("healing", has_level && !map.cluster.healing_off);
  json.put_number("afterSeconds", map::heal_after_s(map.cluster));
  json.put_number("moveRate", map::move_rate(map.cluster));
  json.put_boolean("splitting", has_level && !map.cluster.splitting_off);
  put_verdict(json, "down", judge_healing(map, watch, now, context->time_ms()));
  put_verdict(json, "back", judge_return(map, watch, now));
  std::vector<DiskId> healed;
  for (const auto& [disk, care] : map.disk_care)
    if (map::is_healed(map, disk)) healed.push_back(disk);
  json.put_numbers("healed", healed).put_boolean("rebuilding", map::is_rebuilding(map));
  context->reply(json.end_object().take());
}

void healing_set(const ContextPtr& context) {
  Fields fields(context->json());
  map::SetHealing command;
  if (const auto on = fields.boolean("healing")) command.healing_off = !*on;
  if (const auto on = fields.boolean("splitting")) command.splitting_off = !*on;
  if (const auto seconds = fields.number("afterSeconds", 0, heal_after_s_max))
    command.heal_after_s = static_cast<uint32_t>(*seconds);
  command.move_bytes_per_second = fields.number("moveRate", 0, move_rate_max);
  if (const uint64_t rate = command.move_bytes_per_second.value_or(0);
      rate != 0 && rate < move_rate_min)
    fields.fault("moveRate must be at least 1048576 bytes a second, or 0 for the default");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (context->map().cluster.feature_level < map::level_of_healing)
    return context->fail_command(
        Error(Code::refused,
              "SetHealing needs feature level 9: upgrade all nodes, then 'sp-node raise-level'. "
              "Its options --no-healing and --no-splitting keep them off from the start"));
  context->command(command, [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows healing_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpHealing", healing_show, "Report the settings and the state of self-healing.",
       needs(Role::viewer)},
      {"POST", "SpHealingSet", healing_set, "Change the settings of self-healing.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
