// Codings and bands under all commands that change disks, sets and templates.
#include "cluster/map/balance.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/bands.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/stop_check.h"
#include "consensus/state/apply.h"
#include "platform/base/checksum.h"
#include "world.h"

using namespace sp;
using namespace sp::map;
using namespace sp::state::test;

namespace {

constexpr GroupId coded = 1;

// A cluster of its own, as World checks too much for long walks. Disks are 10 * node and up.
class Banded {
 public:
  Banded(NodeId nodes, uint32_t disks_each, uint32_t set_count) {
    done(InitCluster{7, "c"});
    done(RaiseFeatureLevel{level_of_coding});
    for (NodeId node = 1; node <= nodes; ++node) add_node(node, disks_each);
    done(put_template("t", set_count));
    done(create_volume("v"));
  }

  Status apply(const Command& command) {
    const state::Draft::VolumeNames names;
    const auto before = map_.bands;
    state::Draft draft(map_, names);
    Status status = state::apply(draft, command);
    if (!status.ok()) draft.roll_back();
    ++map_.index;
    if (const std::string wrong = fault_of(command, before); !wrong.empty())
      FAIL(std::string(name(command)) << ": " << wrong);
    return status;
  }
  void done(const Command& command) {
    if (const Status status = apply(command); !status.ok()) FAIL(status.error().message());
  }
  void refused(const Command& command, const std::string& part, Code code = Code::refused) {
    const Status status = apply(command);
    REQUIRE_MESSAGE(!status.ok(), part);
    const std::string& text = status.error().message();
    CHECK_MESSAGE((status.error().code() == code && text.find(part) != text.npos), text);
  }

  void add_node(NodeId node, uint32_t disks) {
    done(put_node(node));
    done(NodeUp{node});
    done(service_up(server(node), node));
    std::vector<DiskId> ids;
    for (uint32_t i = 0; i < disks; ++i) {
      ids.push_back(static_cast<DiskId>(node * 10 + i));
      done(DiskReturned{disk(ids.back(), server(node)), node});
    }
    done(UpdatePlacementGroup{"ssd", {}, ids, {}});
  }
  void fail(DiskId id) { done(DiskFailed{id, map_.disks.at(id).server.node, "gone"}); }
  DiskReturned returned(DiskId id, bool is_another = false) const {
    Disk row = map_.disks.at(id);
    row.uuid += is_another ? 5000 : 0;
    return {row, row.server.node};
  }
  Status fill(SetId id, uint8_t position) {
    const Band& row = map_.bands.at(id);
    return apply(ColumnFilled{id, row.revision, position, row.wanted[position]});
  }
  // All that servers do by themselves. Returns how many columns were filled.
  size_t settle() {
    size_t filled = 0;
    for (size_t before = SIZE_MAX; before != filled;) {
      before = filled;
      for (const auto& [id, row] : map_.bands)
        for (size_t at = 0; at < row.columns.size(); ++at)
          if (row.columns[at] != row.wanted[at] && fill(id, static_cast<uint8_t>(at)).ok())
            ++filled;
    }
    for (const auto& [id, row] : map_.sets)
      while (!row.activated ? apply(SetActivated{id, row.epoch}).ok()
                            : !row.recovering.empty() &&
                                  apply(SetPromote{id, row.revision, row.recovering[0]}).ok()) {
      }
    return filled;
  }
  bool placement_changes() {
    const state::Draft::VolumeNames names;
    state::Draft draft(map_, names);
    state::place_group(draft, coded);
    ++map_.index;
    uint64_t hash_change = 0;
    return !draft.changes(hash_change).empty();
  }
  // Why something is not coded; empty: all is.
  std::string hindrance() const {
    for (const auto& [id, row] : map_.bands) {
      if (std::string why = why_not_whole(map_, row); !why.empty()) return why;
      for (uint32_t at = 0; at < data_columns(row); ++at) {
        const DiskSet& set = map_.sets.at(set_of_band(id, data_columns(row), at));
        if (set.acting != set.target || set.acting.size() != 3 || is_crowded(map_, set.target) ||
            set.target[0] != row.columns[at])
          return state::text(set.id) + " is not where it belongs";
      }
    }
    return {};
  }
  const Map& map() const { return map_; }
  const Band& band(uint16_t index = 0) const { return map_.bands.at({coded, index}); }
  const Coding& coding() const { return map_.codings.at(coded); }
  size_t columns(DiskId id) const { return columns_on(map_, id).size(); }

