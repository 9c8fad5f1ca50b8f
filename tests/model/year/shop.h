// Shop: the setting of the single stories of a store. Thread rule: one simulated world.
#pragma once
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/run.h"
#include "model/year/backups.h"
#include "model/year/two_sites.h"
#include "tools/check/judge.h"

namespace sp::year {

using std::chrono::days;

// Berlin has one machine with two volumes, and backs it up. Rome is a new cluster.
struct Shop : TwoSites {
  explicit Shop(const std::string& settings = "every = 0\nmin-delete-delay = 0\n")
      : TwoSites("vmid=7"), backups(berlin.cluster.calendar(), settings) {
    set_rules("last = 1\n");
    REQUIRE(backups.set_store(berlin).ok());
    REQUIRE(backups.set_store(rome).ok());
    for (const char* const name : {"root", "data"}) create(berlin, name, R"("vmid":"7")");
    for (uint32_t block = 2; block < 36; block += 2) change(block);
  }
  void set_rules(const std::string& rules) {
    const std::string head =
        "[volumecare]\nmode = primary\nremote = vault\n[template:all]\npolicy = gold\n"
        "[policy:gold]\nevery = 1h\n";
    store(berlin, care::config_bucket, {{care::config_key, head + rules}});
  }
  void change(uint32_t block, bool to_zeros = false) {
    if (const map::Volume* const row = berlin.cluster.map().find_volume("data"))
      berlin.cluster.write(row->id, block, {to_zeros ? 0 : ++stamp});
  }
  static void run_care(ModelSite& site) {
    REQUIRE(!keeper::run_policies(site, site, {.past_brake = true}).take().ended_by);
  }
  void next_point(std::chrono::seconds later = days(1)) {
    pass(later);
    change(2 + 2 * (stamp % 17), true);
    change(1 + stamp % 50);
    run_care(berlin);
  }
  // The kinds of what was uploaded.
  std::string upload(stores::RunOptions options = {}) {
    const sites::Report report = backups.run(berlin, std::move(options));
    REQUIRE_EQ(trouble(report.status()), "");
    std::string kinds;
    for (const sites::Outcome& one : report.outcomes) kinds += one.how;
    return kinds;
  }
  void add_chain(int length) {
    for (int n = 0; n < length; ++n) {
      next_point();
      REQUIRE_EQ(upload({.full = n == 0}), std::string(n == 0 ? "full" : "increment"));
    }
  }
  size_t left_after_prune() {
    REQUIRE_EQ(trouble(backups.prune(berlin).status()), "");
    REQUIRE_EQ(trouble(backups.check_restores()), "");
    return backups.listed().size();
  }
  std::string faults() {
    const auto verdicts = backups.verify(berlin);
    REQUIRE(verdicts.ok());
    std::string all;
    for (const stores::Verdict& one : *verdicts)
      all += fmt::format("{}", fmt::join(one.faults, " "));
    return all;
  }
  std::string alarms() {
    std::string all;
    for (const check::Item& item : judge_sites(*check::look_at_care(berlin)).items)
      if (item.level != check::Level::ok && item.text.find("vault") != std::string::npos)
        all += item.text;
    return all;
  }
  void erase_objects(const std::string& part_of_name) {
    std::erase_if(backups.store.objects, [&](const auto& object) {
      return object.first.find(part_of_name) != std::string::npos;
    });
  }

  // Of sp-check care, for machines that have lost their protection.
  std::string lapses() {
    std::string all;
    for (const check::Item& item : judge_care(*check::look_at_care(berlin)).items)
      if (item.level != check::Level::ok) all += item.text;
    return all;
  }

  Backups backups;
  uint64_t stamp = 1;
};

}  // namespace sp::year
