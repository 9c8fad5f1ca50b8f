#include "mgmt/system/locator.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "mgmt/planning/scope.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/publisher.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto search_max = std::chrono::seconds(5);
constexpr auto search_pause = std::chrono::milliseconds(50);
constexpr int directory_readings_max = 16;  // of one search
constexpr size_t owners_remembered_max = 1u << 16;

// Between two members, a volume has neither its attachments nor its serial in a token's list.
bool is_found_by(const map::Map& map, const Caller& caller, const map::Volume& row) {
  return is_seen_by(map, caller, row.id) || (caller.role == Role::host && row.transit != 0);
}

Presence presence_of(Core& core, const std::string& name, const Caller& caller) {
  const map::Map& map = core.map();
  const map::Volume* const row = find_any_row(map, core.names, name);
  if (row == nullptr || map::is_in_trash(map, row->id) || !is_found_by(map, caller, *row))
    return {.state = core.shared<Publisher>().is_claimed(name) ? "claimed" : "none",
            .is_deleted = row != nullptr && is_seen_by(map, caller, row->id)};
  Presence found{.state = row->transit == 0 ? "here" : "moving",
                 .id = global_id(map, row->id),
                 .owner = map::owner_text(map::owner_named(map, row->tenant)),
                 .was_twice = map.shadows.contains(name)};
  if (map::has_departed(map, *row)) found.to = HexNumber{map.departures.at(row->transit).to};
  return found;
}

Caller seeker_of(const map::Map& map, ClusterId from, const HasStep& question) {
  if (question.host) {
    if (from != map.cluster.id) return host_with_rights(map, from, *question.host);
    Caller own = host_with_rights(map, 0, *question.host);
    own.token_id = question.host_token;
    return own;
  }
  const map::Owner owner = map::owner_from_text(question.tenant);
  // Another customer of that name owns nothing here, and no tenant is called "/".
  return {.role = Role::viewer, .tenant = map::check_has_owner(map, owner).ok() ? owner.name : "/"};
}

Step::Reply answer_has(Core& core, ClusterId from, HasStep question) {
  const map::Map& map = core.map();
  const Caller caller = seeker_of(map, from, question);
  HasStep::Answer answer{{map::directory_epoch(map)}, map.index};
  for (const std::string& name : question.names)
    answer.answers.push_back(presence_of(core, name, caller));
  if (question.with_transit) {
    answer.transit_index = core.shared<Publisher>().transit_index();
    for (const auto& [id, row] : map.departures)
      if (row.phase == map::DeparturePhase::handed_over) answer.handed_over.value.push_back(id);
    for (const auto& [id, row] : map.arrivals)
      if (row.phase == map::ArrivalPhase::expected) answer.expected.value.push_back(id);
  }
  return encode(std::move(answer));
}

struct EntriesStep {
  static constexpr std::string_view step = "entries";
  struct Answer {
    std::optional<Packed<std::vector<map::DirectoryEntry>>> entries{};  // nothing: it cannot tell
    void fields(Schema& v) { v("entries", entries); }
  };
  HexNumber key{}, epoch{};
  void fields(Schema& v) {
    v("key", key);
    v("epoch", epoch);
  }
};

Step::Reply answer_entries(Core& core, ClusterId, EntriesStep question) {
  EntriesStep::Answer answer;
  if (question.epoch.value == map::directory_epoch(core.map()) &&
      (map::is_filled(core.map()) || SP_PLANTED_BUG(directory_unfilled_votes)))
    answer.entries.emplace().value = map::entries_of(core.map(), question.key.value);
  return encode(std::move(answer));
}

// Yields the answers of several members in the order of their arrival.
template <class Answer>
class AnswerQueue {
 public:
  void add(ClusterId member, Task<Result<Answer>> question) {
    open_.add(std::move(question), [this, member](Result<Answer> answer) {
      arrived_.emplace_back(member, std::move(answer));
      std::exchange(waiter_, {})();
    });
  }
  size_t size() const { return open_.size() + arrived_.size(); }
  Task<std::pair<ClusterId, Result<Answer>>> next() {
    if (arrived_.empty())
      SP_AWAIT_DONE(Task<>::from_callback([this](Resolver<> done) { waiter_ = done; }));
    auto first = std::move(arrived_.front());
    arrived_.pop_front();
    co_return first;
  }

 private:
  std::list<std::pair<ClusterId, Result<Answer>>> arrived_;
  Resolver<> waiter_;
  io::TaskGroup open_;
};

