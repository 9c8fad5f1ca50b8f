#include "mgmt/system/publisher.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/peers.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto publisher_tick = std::chrono::milliseconds(250);
constexpr auto share_again_after = std::chrono::milliseconds(500);
// A registrar is asked for its share so often, and less often in a large system.
constexpr auto share_every_least = std::chrono::milliseconds(2000);
constexpr auto share_every_per_member = std::chrono::milliseconds(200);
constexpr size_t keys_per_batch_max = 4096;
constexpr size_t shared_keys_max = 1024;

std::string key_list_text(const map::Map& map, ClusterId owner) {
  std::string text;
  for (const auto& [key, row] : map.directory) {
    if (row.owner == owner) text += hex_text(row.key);
  }
  return text;
}

std::string change_request(const map::ChangeDirectory& change) {
  return fmt::format(R"({{"change":"{}"}})", to_hex(map::encode(map::Command(change))));
}

void reply_share(const PeerStep& step) {
  const auto found = step.map().directory_shares.find(step.from);
  const auto share =
      found != step.map().directory_shares.end() ? found->second : map::DirectoryShare();
  Json json;
  json.begin_object().put("share", packed(share));
  if (step.json["list"].boolean_or_false()) json.put("keys", key_list_text(step.map(), step.from));
  if (const auto first = read_hex(step.json["sharedFrom"]))
    json.put("shared", packed(step.core->publisher->shared_with(step.from, *first)));
  step.done(json.end_object().take());
}

bool ends_transit(const map::Map& map, const map::Change& change) {
  if (change.table != map::Table::departure && change.table != map::Table::arrival) return false;
  const map::MoveId id = map::decode_value<map::MoveId>(change.key).value_or(0);
  if (const auto arrival = map.arrivals.find(id); arrival != map.arrivals.end())
    return arrival->second.phase != map::ArrivalPhase::expected;
  const auto departure = map.departures.find(id);
  return departure == map.departures.end() || !departure->second.is_open();
}

}  // namespace

void answer_share(const PeerStep& step) {
  if (step.json["change"].is_null()) return reply_share(step);
  const auto bytes = unpacked_bytes(step.json["change"]);
  const auto command = bytes ? map::decode(*bytes) : std::nullopt;
  const auto* const change = command ? command->get_if<map::ChangeDirectory>() : nullptr;
  if (change == nullptr || change->owner != step.from) return step.done(malformed_step());
  step.propose(*change, [step](uint64_t) { reply_share(step); });
}

Publisher::Publisher(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor), soon_(core_->host.reactor) {
  core_->publisher = this;
  if (!core_->options.access.links) return;
  follow({});
  timer_.arm(publisher_tick, [this] { tick(); });
}

void Publisher::follow(const std::vector<map::Change>& changes) {
  if (!core_->options.access.links) return;
  if (changes.empty()) {
    transit_index_ = map().index;
    return start_over();
  }
  for (const map::Change& change : changes) {
    if (ends_transit(map(), change)) transit_index_ = map().index;
  }
  if (std::ranges::count(changes, map::Table::system_member, &map::Change::table) != 0 &&
      map::directory_epoch(map()) != epoch_)
    return start_over();
  if (members_.empty()) return;
  for (const map::Change& change : changes) {
    if (change.table == map::Table::volume)
      note_row(*map::decode_value<VolumeId>(change.key));
    else if (change.table == map::Table::directory_entry)
      note_entry(map::decode_value<map::Rows<map::DirectoryEntry>::Key>(change.key)->first);
  }
}

void Publisher::start_over() {
  ++round_;
  epoch_ = map::directory_epoch(map());
  if (auto members = map::directory_members(map()); members != members_)
    former_members_ = std::exchange(members_, std::move(members));
  shifts_.clear();
  row_keys_.clear();
  wanted_.clear();
  registrars_.clear();
  shared_.clear();
  if (members_.empty()) return;
  for (const ClusterId member : members_) registrars_[member].ask_at = core_->host.clock.now();
  for (const auto& [id, row] : map().volumes) note_row(id);
  if (!SP_PLANTED_BUG(claim_of_earlier_epoch_counts))
    for (const std::string& name : claims_) want(map::directory_key(name), 1);
  std::optional<map::DirectoryKey> last;
  for (const auto& [key, row] : map().directory)
    if (std::exchange(last, row.key) == row.key) shared_.insert(shared_.end(), row.key);
}

