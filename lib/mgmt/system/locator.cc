#include "mgmt/system/locator.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "mgmt/scope.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/publisher.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto search_max = std::chrono::seconds(5);
constexpr auto search_pause = std::chrono::milliseconds(50);
constexpr int directory_readings_max = 16;  // of one search
constexpr size_t owners_remembered_max = 1u << 16;

// Between two members, a volume has neither its attachments nor its serial in a token's list.
bool is_found_by(const map::Map& map, const Caller& caller, const map::Volume& row) {
  return is_seen_by(map, caller, row.id) || (caller.role == Role::host && row.transit != 0);
}

void put_presence(Json& json, Core& core, const std::string& name, const Caller& caller) {
  const map::Map& map = core.member.map();
  const map::Volume* const row = find_any_row(map, core.names, name);
  json.begin_object();
  if (row == nullptr || map::is_in_trash(map, row->id) || !is_found_by(map, caller, *row)) {
    json.put("state", core.publisher->is_claimed(name) ? "claimed" : "none");
    if (row != nullptr && is_seen_by(map, caller, row->id)) json.put_boolean("deleted", true);
  } else {
    json.put("state", row->transit == 0 ? "here" : "moving").put("id", global_id(map, row->id));
    json.put("owner", map::owner_text(map::owner_named(map, row->tenant)));
    if (map.shadows.contains(name)) json.put_boolean("twice", true);
    if (map::has_departed(map, *row)) json.put("to", hex_text(map.departures.at(row->transit).to));
  }
  json.end_object();
}

Caller seeker_of(const PeerStep& step) {
  const map::Map& map = step.map();
  if (!step.json["host"].is_null()) {
    if (step.from != map.cluster.id) return host_with_rights(map, step.from, step.json["host"]);
    Caller own = host_with_rights(map, 0, step.json["host"]);
    own.token_id = static_cast<uint32_t>(step.json["hostToken"].integer_or_zero());
    return own;
  }
  const map::Owner owner = map::owner_from_text(step.json["tenant"].text_or_empty());
  // Another customer of that name owns nothing here, and no tenant is called "/".
  return {.role = Role::viewer, .tenant = map::check_has_owner(map, owner).ok() ? owner.name : "/"};
}

// What one search has found out.
struct Outcome {
  std::set<ClusterId> owners, claimants;
  std::set<ClusterId> listed;    // for the key in the directory
  std::optional<Error> trouble;  // why the search is not complete
  std::set<std::string> ids;     // of what the owners have
  bool is_moving = false;
  bool was_twice = false;  // an owner has seen the name in another member too
};

class Search : public std::enable_shared_from_this<Search> {
 public:
  Search(Core& core, const Sought& sought, std::function<void(Outcome)> done)
      : core_(core.shared_from_this()),
        done_(std::move(done)),
        id_(parse_global_id(sought.name)),
        tenant_(map::owner_text(map::owner_named(core.member.map(), sought.tenant))),
        avoids_loaded_(sought.avoids_loaded),
        host_token_(sought.host_token) {
    name_ = id_ ? "~" + global_id(id_->cluster, id_->serial) : sought.name;
  }

  void start(ClusterId likely) {
    members_ = map::directory_members(core_->member.map());
    epoch_ = map::directory_epoch(core_->member.map());
    is_guess_ = is_member(likely);
    is_guess_ ? ask_members({likely}) : read_directory();
  }

  bool spares_partner = false;  // the other one of two members is asked only if it is listed
  bool wants_all_owners = false;

 private:
  struct Reading {
    size_t open = 0, needed = 0;
    std::map<ClusterId, uint64_t> listed;  // with the newest index
    bool is_over = false;
  };

  bool is_member(ClusterId id) const { return std::ranges::count(members_, id) != 0; }

  bool avoids(ClusterId id) const { return avoids_loaded_ && is_loaded(*core_, id); }

