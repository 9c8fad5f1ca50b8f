// Calls about the settings and the state of healing (mgmt/planning/healing.h).
#include "api/calls/disks.h"
#include "mgmt/planning/healing.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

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

Reply healing_show(Context& context) {
  const map::Map& map = context.map();
  const io::Instant now = context.host().clock.now();
  const HealingWatch& watch = context.core().shared<HealingWatch>();
  Json json;
  json.begin_object().put_boolean("healing", !map.cluster.healing_off);
  json.put_number("afterSeconds", map::heal_after_s(map.cluster));
  json.put_number("moveRate", map::move_rate(map.cluster));
  json.put_boolean("splitting", !map.cluster.splitting_off);
  put_verdict(json, "down", judge_healing(map, watch, now, context.time_ms()));
  put_verdict(json, "back", judge_return(map, watch, now));
  std::vector<DiskId> healed;
  for (const auto& [disk, care] : map.disk_care)
    if (map::is_healed(map, disk)) healed.push_back(disk);
  json.put_numbers("healed", healed).put_boolean("rebuilding", map::is_rebuilding(map));
  return json.end_object().take();
}

Reply healing_set(Context& context, SpHealingSet request) {
  map::SetHealing command;
  if (request.healing) command.healing_off = !*request.healing;
  if (request.splitting) command.splitting_off = !*request.splitting;
  command.heal_after_s = request.after_s;
  command.move_bytes_per_second = request.move_rate;
  return context.commit(command);
}

}  // namespace

CallRows healing_calls() {
  return {{{"GET", "SpHealing", "Report the settings and the state of self-healing.",
            needs(Role::viewer)},
           healing_show},
          healing_set};
}

}  // namespace sp::mgmt