void Publisher::note_row(VolumeId id) {
  RowKeys now{};
  if (const auto row = map().volumes.find(id); row != map().volumes.end()) {
    if (!row->second.name.empty()) now[0] = map::directory_key(row->second.name);
    if (row->second.moves > 0) now[1] = map::directory_key("~" + global_id(map(), id));
    if (SP_PLANTED_BUG(directory_omits_departed) && map::has_departed(map(), row->second)) now = {};
  }
  const RowKeys before = std::exchange(row_keys_[id], now);
  if (now == RowKeys{}) row_keys_.erase(id);
  for (size_t i = 0; i < now.size(); ++i) {
    if (now[i] == before[i]) continue;
    if (now[i] != 0) want(now[i], 1);
    if (before[i] != 0) want(before[i], -1);
  }
}

void Publisher::note_entry(map::DirectoryKey key) {
  if (map::entries_of(map(), key).size() > 1)
    shared_.insert(key);
  else
    shared_.erase(key);
}

void Publisher::want(map::DirectoryKey key, int count) {
  if (members_.empty()) return;
  const auto entry = wanted_.try_emplace(key).first;
  const int before = entry->second, after = entry->second += count;
  if (after == 0) wanted_.erase(entry);
  if ((before == 0) == (after == 0)) return;
  for (const ClusterId id : map::registrars_of(members_, key)) {
    Registrar& registrar = registrars_.at(id);
    registrar.checksum += after != 0 ? map::checksum_of_key(key) : 0 - map::checksum_of_key(key);
    if (registrar.revision) registrar.dirty.insert(key);
  }
  if (!soon_.armed()) soon_.arm(io::Duration::zero(), [this] { look(); });
}

std::shared_ptr<void> Publisher::claim(const std::string& name) {
  claims_.insert(name);
  want(map::directory_key(name), 1);
  return {nullptr, lifetime_.guard([this, name](void* /*nothing*/) {
            claims_.erase(claims_.find(name));
            want(map::directory_key(name), -1);
          })};
}

void Publisher::when_listed(std::vector<map::DirectoryKey> keys, std::function<void(bool)> done,
                            io::Duration patience) {
  waits_.push_back({std::move(keys), std::move(done), core_->host.clock.now() + patience});
  if (!soon_.armed()) soon_.arm(io::Duration::zero(), [this] { look(); });
}

Publisher::SharedKeys Publisher::shared_with(ClusterId owner, map::DirectoryKey first) const {
  SharedKeys keys;
  size_t left = shared_keys_max * members_.size();
  for (auto at = shared_.lower_bound(first);
       at != shared_.end() && keys.size() < shared_keys_max && left > 0; ++at, --left) {
    if (!map().directory.contains({*at, owner})) continue;
    for (const map::DirectoryEntry& entry : map::entries_of(map(), *at)) {
      if (entry.owner != owner) keys.emplace_back(*at, entry.owner);
    }
  }
  return keys;
}

void Publisher::tick() {
  timer_.arm(publisher_tick, [this] { tick(); });
  look();
}

void Publisher::look() {
  // Another service may have written meanwhile.
  if (std::exchange(was_active_, core_->in_place()) != core_->in_place()) start_over();
  const io::Instant now = core_->host.clock.now();
  for (auto& [id, registrar] : registrars_) {
    if (!core_->active() || registrar.is_asked) continue;
    if (registrar.revision && (!registrar.dirty.empty() || !registrar.is_written))
      send_batch(id, registrar);
    else if (now >= registrar.ask_at)
      ask(id, fmt::format(R"({{"sharedFrom":"{}"}})", hex_text(registrar.shared_from)),
          &Publisher::take_share, true);
  }
  end_waits();
}