  void read_directory() {
    if (++readings_ > directory_readings_max) {
      outcome_.trouble = Error(Code::transient, "the directory is not up to date: try again");
      return end();
    }
    const map::DirectoryKey key = map::directory_key(name_);
    const std::vector<ClusterId> registrars = map::registrars_of(members_, key);
    std::vector<ClusterId> avoided = registrars;
    std::erase_if(avoided, [this](ClusterId id) { return !avoids(id); });
    const bool is_refused = !avoided.empty() && registrars.size() - avoided.size() <
                                                    map::read_quorum(registrars.size());
    if (is_refused) outcome_.trouble = loaded_error(core_->member.map(), avoided.front());
    if (registrars.empty() || is_refused)
      return core_->after({}, [self = shared_from_this()] { self->end(); });
    const auto reading =
        std::make_shared<Reading>(Reading{registrars.size(), map::read_quorum(registrars.size())});
    if (SP_PLANTED_BUG(lookup_trusts_one_registrar)) reading->needed = 1;
    const std::string json =
        fmt::format(R"({{"key":"{}","epoch":"{}"}})", hex_text(key), hex_text(epoch_));
    for (const ClusterId registrar : registrars) {
      ask_peer(*core_, registrar, "entries", json,
               [self = shared_from_this(), reading](const Result<Value>& answer) {
                 self->take_entries(*reading, answer);
               });
    }
  }

  void take_entries(Reading& reading, const Result<Value>& answer) {
    if (reading.is_over) return;
    --reading.open;
    const auto entries = answer.ok()
                             ? unpacked<std::vector<map::DirectoryEntry>>((*answer)["entries"])
                             : std::nullopt;
    if (entries) {
      --reading.needed;
      for (const map::DirectoryEntry& entry : *entries)
        reading.listed[entry.owner] = std::max(reading.listed[entry.owner], entry.index);
    }
    if (reading.needed > 0 && reading.open >= reading.needed) return;
    reading.is_over = true;
    reading.needed > 0 ? ask_all() : ask_listed(reading.listed);
  }

  void ask_listed(std::map<ClusterId, uint64_t> listed) {
    for (const auto& [owner, index] : listed) outcome_.listed.insert(owner);
    if (id_) listed.try_emplace(id_->cluster, 0);
    // Each of two members creates names while the other is silent, and lists them later.
    if (members_.size() == 2 && !spares_partner)
      for (const ClusterId member : members_) listed.try_emplace(member, 0);
    std::set<ClusterId> next;
    for (const auto& [owner, index] : listed) {
      const auto denial = denied_at_.find(owner);
      if (is_member(owner) && (denial == denied_at_.end() || index > denial->second))
        next.insert(owner);
    }
    next.empty() ? end() : ask_members(next);
  }

  // Twice, because a volume may move from a member that is asked late to one that has answered.
  void ask_all() {
    if (++broadcasts_ > 2) return end();
    ask_members({members_.begin(), members_.end()});
  }

  void ask_members(const std::set<ClusterId>& members) {
    Json json;
    json.begin_object().put("tenant", tenant_).key("names").begin_array().text(name_).end_array();
    if (host_token_ != 0) {
      json.put_number("hostToken", host_token_);
      json.key("host").raw(host_rights_json(core_->member.map(), host_token_));
    }
    const std::string text = json.end_object().take();
    open_ += members.size();
    for (const ClusterId member : members) {
      asked_.insert(member);
      const auto take = [self = shared_from_this(), member](const Result<Value>& answer) {
        self->take_presence(member, answer);
      };
      if (avoids(member))
        core_->after({},
                     [take, error = loaded_error(core_->member.map(), member)] { take(error); });
      else
        ask_peer(*core_, member, "has", text, take);
    }
  }