// What one search has found out.
struct Outcome {
  std::set<ClusterId> owners, claimants;
  std::set<ClusterId> listed;  // for the key in the directory
  std::optional<Error> error;  // why the search is not complete
  std::set<std::string> ids;   // of what the owners have
  bool is_moving = false;
  bool was_twice = false;  // an owner has seen the name in another member too
};

class Search {
 public:
  Search(Core& core, const Sought& sought)
      : core_(core),
        id_(parse_global_id(sought.name)),
        question_{{id_ ? "~" + global_id(id_->cluster, id_->serial) : sought.name},
                  map::owner_text(map::owner_named(core.map(), sought.tenant)),
                  sought.host_token},
        avoids_loaded_(sought.avoids_loaded) {}

  Task<Outcome> run(ClusterId likely = 0) {
    if (is_member(likely)) {
      SP_AWAIT_DONE(ask_members({likely}));
      if (!outcome_.owners.empty()) co_return outcome_;
      // The member that had it last time may be silent, though the name is elsewhere now.
      outcome_.error.reset();
      if (outcome_.is_moving) co_return outcome_;
    }
    for (int readings = 0; readings < directory_readings_max; ++readings) {
      SP_AWAIT_VALUE(const Result<Members> candidates, read_directory());
      if (!candidates.ok()) outcome_.error = candidates.error();
      if (!candidates.ok() || candidates->empty()) co_return outcome_;
      SP_AWAIT_DONE(ask_members(*candidates));
      if (!outcome_.owners.empty() || outcome_.is_moving || outcome_.error ||
          SP_PLANTED_BUG(lookup_ends_at_denial))
        co_return outcome_;
    }
    outcome_.error = Error(Code::transient, "the directory is not up to date: try again");
    co_return outcome_;
  }

  bool spares_partner = false;  // the other one of two members is asked only if it is listed
  bool wants_all_owners = false;

 private:
  using Members = std::vector<ClusterId>;

  bool is_member(ClusterId id) const { return std::ranges::count(members_, id) != 0; }

  bool avoids(ClusterId id) const { return avoids_loaded_ && is_loaded(core_, id); }

  // Yields the members that are still to be asked.
  Task<Result<Members>> read_directory() {
    const map::DirectoryKey key = map::directory_key(question_.names.front());
    const Members registrars = map::registrars_of(members_, key);
    if (registrars.empty()) co_return Members();
    size_t needed = map::read_quorum(registrars.size());
    Members avoided = registrars;
    std::erase_if(avoided, [this](ClusterId id) { return !avoids(id); });
    if (!avoided.empty() && registrars.size() - avoided.size() < needed)
      co_return loaded_error(core_.map(), avoided.front());
    if (SP_PLANTED_BUG(lookup_trusts_one_registrar)) needed = 1;

    AnswerQueue<EntriesStep::Answer> answers;
    for (const ClusterId id : registrars)
      answers.add(id, ask_peer(core_, id, EntriesStep{{key}, {epoch_}}));
    std::map<ClusterId, uint64_t> listed;  // with the newest index
    while (needed > 0 && answers.size() >= needed) {
      SP_AWAIT_VALUE(const auto next, answers.next());
      if (!next.second.ok() || !next.second->entries) continue;
      --needed;
      for (const map::DirectoryEntry& entry : next.second->entries->value)
        listed[entry.owner] = std::max(listed[entry.owner], entry.index);
    }
    if (needed == 0) co_return candidates_among(listed);
    // Twice, because a volume may move from a member that is asked late to one that has answered.
    co_return ++broadcasts_ <= 2 ? members_ : Members();
  }

  Members candidates_among(std::map<ClusterId, uint64_t> listed) {
    for (const auto& [owner, index] : listed) outcome_.listed.insert(owner);
    if (id_) listed.try_emplace(id_->cluster, 0);
    // Each of two members creates names while the other is silent, and lists them later.
    if (members_.size() == 2 && !spares_partner)
      for (const ClusterId member : members_) listed.try_emplace(member, 0);
    Members next;
    for (const auto& [owner, index] : listed) {
      const auto denial = denied_at_.find(owner);
      if (is_member(owner) && (denial == denied_at_.end() || index > denial->second))
        next.push_back(owner);
    }
    return next;
  }

