#include "sim/actor/coding_admin.h"

#include <algorithm>

#include "api/calls/templates.h"
#include "cluster/map/band_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/probe.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {
constexpr uint64_t coding_look_ms = 200;
constexpr auto coding_unknown_kept = std::chrono::seconds(5);
constexpr uint32_t coding_refusals_max = 4;
}  // namespace

CodingAdmin::CodingAdmin(Cluster& cluster, const Options& options)
    : cluster_(cluster), options_(options), random_(mix64(cluster.world.seed() ^ 0xc0d1e6ull)) {}

void CodingAdmin::start() {
  if (options_.data == 0) return;
  const bool changes = options_.pause_ms != 0;
  ends_on_ = options_.ends_on || !changes || random_.below(4) != 0;
  later(changes && random_.below(2) == 0 ? random_.below(3000) : 0, &CodingAdmin::act);
}

void CodingAdmin::clear() {
  clearing_ = true;
  if (options_.data != 0) finish();
}

void CodingAdmin::later(uint64_t ms, Next next) {
  cluster_.world.at(std::chrono::milliseconds(ms), [this, next] { (this->*next)(); });
}

// What is off, paused or being undone does not stay so for long.
void CodingAdmin::act() {
  if (clearing_) return;
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || open_ > 0) return later(coding_look_ms, &CodingAdmin::act);
  bool soon = false;
  for (const auto& [id, group] : map->groups) {
    const map::Coding* const coding = map::coding_of(*map, id);
    if (coding == nullptr) {
      if (was_on_ && id == map->groups.begin()->first) SP_PROBE(sim_coding_begun_anew);
      send(group, any_scheme(group), any_rate());
      continue;
    }
    was_on_ = true;
    if (options_.pause_ms == 0 || random_.below(map->groups.size()) != 0) continue;
    const uint32_t before = open_;
    change(group, *coding);
    soon = soon || (open_ > before && coding->ending == 0 && coding->bytes_per_second != 0);
  }
  const uint64_t mean = options_.pause_ms == 0 ? 1000 : options_.pause_ms / (soon ? 4 : 1);
  later(1 + random_.below(2 * mean + 1), &CodingAdmin::act);
}

void CodingAdmin::change(const map::AllocationGroup& group, const map::Coding& coding) {
  const uint64_t draw = random_.below(6);
  if (coding.bytes_per_second == 0) return send(group, std::nullopt, any_rate());
  if (draw < 2) return send(group, std::nullopt, 0);
  if (coding.ending == 0) {
    if (draw < 5) send(group, 0, any_rate());
    return;
  }
  SP_PROBE(sim_coding_taken_up_again);
  send(group, draw < 5 ? coding.data : any_scheme(group), any_rate());
}

void CodingAdmin::finish() {
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || open_ > 0 || map->index < cluster_.newest_index()) {
    if (waits_for_.empty()) waits_for_ = "the cluster";
    return later(coding_look_ms, &CodingAdmin::finish);
  }
  // There may be too few nodes for a scheme by now, or too little room for copies.
  const bool insists = refusals_ < coding_refusals_max;
  // Where disks are full it is tried again and again, and they never come to rest.
  const uint64_t rate = cluster_.setup.disk_slots != 0 ? 0 : map::coding_bytes_per_second;
  for (const auto& [id, group] : map->groups) {
    const map::Coding* const coding = map::coding_of(*map, id);
    const bool on = coding != nullptr && coding->ending == 0;
    if (on != ends_on_ && insists) {
      const uint32_t data = !ends_on_ ? 0 : coding != nullptr ? coding->data : any_scheme(group);
      send(group, data, rate);
    } else if (coding != nullptr && coding->bytes_per_second != rate) {
      send(group, std::nullopt, rate);
    }
  }
  cleared_ = open_ == 0 && cluster_.world.now() >= unknown_until_;
  if (!cleared_) later(coding_look_ms, &CodingAdmin::finish);
}

// Mostly the one that was asked for; others may be refused for want of nodes.
uint32_t CodingAdmin::any_scheme(const map::AllocationGroup& group) {
  const bool another = was_on_ && options_.pause_ms != 0 && random_.below(2) == 0;
  uint32_t data = !another ? options_.data : options_.data == 2 ? 4 : options_.data / 2;
  if (clearing_ && refusals_ > 0) data = 2;
  return std::min(data, std::bit_floor(group.set_count));
}

uint64_t CodingAdmin::any_rate() {
  return random_.below(4) == 0 ? uint64_t{1} << 20 : map::coding_bytes_per_second;
}

void CodingAdmin::send(const map::AllocationGroup& group, std::optional<uint32_t> data,
                       uint64_t rate) {
  api::SpTemplateErasure request{.name = group.template_name, .settings = {.rate = rate}};
  if (data) request.settings.scheme = *data == 0 ? "none" : std::to_string(*data) + "+2";
  if (data.value_or(0) != 0) request.settings.after_ms = options_.after_ms;
  const auto call = call_of(request);
  waits_for_ = call.path + " " + call.json;
  cluster_.note("coding: " + waits_for_);
  ++open_;
  cluster_.administrate(call, [this](const Management::Answer& answer) {
    --open_;
    waits_for_ += " " + answer.text;
    if (answer.kind == Management::Answer::Kind::unknown)
      unknown_until_ = cluster_.world.now() + coding_unknown_kept;
    else if (clearing_ && !answer.ok() && !may_succeed_later(answer))
      ++refusals_;
  });
}

}  // namespace sp::sim