 private:
  // The invariants of map/band_rules.h.
  std::string fault_of(const Command& command, const std::map<SetId, Band>& before) const {
    for (const auto& [id, row] : map_.bands) {
      const auto old = before.find(id);
      const Band& was = old == before.end() ? row : old->second;
      const bool changed = was.columns != row.columns || was.wanted != row.wanted;
      if (row.revision < was.revision + (changed ? 1 : 0)) return "the revision does not rise";
      const auto lost = [](const Band& of) { return std::ranges::count(of.columns, DiskId{0}); };
      if (lost(row) > 2 && lost(row) > lost(was) && !command.is<AcceptLoss>())
        return "fewer than k columns are left";
      for (uint32_t at = 0; at < row.columns.size(); ++at) {
        const DiskId held = row.columns[at], wanted = row.wanted[at];
        if (held != was.columns[at] && held != 0 && !command.is<ColumnFilled>())
          return "a disk counts that was not filled";
        for (const DiskId named : {held, wanted})
          if (named != 0 && !map_.disks.contains(named)) return "it names a disk that is gone";
        if (at >= data_columns(row) || wanted == 0) continue;
        const DiskId leader = map_.sets.at(set_of_band(id, data_columns(row), at)).target[0];
        // A drained disk keeps its copy while the set would be crowded without it.
        const auto care = map_.disk_care.find(leader);
        if (map_.cluster.feature_level >= level_of_healing && care != map_.disk_care.end() &&
            care->second.drain == Drain::on)
          continue;
        if (leader != wanted && (leader != held || !map_.disk_serves(held)))
          return "a set is led by another disk than that of its column";
      }
    }
    return {};
  }

  Map map_;
};

CareForDisk draining(DiskId id, Drain how) { return {.disk = id, .drain = how}; }

ChangeTemplate changed_template(const Banded& cluster, const std::function<void(Template&)>& how) {
  ChangeTemplate command{cluster.map().templates.at("t"), cluster.map().templates.at("t")};
  how(command.row);
  return command;
}

// Anything that happens to disks, nodes and codings, in any order.
class BandWalk {
 public:
  BandWalk(uint64_t seed, uint32_t level)
      : state_(seed),
        data_(static_cast<uint8_t>(seed % 8 == 7 ? 8 : 2 << seed % 2)),
        nodes_(static_cast<NodeId>(data_ + 2 + below(3))),
        cluster_(nodes_, 1 + below(2), 8u << below(2)) {
    if (level > level_of_coding) cluster_.done(RaiseFeatureLevel{level});
    cluster_.done(SetCoding{coded, data_});
  }

  // Yields how often a second placement has still moved a copy to an emptier disk.
  uint64_t run() {
    uint64_t improvements = 0;
    for (int round = 0; round < 3; ++round) {
      for (int step = 0; step < 14; ++step) anything();
      mend();
      const bool possible = map().codings.contains(coded) &&
                            fault_sets_for_columns(map(), coded) >= data_ + parity_columns;
      if (possible) REQUIRE_EQ(cluster_.hindrance(), "");
      for (const auto& [id, row] : map().bands) REQUIRE((row.columns == row.wanted));
      if (!map().codings.contains(coded)) continue;
      cluster_.placement_changes();
      improvements += cluster_.placement_changes() ? 1 : 0;
      REQUIRE_FALSE(cluster_.placement_changes());
    }
    return improvements;
  }

