// A system whose members have one node and many rows each. Half of the rows are volumes without
// data, and each of them has a snapshot. Only the first members keep their server.
#pragma once
#include <sys/resource.h>

#include "system_rig.h"

namespace sp::sim {

// Prints a line, with what the run has cost so far.
inline void note_cost(SystemRig& rig, const std::string& what) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  fmt::print("{} [after {} simulated s and {} s of CPU, with {} MiB at most]\n", what,
             rig.world().now().ns / 1'000'000'000, usage.ru_utime.tv_sec + usage.ru_stime.tv_sec,
             usage.ru_maxrss >> 10);
  std::fflush(stdout);
}

class LargeSystem : public SystemRig {
 public:
  LargeSystem(size_t members, uint64_t rows)
      : SystemRig(1, members, large_setup()),
        volumes(rows / 2),
        with_storage(std::max<size_t>(3, members / 8)) {
    // Management services that run would tell the registrars of each few rows, and exchange news
    // during all later fills. After a start they publish their keys in large batches.
    for (size_t i = 0; i < members; ++i) end_management(i);
    for (size_t i = 0; i < members; ++i) {
      start_management(i);
      until_active(i);
      fill(i);
      end_management(i);
      if (i >= with_storage) remove_storage(i);
      if (i % 8 == 7) note_cost(*this, fmt::format("{} members are filled", i + 1));
    }
    for (size_t i = 0; i < members; ++i) start_management(i);
    until_listed(members);
  }

  static std::string volume_name(size_t member, uint64_t number) {
    return fmt::format("m{}-v{}", member, number);
  }
  size_t rows_of_members() {
    size_t sum = 0;
    for (size_t i = 0; i < size(); ++i)
      if (map::is_filled(map(i)) && is_member(i)) sum += map(i).volumes.size();
    return sum;
  }
  // The system has so many members, and each of their names is at three of them and nowhere else.
  // No volume may have moved yet.
  void until_listed(size_t members) {
    until([&] {
      size_t filled = 0, entries = 0;
      for (size_t i = 0; i < size(); ++i) {
        if (map::directory_members(map(i)).size() != members) continue;
        if (!map::is_filled(map(i))) return false;
        ++filled;
        entries += map(i).directory.size();
      }
      return filled == members && entries == rows_of_members() * map::registrars_max;
    });
  }

  Management::Process& management(size_t i) { return member(i).management.processes().front(); }
  void end_management(size_t i) { member(i).management.end(management(i), Death::process); }
  void start_management(size_t i) { member(i).management.start(management(i)); }
  void until_active(size_t i) {
    until([&] { return management(i).service->api().core().active(); });
  }

  // The requests between members since the last call, without those that are sent by the clock.
  uint64_t take_requests() {
    uint64_t sum = 0;
    for (const auto& [step, count] : std::exchange(net.counts, {}))
      if (step != "SpSystemNews" && step != "share" && step != "guests" && step != "moved")
        sum += count;
    return sum;
  }

  const uint64_t volumes;     // of each member
  const size_t with_storage;  // members

 private:
  static constexpr size_t creations_open_max = 128, cut_volumes_max = 256;

  static ClusterSetup large_setup() {
    ClusterSetup setup = setup_of(1);
    setup.disk_bytes = uint64_t{16} << 30;  // for the copies of the state
    setup.disk_slots = 8192;
    setup.snapshot_bytes = 128u << 20;
    setup.log_entries_kept = limits::beacon_log_entries_kept;
    return setup;
  }

  bool is_member(size_t i) { return !map::directory_members(map(i)).empty(); }

  void propose(size_t i, const map::Command& command) {
    ++commands_open_;
    management(i).service->member().command(command, [this](const Result<uint64_t>& index) {
      if (!index.ok()) FAIL_CHECK(index.error().message());
      --commands_open_;
    });
  }
  void run_until(const std::function<bool()>& condition) {
    if (!world().run_until(condition, patience)) FAIL("the fill hangs");
  }

  void fill(size_t i) {
    for (uint64_t number = 0; number < volumes; ++number) {
      propose(i, map::CreateVolume{volume_name(i, number), 1u << 20, "work"});
      run_until([this] { return commands_open_ < creations_open_max; });
    }
    run_until([this] { return commands_open_ == 0; });
    std::vector<map::OpenCut> cuts;
    for (const auto& [id, row] : map(i).volumes) {
      if (cuts.empty() || cuts.back().items.size() == cut_volumes_max) cuts.emplace_back();
      cuts.back().items.push_back({id, row.name + "@s"});
    }
    for (const map::OpenCut& cut : cuts) {
      propose(i, cut);
      run_until([&] { return commands_open_ == 0 && map(i).cuts.empty(); });
    }
    REQUIRE_EQ(map(i).volumes.size(), 2 * volumes);
  }

  // A server holds a copy of the map, and its disk holds another. Lookups need neither.
  void remove_storage(size_t i) {
    Cluster::Node& node = member(i).node(1);
    member(i).end_server(node, Death::process);
    for (const std::string& path : node.server->paths) world().disks().remove(path);
  }

  size_t commands_open_ = 0;
};

}  // namespace sp::sim
