// Drills with a bad sector in the metadata of one disk, or of each. Some disk keeps the record of
// each write, so nothing may be missing afterwards.
#include <fmt/format.h>

#include "cluster/map/outdated_disks.h"
#include "sim/drill/drill.h"
#include "sim/drill/saved_pages.h"
#include "storage/disk/state_copy.h"
#include "storage/serve/inspect.h"
#include "storage/store/log_page.h"
#include "storage/store/slot_table.h"

namespace sp::sim {

enum class Drill::Metadata : uint8_t { log, caps, table, bits, index, state, superblock };

namespace {

// So long that a later round proves the last write.
constexpr io::Duration quiet_time = std::chrono::milliseconds(300);

// The offsets of the pages that differ. This needs no key of the disk.
std::vector<uint64_t> changed_pages(io::SimDisks& media, const SavedPages& before) {
  const SavedPages now(media, before.path, before.offset, before.bytes.size());
  std::vector<uint64_t> pages;
  for (size_t at = 0; at < now.bytes.size(); at += store::page_bytes)
    if (!std::ranges::equal(Bytes(now.bytes).subspan(at, store::page_bytes),
                            Bytes(before.bytes).subspan(at, store::page_bytes)))
      pages.push_back(before.offset + at);
  return pages;
}

}  // namespace

void Drill::damage_sector(DiskId disk, uint64_t page_offset) {
  const uint64_t offset = page_offset + (draws_.below(2) == 0 ? 0 : draws_.below(8) * 512);
  cluster_.note(fmt::format("disk {} gets a bad sector at {}", disk, offset));
  if (draws_.below(3) == 0)
    cluster_.world.disks().make_unreadable(path_of(disk), offset, 512);
  else
    cluster_.world.disks().corrupt(path_of(disk), offset, 512);
}

// Mostly it is the page with the record of this change.
Result<uint64_t> Drill::log_page_of_change(DiskId disk, uint64_t block, bool discards) {
  io::SimDisks& media = cluster_.world.disks();
  const disk::Layout layout = layout_at(media, path_of(disk));
  const SavedPages before(media, path_of(disk), layout.log_offset, layout.log_bytes);
  stamps_[block] = 0;
  SP_CHECK(discards ? writer_.discard(block, 1) : write(block));
  SP_CHECK(caller_.wait(quiet_time));
  const std::vector<uint64_t> pages = changed_pages(media, before);
  if (pages.empty()) return uint64_t{layout.log_offset};  // the disk has no copy of the block
  return uint64_t{pages[draws_.below(3) == 0 ? draws_.below(pages.size()) : 0]};
}

// Until each disk is past its metadata, or has failed.
Status Drill::scrub() {
  const auto is_at_metadata = [this](DiskId disk) {
    if (const auto& server = node_of(disk).server->server)
      for (const wire::DiskNews& news : server->make_report().news.disks)
        if (news.disk == disk) return news.scrub_bytes == 0 && news.scrub_bytes_per_second != 0;
    return false;
  };
  for (const DiskId disk : disks_)
    SP_CHECK(caller_.post(fmt::format("DiskScrubStart/{}", disk), "{}"));
  for (auto left = Caller::patience / quiet_time; left > 0; --left) {
    SP_CHECK(caller_.wait(quiet_time));
    if (std::ranges::none_of(disks_, is_at_metadata)) return {};
  }
  return Error(Code::timed_out, "a scrub does not end");
}

uint64_t Drill::coded_blocks() {
  uint64_t count = 0;
  for (const auto& [id, band] : map().bands) {
    for (size_t at = 0; id.group == group_ && at < band.columns.size(); ++at) {
      const store::Store* const store =
          band.columns[at] == 0 ? nullptr : store_of(band.columns[at]);
      if (store == nullptr) continue;
      const SetId column = map::stored_as({id, static_cast<uint8_t>(at)}, 2);
      for (const ObjectId object : store->changed_objects(column, {}, {}, SIZE_MAX))
        count += serve::present_blocks(*store, object).count();
    }
  }
  return count;
}

// Like an administrator who follows sp-status.
Status Drill::recover(bool may_accept) {
  start_servers();
  SP_CHECK(caller_.wait(quiet_time));
  const auto is_advised = [&] { return may_accept && !map::disks_to_accept(map()).empty(); };
  for (size_t left = disks_.size(); left > 0; --left) {
    SP_CHECK(await("a damaged disk does not return",
                   [&] { return is_advised() || cluster_.unsettled().empty(); }));
    if (is_advised()) SP_CHECK(unless_refused(caller_.post("SpOutdatedAccept", "{}")));
  }
  return settle();
}

// Of disks that have the other work of the run. After a restart their logs have all kinds of
// records.
Status Drill::damage_busy_logs() {
  io::SimDisks& media = cluster_.world.disks();
  for (const DiskId neighbour : {disks_[0], disks_[1]}) {
    const std::string path = node_of(neighbour).server->paths.front();
    const DiskId disk = node_of(neighbour).server->disks.front();
    const auto is_needed = [disk](const auto& row) {
      return row.second.base.size() < 3 && std::ranges::count(row.second.base, disk) != 0;
    };
    const auto superblock =
        disk::decode_superblock(SavedPages(media, path, 0, disk::superblock_bytes).bytes);
    if (!superblock.ok()) continue;
    const SavedPages before(media, path, superblock->layout.log_offset,
                            superblock->layout.log_bytes);
    end_server(neighbour);
    SP_CHECK(caller_.wait(quiet_time));
    SP_CHECK(recover(false));
    const std::vector<uint64_t> pages = changed_pages(media, before);
    if (pages.empty() || std::any_of(map().sets.begin(), map().sets.end(), is_needed)) continue;
    end_server(neighbour);
    on_loss_(disk);
    media.corrupt(path, pages[draws_.below(pages.size())], 512);
    SP_CHECK(recover(false));
  }
  return {};
}

Status Drill::make_third_copy_stale() {
  end_server(disks_[2]);
  return await("a stopped disk stays complete", [this] {
    return all_sets(
        [this](const map::DiskSet& set) { return std::ranges::count(set.base, disks_[2]) == 0; });
  });
}

// Both complete copies lose the record of a write that the third one has.
Status Drill::stale_copy_fills_gap() {
  io::SimDisks& media = cluster_.world.disks();
  const disk::Layout layout = layout_at(media, path_of(disks_[0]));
  std::vector<SavedPages> logs;
  for (const DiskId disk : {disks_[0], disks_[1]})
    logs.emplace_back(media, path_of(disk), layout.log_offset, layout.log_bytes);
  SP_CHECK(write(nth_block(24)));
  SP_CHECK(caller_.wait(quiet_time));
  const std::array pages{changed_pages(media, logs[0]), changed_pages(media, logs[1])};
  SP_CHECK(fill(8));
  SP_CHECK(make_third_copy_stale());
  SP_CHECK(change_some(8));
  SP_CHECK(caller_.wait(quiet_time));
  for (size_t i = 0; i < pages.size(); ++i) {
    end_server(disks_[i]);
    if (!pages[i].empty()) damage_sector(disks_[i], pages[i].front());
  }
  SP_CHECK(recover(true));
  return read_from_each_copy();
}

// The third copy has missed a large discard that the others have forgotten.
Status Drill::stale_copy_overfills() {
  SP_CHECK(create_volume(3, 1));
  SP_TRY(const uint64_t fitted, grow_until_refused(0));
  SP_CHECK(make_third_copy_stale());
  SP_CHECK(writer_.discard(0, fitted / 8));
  stamps_.erase(stamps_.begin(), stamps_.lower_bound(fitted / 8));
  SP_CHECK(caller_.wait(quiet_time));
  SP_TRY(const uint64_t end, grow_until_refused(fitted));
  const SetId set{group_, 0};
  for (const DiskId disk : {disks_[0], disks_[1]})
    store_of(disk)->forget_tombstones(set, Version::from_packed(UINT64_MAX));
  SP_CHECK(write(end - 1));  // so that the record of this is not on a lost page
  SP_CHECK(caller_.wait(quiet_time));
  std::array<uint64_t, 2> pages{};
  for (size_t i = 0; i < pages.size(); ++i) {
    SP_TRY(pages[i], log_page_of_change(disks_[i], fitted / 2 + i, false));
  }
  SP_CHECK(write(end - 1));
  SP_CHECK(caller_.wait(quiet_time));
  for (size_t i = 0; i < pages.size(); ++i) {
    end_server(disks_[i]);
    damage_sector(disks_[i], pages[i]);
  }
  start_servers();
  SP_CHECK(caller_.wait(quiet_time));
  const auto is_advised = [this] { return !map::disks_to_accept(map()).empty(); };
  SP_CHECK(
      await("nothing is advised", [&] { return is_advised() || cluster_.unsettled().empty(); }));
  if (!is_advised()) return {};  // a page was not needed
  SP_CHECK(caller_.post("SpOutdatedAccept", "{}"));
  SP_CHECK(await_gathering_without_space(set));
  end_server(disks_[2]);
  cluster_.world.disks().wipe(path_of(disks_[2]));
  SP_CHECK(format(disks_[2], 4000));
  return recover(false);
}

Status Drill::await_gathering_without_space(SetId set) {
  for (auto left = Caller::patience / quiet_time; left > 0; --left) {
    SP_CHECK(caller_.wait(quiet_time));
    const DiskId kept = map().sets.at(set).base.front();
    if (store_of(kept) == nullptr) continue;
    if (const store::Space space = store_of(kept)->space();
        space.blocks_used * 100 > space.blocks_total * 96)
      return Error(Code::no_space, "discarded blocks take the last space of a disk");
    for (const wire::SetReport& report : node_of(kept).server->server->make_report().sets)
      if (report.waits_for.starts_with("space on disk")) return {};
  }
  return Error(Code::timed_out, "nobody says that a set waits for space");
}

Status Drill::lost_log_pages() {
  enum class Way : uint8_t {
    scrubbed,
    index_saved,
    some_disks,
    all_disks,
    forgetful_rest,
    stale_rest,
    full
  };
  const auto way = static_cast<Way>(draws_.below(7));
  if (way == Way::full) return stale_copy_overfills();
  io::SimDisks& media = cluster_.world.disks();
  SP_CHECK(create_volume(3, way == Way::forgetful_rest ? 1 : 2));
  SP_CHECK(fill(24));
  SP_CHECK(write_tables_home());
  if (way == Way::stale_rest) return stale_copy_fills_gap();
  const disk::Layout layout = layout_at(media, path_of(disks_[2]));
  std::optional<SavedPages> earlier;
  const bool needs_acceptance = way >= Way::all_disks;
  std::vector<uint64_t> pages(way == Way::some_disks       ? 1 + draws_.below(2)
                              : way == Way::forgetful_rest ? 2
                                                           : 3);
  for (size_t i = 0; i < pages.size(); ++i) {
    const bool discards = way != Way::forgetful_rest && draws_.below(3) == 0;
    SP_TRY(pages[i], log_page_of_change(disks_[i], nth_block(22 + i), discards));
  }
  SP_CHECK(fill(4));
  SP_CHECK(settle());
  if (way == Way::forgetful_rest) {
    // The other disks may have this write only as an undecided one.
    earlier.emplace(media, path_of(disks_[2]), 0, layout.data_offset + layout.data_bytes);
    SP_CHECK(write(0));
    if (draws_.below(2) == 0) SP_CHECK(caller_.wait(quiet_time));
  }
  for (size_t i = 0; i < pages.size(); ++i) damage_sector(disks_[i], pages[i]);
  if (way == Way::scrubbed) SP_CHECK(scrub());
  for (size_t i = 0; i < pages.size() && way == Way::index_saved; ++i) {
    const auto is_saved = std::make_shared<bool>();
    store_of(disks_[i])->save_index([is_saved](const Status&) { *is_saved = true; });
    SP_CHECK(await("an index is not saved", [&] { return *is_saved; }));
  }
  for (size_t i = 0; i < 3; ++i) end_server(disks_[i]);
  if (earlier) earlier->put_back(media);
  SP_CHECK(recover(needs_acceptance));
  SP_CHECK(damage_busy_logs());
  return read_from_each_copy();
}

// Those that were ever written. With the first superblock comes the first copy of the key slots.
Result<std::vector<uint64_t>> Drill::pages_of_kind(DiskId disk, Metadata kind) {
  io::SimDisks& media = cluster_.world.disks();
  const disk::Layout layout = layout_at(media, path_of(disk));
  std::vector<uint64_t> pages;
  const auto add_written = [&](uint64_t offset, uint64_t count) {
    SavedPages empty(media, path_of(disk), offset, count * store::page_bytes);
    std::ranges::fill(empty.bytes, std::byte{});
    std::ranges::copy(changed_pages(media, empty), std::back_inserter(pages));
  };
  for (const uint32_t home : {0U, 1U}) {
    if (kind == Metadata::caps) pages.push_back(store::spare_home_offset(home));
    if (kind == Metadata::table)
      add_written(store::table_home_offset(layout, 0, home), disk::table_page_count(layout));
    if (kind == Metadata::bits && store::bit_page_count(layout) > 0)
      add_written(store::bit_home_offset(layout, 0, home), 1);
    if (kind == Metadata::index)
      add_written(layout.index_offset + home * layout.index_bytes / 2, 1);
    if (kind == Metadata::state) add_written(disk::state_home_offset(layout, home), 4);
    if (kind == Metadata::superblock)
      pages.push_back(home * (layout.device_bytes - disk::superblock_bytes));
  }
  if (kind == Metadata::log) {
    SP_TRY(const uint64_t page, log_page_of_change(disk, nth_block(disk % disks_.size()), false));
    pages.push_back(page);
  }
  return pages;
}

Status Drill::damage_round(Metadata kind, size_t disks) {
  SP_CHECK(write_tables_home());
  std::map<DiskId, uint64_t> chosen;
  for (size_t i = 0, first = draws_.below(disks_.size()); i < disks; ++i) {
    const DiskId disk = disks_[(first + i) % disks_.size()];
    // Three table pages might name the same block.
    SP_TRY(const auto pages,
           pages_of_kind(disk, kind == Metadata::table && i >= 2 ? Metadata::log : kind));
    if (kind == Metadata::log || kind == Metadata::table || kind == Metadata::bits) on_loss_(disk);
    if (!pages.empty()) chosen[disk] = pages[draws_.below(pages.size())];
  }
  SP_CHECK(settle());
  for (const auto& [disk, page] : chosen) damage_sector(disk, page);
  if (draws_.below(4) != 0) {
    for (const auto& [disk, page] : chosen) end_server(disk);
    SP_CHECK(recover(disks > 1));
  }
  SP_CHECK(scrub());
  SP_CHECK(recover(disks > 1));
  for (const auto& [disk, page] : chosen)
    if (kind == Metadata::superblock &&
        cluster_.world.disks().harmed(path_of(disk), page, disk::superblock_bytes))
      return Error(Code::damaged, fmt::format("disk {} keeps a damaged superblock", disk));
  return verify();
}

Status Drill::bad_sectors() {
  SP_CHECK(create_volume(disks_.size(), 2));
  SP_CHECK(fill(160));
  if (draws_.below(2) == 0) {
    SP_CHECK(
        caller_.post("SpTemplateErasure/drill", R"({"scheme":"2+2","afterMs":100,"force":true})"));
    SP_CHECK(await("nothing is coded", [this] { return coded_blocks() > 0; }));
    SP_CHECK(caller_.wait(std::chrono::seconds(5)));
    SP_CHECK(caller_.post("SpTemplateErasure/drill", R"({"rate":0,"force":true})"));
  }
  const size_t disks = draws_.below(2) == 0 ? 1 : disks_.size();
  const uint64_t coded = coded_blocks();
  using enum Metadata;
  for (const Metadata kind : {log, caps, table, bits, index, state, superblock})
    SP_CHECK(damage_round(kind, disks));
  return await("a column is not computed again", [&] { return coded_blocks() >= coded; });
}

}  // namespace sp::sim