 private:
  const Map& map() const { return cluster_.map(); }
  uint32_t below(size_t count) { return static_cast<uint32_t>(mix64(state_ += 0x9e37) % count); }
  template <class Rows>
  auto any_of(const Rows& rows) {
    return std::next(rows.begin(), below(rows.size()))->second;
  }
  void attempt(const Command& command) { (void)cluster_.apply(command); }

  void anything() {
    const Disk one = any_of(map().disks);
    switch (below(16)) {
      case 0:
      case 1: return cluster_.fail(one.id);
      case 2: return attempt(cluster_.returned(one.id));
      case 3: return replace(one.id);
      case 4: return cluster_.fail(one.id), forget(one.id);
      case 5: return attempt(draining(one.id, static_cast<Drain>(1 + below(3))));
      case 6: return attempt(UpdatePlacementGroup{"ssd", {}, {}, {one.id}});
      case 7: return attempt(UpdatePlacementGroup{"ssd", {}, {one.id}, {}});
      case 8: return cluster_.add_node(++nodes_, 1 + below(2));
      case 9: {
        PutNode node = put_node(one.server.node);
        node.node.fault_set = below(3) == 0 ? "" : "rack" + std::to_string(below(3));
        return cluster_.done(node);
      }
      case 10: {
        Disk moved = one;
        moved.server = server(static_cast<NodeId>(1 + below(nodes_)));
        moved.capacity_bytes = uint64_t{1 + below(4)} << 39;
        return cluster_.fail(one.id), attempt(DiskReturned{moved, moved.server.node});
      }
      case 11: return undo_or_code();
      case 12: return balance(one.id);
      case 13: return below(3) == 0 ? attempt(AcceptLoss{one.id}) : (void)cluster_.settle();
      default: return fill_some();
    }
  }

  void replace(DiskId id) {
    cluster_.fail(id);
    if (!cluster_.apply(cluster_.returned(id, true)).ok()) return;
    for (const auto& [band, row] : map().bands) REQUIRE(std::ranges::count(row.columns, id) == 0);
  }
  void forget(DiskId id) {
    if (map().placement_groups.at("ssd").disks.size() > 3) attempt(ForgetDisk{id});
  }
  void undo_or_code() {
    const Coding* const coding = coding_of(map(), coded);
    if (coding != nullptr && coding->ending != 0 && below(2) == 0)
      return cluster_.done(SpliceLayers{{coding->ending}});
    attempt(SetCoding{coded, coding != nullptr && coding->ending == 0 ? uint8_t{0} : data_});
  }
  void balance(DiskId to) {
    const DiskSet set = any_of(map().sets);
    SetTarget wanted{set.id, set.target, set.target};
    wanted.after[below(set.target.size())] = to;
    attempt(RetargetSets{{wanted}});
    if (below(2) == 0) attempt(RetargetSets{stop_moves(map(), 0)});
  }
  // At old levels, columns may exchange their fault sets, and one of them has to be the first.
  bool is_in_old_circle(const Band& row, size_t first) const {
    if (map().cluster.feature_level >= level_of_untangled_columns) return false;
    std::set<std::string> goals{fault_set_of(map(), row.wanted[first])};
    for (size_t round = 0; round < row.columns.size(); ++round)
      for (size_t at = 0; at < row.columns.size(); ++at)
        if (goals.contains(fault_set_of(map(), row.columns[at])))
          goals.insert(fault_set_of(map(), row.wanted[at]));
    return goals.size() > 1 && goals.contains(fault_set_of(map(), row.columns[first]));
  }
  // On its way to fault sets of its own a band never stands less than before.
  void fill_some() {
    for (const auto& [id, row] : map().bands) {
      const auto at = static_cast<uint8_t>(below(row.columns.size()));
      const bool must_crowd = is_crowded(map(), row.wanted) || is_in_old_circle(row, at);
      const int before = must_crowd ? -1 : losses_left(map(), row);
      const bool served = map().disk_serves(row.columns[at]);
      if (cluster_.fill(id, at).ok() && served) REQUIRE_GE(losses_left(map(), row), before);
    }
  }
  // Each disk that is away comes back, or is forgotten.
  void mend() {
    const auto disks = map().disks;
    for (const auto& [id, row] : disks) {
      if (!row.up && below(2) == 0) forget(id);
      if (!row.up && map().disks.contains(id)) cluster_.done(cluster_.returned(id));
    }
    cluster_.settle();
  }

