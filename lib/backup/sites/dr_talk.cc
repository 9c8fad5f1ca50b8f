#include "backup/sites/dr_talk.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/dr_gate.h"
#include "backup/sites/dr_power.h"
#include "backup/volumecare/definition.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/store_config.h"

namespace sp::sites {

namespace {

constexpr int ledger_tries_max = 8;

// The plans that this cluster has with one site.
struct Book {
  uint64_t version = 0;
  care::Tags pairs;
  std::vector<Ledger> ledgers;
};

Task<Result<Book>> read_book(Home& home, std::string site) {
  SP_AWAIT(const api::Bucket bucket, keeper::read_bucket(home.client(), dr_bucket));
  Book book{bucket.version, {bucket.pairs.begin(), bucket.pairs.end()}};
  for (const std::string& name : plans_in(book.pairs))
    if (auto ledger = ledger_of(book.pairs, name); ledger.ok() && ledger->peer() == site)
      book.ledgers.push_back(std::move(ledger).value());
  co_return std::move(book);
}

struct PlanMembers {
  std::set<std::string> names;
  MemberVolumes volumes;
  std::set<std::string> detached;
  PolicyStores stores;
};
using Members = std::map<std::string, PlanMembers>;  // by plan

// While a plan starts or stops its machines, their attachments say nothing of what is wanted.
bool is_left_off(const map::Map& map, const Ledger& ledger, const care::Entity& entity) {
  if (ledger.work.phase != Phase::running) {
    const Was was = was_of_volumes(entity.volumes);
    return was == Was::off || was == Was::detached;
  }
  return std::ranges::none_of(entity.volumes, [&](const care::Row& volume) {
    const auto id = static_cast<VolumeId>(volume.serial);
    const auto first = map.attachments.lower_bound({id, 0});
    return first != map.attachments.end() && first->first.first == id;
  });
}

Task<Result<Members>> find_members(Home& home, std::vector<Ledger> ledgers) {
  SP_AWAIT(care::Config config, home.read_policies());
  SP_AWAIT(const Pairs stores, home.read_bucket(care::stores_bucket));
  const care::Estate estate = own_estate(home.map(), std::move(config), 0);
  Members members;
  for (const Ledger& ledger : ledgers) {
    PlanMembers& of_plan = members[ledger.plan.name];
    of_plan.stores = policy_stores_of(estate.config, {stores.begin(), stores.end()});
    for (const auto& [name, entity] : estate.entities) {
      if (!group_of(ledger.plan, name, entity.volumes)) continue;
      of_plan.names.insert(name);
      if (is_left_off(home.map(), ledger, entity)) {
        for (const care::Row& volume : entity.volumes)
          of_plan.detached.emplace(care::key_of(volume));
        // A site of release 0.4.0 takes it for a disk.
        if (entity.definition) of_plan.detached.insert(care::definition_as_disk(entity).name);
      }
      if (!care::is_machine(name) || (care::is_unique_label(name) && name == entity.identity.label))
        continue;
      for (const care::Row& volume : entity.volumes)
        of_plan.volumes.emplace(care::key_of(volume), name);
    }
  }
  co_return std::move(members);
}

std::string words_in(const Book& book, const Members& members) {
  api::Json json;
  json.begin_object().put("verb", "terms").key("plans").begin_object();
  for (const Ledger& ledger : book.ledgers) {
    const PlanMembers& of_plan = members.at(ledger.plan.name);
    put_word(json.key(ledger.plan.name), ledger, of_plan.names, of_plan.volumes, of_plan.detached,
             of_plan.stores);
  }
  return json.end_object().end_object().take();
}

Outages outages_in(const map::Map& map) {
  if (map.cluster.feature_level < map::level_of_outages) return {map.cluster.id, std::nullopt};
  return {map.cluster.id, map.cluster.outages};
}

// Stores what the site has said of its plans.
Task<Result<Book>> record_terms(Home& home, api::Site site, api::Value words, Outages outages) {
  for (int tries = 1;; ++tries) {
    SP_AWAIT(Book book, read_book(home, site.name));
    Pairs changes;
    for (Ledger& ledger : book.ledgers) {
      const api::Value& word = words["plans"][ledger.plan.name];
      // Several clusters may speak as that site, each of its own plans.
      if (word.is_null() && !site.members.empty())
        ledger.heard.is_unconfirmed = true;
      else
        take_word(ledger, word, outages.count);
      for (const auto& pair : {term_pair(ledger), heard_pair(ledger)})
        if (book.pairs[pair.first] != pair.second) changes.insert(pair);
    }
    if (changes.empty()) co_return std::move(book);
    // Only if nobody has changed the bucket meanwhile: a step of sp-dr must not be written over.
    SP_AWAIT_VALUE(const Status set, home.change(api::BucketSet{dr_bucket, changes, book.version}));
    if (set.ok()) co_return std::move(book);
    if (set.error().code() != Code::stale || tries == ledger_tries_max) co_return set.error();
  }
}

Superseded superseded_in(const Book& book, const Members& members) {
  Superseded superseded;
  for (const Ledger& ledger : book.ledgers) {
    const auto of_plan = members.find(ledger.plan.name);
    if (!ledger.is_superseded() || of_plan == members.end()) continue;
    for (const std::string& entity : of_plan->second.names)
      superseded[entity] = fmt::format("plan {0} runs at {1} since term {2}: 'sp-dr rejoin {0}'",
                                       ledger.plan.name, ledger.term.site, ledger.term.number);
  }
  return superseded;
}

}  // namespace

PolicyStores policy_stores_of(const care::Config& config, const care::Tags& stores) {
  PolicyStores found;
  for (const auto& [name, policy] : config.policies)
    for (const std::string& remote : policy.remotes)
      if (stores.contains(remote)) found.try_emplace(name, remote);
  return found;
}

// It looks again after each change, because another session may have heard something newer.
Task<Status> set_gates(Home& home, std::string site) {
  for (int tries = 0; tries < ledger_tries_max; ++tries) {
    SP_AWAIT(const Book book, read_book(home, site));
    if (book.ledgers.empty()) co_return {};
    SP_AWAIT(care::Config config, home.read_policies());
    const care::Estate estate = own_estate(home.map(), std::move(config), 0);
    std::vector<GateChange> changes;
    for (const Ledger& ledger : book.ledgers)
      std::ranges::move(gate_changes(ledger.plan.name, &ledger, estate, outages_in(home.map())),
                        std::back_inserter(changes));
    if (changes.empty()) co_return {};
    for (const GateChange& change : changes) {
      SP_AWAIT_VALUE(const Status set,
                     home.change(keeper::tag_volume(change.global_id,
                                                    {change.tags.begin(), change.tags.end()})));
      if (!set.ok() && set.error().code() != Code::not_found) co_return set;
    }
  }
  co_return Error(Code::transient, "the plans or their volumes keep changing: try again");
}

Task<Result<Superseded>> talk_of_terms(Caller& caller) {
  SP_AWAIT(const Book before, read_book(caller.home(), caller.site().name));
  if (before.ledgers.empty()) co_return Superseded();
  SP_AWAIT(const Members members, find_members(caller.home(), before.ledgers));
  const Outages outages = outages_in(caller.home().map());
  SP_AWAIT(api::Value words, caller.link().ask(words_in(before, members)));
  SP_AWAIT(const Book after, record_terms(caller.home(), caller.site(), std::move(words), outages));
  SP_AWAIT_CHECK(set_gates(caller.home(), caller.site().name));
  co_return superseded_in(after, members);
}

Task<Result<std::string>> answer_terms(Home& home, api::Site site, api::Value question) {
  SP_AWAIT(const Book book, record_terms(home, site, std::move(question), outages_in(home.map())));
  SP_AWAIT_CHECK(set_gates(home, site.name));
  SP_AWAIT(const Members members, find_members(home, book.ledgers));
  co_return words_in(book, members);
}

}  // namespace sp::sites
