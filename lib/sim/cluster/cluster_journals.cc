// What an administrator does about the journals of a simulated cluster.
#include "cluster/wire/usage_messages.h"
#include "sim/cluster/cluster.h"
#include "storage/disk/journal_disk.h"

namespace sp::sim {

std::string Cluster::journal_of(const Node& node, DiskId disk) const {
  if (setup.journal_bytes == 0 || !node.server || !node.server->server) return "";
  const disk::JournalDisk* const journal = node.server->server->journal(disk);
  return journal == nullptr ? "" : journal->state().path;
}

void Cluster::give_journal(Node& node, DiskId disk) {
  disk::JournalDisk* const journal = node.server->server->journal(disk);
  if (journal == nullptr || journal->is_changing() || node.server->host->paused()) return;
  const std::string path = path_prefix + "/journal" + std::to_string(++journal_last_);
  const Status added = world.disks().add(path, setup.journal_bytes);
  SP_ASSERT(added.ok());
  const Buffer anchor = disk::journal::encode_anchor(
      {.cluster = cluster_id,
       .uuid = journal_last_,
       .ring_pages = disk::journal::ring_pages_for(setup.journal_bytes)});
  for (const uint64_t offset : disk::journal::anchor_offsets)
    world.disks().poke(path, offset, anchor.bytes());
  note("disk gets the journal " + path + " disk=" + std::to_string(disk));
  journal->change(path, [](const Status&) {});
}

void Cluster::tend_journals(Node& node) {
  if (setup.journal_bytes == 0 || (setup.hard_disks >> (node.id - 1) & 1) == 0 || !node.server ||
      !node.server->server || work_over_ || node.server->member->map().index == 0)
    return;
  for (const DiskId disk : node.server->server->disks()) {
    const disk::JournalState state = node.server->server->journal(disk)->state();
    if (state.path.empty() || !state.problem.empty()) give_journal(node, disk);
  }
}

}  // namespace sp::sim