  void take_presence(ClusterId member, const Result<Value>& answer) {
    if (!done_) return;
    --open_;
    // Without the directory, any member may be the owner of an id.
    if (!answer.ok() && id_ && broadcasts_ > 0) outcome_.listed.insert(member);
    if (answer.ok())
      note_presence(member, *answer);
    else
      outcome_.trouble =
          answer.error().code() == Code::unreachable || answer.error().code() == Code::no_space
              ? answer.error()
              : Error(Code::transient, answer.error().message());
    // An id has one owner. A name may have several, and is not given to the quickest.
    if (open_ > 0 && (!id_ || wants_all_owners || outcome_.owners.empty())) return;
    if (!outcome_.owners.empty()) return end();
    // The member that had it last time may be silent, though the name is elsewhere now.
    if (std::exchange(is_guess_, false)) outcome_.trouble.reset();
    if (SP_PLANTED_BUG(lookup_ends_at_denial) && readings_ > 0) return end();
    outcome_.is_moving || outcome_.trouble ? end() : read_directory();
  }

  void note_presence(ClusterId member, const Value& answer) {
    const auto& answers = answer["answers"].elements();
    const std::string state = answers.size() == 1 ? answers.front()["state"].text_or_empty() : "";
    if (state == "here" && host_token_ != 0 && answers.front()["owner"].is_null()) {
      outcome_.trouble = knows_no_host_tokens(core_->member.map(), member);
    } else if (state == "here") {
      outcome_.owners.insert(member);
      outcome_.ids.insert(answers.front()["id"].text_or_empty());
      outcome_.was_twice = outcome_.was_twice || answers.front()["twice"].boolean_or_false();
    } else if (state == "moving" && !SP_PLANTED_BUG(lookup_denies_moving_volume)) {
      outcome_.is_moving = true;
      const ClusterId to = read_hex(answers.front()["to"]).value_or(0);
      if (is_member(to) && !asked_.contains(to)) ask_members({to});
    } else if (state.empty() || (read_hex(answer["epoch"]) != epoch_ &&
                                 !SP_PLANTED_BUG(lookup_takes_denial_of_other_epoch))) {
      outcome_.trouble = Error(Code::transient, "the members of the system are changing");
    } else {
      denied_at_[member] = static_cast<uint64_t>(answer["index"].integer_or_zero());
      if (state == "claimed" && !SP_PLANTED_BUG(claim_ignores_other_claims))
        outcome_.claimants.insert(member);
    }
  }

  void end() { std::exchange(done_, nullptr)(std::move(outcome_)); }

  std::shared_ptr<Core> core_;
  std::function<void(Outcome)> done_;
  std::optional<map::GlobalId> id_;
  std::string tenant_, name_;
  bool avoids_loaded_;
  uint32_t host_token_;
  std::vector<ClusterId> members_;
  uint64_t epoch_ = 0;
  size_t open_ = 0;
  int broadcasts_ = 0, readings_ = 0;
  bool is_guess_ = false;
  std::set<ClusterId> asked_;
  std::map<ClusterId, uint64_t> denied_at_;  // the index of its map
  Outcome outcome_;
};

std::string member_names(const map::Map& map, const std::set<ClusterId>& members) {
  std::vector<std::string> names;
  names.reserve(members.size());
  for (const ClusterId member : members) names.push_back("'" + member_name(map, member) + "'");
  return fmt::format("{}", fmt::join(names, " and "));
}

bool may_end_soon(const Outcome& outcome) {
  return outcome.trouble ? outcome.trouble->code() == Code::transient : outcome.is_moving;
}

Result<ClusterId> owner_by(const Outcome& outcome, const map::Map& map, const Sought& sought) {
  const std::string shown = sought.name.substr(0, limits::name_bytes_max);
  const char* const cure = "name its member with --in, or use its id";
  if (outcome.ids.size() > 1)
    return Error(Code::refused, fmt::format("'{}' exists in {}: {}", shown,
                                            member_names(map, outcome.owners), cure));
  const bool must_be_sure = sought.is_change && !sought.name.starts_with('~');
  if (outcome.was_twice && must_be_sure)
    return Error(Code::refused,
                 fmt::format("'{0}' is in {1}, and was seen in another member too: {2}. If it is "
                             "the only one now, run 'sp-system names --clear {0}' in {1}",
                             shown, member_names(map, outcome.owners), cure));
  if (outcome.owners.size() == 1 && !(outcome.trouble && must_be_sure))
    return *outcome.owners.begin();
  if (outcome.trouble && !SP_PLANTED_BUG(lookup_takes_silence_for_missing))
    return Error(*outcome.trouble).with("look for '" + shown + "'");
  // Two members may have had the same volume, one after the other.
  if (outcome.owners.size() > 1 || outcome.is_moving)
    return Error(Code::transient,
                 fmt::format("'{}' is changing to another member: try again", shown));
  return Error(Code::not_found, fmt::format("'{}' does not exist", shown));
}