  uint64_t state_;
  const uint8_t data_;
  NodeId nodes_;
  Banded cluster_;
};

}  // namespace

TEST_CASE("coding: what cannot be coded is refused with what to do") {
  Banded cluster(5, 2, 16);
  cluster.refused(SetCoding{9, 2}, "does not exist", Code::not_found);
  cluster.refused(SetCoding{coded, 3}, "choose 2+2, 4+2 or 8+2", Code::invalid);
  cluster.refused(SetCoding{coded, 2, UINT64_MAX}, "ten years", Code::invalid);
  cluster.refused(SetCoding{coded, 4}, "has them in 5; add disks of other nodes, or choose 2+2");
  PutTemplate two = put_template("two"), apart = put_template("apart");
  two.row.copies = 2;
  apart.row.place_tail = "fast";
  cluster.done(UpdatePlacementGroup{"fast", {}, {10, 20, 30}, {}});
  for (const PutTemplate& put : {two, apart, put_template("few", 1)}) cluster.done(put);
  cluster.refused(SetCoding{2, 2}, "update --copies 3");
  cluster.refused(SetCoding{3, 2}, "not in 'ssd' and 'fast'");
  cluster.refused(SetCoding{4, 2}, "needs 2 to 16384 disk sets, not 1");
  World(4).refused(SetCoding{coded, 2}, Code::refused, "sp-node raise-level");
  cluster.done(SetCoding{coded, 0});
  CHECK(cluster.map().codings.empty());

  cluster.done(SetCoding{coded, 2});
  cluster.refused(SetCoding{coded, 4}, "back to copies first");
  cluster.refused(changed_template(cluster, [](Template& row) { row.copies = 2; }), "3 copies");
  cluster.refused(changed_template(cluster, [](Template& row) { row.place_head = "fast"; }),
                  "one placement group");
  cluster.refused(changed_template(cluster, [](Template& row) { row.place_all = "fast"; }),
                  "has them in 3");
  cluster.done(changed_template(cluster, [](Template& row) { row.name = "cold"; }));
  cluster.done(UpdatePlacementGroup{"ssd", {}, {}, {50, 51, 40}});
  cluster.refused(UpdatePlacementGroup{"ssd", {}, {}, {41}}, "3 would be left");
  cluster.refused(draining(41, Drain::on), "disk 41 cannot be drained: template 'cold' is coded");
  cluster.done(DeleteVolume{cluster.map().find_volume("v")->id});
  cluster.done(DeleteTemplate{"cold"});
  CHECK((cluster.map().codings.empty() && cluster.map().bands.empty()));
}

TEST_CASE("coding: turning it on moves roles, and columns follow the weight of disks") {
  for (const auto& [data, nodes] : {std::pair<uint8_t, NodeId>{2, 4}, {4, 7}, {8, 10}, {8, 13}}) {
    Banded cluster(nodes, 2, 256);
    const auto before = cluster.map().sets;
    cluster.done(SetCoding{coded, data});
    size_t moved = 0;
    for (const auto& [id, set] : cluster.map().sets)
      moved += std::ranges::is_permutation(set.target, before.at(id).target) ? 0 : 1;
    CHECK_LE(moved, 256 / 25);
    CHECK_FALSE(cluster.placement_changes());
    const size_t all = cluster.map().bands.size() * (data + parity_columns);
    cluster.add_node(nodes + 1, 2);
    size_t moving = 0;
    for (const auto& [id, row] : cluster.map().bands) {
      CHECK_FALSE(is_crowded(cluster.map(), row.wanted));
      for (size_t at = 0; at < row.columns.size(); ++at)
        moving += row.columns[at] != row.wanted[at];
    }
    const size_t share = all / cluster.map().disks.size();
    CHECK_LE(moving, 3 * share);
    for (const auto& [id, row] : cluster.map().disks) {
      size_t wanted = 0;
      for (const auto& [band, of] : cluster.map().bands)
        wanted += std::ranges::count(of.wanted, id);
      CHECK_MESSAGE((wanted + 2 >= share && wanted <= share + 3), wanted << " of " << share);
    }
  }
}

