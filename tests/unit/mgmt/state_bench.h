// A Bench whose commands are applied by the real state: four nodes with the disks 10, 11 to 40, 41
// in placement group "ssd", template "t" on them, and an hour of trash.
#pragma once
#include "checks.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/versions.h"
#include "unit/consensus/state/world.h"

namespace sp::mgmt::test {

struct StateBench : Bench {
  explicit StateBench(uint32_t level = feature_level_least, Access access = {}) {
    const ServiceId self{ServiceKind::mgmt, 1, 1};
    agree(map::RaiseFeatureLevel{level});
    agree(state::test::service_up(self, 7));
    activate_sets();
    member.other_rules = [this](const map::Command& command) {
      const Status status = try_to_agree(command);
      if (!member.row.cuts.empty() && !command.is<map::CloseCut>())
        member.command(map::CloseCut{member.row.cuts.begin()->first, true}, [](const auto&) {});
      return status;
    };
    ApiOptions options{self, "secret-token", 7, stored, std::chrono::hours(1)};
    options.access = std::move(access);
    api = Api::make(host.host(), member, std::move(options));
  }

  void agree(const map::Command& command) { REQUIRE(try_to_agree(command).ok()); }
  Status try_to_agree(const map::Command& command) {
    const state::Applied applied = agreed.apply(command);
    changes.insert(changes.end(), applied.changes.begin(), applied.changes.end());
    const uint64_t index = member.row.index;
    member.row = agreed.map();
    member.row.index = index;
    return applied.status;
  }
  std::vector<map::Change> changes;  // of the commands; a bench that needs them clears it
  void activate_sets() {
    for (const auto& [id, set] : agreed.map().sets)
      if (!set.activated) agreed.done(map::SetActivated{id, set.epoch});
    member.row.sets = agreed.map().sets;
  }
  void activate_all() {
    for (const auto& [id, set] : agreed.map().sets)
      if (!set.activated) (void)agreed.apply(map::SetActivated{id, set.epoch});
    member.row.sets = agreed.map().sets;
  }
  // All copies and columns that are being filled become complete.
  void complete_recoveries() {
    for (bool more = true; std::exchange(more, false);) {
      activate_all();
      for (const auto& [id, set] : agreed.map().sets)
        if (!set.recovering.empty())
          more |= agreed.apply(map::SetPromote{id, set.revision, set.recovering[0]}).status.ok();
      for (const auto& [id, band] : agreed.map().bands)
        for (uint8_t i = 0; i < band.columns.size(); ++i)
          if (band.columns[i] != band.wanted[i])
            more |=
                agreed.apply(map::ColumnFilled{id, band.revision, i, band.wanted[i]}).status.ok();
    }
  }
  Value post(const std::string& path, const std::string& json = "") {
    return data("POST", path, json);
  }
  VolumeId create(const std::string& name, const std::string& members) {
    post("VolumeCreate", R"({"name":")" + name + R"(",)" + members + "}");
    return member.named(name);
  }
  VolumeId snapshot(const std::string& volume, const std::string& name) {
    post("VolumeSnapshot/" + volume, R"({"name":")" + name + R"("})");
    return member.named(name);
  }

  state::test::World agreed{4, 64};
};

}  // namespace sp::mgmt::test