void locate_until(Core& core, const Sought& sought, io::Instant until,
                  const std::function<void(Result<ClusterId>)>& done) {
  const auto found = [&core, sought, until, done](const Outcome& outcome) {
    const Result<ClusterId> owner = owner_by(outcome, core.member.map(), sought);
    if (core.owners.size() >= owners_remembered_max) core.owners.clear();
    if (owner.ok())
      core.owners[sought.name] = *owner;
    else
      core.owners.erase(sought.name);
    if (owner.ok() || owner.error().code() != Code::transient || core.host.clock.now() >= until)
      return done(owner);
    core.after(search_pause,
               [&core, sought, until, done] { locate_until(core, sought, until, done); });
  };
  // A change by name reads the directory, which shows a second member with that name.
  const auto known = core.owners.find(sought.name);
  const bool guesses =
      known != core.owners.end() && (!sought.is_change || sought.name.starts_with('~'));
  std::make_shared<Search>(core, sought, found)->start(guesses ? known->second : 0);
}

using Claimed = std::function<void(Result<std::shared_ptr<void>>)>;

struct Claiming {
  std::shared_ptr<Core> core;
  std::string name;
  io::Instant until;
  Claimed done;
  std::shared_ptr<void> claim{};
};
void try_claim(const std::shared_ptr<Claiming>& claiming);

void judge_claim(const std::shared_ptr<Claiming>& claiming, Outcome outcome) {
  Core& core = *claiming->core;
  const ClusterId self = core.member.map().cluster.id;
  outcome.owners.erase(self);
  outcome.claimants.erase(self);
  if (SP_PLANTED_BUG(claim_passes_silent_owner)) outcome.trouble.reset();
  if (!outcome.owners.empty())
    return claiming->done(Error(
        Code::exists, fmt::format("'{}' exists already in {}; choose another name", claiming->name,
                                  member_names(core.member.map(), outcome.owners))));
  const bool is_contested = !outcome.claimants.empty() || may_end_soon(outcome);
  if (!is_contested && !outcome.trouble) return claiming->done(claiming->claim);
  if (!is_contested || core.host.clock.now() >= claiming->until)
    return claiming->done(outcome.trouble.value_or(
        Error(Code::transient, "another member is taking this name just now: try again")));
  // Of two that collide, the member with the lower id keeps its claim.
  const bool gives_way = !outcome.claimants.empty() && *outcome.claimants.begin() < self;
  if (gives_way) claiming->claim.reset();
  core.after(search_pause * (gives_way ? 4 : 1), [claiming] { try_claim(claiming); });
}

bool is_any_silent(const Core& core) {
  return std::ranges::any_of(map::directory_members(core.member.map()),
                             [&core](ClusterId id) { return is_silent(core, id); });
}

void try_claim(const std::shared_ptr<Claiming>& claiming) {
  Core& core = *claiming->core;
  claiming->claim = core.publisher->claim(claiming->name);
  core.publisher->when_listed({map::directory_key(claiming->name)}, [claiming](bool is_listed) {
    // Two members have no majority without each other. The one that is up has all listed names.
    if (!is_listed && map::directory_members(claiming->core->member.map()).size() != 2)
      return claiming->done(Error(
          Code::unreachable,
          fmt::format("the name '{}' cannot be reserved, because two of its three registrars do "
                      "not answer. With --in, the name is valid in that member only",
                      claiming->name)));
    const auto found = [claiming](Outcome outcome) { judge_claim(claiming, std::move(outcome)); };
    const auto search = std::make_shared<Search>(*claiming->core, Sought{claiming->name}, found);
    // A member that has just come back has not yet got the names that its partner has created.
    search->spares_partner = is_any_silent(*claiming->core);
    search->start(0);
  });
}

}  // namespace