TEST_CASE("coding: a drained disk leads its sets until their columns are elsewhere") {
  Banded cluster(5, 2, 32);
  cluster.done(SetCoding{coded, 2});
  cluster.settle();
  const auto before = cluster.map().bands;
  const DiskId old = cluster.band().columns[0];
  cluster.done(draining(old, Drain::on));
  const Band moving = cluster.band();
  const DiskSet& set = cluster.map().sets.at({coded, 0});
  CHECK((moving.columns[0] == old && moving.wanted[0] != old && set.acting[0] == old));
  SUBCASE("then it is empty") {
    cluster.refused(ColumnFilled{moving.id, moving.revision - 1, 0, moving.wanted[0]}, "revision",
                    Code::stale);
    cluster.refused(ColumnFilled{moving.id, moving.revision, 0, old}, "not being filled");
    cluster.refused(ColumnFilled{moving.id, moving.revision, 9, old}, "not being filled");
    cluster.done(ColumnFilled{moving.id, moving.revision, 0, moving.wanted[0]});
    CHECK_EQ(set.target[0], moving.wanted[0]);
    cluster.settle();
    CHECK((cluster.columns(old) == 0 && cluster.hindrance().empty()));
  }
  SUBCASE("or until it fails") {
    cluster.fail(old);
    CHECK((set.target[0] == moving.wanted[0] && cluster.band().columns[0] == old));
  }
  SUBCASE("when that is paused it keeps them") {
    cluster.done(draining(old, Drain::paused));
    CHECK((cluster.band().wanted[0] == old && set.target[0] == old));
  }
  SUBCASE("what a replaced disk has said of being filled is stale") {
    cluster.fail(moving.wanted[0]);
    CHECK_EQ(cluster.fill(moving.id, 0).error().code(), Code::transient);
    cluster.done(cluster.returned(moving.wanted[0], true));
    cluster.refused(ColumnFilled{moving.id, moving.revision, 0, moving.wanted[0]}, "revision",
                    Code::stale);
  }
}

