// What an administrator does about the journals of a simulated cluster.
#include "cluster/wire/usage_messages.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/spare_journal.h"
#include "storage/disk/journal_disk.h"

namespace sp::sim {

std::string add_spare_journal(Cluster& cluster) {
  io::SimDisks& media = cluster.world.disks();
  const uint64_t bytes = cluster.setup.journal_bytes;
  uint64_t number = 0;
  std::string path;
  do {
    path = cluster.path_prefix + "/journal" + std::to_string(++number);
  } while (!media.add(path, bytes).ok());
  const Buffer anchor =
      disk::journal::encode_anchor({.cluster = cluster.cluster_id,
                                    .uuid = number,
                                    .ring_pages = disk::journal::ring_pages_for(bytes)});
  for (const uint64_t offset : disk::journal::anchor_offsets)
    media.poke(path, offset, anchor.bytes());
  return path;
}

std::string Cluster::journal_of(const Node& node, DiskId disk) const {
  if (setup.journal_bytes == 0 || !node.server || !node.server->server) return "";
  const disk::JournalDisk* const journal = node.server->server->journal(disk);
  return journal == nullptr ? "" : journal->state().path;
}

void Cluster::give_journal(Node& node, DiskId disk) {
  disk::JournalDisk* const journal = node.server->server->journal(disk);
  if (journal == nullptr || journal->is_changing() || node.server->host->paused()) return;
  const std::string path = add_spare_journal(*this);
  note("disk gets the journal " + path + " disk=" + std::to_string(disk));
  journal->change(path, [](const Status&) {});
}

// Each new hard disk gets one.
void Cluster::tend_journals(Node& node) {
  if (setup.journal_bytes == 0 || (setup.hard_disks >> (node.id - 1) & 1) == 0 || !node.server ||
      !node.server->server || work_over_ || node.server->member->map().index == 0)
    return;
  for (const DiskId disk : node.server->server->disks()) {
    if (journal_of(node, disk).empty()) give_journal(node, disk);
  }
}

}  // namespace sp::sim
