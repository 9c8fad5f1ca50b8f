// Calls about the settings and the state of healing (mgmt/planning/healing.h).
#include "api/calls/disks.h"
#include "mgmt/planning/healing.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr io::Duration outlook_kept = std::chrono::seconds(10);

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

// What healing will meet when its delay is over. It is kept for a while, because it takes a count
// of all disk sets and a placement of each template, and an open web page keeps asking.
struct HealingOutlook {
  std::vector<DiskId> disks;
  std::optional<map::Obstacle> obstacle;
  io::Instant valid_until;
};

HealingVerdict verdict_of_down(Core& core) {
  return judge_healing(core.map(), core.shared<HealingWatch>(), core.now(), core.time_ms());
}

bool waits_for_delay(const HealingVerdict& verdict) {
  return verdict.obstacle && verdict.obstacle->kind == map::Hindrance::delay;
}

Task<> renew_outlook(Context& context) {
  Core& core = context.core();
  HealingOutlook& outlook = core.shared<HealingOutlook>();
  const HealingVerdict down = verdict_of_down(core);
  if (!waits_for_delay(down)) co_return;
  if (outlook.disks == down.disks && core.now() < outlook.valid_until) co_return;
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  outlook = {down.disks, std::nullopt, core.now() + outlook_kept};
  if (!reports.ok()) co_return;
  for (const HealingVerdict& verdict :
       judge_templates(core.map(), core.shared<HealingWatch>(), core.now(), core.time_ms())) {
    const HealingFit fit = fit_healing(core.map(), verdict, false, core.time_ms(), *reports, usage);
    if (fit.command || !fit.misfit || fit.misfit->kind == map::Hindrance::uncounted) continue;
    outlook.obstacle = fit.misfit;
    break;
  }
}

Reply healing_show(Context& context) {
  SP_AWAIT_DONE(renew_outlook(context));
  const map::Map& map = context.map();
  const io::Instant now = context.host().clock.now();
  const HealingWatch& watch = context.core().shared<HealingWatch>();
  const HealingOutlook& outlook = context.core().shared<HealingOutlook>();
  HealingVerdict down = verdict_of_down(context.core());
  if (waits_for_delay(down) && outlook.disks == down.disks && outlook.obstacle)
    down.obstacle = outlook.obstacle;
  Json json;
  json.begin_object().put_boolean("healing", !map.cluster.healing_off);
  json.put_number("afterSeconds", map::heal_after_s(map.cluster));
  json.put_number("moveRate", map::move_rate(map.cluster));
  json.put_boolean("splitting", !map.cluster.splitting_off);
  put_verdict(json, "down", down);
  put_verdict(json, "back", judge_return(map, watch, now));
  std::vector<DiskId> healed;
  for (const auto& [disk, care] : map.disk_care)
    if (map::is_healed(map, disk)) healed.push_back(disk);
  json.put_numbers("healed", healed).put_boolean("rebuilding", map::is_rebuilding(map));
  co_return json.end_object().take();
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
