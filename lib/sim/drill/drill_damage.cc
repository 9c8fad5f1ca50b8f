// Drills in which several copies fail together, and each block still exists on some disk.
#include <fmt/format.h>

#include <algorithm>

#include "sim/drill/drill.h"
#include "sim/drill/saved_pages.h"
#include "storage/store/check.h"
#include "storage/store/slot_table.h"

namespace sp::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

// Both homes of a table page or bit page.
void damage_page(io::SimDisks& disks, const std::string& path, uint64_t page,
                 std::vector<SavedPages>& saved) {
  const disk::Layout layout = layout_at(disks, path);
  for (const uint64_t home : {0, 1}) {
    const uint64_t at = store::table_home_offset(layout, static_cast<uint32_t>(page), home);
    saved.emplace_back(disks, path, at, limits::block_bytes);
    disks.corrupt(path, at + 512, 512);
  }
}

}  // namespace

Result<uint64_t> Drill::offset_of(DiskId disk, uint64_t block) {
  const ObjectId object{map::layer_of(map(), map().find_volume("drill")->id),
                        static_cast<uint32_t>(block / limits::blocks_per_object)};
  if (store_of(disk) == nullptr)
    return Error(Code::not_found, fmt::format("disk {} is not open", disk));
  const auto location = store::locate(*store_of(disk), object, block % limits::blocks_per_object);
  if (!location) return Error(Code::not_found, fmt::format("disk {} lacks block {}", disk, block));
  return location->device_offset;
}

void Drill::start_servers_after(io::Duration delay) {
  for (const DiskId disk : disks_)
    cluster_.world.at(delay,
                      [&cluster = cluster_, &node = node_of(disk)] { cluster.start_server(node); });
}

Status Drill::write_tables_home() {
  SP_CHECK(caller_.wait(milliseconds(300)));
  for (const DiskId disk : disks_) {
    const auto is_done = std::make_shared<bool>();
    store_of(disk)->checkpoint([is_done](const Status&) { *is_done = true; });
    SP_CHECK(await("a checkpoint does not end", [&] { return *is_done; }));
    if (draws_.below(2) == 0) store_of(disk)->save_index([](const Status&) {});
  }
  return caller_.wait(milliseconds(100));
}

Status Drill::lost_table_pages() {
  SP_CHECK(create_volume(3, 4));
  io::SimDisks& media = cluster_.world.disks();
  std::vector<std::array<uint64_t, 3>> pages;  // of each block, on each disk
  for (const uint64_t blocks : {40, 600}) {
    if (!pages.empty()) SP_CHECK(caller_.post("VolumeSnapshot/drill", R"({"name":"drill.old"})"));
    SP_CHECK(fill(blocks));
    SP_CHECK(write_tables_home());
    pages.resize(pages.size() + blocks);
    for (size_t i = 0; i < 3; ++i) {
      const uint64_t first = layout_at(media, path_of(disks_[i])).data_offset;
      for (uint64_t n = 0; n < blocks; ++n) {
        SP_TRY(const uint64_t offset, offset_of(disks_[i], nth_block(n)));
        pages.rbegin()[static_cast<int>(n)][i] =
            (offset - first) / limits::block_bytes / disk::slots_per_table_page;
      }
    }
  }
  std::array<uint64_t, 3> lost = pages[draws_.below(pages.size())];
  for (size_t i = draws_.below(4); i < 3; ++i) lost[i] = pages[draws_.below(pages.size())][i];
  const disk::Layout layout = layout_at(media, path_of(disks_[0]));
  const bool loses_bits = draws_.below(3) == 0 && store::bit_page_count(layout) > 0;
  if (loses_bits) lost[0] = disk::table_page_count(layout);
  SP_CHECK(change_some(draws_.below(60)));
  std::vector<SavedPages> saved;
  for (size_t i = 0; i < 3; ++i) {
    end_server(disks_[i]);
    damage_page(media, path_of(disks_[i]), lost[i], saved);
  }
  start_servers();
  // With a saved index, a server meets the damage only when it needs the page.
  for (int round = 0; round < 3; ++round) {
    SP_CHECK(caller_.wait(seconds(2)));
    for (const DiskId disk : disks_)
      for (uint16_t set = 0; set < 4; ++set)
        node_of(disk).server->server->digest(disk, {group_, set}, [](const wire::DigestReply&) {});
  }
  const auto cannot_tell = [&](size_t i, uint64_t page) {
    const auto is_complete = [&](const map::DiskSet& set) {
      return std::ranges::count(set.base, disks_[i]) != 0;
    };
    return page == lost[i] || (i == 0 && loses_bits) || !all_sets(is_complete);
  };
  const auto is_unknown = [&](const auto& of) {
    return cannot_tell(0, of[0]) && cannot_tell(1, of[1]) && cannot_tell(2, of[2]);
  };
  if (std::ranges::none_of(pages, is_unknown)) return settle();
  // Nobody knows what these pages had, so nothing may have been written in their place.
  for (const DiskId disk : disks_) end_server(disk);
  for (const SavedPages& page : saved)
    if (media.harmed(page.path, page.offset, limits::block_bytes)) page.put_back(media);
  return {};
}

