#include "mgmt/system/publisher.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/system/locator.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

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

// Reads the asker's share of the directory at a registrar, after an optional change.
struct ShareStep {
  static constexpr std::string_view step = "share";
  struct Answer {
    Packed<map::DirectoryShare> share{};
    std::optional<std::string> keys{};
    std::optional<Packed<Publisher::SharedKeys>> shared{};
    void fields(Schema& v) {
      v("share", share);
      v("keys", keys);
      v("shared", shared);
    }
  };
  std::optional<PackedCommand> change{};
  bool with_keys = false;
  std::optional<HexNumber> shared_from{};
  void fields(Schema& v) {
    v("change", change);
    v("list", with_keys, as::optional);
    v("sharedFrom", shared_from);
  }
};

Step::Reply answer_share(Core& core, ClusterId from, ShareStep question) {
  if (question.change) {
    const auto* const change = question.change->value.get_if<map::ChangeDirectory>();
    if (change == nullptr || change->owner != from) co_return malformed_step();
    SP_AWAIT_CHECK(core.propose(*change));
  }
  const map::Map& map = core.map();
  ShareStep::Answer answer;
  if (map.directory_shares.contains(from)) answer.share.value = map.directory_shares.at(from);
  if (question.with_keys) answer.keys = key_list_text(map, from);
  if (const auto& first = question.shared_from)
    answer.shared.emplace().value = core.shared<Publisher>().shared_with(from, first->value);
  co_return encode(std::move(answer));
}

using NamesAndIds = std::vector<std::pair<std::string, std::string>>;

