// Drill: one lasting or compound failure, which random faults are too short or too rare to cause.
// It runs when these have healed, while the other work and all checkers go on. It adds a disk to
// each of four servers, and has a template and a volume of its own there. The seed draws the
// details. It leaves a healthy cluster. Thread rule: the world's.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "sim/actor/caller.h"
#include "sim/workload/visitor.h"

namespace sp::sim {

class Drill {
 public:
  // `on_loss` is told of a disk whose records of blocks the drill destroys.
  Drill(Cluster& cluster, uint64_t seed, Advance advance, std::function<void(DiskId)> on_loss);
  Status execute(uint32_t number);  // the knob `drill`

 private:
  enum class Metadata : uint8_t;

  // drill_damage.cc
  Status lost_table_pages(), forgetful_lone_copy(), dead_writer(), last_intact_block();
  Status write_tables_home();
  Result<uint64_t> offset_of(DiskId disk, uint64_t block);
  void start_servers_after(io::Duration delay);
  // drill_metadata.cc
  Status lost_log_pages(), bad_sectors(), damage_busy_logs();
  Status make_third_copy_stale(), stale_copy_fills_gap(), stale_copy_overfills();
  Status await_gathering_without_space(SetId set);
  Result<uint64_t> log_page_of_change(DiskId disk, uint64_t block, bool discards);
  Result<std::vector<uint64_t>> pages_of_kind(DiskId disk, Metadata kind);
  Status damage_round(Metadata kind, size_t disks);
  void damage_sector(DiskId disk, uint64_t page_offset);
  Status scrub();
  uint64_t coded_blocks();
  Status recover(bool may_accept);
  // drill_placement.cc
  Status interrupted_rebuild(), smaller_spare(), hybrid_template(), unhealable_template();
  Status read_from_each_copy();
  // drill_space.cc
  Status full_disks_recover();
  Result<uint64_t> grow_until_refused(uint64_t from);  // yields the end of what was written
  Status overwrite_some(uint64_t end, uint32_t count);

  // drill.cc
  Status add_disks();
  Status format(DiskId disk, uint32_t slots);
  Status change_group(const std::string& group, const std::vector<DiskId>& add,
                      const std::vector<DiskId>& remove = {});
  // On the first `disks` of ours. `more`: further JSON members of the template.
  Status create_volume(size_t disks, uint32_t sets, const std::string& more = "");
  Status clean_up();
  Status write(uint64_t block);
  Status fill(uint64_t count);  // the first blocks of all objects in turn
  Status change_some(uint32_t count);
  Status verify();
  Status await(const std::string& what, const std::function<bool()>& reached);
  Status settle();

  static uint64_t nth_block(uint64_t n);
  static std::string path_of(DiskId disk) { return "/drill" + std::to_string(disk); }
  Cluster::Node& node_of(DiskId disk) { return cluster_.node(nodes_.at(disk)); }
  store::Store* store_of(DiskId disk);  // null: it is not open
  const map::Map& map() const { return *cluster_.newest_map(); }
  bool all_sets(const std::function<bool(const map::DiskSet&)>& holds) const;
  void end_server(DiskId disk) { cluster_.end_server(node_of(disk), Cluster::Death::power); }
  void start_servers();

  Cluster& cluster_;
  io::SeededRandom draws_;
  Advance advance_;
  std::function<void(DiskId)> on_loss_;
  Caller caller_;
  Visitor writer_;
  std::vector<DiskId> disks_;  // the first one is not on the node of the writer
  std::map<DiskId, NodeId> nodes_;
  GroupId group_ = 0;
  std::map<uint64_t, uint64_t> stamps_;  // by block; 0: discarded
  uint64_t stamp_last_ = 0;
};

}  // namespace sp::sim
