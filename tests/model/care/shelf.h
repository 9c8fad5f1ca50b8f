// Shelf: the volumes and snapshots of a cluster as plain rows, on which plans of VolumeCare are
// carried out at once.
#pragma once
#include <doctest/doctest.h>

#include <algorithm>
#include <set>

#include "backup/volumecare/plan.h"

namespace sp::care {

constexpr int64_t hour = 3600, day = 24 * hour, epoch = 1'700'000'000;

struct Shelf {
  explicit Shelf(const std::string& policies) { configure(policies); }

  void configure(const std::string& policies) {
    auto parsed = parse_config(policies, "test");
    REQUIRE_MESSAGE(parsed.ok(), (parsed.ok() ? "" : parsed.error().message()));
    config = std::move(parsed).value();
  }
  Row row(std::string name, Tags tags, int64_t created_s = 0) {
    ++serial;
    return {.serial = serial,
            .name = std::move(name),
            .global_id = "c.b." + std::to_string(serial),
            .template_name = "t",
            .created_s = created_s,
            .tags = std::move(tags)};
  }
  void add_volume(std::string name, Tags tags) {
    volumes.push_back(row(std::move(name), std::move(tags)));
  }
  Estate estate() const {
    Estate made = estate_of(config, volumes, snapshots);
    made.delays_s = delays_s;
    return made;
  }

  size_t take_due(int64_t host_s) {
    const Estate before = estate();
    const auto due = due_entities(before, host_s);
    for (const Entity* const entity : due)
      for (Take::Item& item : scheduled_take(before, *entity, host_s).items) {
        if (before.point_names.contains(item.name)) FAIL("the name is taken: ", item.name);
        snapshots.push_back(row(item.name, item.tags, host_s));
      }
    return due.size();
  }
  // Returns how many points went.
  size_t prune(const Now& now, bool past_brake = false) {
    const Estate before = estate();
    const Pruning pruning = plan_pruning(before, now);
    braked = pruning.braked && !past_brake;
    for (const Pruning::Mark& mark : pruning.marks) {
      Tags& tags = std::ranges::find(snapshots, mark.snapshot->serial, &Row::serial)->tags;
      if (tags[mark.key] = mark.value; mark.value.empty()) tags.erase(mark.key);
    }
    if (braked) return 0;
    std::set<uint64_t> gone;
    for (const auto& deletion : pruning.deletions)
      for (const Row& snapshot : deletion.point->snapshots) gone.insert(snapshot.serial);
    std::erase_if(snapshots, [&](const Row& row) { return gone.contains(row.serial); });
    return pruning.deletions.size();
  }
  size_t run(int64_t now_s) {
    take_due(now_s);
    return prune({now_s, now_s, now_s});
  }
  void receive(const std::string& policy, int64_t taken_s, int64_t arrived_s) {
    const std::string slot = std::to_string(serial);
    snapshots.push_back(row("far:v@vc-" + slot,
                            {{tag::entity, "cvm:far"},
                             {tag::slot, slot},
                             {tag::of, "1"},
                             {tag::time, std::to_string(taken_s)},
                             {tag::volume, "f.b.1"},
                             {tag::policy, policy},
                             {tag::from, "far"}},
                            arrived_s));
  }

  Config config;
  std::vector<Row> volumes, snapshots;
  std::map<std::string, int64_t> delays_s;
  uint64_t serial = 0;
  bool braked = false;
};

}  // namespace sp::care
