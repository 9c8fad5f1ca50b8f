#include "backup/sites/dr_talk.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "backup/sites/dr_ledger.h"
#include "backup/volumecare/estate.h"

namespace sp::sites {

namespace {

constexpr int ledger_tries_max = 8;

// The plans that this cluster has with one site.
struct Book {
  uint64_t version = 0;
  care::Tags pairs;
  std::vector<Ledger> ledgers;
};

void read_book(Home& home, const std::string& site, Gives<Book> give) {
  home.get(std::string("KV/List/") + dr_bucket, [site, give](const Result<api::Value>& bucket) {
    if (!bucket.ok())
      return bucket.error().code() == Code::not_found ? give(Book()) : give(bucket.error());
    const Pairs pairs = pairs_of((*bucket)["pairs"]);
    Book book{static_cast<uint64_t>((*bucket)["version"].integer_or_zero()),
              {pairs.begin(), pairs.end()}};
    for (const std::string& name : plans_in(book.pairs))
      if (auto ledger = ledger_of(book.pairs, name); ledger.ok() && ledger->peer() == site)
        book.ledgers.push_back(std::move(ledger).value());
    give(std::move(book));
  });
}

struct PlanMembers {
  std::set<std::string> names;
  MemberVolumes volumes;
};
using Members = std::map<std::string, PlanMembers>;  // by plan

void find_members(Home& home, const Book& book, Gives<Members> give) {
  home.read_policies([&home, ledgers = book.ledgers, give](const Result<care::Config>& config) {
    if (!config.ok()) return give(config.error());
    std::vector<care::Row> volumes;
    for (const auto& [id, row] : home.map().volumes)
      if (!map::is_snapshot(home.map(), id) && api::is_shown(home.map(), id))
        volumes.push_back(row_of(home.map(), row));
    const care::Estate estate = care::estate_of(*config, std::move(volumes), {});
    Members members;
    for (const Ledger& ledger : ledgers) {
      PlanMembers& of_plan = members[ledger.plan.name];
      for (const auto& [name, entity] : estate.entities) {
        if (!group_of(ledger.plan, name, entity.volumes)) continue;
        of_plan.names.insert(name);
        if (!care::is_machine(name) ||
            (care::is_unique_label(name) && name == entity.identity.label))
          continue;
        for (const care::Row& volume : entity.volumes)
          of_plan.volumes.emplace(care::key_of(volume), name);
      }
    }
    give(std::move(members));
  });
}

std::string words_in(const Book& book, const Members& members) {
  api::Json json;
  json.begin_object().put("verb", "terms").key("plans").begin_object();
  for (const Ledger& ledger : book.ledgers)
    put_word(json.key(ledger.plan.name), ledger, members.at(ledger.plan.name).names,
             members.at(ledger.plan.name).volumes);
  return json.end_object().end_object().take();
}

struct Hearing {
  Home& home;
  std::string site;
  bool is_system;  // several clusters speak as that site, each of its own plans
  api::Value words;
  std::set<std::string> witnesses;
  Gives<Book> give;
};

// Only if nobody has changed the bucket meanwhile: a step of sp-dr must not be written over.
void write_down(const std::shared_ptr<Hearing>& hearing, int tries) {
  read_book(hearing->home, hearing->site, [hearing, tries](Result<Book> book) {
    if (!book.ok()) return hearing->give(std::move(book));
    Pairs changes;
    for (Ledger& ledger : book->ledgers) {
      const api::Value& word = hearing->words["plans"][ledger.plan.name];
      if (word.is_null() && hearing->is_system)
        ledger.heard.is_unconfirmed = true;
      else
        take_word(ledger, word, hearing->witnesses);
      for (const auto& pair : {term_pair(ledger), heard_pair(ledger)})
        if (book->pairs[pair.first] != pair.second) changes.insert(pair);
    }
    if (changes.empty()) return hearing->give(std::move(book));
    api::Json json;
    put_pairs(json.begin_object().put_number("runIfVersionIs", book->version), "set", changes);
    hearing->home.post(std::string("KV/Set/") + dr_bucket, json.end_object().take(),
                       [hearing, tries, written = *book](const Status& set) {
                         if (set.ok()) return hearing->give(written);
                         if (set.error().code() != Code::stale || tries == 1)
                           return hearing->give(set.error());
                         write_down(hearing, tries - 1);
                       });
  });
}

void hear(Home& home, const api::Site& site, const api::Value& words, const Gives<Book>& give) {
  const auto hearing =
      std::make_shared<Hearing>(Hearing{home, site.name, !site.members.empty(), words, {}, give});
  home.get("ServicesList", [hearing](const Result<api::Value>& services) {
    if (!services.ok()) return hearing->give(services.error());
    hearing->witnesses = witnesses_of(*services);
    write_down(hearing, ledger_tries_max);
  });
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

void talk_of_terms(Caller& caller, Gives<Superseded> done) {
  const auto ask = [&caller, done](const Book& book, const Members& members) {
    caller.link().ask(
        words_in(book, members), [&caller, members, done](const Result<api::Value>& words) {
          if (!words.ok()) return done(words.error());
          hear(caller.home(), caller.site(), *words, [members, done](const Result<Book>& after) {
            after.ok() ? done(superseded_in(*after, members)) : done(after.error());
          });
        });
  };
  read_book(caller.home(), caller.site().name, [&caller, ask, done](const Result<Book>& book) {
    if (!book.ok()) return done(book.error());
    if (book->ledgers.empty()) return done(Superseded());
    find_members(caller.home(), *book, [ask, done, before = *book](const Result<Members>& members) {
      members.ok() ? ask(before, *members) : done(members.error());
    });
  });
}

void answer_terms(Home& home, const api::Site& site, const api::Value& question,
                  Gives<std::string> answer) {
  hear(home, site, question, [&home, answer](const Result<Book>& book) {
    if (!book.ok()) return answer(book.error());
    find_members(home, *book, [answer, heard = *book](const Result<Members>& members) {
      members.ok() ? answer(words_in(heard, *members)) : answer(members.error());
    });
  });
}

}  // namespace sp::sites
