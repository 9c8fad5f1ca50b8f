#include "sim/drill/drill.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/checksum.h"

namespace sp::sim {

namespace {
constexpr DiskId drill_disk_first = 901;
constexpr uint32_t drill_disks = 4, drill_slots = 4000, drill_objects = 8;
}  // namespace

Drill::Drill(Cluster& cluster, uint64_t seed, Advance advance, std::function<void(DiskId)> on_loss)
    : cluster_(cluster),
      draws_(mix64(seed ^ 0xd2111U)),
      advance_(std::move(advance)),
      on_loss_(std::move(on_loss)),
      caller_(cluster, "drill", advance_),
      writer_(cluster, 2, advance_) {}

Status Drill::execute(uint32_t number) {
  static constexpr std::array drills{
      &Drill::lost_table_pages,  &Drill::forgetful_lone_copy, &Drill::dead_writer,
      &Drill::last_intact_block, &Drill::interrupted_rebuild, &Drill::smaller_spare,
      &Drill::hybrid_template,   &Drill::unhealable_template, &Drill::lost_log_pages,
      &Drill::bad_sectors,       &Drill::full_disks_recover};
  SP_CHECK(add_disks());
  cluster_.is_unattended = true;
  SP_CHECK((this->*drills.at(number - 1))());
  cluster_.is_unattended = false;
  start_servers();
  SP_CHECK(verify());
  return clean_up();
}

Status Drill::add_disks() {
  std::vector<NodeId> nodes;
  for (const Cluster::Node& node : cluster_.nodes)
    if (node.server && node.belongs) nodes.push_back(node.id);
  if (nodes.size() < drill_disks) return Error(Code::invalid, "a drill needs four storage nodes");
  std::rotate(nodes.begin(), nodes.begin() + 1 + static_cast<int>(draws_.below(nodes.size() - 1)),
              nodes.end());
  for (DiskId disk = drill_disk_first; disks_.size() < drill_disks; ++disk) {
    nodes_[disk] = nodes[disks_.size()];
    disks_.push_back(disk);
    SP_CHECK(cluster_.world.disks().add(path_of(disk), cluster_.setup.disk_bytes));
    SP_CHECK(format(disk, drill_slots));
    end_server(disk);
    node_of(disk).server->paths.push_back(path_of(disk));
    node_of(disk).server->disks.push_back(disk);
    start_servers();
    SP_CHECK(await("a new disk is not registered", [&] { return map().disk_serves(disk); }));
  }
  return settle();
}

Status Drill::format(DiskId disk, uint32_t slots) {
  const auto is_done = std::make_shared<bool>();
  const uint32_t usual = std::exchange(cluster_.setup.disk_slots, slots);
  cluster_.format_disk(path_of(disk), disk, [is_done](uint64_t) { *is_done = true; });
  cluster_.setup.disk_slots = usual;
  return await("a disk is not formatted", [&] { return *is_done; });
}

Status Drill::change_group(const std::string& group, const std::vector<DiskId>& add,
                           const std::vector<DiskId>& remove) {
  return caller_.post("PlacementGroupUpdate/" + group,
                      fmt::format(R"({{"addDisks":[{}],"rmDisks":[{}]}})", fmt::join(add, ","),
                                  fmt::join(remove, ",")));
}

Status Drill::create_volume(size_t disks, uint32_t sets, const std::string& more) {
  SP_CHECK(change_group("drill", {disks_.begin(), disks_.begin() + static_cast<int>(disks)}));
  SP_CHECK(caller_.post(
      "VolumeTemplateCreate",
      fmt::format(R"({{"name":"drill","placeAll":"drill","replication":3,"diskSets":{}{}}})", sets,
                  more)));
  SP_CHECK(
      caller_.post("VolumeCreate",
                   fmt::format(R"({{"name":"drill","template":"drill","size":{}}})",
                               drill_objects * limits::blocks_per_object * limits::block_bytes)));
  group_ = map().templates.at("drill").group;
  SP_CHECK(writer_.attach("drill", map::Rights::read_write));
  return settle();
}

Status Drill::clean_up() {
  SP_CHECK(writer_.detach());
  SP_CHECK(caller_.post("VolumeDelete/drill", R"({"now":true})"));
  if (map().find_volume("drill.old") != nullptr)
    SP_CHECK(caller_.post("SnapshotDelete/drill.old", R"({"now":true})"));
  SP_CHECK(caller_.post("VolumeTemplateDelete/drill"));
  return settle();
}

uint64_t Drill::nth_block(uint64_t n) {
  return n % drill_objects * limits::blocks_per_object + n / drill_objects;
}

Status Drill::write(uint64_t block) { return writer_.write(block, stamps_[block] = ++stamp_last_); }

Status Drill::fill(uint64_t count) {
  for (uint64_t n = 0; n < count; ++n) SP_CHECK(write(nth_block(n)));
  return {};
}

Status Drill::change_some(uint32_t count) {
  for (; count > 0; --count) {
    const uint64_t block = nth_block(draws_.below(stamps_.size()));
    stamps_[block] = 0;
    SP_CHECK(draws_.below(2) == 0 ? write(block) : writer_.discard(block, 1));
  }
  return {};
}

Status Drill::verify() {
  for (const auto& [block, stamp] : stamps_) {
    SP_TRY(const uint64_t found, writer_.read(block));
    if (found != stamp)
      return Error(Code::damaged,
                   fmt::format("block {} has write {}, not {}", block, found, stamp));
  }
  return {};
}

Status Drill::await(const std::string& what, const std::function<bool()>& reached) {
  if (advance_(reached, Caller::patience)) return {};
  return Error(Code::timed_out, what + ": " + cluster_.unsettled());
}

// For a moment, the map still shows the processes that have just ended.
Status Drill::settle() {
  SP_CHECK(caller_.wait(std::chrono::milliseconds(200)));
  return await("the cluster does not heal", [this] { return cluster_.unsettled().empty(); });
}

store::Store* Drill::store_of(DiskId disk) {
  const auto& server = node_of(disk).server->server;
  return server ? server->store(disk) : nullptr;
}

bool Drill::all_sets(const std::function<bool(const map::DiskSet&)>& holds) const {
  return std::ranges::all_of(
      map().sets, [&](const auto& row) { return row.first.group != group_ || holds(row.second); });
}

void Drill::start_servers() {
  for (const DiskId disk : disks_) cluster_.start_server(node_of(disk));
}

}  // namespace sp::sim