  Task<> ask_members(Members members) {
    for (const ClusterId member : members) ask(member);
    // An id has one owner. A name may have several, and is not given to the quickest.
    while (presences_.size() > 0 && (!id_ || wants_all_owners || outcome_.owners.empty())) {
      SP_AWAIT_VALUE(const auto next, presences_.next());
      if (next.second.ok())
        note_presence(next.first, *next.second);
      else
        note_failure(next.first, next.second.error());
    }
  }

  void ask(ClusterId member) {
    asked_.insert(member);
    if (avoids(member)) return note_failure(member, loaded_error(core_.map(), member));
    if (question_.host_token != 0)
      question_.host = rights_of_host(core_.map(), question_.host_token);
    presences_.add(member, ask_has(core_, member, question_));
  }

  void note_failure(ClusterId member, const Error& error) {
    // Without the directory, any member may be the owner of an id.
    if (id_ && broadcasts_ > 0) outcome_.listed.insert(member);
    const bool is_final =
        error.code() == Code::unreachable || error.reason() == Reason::too_many_requests;
    outcome_.error = is_final ? error : Error(Code::transient, error.message());
  }

  void note_presence(ClusterId member, const HasStep::Answer& answer) {
    const Presence& found = answer.answers.front();
    if (found.state == "here") {
      outcome_.owners.insert(member);
      outcome_.ids.insert(found.id);
      outcome_.was_twice = outcome_.was_twice || found.was_twice;
    } else if (found.state == "moving" && !SP_PLANTED_BUG(lookup_denies_moving_volume)) {
      outcome_.is_moving = true;
      const ClusterId to = found.to ? found.to->value : 0;
      if (is_member(to) && !asked_.contains(to)) ask(to);
    } else if (answer.epoch.value != epoch_ &&
               !SP_PLANTED_BUG(lookup_takes_denial_of_other_epoch)) {
      outcome_.error = Error(Code::transient, "the members of the system are changing");
    } else {
      denied_at_[member] = answer.index;
      if (found.state == "claimed" && !SP_PLANTED_BUG(claim_ignores_other_claims))
        outcome_.claimants.insert(member);
    }
  }

  Core& core_;
  const std::optional<map::GlobalId> id_;
  HasStep question_;
  const bool avoids_loaded_;
  const Members members_ = map::directory_members(core_.map());
  const uint64_t epoch_ = map::directory_epoch(core_.map());
  int broadcasts_ = 0;
  AnswerQueue<HasStep::Answer> presences_;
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
  return outcome.error ? outcome.error->code() == Code::transient : outcome.is_moving;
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
  if (outcome.owners.size() == 1 && !(outcome.error && must_be_sure))
    return *outcome.owners.begin();
  if (outcome.error && !SP_PLANTED_BUG(lookup_takes_silence_for_missing))
    return Error(*outcome.error).with("look for '" + shown + "'");
  // Two members may have had the same volume, one after the other.
  if (outcome.owners.size() > 1 || outcome.is_moving)
    return Error(Code::transient,
                 fmt::format("'{}' is changing to another member: try again", shown));
  return Error(Code::not_found, fmt::format("'{}' does not exist", shown));
}

struct LastOwners : std::map<std::string, ClusterId> {};  // by name or id

bool is_any_silent(Core& core) {
  return std::ranges::any_of(map::directory_members(core.map()),
                             [&core](ClusterId id) { return is_silent(core, id); });
}

}  // namespace

void Presence::fields(Schema& v) {
  v("state", state, as::choice("none claimed here moving"));
  v("deleted", is_deleted, as::optional);
  if (state == "none" || state == "claimed") return;
  v("id", id);
  v("owner", owner);
  v("twice", was_twice, as::optional);
  v("to", to);
}

void HasStep::fields(Schema& v) {
  v("tenant", tenant, as::optional);
  v("names", names, as::optional);
  v("hostToken", host_token, as::optional);
  v("host", host);
  v("transit", with_transit, as::optional);
}

void HasStep::Answer::fields(Schema& v) {
  v("epoch", epoch);
  v("index", index);
  v("answers", answers);
  v("transitIndex", transit_index);
  if (!transit_index) return;
  v("handedOver", handed_over);
  v("expected", expected);
}

Task<Result<HasStep::Answer>> ask_has(Core& core, ClusterId member, HasStep question) {
  SP_AWAIT(HasStep::Answer answer, ask_peer(core, member, question));
  if (answer.answers.size() != question.names.size()) co_return malformed_step();
  co_return answer;
}

