#include "storage/store/damage.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>

#include "storage/store/saved_index.h"
#include "storage/store/store_impl.h"

namespace sp::store {

namespace {

bool names_same_block(const Descriptor& a, const Descriptor& b) {
  return a.object_id() == b.object_id() && a.block() == b.block() && a.version == b.version;
}

Buffer zeroed_page() {
  Buffer page = Buffer::allocate(page_bytes);
  std::memset(page.data(), 0, page_bytes);
  return page;
}

Buffer restored_image(const StoreImpl& store, const Damage::Page& page,
                      std::span<const Descriptor> owners) {
  const SlotTable& table = store.state().table();
  const std::vector<Orphan>& orphans = store.damage()->orphans;
  const bool has_bits = table.is_bit_page(page.number);
  const uint32_t count = has_bits ? slots_per_bit_page : disk::slots_per_table_page;
  const uint32_t first = (page.number - (has_bits ? table.table_page_count() : 0)) * count;
  Buffer image = zeroed_page();
  const MutableBytes body = image.mutable_bytes().subspan(sizeof(TablePageHeader));
  for (auto at = std::ranges::lower_bound(orphans, first, {}, &Orphan::slot);
       at != orphans.end() && at->slot - first < count; ++at) {
    const Descriptor& owner = owners[static_cast<size_t>(at - orphans.begin())];
    const uint32_t index = at->slot - first;
    if (!has_bits)
      std::memcpy(body.data() + index * sizeof owner, &owner, sizeof owner);
    else if (owner.used())
      body[index / 8] |= std::byte{1} << (index % 8);
  }
  table.seal_image(page.number, page.sequence, image.mutable_bytes());
  return image;
}

// Each page is durable before the next one is written.
struct PageWrites : std::enable_shared_from_this<PageWrites> {
  io::Disk* device = nullptr;
  std::vector<std::pair<uint64_t, Buffer>> pages;  // with their offsets
  size_t written = 0;
  io::DiskDone done;

  void next(Status status) {
    if (!status.ok() || written == pages.size()) return done.call_once(std::move(status));
    const auto& [offset, page] = pages[written++];
    const Bytes bytes = page.bytes();
    device->write_gathered(offset, {&bytes, 1}, io::Durable::yes,
                           [self = shared_from_this()](Status end) { self->next(std::move(end)); });
  }
};

}  // namespace

std::optional<std::vector<uint64_t>> Damage::orphan_crcs() const {
  std::vector<uint64_t> crcs;
  for (const Orphan& orphan : orphans) {
    if (!orphan.crc) return std::nullopt;
    crcs.push_back(*orphan.crc);
  }
  std::ranges::sort(crcs);
  return crcs;
}

Adoption adopt(const Damage& damage, std::span<const Descriptor> missing) {
  const std::vector<Orphan>& orphans = damage.orphans;
  Adoption adoption{std::vector<Descriptor>(orphans.size()), std::vector<bool>(orphans.size())};
  std::vector<Descriptor> left(missing.begin(), missing.end());
  // Entries that are intact come first, and then slots that are known only by their content.
  const auto match = [&](bool by_entry, bool by_content) {
    const auto key = [&](const Descriptor& entry, uint64_t crc) {
      return std::pair(by_entry ? entry.version : 0, by_content ? crc : 0);
    };
    std::multimap<std::pair<uint64_t, uint64_t>, size_t> open;
    for (size_t i = 0; i < orphans.size(); ++i) {
      const Orphan& orphan = orphans[i];
      if (!adoption.owners[i].used() && orphan.entry.used() == by_entry &&
          (orphan.crc || !by_content))
        open.emplace(key(orphan.entry, orphan.crc.value_or(0)), i);
    }
    std::erase_if(left, [&](const Descriptor& block) {
      const auto [first, end] = open.equal_range(key(block, block.crc));
      const auto found = std::find_if(first, end, [&](const auto& row) {
        return !by_entry || names_same_block(orphans[row.second].entry, block);
      });
      if (found == end) return false;
      adoption.owners[found->second] = block;
      adoption.is_explained[found->second] = by_entry || by_content;
      open.erase(found);
      return true;
    });
  };
  for (const bool by_entry : {true, false})
    for (const bool by_content : {true, false}) match(by_entry, by_content);
  adoption.fits = left.empty();
  return adoption;
}

void restore_pages(Store& store, std::span<const Descriptor> owners, io::DiskDone done) {
  const auto& impl = static_cast<const StoreImpl&>(store);
  const disk::Layout& layout = impl.superblock().layout;
  SP_ASSERT(!impl.damage()->may_be_outdated && owners.size() == impl.damage()->orphans.size());
  const auto writes = std::make_shared<PageWrites>();
  writes->device = &store.device();
  writes->done = std::move(done);
  // The saved index names slots that the new pages leave free, or give to other blocks.
  for (uint32_t home = 0; home < 2 && disk::index_chunk_count(layout) > 0; ++home)
    writes->pages.emplace_back(index_chunk_offset(layout, home, 0), zeroed_page());
  for (const Damage::Page& page : impl.damage()->lost_pages)
    writes->pages.emplace_back(table_home_offset(layout, page.number, page.sequence),
                               restored_image(impl, page, owners));
  writes->next({});
}

}  // namespace sp::store