Status Drill::forgetful_lone_copy() {
  SP_CHECK(create_volume(3, 2));
  SP_CHECK(fill(16));
  SP_CHECK(caller_.wait(milliseconds(300)));
  io::SimDisks& media = cluster_.world.disks();
  const disk::Layout layout = layout_at(media, path_of(disks_[0]));
  const SavedPages earlier(media, path_of(disks_[0]), 0, layout.data_offset + layout.data_bytes);
  SP_CHECK(fill(16));
  const bool is_vouched_for = draws_.below(2) == 0;
  if (is_vouched_for) {
    // The copy stops before it has stored that the last writes, discards and holes are decided.
    if (draws_.below(2) == 0)
      SP_CHECK(caller_.post("VolumeSnapshot/drill", R"({"name":"drill.old"})"));
    SP_CHECK(change_some(1 + draws_.below(8)));
  } else {
    SP_CHECK(caller_.wait(milliseconds(draws_.below(100))));
  }
  for (const DiskId disk : disks_) end_server(disk);
  if (!is_vouched_for) earlier.put_back(media);
  cluster_.start_server(node_of(disks_[0]));
  if (is_vouched_for) {
    SP_CHECK(caller_.wait(seconds(4)));
    SP_CHECK(caller_.post(fmt::format("SpDiskAllowReads/{}", disks_[0]), "{}"));
    for (const auto& [block, stamp] : stamps_) {
      const auto object = static_cast<uint32_t>(block / limits::blocks_per_object);
      SP_TRY(const client::ObjectBlocks listed, writer_.look_up(object, 0));
      if (listed.content.test(block % limits::blocks_per_object) != (stamp != 0))
        return Error(Code::damaged, fmt::format("block {} is listed wrongly", block));
    }
  } else {
    start_servers_after(seconds(4));
  }
  SP_CHECK(verify());
  if (is_vouched_for) start_servers();
  return settle();
}

Status Drill::dead_writer() {
  SP_CHECK(create_volume(3, 1));
  Visitor reader(cluster_, 3, advance_);
  SP_CHECK(reader.attach("drill", map::Rights::read_only));
  SP_CHECK(fill(2));
  SP_CHECK(caller_.wait(milliseconds(300)));
  const std::vector<DiskId> acting = map().sets.at({group_, 0}).acting;
  const std::string &primary = node_of(acting[0]).ip, &survivor = node_of(acting[2]).ip;
  cluster_.world.net().set_link(primary, survivor, false);
  writer_.start_write(0, ++stamp_last_);
  SP_CHECK(caller_.wait(milliseconds(50)));
  writer_.end();
  for (size_t i = 0, ended = 2 + draws_.below(2); i < ended; ++i) end_server(acting[i]);
  cluster_.world.net().reset_connections(primary, survivor);
  cluster_.world.net().heal();
  cluster_.start_server(node_of(acting[2]));
  SP_CHECK(caller_.wait(seconds(2)));
  start_servers_after(seconds(2));
  SP_TRY(stamps_[0], reader.read(0));
  SP_CHECK(settle());
  SP_CHECK(reader.detach());
  return writer_.attach("drill", map::Rights::read_write);
}

Status Drill::last_intact_block() {
  SP_CHECK(create_volume(3, 1));
  SP_CHECK(fill(32));
  // Unless it leads, this copy has not heard yet that the last write is decided.
  end_server(disks_[0]);
  const uint64_t block = nth_block(draws_.below(2) == 0 ? 31 : 1 + draws_.below(30));
  SP_CHECK(write(0));
  SP_CHECK(caller_.wait(milliseconds(300)));
  for (const DiskId disk : {disks_[1], disks_[2]}) {
    SP_TRY(const uint64_t offset, offset_of(disk, block));
    cluster_.world.disks().corrupt(path_of(disk), offset, 512);
  }
  if (draws_.below(2) == 0) {
    SP_CHECK(change_group("drill", {disks_[3]}, {disks_[0]}));
    SP_CHECK(await("the copy is not rebuilt", [this] {
      return all_sets(
          [](const map::DiskSet& set) { return set.activated && set.acting == set.target; });
    }));
  }
  start_servers();
  SP_CHECK(settle());
  return await("a block stays lost", [this] { return cluster_.unmended().empty(); });
}

}  // namespace sp::sim
