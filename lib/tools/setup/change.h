// The plans by which disks, servers and computers leave a running cluster, or return to it. Pure.
//
// Each plan follows from sp.toml and the cluster as they are, so it is right again after any
// interruption. Layout::file is in force during the job. Layout::final_file follows when the data
// has left. A drive is replaced by adding the new one and draining the old one, so a disk that
// still works keeps its copies to the end. sp-setup-plan(8) describes the steps.
#pragma once
#include "tools/setup/layout.h"

namespace sp::setup {

// Code::not_found for a disk that neither the cluster nor a note in sp.toml knows.
Result<NodeId> node_of_disks(const ConfigText& file, const ClusterView& view,
                             const std::vector<DiskId>& disks);
Result<Layout> plan_disk_removal(ConfigText file, const ClusterView& view,
                                 const std::vector<DiskId>& disks);
Result<Layout> plan_replacement(ConfigText file, const ClusterView& view, const Computer& computer,
                                const std::vector<DiskId>& disks,
                                const std::vector<std::string>& groups);
// For a node that was installed again. With new drives, the disks that were not found leave.
Result<Layout> plan_return(ConfigText file, const ClusterView& view, const Computer& computer,
                           const std::vector<std::string>& groups);
Result<Layout> plan_servers(ConfigText file, const ClusterView& view, const std::string& node,
                            size_t count);

// `names`: the names, numbers or addresses of nodes and hosts. `are_dead`: they will not run again.
Result<Layout> plan_retirement(ConfigText file, const ClusterView& view, const ClusterUse& use,
                               const std::vector<std::string>& names, bool are_dead);

// Asks the cluster. Code::refused if the leaving disks have the only copy of some data, or if
// neither the other disks nor the new drives can take their data. This function alone does I/O.
Status check_disks_may_leave(cli::Remote& remote, const ClusterView& view, const Layout& layout);
// Code::refused if the node of the new drives could not keep all its data without the leaving
// disks. A drive of unknown capacity passes: it is formatted, so an earlier run has judged it.
Status check_new_drives_suffice(const ClusterView& view, const Layout& layout);

// A line for each attachment that needs the servers before the cluster is shut down.
std::string users_text(const ClusterView& view, const ClusterUse& use);

// The node that has this name, number or address. One that is in the cluster comes first.
const ClusterView::Node* node_called(const ClusterView& view, const std::string& word);

}  // namespace sp::setup
