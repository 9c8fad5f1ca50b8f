// What goes wrong with the journals of a simulated cluster.
#include <algorithm>

#include "sim/fault/cluster_faults.h"
#include "storage/disk/journal_disk.h"

namespace sp::sim {

namespace {

namespace ring = disk::journal;

Buffer peek_bytes(io::SimDisks& disks, const std::string& path, uint64_t offset, uint64_t size) {
  Buffer bytes = Buffer::allocate(size);
  disks.peek(path, offset, bytes.mutable_bytes());
  return bytes;
}

std::optional<ring::Anchor> newest_anchor(Bytes journal) {
  const auto first = ring::decode_anchor(journal.subspan(ring::anchor_offsets[0]));
  const auto second = ring::decode_anchor(journal.subspan(ring::anchor_offsets[1]));
  return !first || (second && second->tail > first->tail) ? second : first;
}

// The highest value of a field among the headers in the ring.
template <class Field>
uint64_t highest_in_ring(Bytes journal, const ring::Anchor& anchor, const Field& field) {
  uint64_t highest = anchor.tail;
  for (uint64_t page = 0; page < anchor.ring_pages; page++)
    if (const auto header =
            ring::open_header(journal.subspan(anchor.offset_of(page)), anchor.nonce))
      highest = std::max(highest, field(*header));
  return highest;
}

}  // namespace

void ClusterFaults::trouble_journal(const Draws& draws) {
  auto& disks = cluster_.world.disks();
  const Slot slot = any_slot(draws);
  Cluster::Node& node = *slot.node;
  const std::string path = cluster_.journal_of(node, slot.disk());
  if (path.empty() || !disks.exists(path)) return;
  const uint64_t bytes = cluster_.setup.journal_bytes;
  switch (draws->below(12)) {
    case 0: return disks.fail_next(path, io::SimDisks::Kind::write);
    case 1: return disks.stall(path, std::chrono::milliseconds(1 + draws->below(4000)));
    case 2:
      disks.set_dead(path, true);
      dead_journals_.insert(path);
      if (draws->below(2) == 0) cluster_.end_server(node, any_death(draws));
      return after(draws, 2000, [this, path, &node] {
        cluster_.world.disks().set_dead(path, false);
        cluster_.start_node(node);
      });
    case 3: return cluster_.give_journal(node, slot.disk());
    case 4:
      if (node.server->host->paused()) return;
      return node.server->server->journal(slot.disk())->change("", [](const Status&) {});
    case 5: return lose_journals(draws, node);
    case 6:  // the oldest record decays, and a later one confirms it
      return harm_journal(draws, slot, [&](const auto& journal, const std::string&) {
        const Buffer all = peek_bytes(disks, journal.path(), 0, bytes);
        const auto anchor = newest_anchor(all.bytes());
        const auto confirmed = [](const ring::Header& header) { return header.confirmed; };
        if (!anchor || highest_in_ring(all.bytes(), *anchor, confirmed) == anchor->tail)
          return false;
        disks.corrupt(journal.path(), anchor->offset_of(anchor->tail + 1), 512);
        return true;
      });
    case 7: return bring_old_journal_back(draws, slot, path);
    default:  // the power fails in the middle of a record or an anchor
      return arm(node, path, false, 1 + draws->below(20), [this, draws, &node] {
        after(draws, 1000, [this, &node] { cluster_.start_node(node); });
      });
  }
}

// One drive holds the journals of all disks of the node. It is wiped, or replaced by that of
// another node.
void ClusterFaults::lose_journals(const Draws& draws, Cluster::Node& node) {
  auto& disks = cluster_.world.disks();
  const Slot other = any_slot(draws);
  const std::string foreign =
      other.node == &node ? "" : cluster_.journal_of(*other.node, other.disk());
  for (size_t position = 0; position < node.server->disks.size(); position++) {
    harm_journal(draws, {&node, position}, [&](const auto& journal, const std::string&) {
      disks.wipe(journal.path());
      if (!foreign.empty())
        disks.poke(journal.path(), 0,
                   peek_bytes(disks, foreign, 0, cluster_.setup.journal_bytes).bytes());
      return true;
    });
  }
}

// A copy that the disk has not left behind is like a drive that has lost its last writes.
void ClusterFaults::bring_old_journal_back(const Draws& draws, const Slot& slot,
                                           const std::string& path) {
  auto& disks = cluster_.world.disks();
  const Buffer old = peek_bytes(disks, path, 0, cluster_.setup.journal_bytes);
  const auto anchor = newest_anchor(old.bytes());
  if (!anchor) return;
  const uint64_t end = highest_in_ring(old.bytes(), *anchor, [](const ring::Header& header) {
    return header.position + header.count + 2;
  });
  after(draws, 5000,
        [this, draws, &disks, old, path, end, nonce = anchor->nonce, id = slot.disk()] {
          const auto now = slot_of(id);
          if (!now || !running_) return;
          harm_journal(draws, *now, [&](const auto& journal, const std::string& drive) {
            const auto progress = ring::decode_progress(
                peek_bytes(disks, drive, ring::progress_offset, ring::page_bytes).bytes());
            const bool is_behind = journal.nonce != nonce || (progress && progress->position > end);
            if (journal.path() != path || !is_behind) return false;
            disks.poke(path, 0, old.bytes());
            return true;
          });
        });
}

void ClusterFaults::harm_journal(const Draws& draws, const Slot& slot, const Harm& harm) {
  auto& disks = cluster_.world.disks();
  if (!is_untouched(slot) || !observe() || !atlas_.may_doubt(slot.disk())) return;
  cluster_.end_server(*slot.node, Death::power);
  after(draws, 1500, [this, id = slot.node->id] { cluster_.start_node(cluster_.node(id)); });
  const auto copy_at = [&](uint64_t offset) {
    return disk::decode_superblock(
        peek_bytes(disks, slot.path(), offset, disk::superblock_bytes).bytes());
  };
  const auto first = copy_at(0), last = copy_at(cluster_.setup.disk_bytes - disk::superblock_bytes);
  if (!first.ok() || !last.ok() || !first->journal.is_in_use() ||
      first->journal.nonce != last->journal.nonce || !harm(first->journal, slot.path()))
    return;
  cluster_.note("the journal is of no use any more disk=" + std::to_string(slot.disk()));
  atlas_.lose(slot.disk());
  without_journal_[slot.disk()] = first->journal.generation;
}

// The binding changes when the journal is given up, and again when the copies are outdated.
std::string ClusterFaults::check_journals() {
  for (const auto& [id, generation] : without_journal_) {
    const auto slot = slot_of(id);
    if (!slot || !slot->node->server->server || slot->node->server->server->store(id) == nullptr)
      continue;
    const auto now = disk::decode_superblock(
        peek_bytes(cluster_.world.disks(), slot->path(), 0, disk::superblock_bytes).bytes());
    if (now.ok() && now->journal.generation < generation + 2)
      return "journal: disk " + std::to_string(id) + " is in use without the writes in its journal";
  }
  return "";
}

bool ClusterFaults::has_troubled_journal() const {
  if (cluster_.setup.journal_bytes == 0) return false;
  return std::ranges::any_of(cluster_.nodes, [](const Cluster::Node& node) {
    if (!node.belongs || !node.server || !node.server->server) return false;
    server::Server& server = *node.server->server;
    return std::ranges::any_of(server.disks(), [&server](DiskId disk) {
      return !server.journal(disk)->state().problem.empty();
    });
  });
}

}  // namespace sp::sim
