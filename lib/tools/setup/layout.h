// Layout: the numbers, roles, servers and placement groups of new nodes and drives. Pure. A plan
// that starts from its own sp.toml comes out the same, so sp-setup can be repeated at any point.
#pragma once
#include "tools/setup/cluster_view.h"
#include "tools/setup/config_text.h"
#include "tools/setup/facts.h"

namespace sp::setup {

struct PlacedDrive {
  Drive drive;
  NodeId node = 0;
  uint8_t server = 0;
  DiskId first_id = 0;  // its parts have consecutive numbers
  std::vector<std::string> groups;
};

// A drive on flash.
struct PlacedJournals {
  Drive drive;
  NodeId node = 0;
  std::map<DiskId, size_t> parts;  // the index of the journal of each disk
};

struct NewTemplate {
  std::string name, group;
  size_t copies = 0;
};

struct Layout {
  ConfigText file;
  std::vector<NodeId> nodes{};  // in the order of the computers
  std::vector<PlacedDrive> drives{};
  std::vector<PlacedJournals> journals{};
  std::vector<NewTemplate> templates{};  // "default" is the last one
  size_t min_copies = 0;                 // of these
  std::vector<std::string> remarks{};    // for the administrator
  std::vector<std::string> advice{};     // likewise, but for the time after the job
  std::vector<std::string> steps{};      // lines of the layout
  // Of the plans in change.h:
  std::optional<ConfigText> final_file{};  // when the disks and nodes have left
  std::vector<DiskId> leaving{};           // that the cluster still has
};

// `file` has no node yet, or is that of an earlier run. Code::refused if that run had other nodes
// or drives. Code::invalid for too few fault sets, or no shape of shape.h.
Result<Layout> plan_cluster(ConfigText file, const std::vector<Computer>& computers);

// `groups`: for all new disks; empty: those of the disks of the same medium.
// `replaced`: new drives take the groups and the servers of these disks.
Result<Layout> plan_growth(ConfigText file, const std::vector<Computer>& computers,
                           const ClusterView& view, const std::vector<std::string>& groups,
                           const std::vector<DiskId>& replaced = {});

// plan_growth(), and the votes, rooms and management services of the shape that results.
Result<Layout> plan_addition(ConfigText file, const std::vector<Computer>& computers,
                             const ClusterView& view, const std::vector<std::string>& groups);

// See sp-setup-plan(8).
std::string layout_text(const Layout& layout);
std::string listing_text(const ConfigText& file);

// The rest is what both plans share.
constexpr size_t voters_max = 5, mgmt_nodes_max = 3, copies_wanted = 3;
constexpr uint32_t disk_numbers_per_node = 100;

size_t voters_wanted(size_t node_count);
cli::NodeConfig node_of(const Computer& computer, NodeId id);  // only a witness has a vote
const char* group_of(Medium medium);
// What sp.toml says about a drive. `server` and `first_id` are 0 where it says nothing.
PlacedDrive find_drive(const ConfigText& file, NodeId node, const Drive& drive);
// Chooses a server for the drive unless it has one, and writes the drive into the file.
Status record_drive(Layout& layout, PlacedDrive& placed, const Computer& computer,
                    uint8_t preferred_server = 0);

}  // namespace sp::setup