void Publisher::end_waits() {
  const io::Instant now = core_->host.clock.now();
  std::vector<std::pair<std::function<void(bool)>, bool>> ended;
  for (auto wait = waits_.begin(); wait != waits_.end();) {
    bool is_possible = now < wait->until;
    std::erase_if(wait->keys, [&](map::DirectoryKey key) {
      const std::vector<ClusterId> ids = map::registrars_of(members_, key);
      size_t listing = 0, answering = 0;
      for (const ClusterId id : ids) {
        const Registrar& registrar = registrars_.at(id);
        listing +=
            registrar.is_written && !registrar.dirty.contains(key) && !registrar.sent.contains(key);
        answering += !is_silent(*core_, id);
      }
      if (ids.empty() || listing >= map::write_quorum(ids.size()) ||
          (SP_PLANTED_BUG(claim_trusts_one_registrar) && listing > 0) ||
          SP_PLANTED_BUG(claim_reads_before_listing))
        return true;
      is_possible = is_possible && answering >= map::write_quorum(ids.size());
      return false;
    });
    if (!wait->keys.empty() && is_possible) {
      ++wait;
      continue;
    }
    ended.emplace_back(std::move(wait->done), wait->keys.empty());
    wait = waits_.erase(wait);
  }
  for (const auto& [done, is_listed] : ended) done(is_listed);
}

void Publisher::ask(ClusterId id, std::string json,
                    void (Publisher::*then)(ClusterId, const Value&), bool is_periodic) {
  registrars_.at(id).is_asked = true;
  ask_peer(*core_, id, "share", std::move(json),
           lifetime_.guard([this, id, then, round = round_](const Result<Value>& answer) {
             if (round != round_) return;
             Registrar& registrar = registrars_.at(id);
             registrar.is_asked = false;
             if (answer.ok())
               (this->*then)(id, *answer);
             else
               registrar = {.checksum = registrar.checksum,
                            .ask_at = core_->host.clock.now() + share_again_after};
             look();
           }),
           is_periodic);
}

void Publisher::take_share(ClusterId id, const Value& answer) {
  Registrar& registrar = registrars_.at(id);
  const auto share = unpacked<map::DirectoryShare>(answer["share"]).value_or(map::DirectoryShare());
  const auto every = share_every_per_member * static_cast<int64_t>(members_.size());
  registrar.ask_at = core_->host.clock.now() + std::max<io::Duration>(share_every_least, every);
  if (const auto shared = unpacked<SharedKeys>(answer["shared"])) {
    registrar.shared_from = shared->empty() ? 0 : shared->back().first + 1;
    check_shared(*shared);
  }
  if (registrar.revision == share.revision && share.epoch == epoch_) return;

  registrar = {.checksum = registrar.checksum, .ask_at = registrar.ask_at};
  if (share.index > map().index) return reset_if_restored(id, share);
  const std::string* const listed = answer["keys"].text();
  if (share.checksum != registrar.checksum && listed == nullptr) {
    if (apply_shift(id, share)) return;
    // Only the answer to the periodic question has "shared". So no answer starts a loop.
    if (!answer["shared"].is_null())
      ask(id, R"({"list":true})", &Publisher::take_share, waits_.empty());
    return;
  }
  registrar.revision = share.revision;
  if (share.checksum == registrar.checksum) return;
  constexpr size_t digits = 16;
  for (size_t at = 0; at < listed->size(); at += digits)
    registrar.dirty.insert(read_hex(Value(listed->substr(at, digits))).value_or(0));
  for (const auto& [key, count] : wanted_) {
    if (std::ranges::count(map::registrars_of(members_, key), id) != 0 &&
        registrar.dirty.erase(key) == 0)
      registrar.dirty.insert(key);
  }
}

// False if the registrar differs in other keys too. Each shift is tried once.
bool Publisher::apply_shift(ClusterId id, const map::DirectoryShare& share) {
  if (shifts_.empty()) find_shifts();
  const Shift shift = std::exchange(shifts_[id], {});
  Registrar& registrar = registrars_.at(id);
  if (share.checksum + shift.checksum != registrar.checksum) return false;
  registrar.revision = share.revision;
  registrar.dirty.insert(shift.keys.begin(), shift.keys.end());
  return true;
}

void Publisher::find_shifts() {
  for (const auto& [key, count] : wanted_) {
    const std::vector<ClusterId> before = map::registrars_of(former_members_, key);
    const std::vector<ClusterId> now = map::registrars_of(members_, key);
    const auto note = [this, moved = key](ClusterId id, uint64_t checksum) {
      shifts_[id].checksum += checksum;
      shifts_[id].keys.push_back(moved);
    };
    for (const ClusterId id : now)
      if (std::ranges::count(before, id) == 0) note(id, map::checksum_of_key(key));
    for (const ClusterId id : before)
      if (std::ranges::count(now, id) == 0) note(id, 0 - map::checksum_of_key(key));
  }
}

