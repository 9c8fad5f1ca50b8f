// Random work on disks, placement groups and templates, with groups that are often too small.
// A command that crashes the state stops every beacon, and stops it again when it replays its log.
#include <fmt/format.h>

#include <cstdlib>

#include "cluster/map/heal_rules.h"
#include "mgmt/planning/split_plan.h"
#include "platform/io/random.h"
#include "state_bench.h"

namespace sp::mgmt::test {
namespace {

class PlacementWalk : StateBench {
 public:
  explicit PlacementWalk(uint64_t seed) : random_(seed) {
    // Without a template on all disks, more drains are allowed.
    if (one_in(2)) post("VolumeTemplateDelete/t");
    for (const char* const group : {"a", "b"})
      agree(map::UpdatePlacementGroup{.name = group, .add = {any_disk()}});
  }

  void step() {
    switch (random_.below(7)) {
      case 0: change_group(); break;
      case 1:
      case 2: change_template(); break;
      case 3: change_disk(); break;
      case 4: change_node(); break;
      case 5: do_background_work(); break;
      default: use_volume();
    }
    activate_all();
    check_sets();
    if (one_in(8)) look();
  }

 private:
  bool one_in(uint64_t count) { return random_.below(count) == 0; }
  std::string any_of(std::initializer_list<const char*> texts) {
    return texts.begin()[random_.below(texts.size())];
  }
  NodeId any_node() { return static_cast<NodeId>(1 + random_.below(4)); }
  DiskId any_disk() {
    const uint64_t node = any_node();
    return static_cast<DiskId>(node * 10 + random_.below(2));
  }
  std::string any_group() { return any_of({"a", "b", "ssd"}); }
  std::string any_template() { return any_of({"t", "u"}); }
  // Refusals are part of the walk.
  void attempt(const map::Command& command) { (void)try_to_agree(command); }

  void change_group() {
    const std::string path = "PlacementGroupUpdate/" + any_group();
    const std::string list = any_of({"addDisks", "rmDisks"});
    call("POST", path, fmt::format(R"({{"{}":[{}]}})", list, any_disk()));
  }

  std::string any_policy() {
    std::string json = fmt::format(R"("placeAll":"{}")", any_group());
    for (const char* const place : {"placeTail", "placeHead"})
      if (one_in(3)) json += fmt::format(R"(,"{}":"{}")", place, any_group());
    json += R"(,"replication":)" + any_of({"1", "2", "3", "3", "3"});
    return one_in(4) ? json + R"(,"minCopies":1)" : json;
  }

  void change_template() {
    const std::string name = any_template(), policy = any_policy();
    const auto known = agreed.map().templates.find(name);
    if (known == agreed.map().templates.end()) {
      call("POST", "VolumeTemplateCreate",
           fmt::format(R"({{"name":"{}","diskSets":{},{}}})", name, 1 << random_.below(5), policy));
      return;
    }
    const GroupId group = known->second.group;
    switch (random_.below(6)) {
      case 0: call("POST", "VolumeTemplateDelete/" + name); break;
      case 1: return attempt(map::WantSets{group, 2U << random_.below(5)});
      case 2: return attempt(map::SetCoding{group, static_cast<uint8_t>(one_in(4) ? 0 : 2)});
      default: call("POST", "VolumeTemplateUpdate/" + name, "{" + policy + "}");
    }
  }

  void change_disk() {
    const std::string verb = any_of({"DiskSoftEject", "DiskSoftEject", "DiskSoftEjectPause",
                                     "DiskSoftEjectCancel", "DiskForget", "DiskIgnore"});
    const DiskId disk = any_disk();
    call("POST", fmt::format("{}/{}", verb, disk));
    if (one_in(3)) call("POST", fmt::format("DiskSoftEjectPause/{}", disk));
  }

  void change_node() {
    const NodeId node = any_node();
    if (one_in(4)) {
      map::PutNode put = state::test::put_node(node);
      put.node.fault_set = any_of({"", "", "rack"});
      return attempt(put);
    }
    if (node != 1 && one_in(3)) return attempt(map::NodeDown{node});  // node 1 has the API
    const ServiceId server = state::test::server(node);
    std::vector<map::Disk> disks;
    for (const int id : {node * 10, node * 10 + 1}) {
      if (one_in(5)) continue;
      disks.push_back(state::test::disk(static_cast<DiskId>(id), server));
      if (one_in(4)) disks.back().capacity_bytes >>= random_.below(15);
    }
    attempt(map::NodeUp{node});
    attempt(state::test::service_up(server, ++start_id_, disks));
  }

  void do_background_work() {
    if (one_in(2)) complete_recoveries();
    if (one_in(2)) attempt(map::HealDisks{map::disks_to_heal(agreed.map()), false, 1});
    if (one_in(2)) attempt(map::HealDisks{{any_disk()}, true, 1});
    const auto groups = agreed.map().groups;
    for (const auto& [id, group] : groups) {
      if (const auto command = next_split(agreed.map(), group, nullptr).command) attempt(*command);
    }
  }

  void use_volume() {
    if (const map::Volume* const volume = agreed.map().find_volume("v"))
      return attempt(map::DeleteVolume{volume->id});
    attempt(state::test::create_volume("v", any_template()));
  }

  void check_sets() const {
    const map::Map& map = agreed.map();
    size_t sets = 0;
    for (const auto& [id, group] : map.groups) sets += group.set_count;
    REQUIRE_EQ(map.sets.size(), sets);
    const auto is_known = [&map](DiskId disk) { return map.disks.contains(disk); };
    REQUIRE(std::ranges::all_of(map.sets, [&](const auto& set) {
      return !set.second.target.empty() && std::ranges::all_of(set.second.target, is_known);
    }));
  }

  void look() {
    for (const char* const list :
         {"SpStatus", "SpHealing", "SpDisksDraining", "SpBalanceStatus", "SpTemplatesDiskSets",
          "VolumeTemplatesStatus", "VolumesGetStatus"})
      data("GET", list);
    call("GET", "SpBalancePlan");
  }

  io::SeededRandom random_;
  uint64_t start_id_ = 100;
};

}  // namespace

// SP_TEST_SEEDS sets the number of walks.
TEST_CASE("every disk set keeps a place through random changes of placement") {
  const char* const given = std::getenv("SP_TEST_SEEDS");
  const uint64_t seeds = given == nullptr ? 60 : std::stoull(given);
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    PlacementWalk walk(seed);
    for (int step = 0; step < 200; ++step) walk.step();
  }
}

}  // namespace sp::mgmt::test