TEST_CASE("coding: the last k columns of a band are given up only as an accepted loss") {
  Banded cluster(6, 1, 4);
  cluster.done(SetCoding{coded, 4});
  cluster.settle();
  const auto disks = cluster.band().columns;
  CHECK((losses_left(cluster.map(), cluster.band()) == 2 &&
         check_stop(cluster.map(), 1, 0).may_stop()));
  // The sets get their copies back each time, so only the band is short of anything.
  for (const DiskId id : {disks[4], disks[5]}) {
    cluster.fail(id);
    cluster.done(ForgetDisk{id});
    for (const auto& [set, row] : cluster.map().sets)
      while (!row.activated || !row.recovering.empty())
        cluster.done(row.activated ? Command(SetPromote{set, row.revision, row.recovering[0]})
                                   : Command(SetActivated{set, row.epoch}));
    const StopCheck stop = check_stop(cluster.map(), disks[0] / 10, 0);
    CHECK((stop.hanging.empty() && stop.hanging_bands.size() == 1 && !stop.may_stop()));
    const StopCheck bold = check_stop(cluster.map(), disks[0] / 10, 0, {.copies_away_max = 3});
    CHECK_EQ(bold.hanging_bands.empty(), id == disks[4]);
  }
  CHECK_EQ(losses_left(cluster.map(), cluster.band()), 0);
  cluster.refused(TakeDiskOut{disks[0]}, "band 1.0 would have too few columns");
  cluster.fail(disks[0]);
  CHECK_EQ(losses_left(cluster.map(), cluster.band()), -1);
  cluster.refused(ForgetDisk{disks[0]}, "a column that band 1.0 cannot do without");
  cluster.refused(cluster.returned(disks[0], true), "a column that band 1.0 cannot do without");
  cluster.done(UpdatePlacementGroup{"ssd", {}, {}, {disks[0]}});
  cluster.done(NodeDown{static_cast<NodeId>(disks[0] / 10)});
  for (const auto& [set, row] : cluster.map().sets) cluster.done(SetActivated{set, row.epoch});
  cluster.refused(RemoveNode{static_cast<NodeId>(disks[0] / 10)}, "(in band 1.0)");
  CHECK_FALSE(can_read_all(cluster.map(), coded));
  SUBCASE("at the level of coding") {}
  SUBCASE("at the level of systems") { cluster.done(RaiseFeatureLevel{level_of_systems}); }
  const VolumeId newest = cluster.map().cluster.volume_last;
  REQUIRE(newest != 0);
  cluster.done(AcceptLoss{disks[0], 0, 5000});
  CHECK_EQ(stands_on_loss(cluster.map(), {.id = newest, .group = coded}),
           cluster.map().cluster.feature_level == level_of_systems);
  CHECK_FALSE(stands_on_loss(cluster.map(), {.id = newest + 1, .group = coded}));
  CHECK_EQ(has_lost_since(cluster.map(), coded, 5000),
           cluster.map().cluster.feature_level == level_of_systems);
  CHECK_FALSE(has_losses(cluster.map(), coded, 1));
  CHECK_EQ(cluster.band().columns[0], 0);
  cluster.done(ForgetDisk{disks[0]});
  CHECK_EQ(cluster.settle(), 3);
}

TEST_CASE("coding: of just k + 2 nodes one goes for good, and another comes") {
  Banded cluster(4, 1, 16);
  cluster.done(SetCoding{coded, 2});
  cluster.settle();
  cluster.fail(40);
  cluster.done(ForgetDisk{40});
  CHECK_EQ(cluster.settle(), 8);
  CHECK_EQ(cluster.hindrance(), "two columns are in one fault set");
  CHECK_EQ(losses_left(cluster.map(), cluster.band()), 1);
  CHECK(cluster.map().groups.at(coded).warning.starts_with("too few fault sets for 2+2"));
  cluster.done(SetCoding{coded, 2, 1, 0});
  cluster.add_node(5, 1);
  CHECK_EQ(cluster.settle(), 8);
  CHECK((cluster.hindrance().empty() && cluster.map().groups.at(coded).warning.empty()));
}

TEST_CASE("coding: an undo ends under its own id only, and the next scheme has later numbers") {
  Banded cluster(6, 1, 16);
  cluster.done(SetCoding{coded, 2});
  cluster.done(SetCoding{coded, 0});
  const Coding first = cluster.coding();
  cluster.done(SetCoding{coded, 0, 5, 0});
  CHECK((cluster.coding().ending == first.ending && cluster.coding().bytes_per_second == 0));
  cluster.refused(SetCoding{coded, 4}, "wait until that is over");
  cluster.done(SetCoding{coded, 2});
  cluster.refused(SpliceLayers{{0, first.ending}}, "none of these", Code::stale);
  cluster.done(SetCoding{coded, 0});
  cluster.refused(SpliceLayers{{first.ending}}, "none of these", Code::stale);
  const uint64_t revision = cluster.band().revision;
  cluster.done(SpliceLayers{{cluster.coding().ending}});
  CHECK((cluster.map().codings.empty() && cluster.map().bands.empty()));
  cluster.done(SetCoding{coded, 4});
  CHECK((cluster.coding().made > first.made && cluster.band().revision > revision));
}