// An agreed command brings this map past every index that any service of this cluster has sent. A
// share that is still ahead then is from before a restore of the state.
void Publisher::reset_if_restored(ClusterId id, const map::DirectoryShare& share) {
  registrars_.at(id).is_asked = true;
  const auto agreed = [this, id, revision = share.revision, index = share.index,
                       round = round_](const Result<uint64_t>& result) {
    if (round != round_) return;
    registrars_.at(id).is_asked = false;
    if (!result.ok() || !core_->active() || index <= map().index) return;
    ask(id, change_request({map().cluster.id, revision, map::index_after_restore}),
        &Publisher::share_reset);
  };
  core_->member.command(map::ChangeShadows{}, lifetime_.guard(agreed));
}

void Publisher::share_reset(ClusterId id, const Value& /*share*/) {
  registrars_.at(id).ask_at = core_->host.clock.now();
}

void Publisher::send_batch(ClusterId id, Registrar& registrar) {
  map::ChangeDirectory change{map().cluster.id, registrar.revision.value_or(0), map().index};
  while (!registrar.dirty.empty() && registrar.sent.size() < keys_per_batch_max) {
    const map::DirectoryKey key = registrar.dirty.extract(registrar.dirty.begin()).value();
    const bool is_wanted =
        wanted_.contains(key) && std::ranges::count(map::registrars_of(members_, key), id) != 0;
    (is_wanted ? change.added : change.removed).push_back(key);
    registrar.sent.insert(key);
  }
  registrar.is_filled = registrar.is_filled || registrar.dirty.empty();
  if (registrar.is_filled) change.epoch = epoch_;
  // After a change of members, each member sends a batch to each other, and no caller waits.
  ask(id, change_request(change), &Publisher::batch_sent, waits_.empty());
}

void Publisher::batch_sent(ClusterId id, const Value& /*share*/) {
  Registrar& registrar = registrars_.at(id);
  registrar.revision = registrar.revision.value_or(0) + 1;
  registrar.is_written = true;
  registrar.sent.clear();
}

// Claims and moves list a key twice for a moment. So the other member has to confirm it.
void Publisher::check_shared(const SharedKeys& keys) {
  if (keys.empty()) return;
  const std::multimap<map::DirectoryKey, ClusterId> others(keys.begin(), keys.end());
  std::map<ClusterId, std::vector<std::pair<std::string, std::string>>> asked;  // name and id
  for (const auto& [id, row_keys] : row_keys_) {
    const auto [first, last] = others.equal_range(row_keys[0]);
    for (auto other = first; other != last; ++other) {
      const map::Volume& row = map().volumes.at(id);
      if (row.transit == 0 && !map().shadows.contains(row.name))
        asked[other->second].emplace_back(row.name, global_id(map(), id));
    }
  }
  for (auto& [other, rows] : asked) {
    Json json;
    json.begin_object().key("names").begin_array();
    for (const auto& [name, id] : rows) json.text(name);
    const auto answered = [this, member = other,
                           own = std::move(rows)](const Result<Value>& answer) {
      if (!answer.ok() || (*answer)["answers"].elements().size() != own.size()) return;
      map::ChangeShadows change;
      for (size_t i = 0; i < own.size(); ++i) {
        const Value& theirs = (*answer)["answers"].elements()[i];
        // If the own row has given the name up meanwhile, the other may be its successor.
        const map::Volume* const row = core_->names.find(map(), own[i].first);
        if (row == nullptr || global_id(map(), row->id) != own[i].second) continue;
        if (theirs["state"].text_or_empty() == "here" &&
            theirs["id"].text_or_empty() != own[i].second)
          change.added.push_back({own[i].first, member});
      }
      if (!change.added.empty() && core_->active())
        core_->member.command(change, [](const Result<uint64_t>&) {});
    };
    ask_peer(*core_, other, "has", json.end_array().end_object().take(), lifetime_.guard(answered));
  }
}

}  // namespace sp::api
