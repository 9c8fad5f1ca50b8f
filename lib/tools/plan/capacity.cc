#include "tools/plan/capacity.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "cluster/map/first_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/quotas.h"
#include "cluster/map/split_rules.h"

namespace sp::plan {
namespace {

using Disks = std::vector<DiskId>;

constexpr GroupId planned_group = 1;
constexpr uint32_t copies = 3, min_copies = 2;

// Disks that fail together.
struct Domain {
  std::set<DiskId> disks;
  uint64_t capacity_bytes = 0;
  uint32_t voters = 0;
  size_t fault_set = 0;
};

// The hardware as a map with one template. Nodes and disks are numbered from 1.
struct Site {
  explicit Site(const Hardware& hardware);
  uint32_t fault_sets_without(const Domain& lost) const;  // that have disks
  uint32_t nodes_without(const Domain& lost) const;       // likewise

  map::Map map;
  std::vector<uint32_t> drive_of{0};  // by disk
  std::vector<Domain> drives, nodes, fault_sets;
  uint32_t voters = 0;
};

Site::Site(const Hardware& hardware) {
  map.cluster.feature_level = map::level_of_wide_placement;
  map.templates["plan"] = {.name = "plan", .place_all = "plan", .group = planned_group};
  std::map<std::string, size_t> racks;
  for (const Hardware::Node& given : hardware.nodes) {
    const auto id = static_cast<NodeId>(nodes.size() + 1);
    const ServiceId server{ServiceKind::server, id, 1};
    const size_t fault_set = given.rack.empty()
                                 ? fault_sets.size()
                                 : racks.try_emplace(given.rack, fault_sets.size()).first->second;
    if (fault_set == fault_sets.size()) fault_sets.push_back({.fault_set = fault_set});
    map.nodes[id] = {.id = id, .fault_set = std::to_string(fault_set), .up = true};
    map.services[server] = {.id = server, .up = true};
    Domain &node = nodes.emplace_back(Domain{.fault_set = fault_set}),
           &rack = fault_sets[fault_set];
    if (given.voting) ++voters, ++node.voters, ++rack.voters;
    std::map<uint32_t, size_t> drive_places;
    for (const Hardware::Disk& disk : given.disks) {
      const size_t drive = drive_places.try_emplace(disk.drive, drives.size()).first->second;
      if (drive == drives.size()) drives.push_back({.fault_set = fault_set});
      const auto number = static_cast<DiskId>(drive_of.size());
      drive_of.push_back(disk.drive);
      map.disks[number] = {
          .id = number, .server = server, .up = true, .capacity_bytes = disk.capacity_bytes};
      map.placement_groups["plan"].disks.insert(number);
      for (Domain* domain : {&drives[drive], &node, &rack}) {
        domain->disks.insert(number);
        domain->capacity_bytes += disk.capacity_bytes;
      }
    }
  }
}

uint32_t Site::fault_sets_without(const Domain& lost) const {
  uint32_t count = 0;
  for (const Domain& rack : fault_sets)
    if (rack.disks.size() > (rack.fault_set == lost.fault_set ? lost.disks.size() : 0)) ++count;
  return count;
}

uint32_t Site::nodes_without(const Domain& lost) const {
  return static_cast<uint32_t>(std::ranges::count_if(nodes, [&lost](const Domain& node) {
    return !std::ranges::includes(lost.disks, node.disks);
  }));
}

class SchemePlanner {
 public:
  SchemePlanner(Site& site, const Assumptions& assumptions, uint32_t data_columns)
      : site_(site), map_(site.map), assumptions_(assumptions) {
    plan_.data_columns = data_columns;
  }

  SchemePlan run() {
    const uint32_t found = site_.fault_sets_without({});
    if (is_coded() && found < width()) {
      plan_.why_not = fmt::format("needs disks in {} fault sets, not {}", width(), found);
      return plan_;
    }
    place();
    plan_.warning = placed_.warning;
    plan_.usable_bytes = space_of(placed_, limits::fill_percent_critical);
    plan_.data_bytes = assumptions_.data_bytes.value_or(plan_.usable_bytes / 4 * 3);
    plan_.disk = outcome_of(site_.drives);
    plan_.node = outcome_of(site_.nodes);
    plan_.rack =
        site_.fault_sets.size() == site_.nodes.size() ? plan_.node : outcome_of(site_.fault_sets);
    count_triples();
    return plan_;
  }

 private:
  bool is_coded() const { return plan_.data_columns != 0; }
  uint32_t width() const { return is_coded() ? plan_.data_columns + map::parity_columns : copies; }
  // Each disk of each of these lists holds as much as one set has data.
  const std::vector<Disks>& holders(const map::PlacementResult& placed) const {
    return is_coded() ? placed.columns : placed.sets;
  }