TEST_CASE("coding: balancing leaves leaders with their columns") {
  Banded cluster(6, 1, 32);
  cluster.done(SetCoding{coded, 2});
  cluster.settle();
  BalanceRequest request;
  for (const auto& [id, set] : cluster.map().sets) request.sets[id] = 10;
  for (const auto& [id, row] : cluster.map().disks)
    request.disks[id] = {id == 10 ? 850u : 100u, 1000};
  const BalancePlan plan = plan_balance(cluster.map(), request);
  CHECK_GT(plan.sets.size(), 5);
  cluster.done(RetargetSets{plan.sets});
  CHECK_EQ(cluster.settle(), 0);
  CHECK((cluster.hindrance().empty() && !cluster.placement_changes()));
  const auto target = cluster.map().sets.at({coded, 0}).target;
  cluster.refused(RetargetSets{{{{coded, 0}, target, {target[1], target[0], target[2]}}}},
                  "its leader stays with its column");
}

TEST_CASE("coding: balancing moves columns from a full disk, and they do not come back") {
  Banded cluster(6, 1, 32);
  cluster.done(SetCoding{coded, 2});
  cluster.settle();
  BalanceRequest request;
  for (const auto& [id, row] : cluster.map().disks)
    request.disks[id] = {id == 10 ? 850u : 100u, 1000};
  request.columns[coded] = 40;
  CHECK(plan_balance(cluster.map(), request).sets.empty());
  cluster.done(RaiseFeatureLevel{level_of_balanced_columns});
  const size_t before = columns_on(cluster.map(), 10).size();
  const BalancePlan plan = plan_balance(cluster.map(), request);
  REQUIRE_GE(plan.sets.size(), before - 2);
  CHECK_EQ(plan.disks.at(10).after, 850 - 40 * plan.sets.size());
  SetTarget crowded = plan.sets.front();
  const Column column = column_stored_as(crowded.set, 2);
  crowded.after = {cluster.map().bands.at(column.band).columns[(column.position + 1) % 4]};
  cluster.refused(RetargetSets{{crowded}}, "in one fault set");
  cluster.done(RetargetSets{plan.sets});
  cluster.refused(RetargetSets{plan.sets}, "make another plan", Code::stale);
  CHECK_GE(cluster.settle(), plan.sets.size());
  CHECK_EQ(columns_on(cluster.map(), 10).size(), before - plan.sets.size());
  CHECK(cluster.hindrance().empty());
  PutTemplate limited{.row =
                          cluster.map().templates.at(cluster.map().groups.at(coded).template_name)};
  limited.create = false;
  limited.row.limits.iops = 1000;
  cluster.done(limited);
  cluster.done(UpdatePlacementGroup{.name = limited.row.place_all, .rename = "renamed"});
  CHECK_EQ(cluster.settle(), 0);
  cluster.done(UpdatePlacementGroup{.name = "renamed", .rename = limited.row.place_all});
  // A disk that is added gets its share all the same.
  cluster.add_node(7, 1);
  cluster.settle();
  CHECK_GE(columns_on(cluster.map(), 70).size(), 16 * 4 / 7 - 1);
}

TEST_CASE("coding: after any commands each band is whole again, where the disks allow it") {
  const char* const asked = std::getenv("SP_BAND_WALKS");
  const uint64_t walks = asked != nullptr ? std::strtoull(asked, nullptr, 10) : 40;
  for (const uint32_t level : {level_of_coding, uint32_t{Versions().feature_level_newest}}) {
    CAPTURE(level);
    uint64_t improvements = 0;
    for (uint64_t seed = 0; seed < walks; ++seed) {
      CAPTURE(seed);
      improvements += BandWalk(seed * 0x10001, level).run();
    }
    CHECK_LE(improvements, walks / 5000);
  }
}

TEST_CASE("coding: no column waits for one that waits for it") {
  for (const uint64_t seed : {4370, 8586, 16857}) {
    CAPTURE(seed);
    BandWalk(seed * 0x10001, Versions().feature_level_newest).run();
  }
}
