// Plans, terms, and the choice of points.
#include <doctest/doctest.h>

#include "backup/sites/dr_power.h"
#include "cluster/map/volume_guards.h"
#include "tools/dr/backups.h"
#include "tools/dr/choice.h"
#include "tools/dr/readiness.h"

namespace sp::dr {
namespace {

Ledger ledger_at(const std::string& here, const std::string& more = "") {
  const auto plan = sites::parse_plan(
      "p",
      "[plan:p]\nsites = a b\nstart = db web\ngroup.web = tag:app=shop\ngroup.db = cvm=2\n" + more,
      "f");
  return {*plan, {1, "a"}, {here, 1, here == "a" ? Phase::running : Phase::standby}};
}

struct Rows {
  void point(const std::string& vm, const std::string& from, care::Tags tags = {}) {
    const std::string serial = std::to_string(all.size() + 1);
    tags.merge(care::Tags{{"app", "shop"},
                          {care::tag::entity, "cvm:" + vm},
                          {care::tag::slot, serial},
                          {care::tag::time, serial},
                          {care::tag::of, "1"},
                          {care::tag::volume, vm},
                          {care::tag::name, "v" + vm}});
    if (!from.empty()) tags[care::tag::from] = from;
    all.push_back({.serial = all.size() + 1, .tags = std::move(tags)});
  }
  // "entity@serial" of each, in the order of starting.
  std::string chosen(const Ledger& ledger, const std::string& until = "", bool gone = false) const {
    const care::Estate estate = care::estate_of({}, {}, all);
    const Choice choice = choose(estate, ledger, until, gone);
    std::string text;
    for (const Member& member : choice.members)
      text += member.entity + "@" + member.point->slot + " ";
    for (const std::string& what : choice.missing) text += "missing " + what;
    return text;
  }
  std::vector<care::Row> all;
};

void talk(const Ledger& from, Ledger& to, const std::set<std::string>& members = {}) {
  api::Json json;
  put_word(json, from, members);
  take_word(to, *api::parse_json(json.take()), 5);
}

TEST_CASE("a machine that has the name of a deleted one comes up, whatever term that one had") {
  Rows rows;
  rows.point("2", "a", {{care::tag::plan, "p"}, {care::tag::term, "3"}});
  rows.point("2", "a", {{care::tag::volume, "another"}});
  CHECK(rows.chosen(ledger_at("b")) == "cvm=2@2 ");
  CHECK(rows.chosen(ledger_at("b"), "1970-01-01T00:00:01Z") == "cvm=2@1 ");
}

TEST_CASE("a machine that was made away from home comes up there again after it has left") {
  Rows rows;
  rows.point("2", "");
  CHECK(rows.chosen(ledger_at("b")) == "missing cvm=2");
  rows.point("2", "", {{care::tag::retired, "p"}});
  CHECK(rows.chosen(ledger_at("b")) == "cvm=2@2 ");
  CHECK(rows.chosen(ledger_at("b"), "1970-01-01T00:00:01Z") == "cvm=2@1 ");
}

TEST_CASE("a deleted machine does not come up for the one that runs under its name") {
  Rows rows;
  rows.point("2", "a", {{care::tag::gone, "1"}});
  Ledger standby = ledger_at("b");
  standby.heard.members = {"cvm=2"};
  CHECK(rows.chosen(standby) == "missing cvm=2");
  CHECK(rows.chosen(standby, "", true) == "cvm=2@1 ");
}

TEST_CASE("a point that may lack data is a problem until an intact one has arrived") {
  Rows rows;
  const auto problems = [&rows] {
    return point_problems(care::estate_of({}, {}, rows.all), ledger_at("b"), 5).size();
  };
  rows.point("2", "a", {{care::tag::origin, "x.1"}});
  CHECK(problems() == 0);
  rows.all.back().older_than_loss = true;
  CHECK(problems() == 1);
  rows.point("2", "a", {{care::tag::origin, "x.2"}});
  rows.all.back().stands_on_loss = true;
  CHECK(problems() == 1);
  rows.point("2", "a", {{care::tag::origin, "x.3"}});
  CHECK(problems() == 0);
}

TEST_CASE("all faults of a plan are told at once, and a hook is never a command") {
  const auto plan =
      sites::parse_plan("p",
                        "[plan:p]\nsites = a a\nstart = x y\ngroup.x = web1\n"
                        "group.z = cvm=1\nvm = /bin/sh -c id\nfence = ../x\n[plan:q]\n",
                        "f");
  REQUIRE_FALSE(plan.ok());
  CHECK(plan.error().message().starts_with("7 faults"));
  for (int line = 2; line <= 8; ++line)
    CHECK(plan.error().message().find("f:" + std::to_string(line) + ":") != std::string::npos);
}

TEST_CASE("the newest whole point of the other site comes up, group by group") {
  Rows rows;
  rows.point("1", "a");
  CHECK(rows.chosen(ledger_at("b")) == "cvm=1@1 missing cvm=2");
  rows.point("2", "a");
  rows.point("1", "a");
  rows.point("1", "a", {{care::tag::of, "2"}});
  rows.point("1", "a", {{care::tag::fetched, "1"}});
  rows.point("1", "third");
  rows.point("1", "");  // another machine, of the same name
  CHECK(rows.chosen(ledger_at("b")) == "cvm=2@2 cvm=1@3 ");
  CHECK(rows.chosen(ledger_at("b"), "1970-01-01T00:00:02Z") == "cvm=2@2 cvm=1@1 ");
}

TEST_CASE("what an old site takes after it was superseded never wins") {
  Rows rows;
  rows.point("2", "b", {{care::tag::plan, "p"}, {care::tag::term, "2"}});
  rows.point("2", "");
  Ledger home = ledger_at("a");
  home.term = {2, "b"};
  CHECK(rows.chosen(home) == "cvm=2@1 ");
}

TEST_CASE("a machine that its owner has deleted stays down, and one without a point is missed") {
  Rows rows;
  for (const char* vm : {"1", "2"}) rows.point(vm, "a");
  Ledger standby = ledger_at("b");
  talk(ledger_at("a"), standby, {"cvm=3"});
  CHECK(rows.chosen(standby) == "cvm=2@2 missing cvm=3");
  CHECK(rows.chosen(standby, "", true) == "cvm=2@2 cvm=1@1 missing cvm=3");
}

TEST_CASE("the higher term wins whoever speaks, unless it is a stranger's") {
  Ledger home = ledger_at("a"), away = ledger_at("b");
  away.term = {2, "b"};
  talk(home, away);
  CHECK(away.owns());
  Ledger liar = away;
  liar.term = {9, "c"};
  talk(liar, home);
  CHECK(home.owns());
  talk(away, home);
  CHECK(home.is_superseded());
  care::Tags pairs{term_pair(home), work_pair(home), heard_pair(home)};
  pairs["plan.p"] = "[plan:p]\nsites = a b\ngroup.g = cvm=1";
  const auto read = sites::ledger_of(pairs, "p");
  CHECK((read->is_superseded() && read->heard.at_term == 2 && read->heard.outages == 5));
}

TEST_CASE("the gate of a volume shuts with the next outage, and closes with the next term") {
  using map::Gate;
  map::Cluster cluster{.id = 0xc1, .outages = 5};
  map::Volume volume{.id = 7, .tags = {{"cvm", "2"}}};
  const auto set_gate = [&](const Ledger& ledger) {
    const care::Row row{.serial = volume.id, .tags = {volume.tags.begin(), volume.tags.end()}};
    for (const sites::GateChange& change : sites::gate_changes(
             "p", &ledger, care::estate_of({}, {row}, {}), {cluster.id, cluster.outages}))
      for (const auto& [key, value] : change.tags) volume.tags[key] = value;
    return gate_of(cluster, volume).gate;
  };
  Ledger home = ledger_at("a"), away = ledger_at("b");
  talk(away, home);
  CHECK(set_gate(home) == Gate::open);
  ++cluster.outages;
  CHECK(gate_of(cluster, volume).gate == Gate::waits);
  CHECK(set_gate(home) == Gate::waits);
  CHECK(gate_of(cluster, {.id = 8, .tags = volume.tags}).gate == Gate::open);
  CHECK(gate_of({.id = 0xc2, .outages = 6}, volume).gate == Gate::open);
  away.term = {2, "b"};
  away.work = {"b", 2, Phase::running, "failover"};
  CHECK(set_gate(away) == Gate::open);  // nobody knows of its failover
  talk(away, home);
  CHECK(set_gate(home) == Gate::closed);
  talk(home, away);
  CHECK(set_gate(away) == Gate::waits);
}

TEST_CASE("backups end with a move if only the site that is left has a store for the policy") {
  const care::Entity machine{.policy = "gold"};
  const Members members{{"cvm=2", 0, &machine}};
  const sites::PolicyStores vault{{"gold", "vault"}}, other{{"silver", "vault"}};
  Ledger away = ledger_at("b");
  CHECK(ending_backups(away, vault, members, false).empty());  // nothing is known
  api::Json word;
  put_word(word, ledger_at("a"), {}, {}, {}, vault);
  take_word(away, *api::parse_json(word.take()), {});
  CHECK(ending_backups(away, other, members, true).size() == 1);
  CHECK(ending_backups(away, other, members, false).empty());
  CHECK(ending_backups(away, vault, members, true).empty());
}

TEST_CASE("a prefix is put on away from home, and taken off at home") {
  care::Row snapshot{.tags = {{care::tag::name, "web"}, {care::tag::from, "x"}}};
  CHECK(name_here(ledger_at("b", "prefix = a-"), snapshot) == "a-web");
  snapshot.tags[care::tag::name] = "a-web";
  CHECK(name_here(ledger_at("a", "prefix = a-"), snapshot) == "web");
}

TEST_CASE("a machine is off only by the word of this switch, or of the last talk") {
  using sites::Was;
  const auto was = [](const Ledger& ledger, const care::Tags& tags) {
    Rows rows;
    rows.point("2", "a", tags);
    return sites::was_of_point(care::points_of(rows.all).begin()->second[0], ledger);
  };
  Ledger standby = ledger_at("b");
  api::Json word;
  put_word(word, ledger_at("a"), {"cvm=2"}, {}, {"2"});
  take_word(standby, *api::parse_json(word.take()), {});
  care::Tags pairs{term_pair(standby), work_pair(standby), heard_pair(standby)};
  pairs["plan.p"] = "[plan:p]\nsites = a b\ngroup.g = cvm=2";
  CHECK(was(*sites::ledger_of(pairs, "p"), {}) == Was::detached);
  Ledger offered = standby;
  offered.term = {2, "b", "m2"};
  CHECK(was(offered, sites::tags_of_last_point("m2", Was::on)) == Was::on);
  CHECK(was(offered, sites::tags_of_last_point("m2", Was::off)) == Was::off);
  // A site of version 0.3.0 leaves the tag on the volume, and sends it with its own last point.
  CHECK(was(offered, {{care::tag::last, "m2"}, {sites::last_was_tag, "m1.off"}}) == Was::unknown);
  Ledger making = standby;
  making.term = {2, "b"};
  making.work = {"b", 2, Phase::making, "failover"};
  talk(ledger_at("a"), making);
  CHECK(was(making, {}) == Was::detached);
  talk(ledger_at("a"), standby, {"cvm=2"});
  CHECK(was(standby, sites::tags_of_last_point("m1", Was::off)) == Was::unknown);
}

TEST_CASE("a trial of the hook counts for an hour, and one that has failed until the next one") {
  const auto judged = [](const sites::HookTrial& trial, const char* test = "") -> std::string_view {
    sites::Objections found;
    sites::judge_hook(ledger_at("b", "vm = h"), {sites::trial_pair("p", trial), {"tested.p", test}},
                      {}, 5000, found);
    if (!found.concerns.empty()) return "refused";
    return !found.untried_hook.empty() ? "untried" : found.remarks.empty() ? "ok" : "remarked";
  };
  using Text = std::string;
  CHECK(Text(judged({"h", 1400, true})) == "ok");
  CHECK(Text(judged({"h", 1399, true})) == "untried");
  CHECK(Text(judged({"another", 5000, true})) == "untried");
  CHECK(Text(judged({"h", 1, true, "no login"})) == "refused");
  const char* const failed_test = R"({"time":4000,"passed":false})";
  CHECK(Text(judged({"h", 4500, true}, failed_test)) == "remarked");
  CHECK(Text(judged({"h", 4500, true, "no login"}, failed_test)) == "refused");
}

}  // namespace
}  // namespace sp::dr
