#include "mgmt/requests/token_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "api/fields.h"
#include "backup/sites/dr_ledger.h"
#include "backup/sites/home.h"
#include "backup/volumecare/definition.h"
#include "backup/volumecare/estate.h"
#include "backup/volumecare/site_config.h"
#include "backup/volumecare/times.h"
#include "cluster/map/row_walk.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/point_rules.h"
#include "mgmt/planning/settings.h"

namespace sp::mgmt {

namespace {

constexpr auto harm_window = std::chrono::hours(1);
// "Many" is a tenth of all volumes, within these bounds.
constexpr size_t harm_many_least = 10, harm_many_most = 100;
constexpr int64_t harm_shown_s = 7 * 86400;
constexpr size_t harm_records_max = 64;
constexpr int64_t scratch_life_ms = 86'400'000;
constexpr size_t creators_max = 1U << 14;

struct HarmRecord {
  int64_t time_s = 0;
  uint64_t deleted = 0, ended = 0;
  std::string last{};  // a volume
  void fields(Schema& v) {
    v("time", time_s);
    v("deleted", deleted);
    v("ended", ended);
    v("last", last);
  }
};

// Nothing: it is over.
std::optional<HarmRecord> shown_harm(const std::string& text, int64_t now_s) {
  const auto json = parse_json(text);
  if (!json.ok()) return std::nullopt;
  HarmRecord record{(*json)["time"].integer_or_zero(),
                    static_cast<uint64_t>((*json)["deleted"].integer_or_zero()),
                    static_cast<uint64_t>((*json)["ended"].integer_or_zero()),
                    (*json)["last"].text_or_empty()};
  if (record.time_s + harm_shown_s <= now_s) return std::nullopt;
  return record;
}

struct TokenDeeds {
  explicit TokenDeeds(Core& core) : writing(core.host.reactor) {}
  struct Deed {
    io::Instant at;
    bool is_deletion = false, is_recorded = false;
  };
  std::map<std::string, std::deque<Deed>> of_last_hour;  // by token
  std::map<int64_t, uint32_t> creators;  // tokens, by the times at which they have created volumes
  io::TaskLock writing;
};

// A volume that a revert has created has the points of the one whose place it takes.
bool has_had_snapshot(const map::Map& map, VolumeId id) {
  return map::layer_of(map, id) != id || map.volumes.at(id).tags.contains(care::tag::id);
}

bool is_living_volume(const map::Map& map, VolumeId id) {
  return map.volumes.contains(id) && is_shown(map, id) && !map::is_snapshot(map, id);
}

care::Config policies_in(const std::string& text) {
  auto config = care_config_of(text);
  return config.ok() ? std::move(config).value() : care::Config();
}

// Clouds and tests create and delete scratch volumes all day. sp-dr deletes what has moved to the
// other site, and sp-vcctl the volumes of definitions.
bool deletion_counts(Context& context, const map::Volume& row) {
  const map::Map& map = context.map();
  const std::string plan = "plan." + std::string(tag_of(row, care::tag::moving));
  if (context.caller().role == Role::admin && pairs_of(map, sites::dr_bucket).contains(plan))
    return false;
  if (context.caller().role == Role::admin && care::is_definition_volume(sites::row_of(map, row)))
    return false;
  if (context.member().time().due_ms - row.created_ms >= scratch_life_ms) return true;
  const auto& creators = context.core().shared<TokenDeeds>().creators;
  const auto creator = creators.find(row.created_ms);
  if (creator != creators.end() && creator->second != context.caller().token_id) return true;
  return has_had_snapshot(map, row.id) &&
         care::policy_of_volume(policies_in(care_text_of(map)), sites::row_of(map, row)) != nullptr;
}

void note_creator(Context& context, const map::Command& command) {
  const auto* const create = command.get_if<map::CreateVolume>();
  const auto* const clone = command.get_if<map::CloneVolume>();
  if (create == nullptr && clone == nullptr) return;
  auto& creators = context.core().shared<TokenDeeds>().creators;
  creators[create != nullptr ? create->created_ms : clone->created_ms] = context.caller().token_id;
  if (creators.size() > creators_max) creators.erase(creators.begin());
}

enum class PolicyLoss : uint8_t { none, policy, lock };

// With longer pauses than the lock lasts, there are times without a locked point.
PolicyLoss loss_between(const care::Policy* before, const care::Policy* after) {
  if (before == nullptr) return PolicyLoss::none;
  if (before->locked_s == 0) return after == nullptr ? PolicyLoss::policy : PolicyLoss::none;
  const bool stays = after != nullptr && after->locked_s >= before->locked_s &&
                     after->every_s <= std::max(before->every_s, after->locked_s / 2);
  return stays ? PolicyLoss::none : PolicyLoss::lock;
}

// Nothing: the command leaves the policies as they are.
std::optional<std::string> policies_after(const map::Command& command) {
  const auto* const drop = command.get_if<map::DeleteBucket>();
  if (drop != nullptr && drop->name == care::config_bucket) return "";
  const auto* const set = command.get_if<map::SetBucket>();
  if (set == nullptr || set->name != care::config_bucket || !set->set.contains(care::config_key))
    return std::nullopt;
  return set->set.at(care::config_key);
}

// The volume whose policy the command may change, as it is afterwards.
std::optional<care::Row> volume_after(const map::Map& map, const map::Command& command) {
  const auto* const move = command.get_if<map::MoveVolume>();
  if (move != nullptr && move->parent == 0 && is_living_volume(map, move->volume)) {
    care::Row row = sites::row_of(map, map.volumes.at(move->volume));
    row.template_name = move->template_name;
    return row;
  }
  const auto* const update = command.get_if<map::UpdateVolume>();
  if (update == nullptr || !is_living_volume(map, update->volume)) return std::nullopt;
  care::Row row = sites::row_of(map, map.volumes.at(update->volume));
  if (update->rename) row.name = update->rename->empty() ? "~" + row.global_id : *update->rename;
  for (const auto& [key, value] : update->tags) {
    row.tags.erase(key);
    if (!value.empty()) row.tags.emplace(key, value);
  }
  return row;
}

size_t many_volumes(const map::Map& map) {
  size_t volumes = 0;
  map::walk_rows(map, [&volumes](const map::Volume&, const map::Lineage& lineage) {
    volumes += lineage.frozen ? 0 : 1;
  });
  return std::clamp(volumes / 10, harm_many_least, harm_many_most);
}

Task<Status> store_harm(Core& core, std::string token, HarmRecord added) {
  SP_AWAIT_VALUE(const io::TaskLock::Guard turn, core.shared<TokenDeeds>().writing.acquire());
  SP_AWAIT_CHECK(core.create_bucket(token_harm_bucket));
  map::SetBucket command{.name = token_harm_bucket};
  std::multimap<int64_t, std::string> others;  // by time
  for (const auto& [name, text] : pairs_of(core.map(), token_harm_bucket)) {
    const std::optional<HarmRecord> record = shown_harm(text, added.time_s);
    if (!record) {
      command.set[name] = "";
    } else if (name != token) {
      others.emplace(record->time_s, name);
    } else {
      added.deleted += record->deleted;
      added.ended += record->ended;
    }
  }
  if (others.size() >= harm_records_max) command.set[others.begin()->second] = "";
  command.set[token] = encode(added);
  SP_AWAIT_CHECK(core.propose(command));
  co_return {};
}

}  // namespace

TokenWatch::TokenWatch(Context& context, const map::Command& command) : context_(context) {
  if (context.is_dry_run()) return;
  const map::Map& map = context.map();
  note_creator(context, command);
  for (const VolumeId id : deleted_by(command))
    if (is_living_volume(map, id) && deletion_counts(context, map.volumes.at(id)))
      deleted_.push_back(shown_name(map, map.volumes.at(id)));
  const std::optional<std::string> text = policies_after(command);
  const std::optional<care::Row> changed = volume_after(map, command);
  if (!text && (!changed || !has_had_snapshot(map, static_cast<VolumeId>(changed->serial)))) return;
  const care::Config before = policies_in(care_text_of(map));
  const care::Config after = text ? policies_in(*text) : before;
  const auto compare = [&](const map::Volume& volume) {
    const care::Row row = sites::row_of(map, volume);
    const PolicyLoss loss = loss_between(care::policy_of_volume(before, row),
                                         care::policy_of_volume(after, changed ? *changed : row));
    if (loss == PolicyLoss::none) return;
    ended_.push_back(row.name);
    // A tenant may do without recovery points.
    is_grave_ = is_grave_ || loss == PolicyLoss::lock || context.caller().tenant.empty();
  };
  if (changed) {
    compare(map.volumes.at(static_cast<VolumeId>(changed->serial)));
    return;
  }
  map::walk_rows(map, [&](const map::Volume& row, const map::Lineage& lineage) {
    if (!lineage.frozen && is_shown(map, row.id) && has_had_snapshot(map, row.id)) compare(row);
  });
}

Task<> TokenWatch::record() {
  if (deleted_.empty() && ended_.empty()) co_return;
  Core& core = context_.core();
  const std::string token = context_.caller().name;
  auto& all = core.shared<TokenDeeds>().of_last_hour;
  const auto is_old = [&core](const TokenDeeds::Deed& deed) {
    return core.now() - deed.at > harm_window;
  };
  std::erase_if(all, [&](const auto& other) { return is_old(other.second.back()); });
  std::deque<TokenDeeds::Deed>& deeds = all[token];
  while (!deeds.empty() && is_old(deeds.front())) deeds.pop_front();
  deeds.insert(deeds.end(), deleted_.size(), {core.now(), true});
  deeds.insert(deeds.end(), ended_.size(), {core.now(), false});
  if (!is_grave_ && deeds.size() < harm_many_most &&
      (deeds.size() < harm_many_least || deeds.size() < many_volumes(core.map())))
    co_return;
  HarmRecord added{.time_s = core.time_ms() / 1000,
                   .last = (ended_.empty() ? deleted_ : ended_).back()};
  for (TokenDeeds::Deed& deed : deeds)
    if (!std::exchange(deed.is_recorded, true)) ++(deed.is_deletion ? added.deleted : added.ended);
  while (deeds.size() > harm_many_most) deeds.pop_front();
  SP_AWAIT_VALUE(const Status stored, store_harm(core, token, added));
  if (!stored.ok())
    core.host.log.warning("sp-status will not show that a token ends policies or deletes volumes",
                          {{"token", token}, {"why", stored.error().message()}});
}

void find_token_harm(const map::Map& map, int64_t now_ms, Findings& findings) {
  const auto volumes = [](uint64_t count) {
    return fmt::format("{} volume{}", count, count == 1 ? "" : "s");
  };
  for (const auto& [token, text] : pairs_of(map, token_harm_bucket)) {
    const std::optional<HarmRecord> record = shown_harm(text, now_ms / 1000);
    if (!record) continue;
    std::vector<std::string> deeds;
    if (record->deleted != 0) deeds.push_back("deleted " + volumes(record->deleted));
    if (record->ended != 0)
      deeds.push_back("ended the policy or the locks of " + volumes(record->ended));
    findings
        .warn(FindingCode::token_destroys,
              fmt::format("token '{}' has {}, the last one '{}' at {}", token,
                          fmt::join(deeds, " and "), record->last, care::time_text(record->time_s)))
        .advise("; if that was meant, run ",
                {Cure::Kind::choice, "sp-status --acknowledge TOKEN-DESTROYS", "SpAcknowledge",
                 R"({"code":"TOKEN-DESTROYS"})"});
  }
}

}  // namespace sp::mgmt