bool is_here(Core& core, const std::string& name) {
  const map::Volume* const row = find_any_row(core.map(), core.names, name);
  return row != nullptr && row->transit == 0 && !map::is_in_trash(core.map(), row->id);
}

Task<Result<ClusterId>> locate(Core& core, Sought sought) {
  const std::string& name = sought.name;
  const map::Map& map = core.map();
  const map::Volume* const row = find_any_row(map, core.names, name);
  const bool is_shadowed =
      row == nullptr && map.shadows.contains(name) && !SP_PLANTED_BUG(lookup_ignores_shadow);
  // Only an id finds a row of the trash.
  const bool is_trashed = row != nullptr && map::is_in_trash(map, row->id);
  if (is_here(core, name) || is_trashed || is_shadowed || map::directory_members(map).empty())
    co_return map.cluster.id;
  auto& last_owners = core.shared<LastOwners>();
  const io::Instant deadline = core.now() + search_max;
  while (true) {
    // A change by name reads the directory, which shows a second member with that name.
    const bool guesses = last_owners.contains(name) && (!sought.is_change || name.starts_with('~'));
    Search search(core, sought);
    SP_AWAIT_VALUE(const Outcome outcome, search.run(guesses ? last_owners.at(name) : 0));
    const Result<ClusterId> owner = owner_by(outcome, core.map(), sought);
    if (last_owners.size() >= owners_remembered_max) last_owners.clear();
    if (owner.ok()) {
      last_owners[name] = *owner;
      co_return owner;
    }
    last_owners.erase(name);
    if (error_kind(owner.error()).name != names::try_again || core.now() >= deadline)
      co_return owner;
    SP_AWAIT_DONE(core.delay(search_pause));
  }
}

Task<ClusterId> find_namesake(Core& core, std::string name) {
  Search search(core, {name});
  search.spares_partner = search.wants_all_owners = true;
  SP_AWAIT_VALUE(Outcome outcome, search.run());
  if (outcome.error) outcome.owners.merge(outcome.listed);
  outcome.owners.erase(core.map().cluster.id);
  co_return outcome.owners.empty() ? 0 : *outcome.owners.begin();
}

Task<Result<map::GlobalId>> ask_for_id(Core& core, ClusterId member, std::string name) {
  SP_AWAIT(const auto answer, ask_has(core, member, {.names = {name}}));
  if (const auto id = parse_global_id("~" + answer.answers.front().id)) co_return *id;
  co_return Error(Code::transient, "the volume has just been moved or deleted: try again");
}

Task<Result<io::AtExit>> claim_name(Core& core, std::string name) {
  auto& publisher = core.shared<Publisher>();
  const ClusterId self = core.map().cluster.id;
  const io::Instant deadline = core.now() + search_max;
  io::AtExit claim;
  while (true) {
    claim = publisher.claim(name);
    SP_AWAIT_VALUE(const bool is_listed, publisher.when_listed({map::directory_key(name)}));
    // Two members have no majority without each other. The one that is up has all listed names.
    if (!is_listed && map::directory_members(core.map()).size() != 2)
      co_return Error(
          Code::unreachable,
          fmt::format("the name '{}' cannot be reserved, because two of its three registrars do "
                      "not answer. With --in, the name is valid in that member only",
                      name));
    Search search(core, {name});
    // A member that has just come back has not yet got the names that its partner has created.
    search.spares_partner = is_any_silent(core);
    SP_AWAIT_VALUE(Outcome outcome, search.run());

    outcome.owners.erase(self);
    outcome.claimants.erase(self);
    if (SP_PLANTED_BUG(claim_passes_silent_owner)) outcome.error.reset();
    if (!outcome.owners.empty())
      co_return Error(Code::exists, fmt::format("'{}' exists already in {}; choose another name",
                                                name, member_names(core.map(), outcome.owners)));
    const bool is_contested = !outcome.claimants.empty() || may_end_soon(outcome);
    if (!is_contested && !outcome.error) co_return std::move(claim);
    if (!is_contested || core.now() >= deadline)
      co_return outcome.error.value_or(
          Error(Code::transient, "another member is taking this name just now: try again"));
    // Of two that collide, the member with the lower id keeps its claim.
    const bool gives_way = !outcome.claimants.empty() && *outcome.claimants.begin() < self;
    if (gives_way) claim = {};
    SP_AWAIT_DONE(core.delay(search_pause * (gives_way ? 4 : 1)));
  }
}

StepRows locator_steps() { return {answer_entries, answer_has}; }

}  // namespace sp::mgmt