void answer_entries(const PeerStep& step) {
  const auto key = read_hex(step.json["key"]);
  if (!key) return step.done(malformed_step());
  if (read_hex(step.json["epoch"]) != map::directory_epoch(step.map()) ||
      (!map::is_filled(step.map()) && !SP_PLANTED_BUG(directory_unfilled_votes)))
    return step.done(std::string("{}"));
  step.done(fmt::format(R"({{"entries":"{}"}})", packed(map::entries_of(step.map(), *key))));
}

void answer_has(const PeerStep& step) {
  const map::Map& map = step.map();
  const Caller caller = seeker_of(step);
  Json json;
  json.begin_object().put("epoch", hex_text(map::directory_epoch(map)));
  json.put_number("index", map.index).key("answers").begin_array();
  for (const Value& name : step.json["names"].elements())
    put_presence(json, *step.core, name.text_or_empty(), caller);
  json.end_array();
  if (step.json["transit"].boolean_or_false()) {
    std::vector<map::MoveId> handed_over, expected;
    for (const auto& [id, row] : map.departures)
      if (row.phase == map::DeparturePhase::handed_over) handed_over.push_back(id);
    for (const auto& [id, row] : map.arrivals)
      if (row.phase == map::ArrivalPhase::expected) expected.push_back(id);
    json.put_number("transitIndex", step.core->publisher->transit_index());
    json.put("handedOver", packed(handed_over)).put("expected", packed(expected));
  }
  step.done(json.end_object().take());
}

bool is_here(Core& core, const std::string& name) {
  const map::Volume* const row = find_any_row(core.member.map(), core.names, name);
  return row != nullptr && row->transit == 0 && !map::is_in_trash(core.member.map(), row->id);
}

void locate(Core& core, const Sought& sought, std::function<void(Result<ClusterId>)> done) {
  const std::string& name = sought.name;
  const map::Map& map = core.member.map();
  const map::Volume* const row = find_any_row(map, core.names, name);
  const bool is_shadowed =
      row == nullptr && map.shadows.contains(name) && !SP_PLANTED_BUG(lookup_ignores_shadow);
  // Only an id finds a row of the trash.
  const bool is_trashed = row != nullptr && map::is_in_trash(map, row->id);
  if (is_here(core, name) || is_trashed || is_shadowed || map::directory_members(map).empty())
    return core.after({}, [done = std::move(done), self = map.cluster.id] { done(self); });
  locate_until(core, sought, core.host.clock.now() + search_max, done);
}

void find_namesake(Core& core, const std::string& name, std::function<void(ClusterId)> done) {
  const auto found = [self = core.member.map().cluster.id,
                      done = std::move(done)](Outcome outcome) {
    if (outcome.trouble) outcome.owners.merge(outcome.listed);
    outcome.owners.erase(self);
    done(outcome.owners.empty() ? 0 : *outcome.owners.begin());
  };
  const auto search = std::make_shared<Search>(core, Sought{name}, found);
  search->spares_partner = search->wants_all_owners = true;
  search->start(0);
}

void ask_for_id(Core& core, ClusterId member, const std::string& name,
                std::function<void(const Result<map::GlobalId>&)> done) {
  Json json;
  json.begin_object().key("names").begin_array().text(name).end_array().end_object();
  const auto answered = [done = std::move(done)](const Result<Value>& answer) {
    if (!answer.ok()) return done(answer.error());
    for (const Value& one : (*answer)["answers"].elements())
      if (const auto id = parse_global_id("~" + one["id"].text_or_empty())) return done(*id);
    done(Error(Code::transient, "the volume has just been moved or deleted: try again"));
  };
  ask_peer(core, member, "has", json.take(), answered);
}

void claim_name(Core& core, const std::string& name, Claimed done) {
  try_claim(std::make_shared<Claiming>(Claiming{
      core.shared_from_this(), name, core.host.clock.now() + search_max, std::move(done)}));
}

}  // namespace sp::api
