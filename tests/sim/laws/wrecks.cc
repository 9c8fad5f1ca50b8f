#include "sim/laws/wrecks.h"

#include <algorithm>
#include <array>

#include "platform/base/checksum.h"
#include "storage/disk/journal_format.h"
#include "storage/disk/state_copy.h"
#include "storage/store/log_page.h"
#include "storage/store/owned_bits.h"
#include "storage/store/slot_table.h"

namespace sp::sim::laws {

namespace {

constexpr uint64_t wreck_page = limits::block_bytes;

// A region that has two homes.
template <class HomeOf>
auto both_homes(HomeOf home_of) {
  return [home_of](const disk::Layout& layout, uint64_t) {
    return std::vector<Extent>{home_of(layout, 0U), home_of(layout, 1U)};
  };
}

}  // namespace

const std::vector<Region>& regions() {
  using disk::Layout;
  using enum Region::Medium;
  namespace ring = disk::journal;
  static const std::vector<Region> all = {
      {"superblock", drive, both_homes([](const Layout& layout, uint32_t home) {
         return Extent{home * (layout.device_bytes - wreck_page), wreck_page};
       })},
      {"caps", drive, both_homes([](const Layout&, uint32_t home) {
         return Extent{store::spare_home_offset(home), wreck_page};
       })},
      {"log", drive,
       [](const Layout& layout, uint64_t) {
         return std::vector<Extent>{{layout.log_offset, layout.log_bytes}};
       }},
      {"table", drive, both_homes([](const Layout& layout, uint32_t home) {
         return Extent{store::table_home_offset(layout, 0, home), layout.table_bytes / 2};
       })},
      {"bits", drive, both_homes([](const Layout& layout, uint32_t home) {
         return Extent{store::bit_home_offset(layout, 0, home), wreck_page};
       })},
      {"data", drive,
       [](const Layout& layout, uint64_t) {
         return std::vector<Extent>{{layout.data_offset, layout.data_bytes}};
       }},
      {"index", drive, both_homes([](const Layout& layout, uint32_t home) {
         return Extent{layout.index_offset + home * layout.index_bytes / 2, 4 * wreck_page};
       })},
      {"state", drive, both_homes([](const Layout& layout, uint32_t home) {
         return Extent{disk::state_home_offset(layout, home), 4 * wreck_page};
       })},
      {"drive", drive},
      {"progress", drive_with_journal,
       [](const Layout&, uint64_t) {
         return std::vector<Extent>{{ring::progress_offset, wreck_page}};
       }},
      {"anchors", flash, both_homes([](const Layout&, uint32_t home) {
         return Extent{ring::anchor_offsets.at(home), wreck_page};
       })},
      {"ring", flash,
       [](const Layout&, uint64_t journal_bytes) {
         return std::vector<Extent>{{ring::ring_offset, journal_bytes - ring::ring_offset}};
       }},
      {"flash", flash},
  };
  return all;
}

Wreck::Wreck(io::SimDisks& media, std::string path, std::vector<Extent> extents)
    : media_(media),
      path_(std::move(path)),
      extents_(std::move(extents)),
      before_(written_pages()) {}

std::vector<std::pair<uint64_t, uint64_t>> Wreck::written_pages() const {
  std::vector<std::pair<uint64_t, uint64_t>> pages;
  std::array<std::byte, wreck_page> page{};
  const uint64_t of_zeros = crc64(page);
  for (const Extent& extent : extents_) {
    for (uint64_t at = extent.offset; at < extent.offset + extent.bytes; at += wreck_page) {
      media_.peek(path_, at, page);
      if (const uint64_t crc = crc64(page); crc != of_zeros) pages.emplace_back(at, crc);
    }
  }
  return pages;
}

void Wreck::damage() {
  if (extents_.empty()) return media_.set_dead(path_, true);
  const auto pages = written_pages();
  auto page = std::ranges::find_if(
      pages, [this](const auto& one) { return std::ranges::count(before_, one) == 0; });
  if (page == pages.end()) page = pages.begin();
  media_.corrupt(path_, pages.empty() ? extents_.front().offset : page->first, 512);
}

void Wreck::lose() {
  if (extents_.empty()) return media_.remove(path_);
  for (const auto& [offset, crc] : written_pages())
    media_.make_unreadable(path_, offset, wreck_page);
}

}  // namespace sp::sim::laws
