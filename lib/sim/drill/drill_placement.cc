// Drills in which copies go to other disks.
#include <algorithm>

#include "cluster/map/fault_sets.h"
#include "cluster/map/heal_rules.h"
#include "sim/drill/drill.h"

namespace sp::sim {

using std::chrono::milliseconds;

Status Drill::interrupted_rebuild() {
  SP_CHECK(create_volume(3, 1));
  SP_CHECK(fill(900));
  SP_CHECK(caller_.post("SpHealingSet", R"({"moveRate":1048576})"));  // over three seconds
  SP_CHECK(caller_.wait(milliseconds(200)));
  SP_CHECK(change_group("drill", {disks_[3]}, {disks_[0]}));
  const auto is_moved = [this](const map::DiskSet& set) {
    return std::ranges::count(set.base, disks_[0]) == 0;
  };
  for (int restarts = 0; !all_sets(is_moved); ++restarts) {
    if (restarts == 30) return Error(Code::timed_out, "an interrupted rebuild does not end");
    SP_CHECK(caller_.wait(milliseconds(1000 + draws_.below(500))));
    end_server(disks_[3]);
    SP_CHECK(change_some(10));
    SP_CHECK(caller_.wait(milliseconds(draws_.below(1000))));
    start_servers();
  }
  SP_CHECK(settle());
  return read_from_each_copy();
}

// Another copy leads while the server of one is down.
Status Drill::read_from_each_copy() {
  const std::vector<DiskId> acting = map().sets.at({group_, 0}).acting;
  for (size_t i = 0; i + 1 < acting.size(); ++i) {
    SP_CHECK(verify());
    end_server(acting[i]);
  }
  return verify();
}

Status Drill::smaller_spare() {
  const size_t disks = 3 + draws_.below(2);  // with three, the copies do not fit
  SP_CHECK(create_volume(disks, 8));
  SP_CHECK(fill(1000));
  end_server(disks_[0]);
  cluster_.world.disks().wipe(path_of(disks_[0]));
  SP_CHECK(format(disks_[0], disks == 3 ? 1000 : 800));
  start_servers();
  SP_CHECK(caller_.wait(std::chrono::seconds(5)));
  if (disks > 3) SP_CHECK(settle());
  return fill(16);
}

Status Drill::hybrid_template() {
  std::vector<DiskId> fast;
  for (size_t i = 0; i < 3; ++i) fast.push_back(node_of(disks_[i]).server->disks.front());
  SP_CHECK(change_group("fast", fast));
  SP_CHECK(create_volume(
      3, 8, draws_.below(2) == 0 ? R"(,"placeTail":"fast")" : R"(,"placeHead":"fast")"));
  SP_CHECK(fill(32));
  SP_CHECK(change_group("fast", {}, {fast[draws_.below(fast.size())]}));
  SP_CHECK(settle());
  if (all_sets([this](const map::DiskSet& set) { return !map::is_crowded(map(), set.acting); }))
    return {};
  return Error(Code::invalid, "two copies of a hybrid template share a node");
}

Status Drill::unhealable_template() {
  SP_CHECK(create_volume(4, 8));
  SP_CHECK(fill(32));
  SP_CHECK(change_group("narrow", {disks_[0], disks_[1], disks_[2]}));
  SP_CHECK(caller_.post("VolumeTemplateCreate",
                        R"({"name":"narrow","placeAll":"narrow","diskSets":4,"replication":)" +
                            std::string(draws_.below(2) == 0 ? "1}" : "3}")));
  SP_CHECK(caller_.post("SpHealingSet", R"({"healing":true,"afterSeconds":1})"));
  const bool is_mass_outage = draws_.below(2) == 0;
  if (is_mass_outage)
    SP_CHECK(caller_.post("VolumeTemplateCreate",
                          R"({"name":"pairs","placeAll":"drill","diskSets":4,"replication":2})"));
  end_server(disks_[0]);
  if (is_mass_outage) {  // HealingCheck sees to it that nothing is healed
    end_server(disks_[1]);
    SP_CHECK(caller_.wait(std::chrono::seconds(6)));
    cluster_.start_server(node_of(disks_[1]));
  }
  SP_CHECK(await("a template is not healed", [this] {
    return all_sets([this](const map::DiskSet& set) {
      return set.acting.size() == 3 && std::ranges::count(set.acting, disks_[0]) == 0;
    });
  }));
  SP_CHECK(caller_.post("SpHealingSet", R"({"healing":false})"));
  start_servers();
  SP_CHECK(await("a healed disk gets no data again",
                 [this] { return !map::is_healed(map(), disks_[0]); }));
  if (is_mass_outage) SP_CHECK(caller_.post("VolumeTemplateDelete/pairs"));
  return caller_.post("VolumeTemplateDelete/narrow");
}

}  // namespace sp::sim