  void place() {
    plan_.set_count = assumptions_.set_count.value_or(set_count_for(map_.disks.size()));
    const uint32_t first =
        map::first_set_count_for(map_.disks.size(), copies, map::level_of_splits);
    if (is_coded()) plan_.set_count = std::min(plan_.set_count, map::coded_sets_max);
    map_.sets.clear(), map_.bands.clear(), map_.codings.clear();
    map_.groups[planned_group] = {.id = planned_group,
                                  .template_name = "plan",
                                  .set_count = plan_.set_count,
                                  .first_set_count = plan_.set_count > first ? first : 0};
    settle();
    if (!is_coded()) return;
    map_.codings[planned_group] = {.group = planned_group,
                                   .data = static_cast<uint8_t>(plan_.data_columns)};
    settle();
  }

  void settle() {
    placed_ = map::place_group(map_, planned_group, 0, true);
    for (size_t index = 0; index < placed_.sets.size(); ++index) {
      const SetId id{planned_group, static_cast<uint16_t>(index)};
      const Disks& disks = placed_.sets[index];
      map_.sets[id] = {.id = id, .acting = disks, .target = disks};
    }
    for (size_t index = 0; index < placed_.columns.size(); ++index) {
      const SetId id{planned_group, static_cast<uint16_t>(index)};
      map_.bands[id] = {
          .id = id, .columns = placed_.columns[index], .wanted = placed_.columns[index]};
    }
  }

  // The data when the first disk is filled so far.
  uint64_t space_of(const map::PlacementResult& placed, uint64_t percent) const {
    std::vector<uint64_t> held(site_.drive_of.size());
    for (const Disks& disks : holders(placed))
      for (const DiskId disk : disks) ++held[disk];
    uint64_t least = UINT64_MAX;
    for (const auto& [id, disk] : map_.disks)
      if (held[id] > 0)
        least = std::min(
            least, map::scaled(disk.capacity_bytes / 100 * percent, plan_.set_count, held[id]));
    // Notes and heads of stripes take a hundredth of a byte for each byte, sp-erasure(7).
    const uint64_t hundredths = uint64_t{100} * width();
    if (is_coded()) least = map::scaled(least, hundredths, hundredths + plan_.data_columns);
    return least / limits::block_bytes * limits::block_bytes;
  }

  Service service_without_one_of(const std::vector<Domain>& domains) const {
    std::vector<size_t> domain_of(site_.drive_of.size());
    bool quorum = true;
    for (size_t index = 0; index < domains.size(); ++index) {
      for (const DiskId disk : domains[index].disks) domain_of[disk] = index;
      quorum = quorum && 2 * (site_.voters - domains[index].voters) > site_.voters;
    }
    const auto most_together = [&](const std::vector<Disks>& lists) {
      uint32_t most = 0;
      for (const Disks& disks : lists) {
        for (const DiskId disk : disks) {
          uint32_t together = 0;
          for (const DiskId other : disks) together += domain_of[other] == domain_of[disk] ? 1 : 0;
          most = std::max(most, together);
        }
      }
      return most;
    };
    const uint32_t copies_left = copies - most_together(placed_.sets);
    if (copies_left == 0 || most_together(placed_.columns) > map::parity_columns)
      return Service::data_loss;
    if (!quorum) return Service::no_quorum;
    return copies_left < min_copies ? Service::read_only : Service::read_write;
  }

  Outcome outcome_of(const std::vector<Domain>& domains) {
    Outcome outcome{.service = service_without_one_of(domains)};
    if (outcome.service == Service::data_loss) return {outcome.service, Rebuild::data_loss};
    const uint32_t needed = std::min(width(), site_.fault_sets_without({}));
    const uint32_t nodes_needed = std::min(width(), site_.nodes_without({}));
    const auto rack_bytes = [&](const Domain* domain) {
      return site_.fault_sets[domain->fault_set].capacity_bytes;
    };
    const Domain *largest = nullptr, *scarcest = nullptr;
    for (const Domain& lost : domains) {
      if (lost.disks.empty()) continue;
      if (site_.fault_sets_without(lost) < needed || site_.nodes_without(lost) < nodes_needed ||
          map_.disks.size() - lost.disks.size() < width())
        return {outcome.service, Rebuild::too_few_fault_sets};
      if (largest == nullptr) largest = scarcest = &lost;
      if (lost.capacity_bytes > largest->capacity_bytes) largest = &lost;
      if (std::pair(rack_bytes(&lost), scarcest->capacity_bytes) <
          std::pair(rack_bytes(scarcest), lost.capacity_bytes))
        scarcest = &lost;
    }
    outcome.rebuildable_bytes = UINT64_MAX;
    if (largest != nullptr) rebuild(*largest, outcome);
    if (scarcest != largest) rebuild(*scarcest, outcome);
    if (plan_.data_bytes > outcome.rebuildable_bytes) outcome.rebuild = Rebuild::too_full;
    return outcome;
  }

