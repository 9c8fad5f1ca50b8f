// Sectioned files and policies as people write them; entities and times as tags hold them.
#include <doctest/doctest.h>

#include "backup/volumecare/lookup.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/times.h"

namespace sp::care {
namespace {

std::string faults_of(const std::string& text) {
  const auto config = parse_config(text, "f");
  return config.ok() ? "" : config.error().message();
}

TEST_CASE("a policy file is read with any ends of lines, a byte order mark and comments") {
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    std::string text = "\xef\xbb\xbf";
    for (const char* line : {"# ours", "[template:*]", "policy=gold", "[ policy : gold ]",
                             "\tevery = 15m ; often", "hourly = 24", "remote.daily = 30", "",
                             "[volumecare]", "mode = primary", "remote = rome, oslo"})
      text += line + end;
    const auto config = parse_config(text, "f");
    REQUIRE(config.ok());
    const Policy wanted{900, {0, {24}}, {0, {24, 30}}, {"oslo", "rome"}, 1800};
    CHECK(*config->find("gold") == wanted);
    CHECK(config->templates.at("*") == "gold");
  }
}

TEST_CASE("a comment with # may follow a value or a title, and a value may begin with #") {
  Faults faults;
  const auto sections = parse_sections(
      "[plan:p]  # ours\na = 4  # a month\nb = x\t#y\nc = #name v:#w # z\nd = # none\n", faults);
  REQUIRE(faults.empty());
  CHECK(text_of(sections.at(0)) == "[plan:p]\na = 4\nb = x\nc = #name v:#w\nd = \n");
}

TEST_CASE("rules that throw points away, and are hardly meant, are questioned") {
  const auto doubts = [](const std::string& rules) {
    return doubts_of(*parse_config("[policy:p]\nevery = 1d\n" + rules, "f")).size();
  };
  for (const char* rules :
       {"daily = 0", "daily = 7\nremote.daily = 0", "last = 1\nafter-delete = 0",
        "last = 1\nafter-delete = 6m", "last = 1\nremote.after-delete = 12m"})
    CHECK_MESSAGE(doubts(rules) == 1, rules);
  CHECK(doubts("hourly = 0\ndaily = 7\nafter-delete = 1d") == 0);
}

TEST_CASE("a lock has bounds, and points reach a lower tier only after it") {
  const auto with = [](const std::string& keys) {
    return parse_config("[policy:p]\nevery = 1h\nlast = 1\n" + keys, "f");
  };
  for (const char* keys :
       {"locked = 59s", "locked = 367d", "locked = 2d\ntier = t\ntier-after = 1d"})
    CHECK_MESSAGE(!with(keys).ok(), keys);
  for (const char* keys : {"locked = 366d", "locked = 2d\ntier = t\ntier-after = 2d"})
    CHECK_MESSAGE(doubts_of(*with(keys)).empty(), keys);
  CHECK(doubts_of(*with("locked = 1m")).size() == 1);
  CHECK(with("locked = 7d\ntier = t")->find("p")->tier_after_s == 7 * 86400);
}

TEST_CASE("all faults of a policy file are told at once, each with its line") {
  const std::string told = faults_of(
      "early = 1\n[format]\nversion = 2\n[volumecare]\nremote = rome\n[policy:a]\nevery = 1m\n"
      "hourli = 3\ndaily = -1\ndaily = 2\nwhat\n[policy:a]\n[polcy:b]\n[template:x]\npolicy = c\n"
      "[policy:d]\nevery = 1h\n[open\n");
  CHECK(told.starts_with("13 faults\n"));
  for (const int line : {1, 3, 5, 7, 8, 9, 10, 11, 12, 13, 15, 16, 18})
    CHECK_MESSAGE(told.find("\nf:" + std::to_string(line) + ": ") != std::string::npos, line);
}

TEST_CASE("what is no policy file is refused by name") {
  CHECK(faults_of("").find("no section") != std::string::npos);
  CHECK(faults_of(std::string("[format]\nversion\0= 1", 20)).find("control") != std::string::npos);
  CHECK(faults_of(std::string(600'000, '\n')).find("at most 512 KiB") != std::string::npos);
}

TEST_CASE("entities come back out of their tags") {
  for (const char* entity : {"cvm=a", "nvm=1+nloc=0", "vmid=a:b_.c__", "volume=2gq.b.5"}) {
    CHECK(entity_from_tag(entity_tag(entity)) == entity);
    CHECK(entity_tag(entity).find_first_of("=+") == std::string::npos);
  }
}

TEST_CASE("a machine whose volumes disagree is told of, and unfinished volumes are left out") {
  const auto config =
      parse_config("[policy:p]\nevery = 1h\nlast = 1\n[template:t]\npolicy = p", "f");
  const Estate estate =
      estate_of(*config,
                {{1, "a", "g.1", "t", 0, 0, 0, {{"cvm", "1"}}},
                 {2, "b", "g.2", "u", 0, 0, 0, {{"cvm", "1"}}},
                 {3, "c", "g.3", "u", 0, 0, 0, {{"nvm", "2"}, {"nloc", "0"}, {tag::policy, "p"}}},
                 {4, "d", "g.4", "t", 0, 0, 0, {{tag::policy, "typo"}}},
                 {5, "e.receiving", "g.5", "t", 0, 0, 0, {{"sp-receive", "1"}}},
                 {6, "f.importing", "g.6", "t"},
                 {7, "~g.7", "g.7", "t", 0, 0, 0, {{"copy-of", "a"}}}},
                {});
  CHECK(estate.entities.size() == 3);
  CHECK(estate.entities.at("cvm=1").problem.starts_with("a has policy 'p' and b has 'no'"));
  CHECK(estate.entities.at("nvm=2+nloc=0").policy == "p");
  CHECK(estate.entities.at("volume=g.4").problem.starts_with("there is no [policy:typo]"));
  CHECK(*find_entity(estate, "b") == "cvm=1");
}

TEST_CASE("a refusal names a character of its line that cannot be seen") {
  for (const std::string line : {"\u00a0every = 1h", "every =\u00a01h", "every = 1h\u00a0"})
    CHECK_NE(faults_of("[policy:p]\nlast = 1\n" + line).find("a no-break space (U+00A0)"),
             std::string::npos);
  CHECK_EQ(faults_of("[policy:p]\nlast = 1\nevery = 1h ; each\u00a0hour"), "");
}

TEST_CASE("times are written in UTC") {
  CHECK(time_text(1709251199) == "2024-02-29T23:59:59Z");
  CHECK(minute_label(period_start(Period::week, 1709251199)) == "20240226T0000Z");
  CHECK(second_label(period_start(Period::month, 1709251199)) == "20240201T000000Z");
  CHECK(age_text(3 * 3600 + 20 * 60 + 5) == "3h20m");
}

}  // namespace
}  // namespace sp::care