// Claims and moves list a key twice for a moment. So the other member has to confirm it.
Task<Status> record_shadows(Core& core, ClusterId other, NamesAndIds own) {
  HasStep question;
  for (const auto& [name, id] : own) question.names.push_back(name);
  SP_AWAIT(const auto answer, ask_has(core, other, std::move(question)));
  map::ChangeShadows change;
  for (size_t i = 0; i < own.size(); ++i) {
    const auto& [name, id] = own[i];
    // If the own row has given the name up meanwhile, the other may be its successor.
    const map::Volume* const row = core.names.find(core.map(), name);
    if (row == nullptr || global_id(core.map(), row->id) != id) continue;
    if (answer.answers[i].state == "here" && answer.answers[i].id != id)
      change.added.push_back({name, other});
  }
  if (!change.added.empty() && core.active()) SP_AWAIT_CHECK(core.propose(change));
  co_return {};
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

Task<Status> Publisher::run(Job& job) {
  const io::AtExit following = core_.follow([this](const auto& changes) { follow(changes); });
  // From then on, another service may write to the registrars.
  const io::AtExit stopped([this] {
    exchanges_.clear();
    for (auto& [id, registrar] : registrars_) registrar = {};
  });
  follow({});
  while (true) {
    SP_AWAIT_DONE(wakeup_.wait(publisher_tick));
    for (auto& [id, registrar] : registrars_) {
      Task<>& exchange = exchanges_[id];
      if (!core_.active() || exchange.is_pending()) continue;
      if (registrar.revision && (!registrar.dirty.empty() || !registrar.is_written))
        exchange = finish_exchange(job, registrar, send_batch(id));
      else if (core_.now() >= registrar.ask_at)
        exchange = finish_exchange(job, registrar, compare_share(job, id));
    }
    listings_.check();
    report_if_recovered(job);
  }
}

void Publisher::follow(const std::vector<map::Change>& changes) {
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
  exchanges_.clear();
  epoch_ = map::directory_epoch(map());
  if (auto members = map::directory_members(map()); members != members_)
    former_members_ = std::exchange(members_, std::move(members));
  shifts_.clear();
  row_keys_.clear();
  wanted_.clear();
  registrars_.clear();
  shared_.clear();
  if (members_.empty()) return;
  for (const ClusterId member : members_) registrars_[member].ask_at = core_.now();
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
  wakeup_.signal();
}

io::AtExit Publisher::claim(const std::string& name) {
  want(map::directory_key(name), 1);
  return io::AtExit([this, claimed = claims_.insert(name)] {
    want(map::directory_key(*claimed), -1);
    claims_.erase(claimed);
  });
}

Task<bool> Publisher::when_listed(std::vector<map::DirectoryKey> keys, io::Duration patience) {
  ++waiting_;
  const io::AtExit leave([this] { --waiting_; });
  wakeup_.signal();
  // By then follow() has seen the change that gives the keys.
  SP_AWAIT_DONE(io::next_turn(core_.host.reactor));
  const auto is_decided = [&] {
    std::erase_if(keys, [this](map::DirectoryKey key) { return is_listed(key); });
    return keys.empty() ||
           !std::ranges::all_of(keys, [this](map::DirectoryKey key) { return can_be_listed(key); });
  };
  SP_AWAIT_VALUE(const bool is_in_time, listings_.until(is_decided, patience));
  co_return is_in_time&& keys.empty();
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

bool Publisher::is_listed(map::DirectoryKey key) const {
  const std::vector<ClusterId> ids = map::registrars_of(members_, key);
  size_t listing = 0;
  for (const ClusterId id : ids) {
    const Registrar& registrar = registrars_.at(id);
    listing +=
        registrar.is_written && !registrar.dirty.contains(key) && !registrar.sent.contains(key);
  }
  return ids.empty() || listing >= map::write_quorum(ids.size()) ||
         (SP_PLANTED_BUG(claim_trusts_one_registrar) && listing > 0) ||
         SP_PLANTED_BUG(claim_reads_before_listing);
}

bool Publisher::can_be_listed(map::DirectoryKey key) const {
  const std::vector<ClusterId> ids = map::registrars_of(members_, key);
  size_t answering = 0;
  for (const ClusterId id : ids) answering += !is_silent(core_, id);
  return answering >= map::write_quorum(ids.size());
}

// After an error, the registrar may differ in all keys.
Task<> Publisher::finish_exchange(Job& job, Registrar& registrar, Task<Status> exchange) {
  co_await exchange;
  wakeup_.signal();
  if (exchange.value().ok()) co_return;
  job.report(exchange.value());
  registrar = {.checksum = registrar.checksum, .ask_at = core_.now() + share_again_after};
}

// Finds the keys in which the registrar differs. It asks for the list of keys only if it must.
Task<Status> Publisher::compare_share(Job& job, ClusterId id) {
  Registrar& registrar = registrars_.at(id);
  ShareStep question{.shared_from = HexNumber{registrar.shared_from}};
  while (true) {
    SP_AWAIT(const auto answer,
             ask_peer(core_, id, question, !question.with_keys || waiting_ == 0));
    const map::DirectoryShare& share = answer.share.value;
    const auto every = share_every_per_member * static_cast<int64_t>(members_.size());
    registrar.ask_at = core_.now() + std::max<io::Duration>(share_every_least, every);
    if (const auto& shared = answer.shared) {
      registrar.shared_from = shared->value.empty() ? 0 : shared->value.back().first + 1;
      check_shared(job, shared->value);
    }
    if (registrar.revision == share.revision && share.epoch == epoch_) co_return {};

    registrar = {.checksum = registrar.checksum, .ask_at = registrar.ask_at};
    if (share.index > map().index) SP_AWAIT_RETURN(reset_if_restored(id, share));
    const bool differs = share.checksum != registrar.checksum;
    if (differs && answer.keys) mark_differences(id, *answer.keys);
    if (!differs || answer.keys || apply_shift(id, share)) {
      registrar.revision = share.revision;
      co_return {};
    }
    if (question.with_keys) co_return malformed_step();
    question = {.with_keys = true};
  }
}

void Publisher::mark_differences(ClusterId id, const std::string& listed) {
  Registrar& registrar = registrars_.at(id);
  constexpr size_t digits = 16;
  for (size_t at = 0; at < listed.size(); at += digits)
    registrar.dirty.insert(read_hex(Value(listed.substr(at, digits))).value_or(0));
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
Task<Status> Publisher::reset_if_restored(ClusterId id, map::DirectoryShare share) {
  SP_AWAIT_CHECK(core_.propose(map::ChangeShadows()));
  if (!core_.active() || share.index <= map().index) co_return {};
  const map::ChangeDirectory reset{map().cluster.id, share.revision, map::index_after_restore};
  SP_AWAIT_CHECK(ask_peer(core_, id, ShareStep{PackedCommand{reset}}));
  registrars_.at(id).ask_at = core_.now();
  co_return {};
}

Task<Status> Publisher::send_batch(ClusterId id) {
  Registrar& registrar = registrars_.at(id);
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
  SP_AWAIT_CHECK(ask_peer(core_, id, ShareStep{PackedCommand{change}}, waiting_ == 0));
  registrar.revision = registrar.revision.value_or(0) + 1;
  registrar.is_written = true;
  registrar.sent.clear();
  co_return {};
}

void Publisher::check_shared(Job& job, const SharedKeys& keys) {
  if (keys.empty()) return;
  const std::multimap<map::DirectoryKey, ClusterId> others(keys.begin(), keys.end());
  std::map<ClusterId, NamesAndIds> asked;
  for (const auto& [id, row_keys] : row_keys_) {
    const auto [first, last] = others.equal_range(row_keys[0]);
    // The map is empty while the Member fetches it again.
    for (auto other = first; other != last && map().volumes.contains(id); ++other) {
      const map::Volume& row = map().volumes.at(id);
      if (row.transit == 0 && !map().shadows.contains(row.name))
        asked[other->second].emplace_back(row.name, global_id(map(), id));
    }
  }
  for (auto& [other, rows] : asked)
    core_.tasks.add(report_error(job, record_shadows(core_, other, std::move(rows))));
}

StepRows publisher_steps() { return {answer_share}; }

JobSpec directory_job() {
  return {.name = "directory",
          .run = [](Job& job) { return job.core().shared<Publisher>().run(job); },
          .has_work = is_in_system};
}

}  // namespace sp::mgmt