  void rebuild(const Domain& lost, Outcome& worst) {
    std::set<DiskId>& group = map_.placement_groups["plan"].disks;
    for (const DiskId disk : lost.disks) group.erase(disk);
    const map::PlacementResult after = map::place_group(map_, planned_group, 0, true);
    group.insert(lost.disks.begin(), lost.disks.end());
    worst.rebuildable_bytes =
        std::min(worst.rebuildable_bytes, space_of(after, limits::fill_percent_planned));
    worst.rebuild_s = std::max(worst.rebuild_s, seconds_until(after, lost));
  }

  // The busiest drive or network port decides.
  uint64_t seconds_until(const map::PlacementResult& after, const Domain& lost) const {
    std::map<uint32_t, uint64_t> of_drive;  // all in the data of one set
    std::map<NodeId, uint64_t> sent, received;
    const auto is_left = [&lost](DiskId disk) { return !lost.disks.contains(disk); };
    for (size_t index = 0; index < holders(after).size(); ++index) {
      const Disks &was = holders(placed_)[index], &now = holders(after)[index];
      const auto had = [&was](DiskId disk) { return std::count(was.begin(), was.end(), disk) > 0; };
      for (size_t place = 0; place < now.size(); ++place) {
        if (is_coded() ? now[place] == was[place] : had(now[place])) continue;
        // A copy comes from the primary. A lost column is computed from as many as there are data.
        Disks sources;
        if (!is_coded()) std::copy_if(now.begin(), now.end(), std::back_inserter(sources), had);
        if (is_coded() && is_left(was[place])) sources.push_back(was[place]);
        std::copy_if(was.begin(), was.end(), std::back_inserter(sources), is_left);
        sources.resize(is_coded() && !is_left(was[place]) ? plan_.data_columns : 1);
        ++of_drive[site_.drive_of[now[place]]];
        for (const DiskId source : sources) {
          ++of_drive[site_.drive_of[source]];
          const NodeId from = map_.disks.at(source).server.node;
          const NodeId to = map_.disks.at(now[place]).server.node;
          if (from != to) ++sent[from], ++received[to];
        }
      }
    }
    const auto seconds = [&](const auto& loads, uint64_t bytes_per_second) {
      uint64_t most = 0;
      for (const auto& load : loads) most = std::max(most, load.second);
      return std::ceil(static_cast<double>(plan_.data_bytes) / plan_.set_count *
                       static_cast<double>(most) / static_cast<double>(bytes_per_second));
    };
    return static_cast<uint64_t>(
        std::max({seconds(of_drive, assumptions_.drive_bytes_per_second),
                  seconds(sent, assumptions_.network_bytes_per_second),
                  seconds(received, assumptions_.network_bytes_per_second)}));
  }

  // A coded template also has data in copies.
  void count_triples() {
    std::vector<uint64_t> fatal;
    for (const auto* lists : {&placed_.sets, &placed_.columns}) {
      for (Disks disks : *lists) {
        std::sort(disks.begin(), disks.end());
        for (size_t a = 0; a < disks.size(); ++a)
          for (size_t b = a + 1; b < disks.size(); ++b)
            for (size_t c = b + 1; c < disks.size(); ++c)
              fatal.push_back(uint64_t{disks[a]} << 32 | uint64_t{disks[b]} << 16 | disks[c]);
      }
    }
    std::sort(fatal.begin(), fatal.end());
    plan_.fatal_triples =
        static_cast<uint64_t>(std::unique(fatal.begin(), fatal.end()) - fatal.begin());
    const uint64_t count = map_.disks.size();
    plan_.triples = count * (count - 1) * (count - 2) / 6;
  }

  Site& site_;
  map::Map& map_;
  const Assumptions& assumptions_;
  SchemePlan plan_;
  map::PlacementResult placed_;
};

}  // namespace

uint32_t set_count_for(size_t disk_count) {
  return std::max(map::first_set_count_for(disk_count, copies, map::level_of_splits),
                  map::sets_for_disks(disk_count, copies));
}

Result<std::vector<SchemePlan>> plan_capacity(const Hardware& hardware,
                                              const Assumptions& assumptions) {
  if (hardware.disk_count() < copies)
    return Error(Code::invalid,
                 fmt::format("three copies need at least 3 disks, not {}; add drives",
                             hardware.disk_count()));
  Site site(hardware);
  std::vector<SchemePlan> plans;
  for (const uint32_t data_columns : {0, 2, 4, 8})
    plans.push_back(SchemePlanner(site, assumptions, data_columns).run());
  return plans;
}

}  // namespace sp::plan
