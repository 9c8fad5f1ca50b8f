#include "rescue/extract/remains.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "cluster/stripe/names.h"
#include "storage/store/check.h"
#include "storage/store/log_page.h"
#include "storage/store/record_views.h"
#include "storage/store/slot_table.h"

namespace sp::bare {

namespace {

constexpr uint64_t chunk_bytes = 1 << 20;
using Block = Remains::Block;

auto place_of(const Block& block) { return std::tuple(block.object, block.block); }

bool comes_before(const Block& a, const Block& b) {
  return std::tuple(a.object, a.block, b.version, a.slot == store::no_slot) <
         std::tuple(b.object, b.block, a.version, b.slot == store::no_slot);
}

// Which pages of a disk's table had been written anew when a layer was deleted there, by its log.
// What only the home before has was given up earlier. It may be older than the coded content, and
// would lie above it.
class Rewrites {
 public:
  Rewrites(const store::Store& store, uint64_t pages) : newest_(pages) {
    for (const VolumeId id : store.volumes()) held_.insert(map::layer_of_holes(id));
  }

  void take(const store::LogPageHeader& page, const store::Record& record) {
    tail_lsn_ = std::max(tail_lsn_, page.tail_lsn);
    if (record.kind == store::RecordKind::remove_volume) {
      const Moment now{page.lsn, page.tail_lsn};
      const VolumeId layer = map::layer_of_holes(record.head<store::VolumeBody>().volume);
      Moment& first = deleted_.try_emplace(layer, now).first->second;
      if (now.lsn < first.lsn) first = now;
    }
    if (record.kind != store::RecordKind::homes) return;
    for (size_t at = 0; at < record.body.size(); at += sizeof(store::HomeEntry)) {
      const auto entry = load<store::HomeEntry>(record.body.subspan(at));
      Image& image = newest_[entry.page];
      if (std::tuple(entry.sequence, image.lsn) > std::tuple(image.sequence, page.lsn))
        image = {entry.sequence, page.lsn, entry.dirty_since};
    }
  }

  // Once the whole log is taken. False also where that does not tell.
  bool was_outdated(uint32_t page, uint64_t sequence, VolumeId layer) const {
    const auto deleted = deleted_.find(layer);
    if (deleted == deleted_.end() && !held_.contains(layer)) return false;
    const Moment end = deleted == deleted_.end() ? Moment{UINT64_MAX, tail_lsn_} : deleted->second;
    const Image& image = newest_[page];
    // An image is taken after it is announced, and before the tail passes what it is written for.
    return image.sequence > sequence && image.lsn < end.lsn &&
           (image.dirty_since == store::home_complete || image.dirty_since < end.tail_lsn);
  }

  // Images of bit pages, of both homes.
  void take_bits(uint32_t number, const store::TableHome& home) {
    bits_[home.sequence % 2].put(number, home.entries);
    bits_as_of_[{number, home.sequence % 2}] = home.as_of;
  }

  // Whether the slot of an entry was freed before the layer was deleted: a bit page says so that is
  // not older than the entry's page, and older than the deletion. Once all of them are taken.
  bool was_freed(uint32_t slot, uint64_t entry_as_of, VolumeId layer) const {
    const auto deleted = deleted_.find(layer);
    if (deleted == deleted_.end() && !held_.contains(layer)) return false;
    const uint64_t end = deleted == deleted_.end() ? UINT64_MAX : deleted->second.lsn;
    for (const uint64_t home : {0u, 1u}) {
      if (bits_[home].test(slot)) continue;
      const uint64_t as_of = bits_as_of_.at({slot / store::slots_per_bit_page, home});
      if (as_of >= entry_as_of && as_of < end) return true;
    }
    return false;
  }

 private:
  struct Moment {
    uint64_t lsn = 0, tail_lsn = 0;
  };
  struct Image {  // by the first record that tells of it
    uint64_t sequence = 0, lsn = 0, dirty_since = 0;
  };
  std::vector<Image> newest_;                                     // by page
  store::BitImages bits_[2];                                      // by home
  std::map<std::pair<uint32_t, uint64_t>, uint64_t> bits_as_of_;  // by bit page and home
  std::map<VolumeId, Moment> deleted_;
  std::set<VolumeId> held_;
  uint64_t tail_lsn_ = 0;
};

// What is searched of a disk, in order: the log, and both homes of bit pages and of table pages.
struct Region {
  uint64_t offset = 0, bytes = 0;
  std::optional<uint32_t> first_page;  // nothing: the log
};

std::array<Region, 5> regions_of(const disk::Superblock& superblock) {
  const disk::Layout& layout = superblock.layout;
  const auto table_pages = static_cast<uint32_t>(disk::table_page_count(layout));
  const uint32_t bit_pages = store::announced_page_count(superblock) - table_pages;
  const auto homes = [&](uint32_t first, uint32_t count, uint64_t home) {
    return Region{store::table_home_offset(layout, first, home),
                  uint64_t{count} * disk::table_page_bytes, first};
  };
  return {Region{layout.log_offset, layout.log_bytes, std::nullopt},
          homes(table_pages, bit_pages, 0), homes(table_pages, bit_pages, 1),
          homes(0, table_pages, 0), homes(0, table_pages, 1)};
}

// Reads log, bit pages and slot table of one disk after the other.
struct Search : std::enable_shared_from_this<Search> {
  io::Host& host;
  std::shared_ptr<Disks> disks;
  std::vector<VolumeId> layers;
  Callback<void(std::shared_ptr<Remains>)> done;
  std::shared_ptr<Remains> found = std::make_shared<Remains>();
  Buffer chunk = Buffer::allocate(chunk_bytes);
  uint16_t at = 0;
  size_t region = 0;                 // of regions_of
  uint64_t position = 0;             // in it
  std::optional<Rewrites> rewrites;  // of that disk

  Search(io::Host& host_, std::shared_ptr<Disks> disks_) : host(host_), disks(std::move(disks_)) {}

  void next() {
    while (at < disks->disks.size() && !disks->disks[at].store) ++at;
    if (at == disks->disks.size()) return finish();
    const disk::Superblock& superblock = disks->disks[at].superblock;
    const auto regions = regions_of(superblock);
    for (; region < regions.size() && position == regions[region].bytes; ++region) position = 0;
    if (region == regions.size()) {
      region = 0;
      ++at;
      return next();
    }
    if (region == 0 && position == 0) {
      rewrites.emplace(*disks->disks[at].store, store::announced_page_count(superblock));
      take_open_page(superblock.layout);
    }
    const uint64_t size = std::min(chunk_bytes, regions[region].bytes - position);
    disks->disks[at].store->device().read(
        regions[region].offset + position, chunk.mutable_bytes().first(size),
        [self = shared_from_this(), size,
         first = regions[region].first_page](const Status& status) {
          for (uint64_t page = 0; status.ok() && page < size; page += store::page_bytes)
            self->take_page(self->chunk.bytes().subspan(page, store::page_bytes), first, page);
          self->position += size;
          self->next();
        });
  }

  // The newest writes are in a cap, not in the ring.
  void take_open_page(const disk::Layout& layout) {
    store::RecordCursor cursor(store::log_position_of(*disks->disks[at].store).open_records,
                               {disk::slot_count(layout), disk::table_page_count(layout)});
    for (store::Record record; cursor.next(record);) take_record(record);
  }

  void take_page(Bytes page, std::optional<uint32_t> first_page, uint64_t within) {
    const disk::Superblock& superblock = disks->disks[at].superblock;
    if (first_page)
      return take_table(
          page, *first_page + static_cast<uint32_t>((position + within) / disk::table_page_bytes));
    const auto header = store::open_log_page(page, superblock);
    if (!header.ok()) return;
    store::RecordCursor cursor(
        store::log_payload(page, *header),
        {disk::slot_count(superblock.layout), store::announced_page_count(superblock)});
    for (store::Record record; cursor.next(record);) {
      rewrites->take(*header, record);
      take_record(record);
    }
  }

  void take_table(Bytes page, uint32_t number) {
    const auto home = store::open_table_home(page, disks->disks[at].superblock, number);
    if (!home.ok()) return;
    const auto pages =
        static_cast<uint32_t>(disk::table_page_count(disks->disks[at].superblock.layout));
    if (number >= pages) return rewrites->take_bits(number - pages, *home);
    for (uint32_t i = 0; i < disk::slots_per_table_page; ++i) {
      const store::Descriptor entry = home->at(i);
      if (!entry.used() || entry.lost()) continue;
      const ObjectId object = entry.object_id();
      const VolumeId layer = map::layer_of_holes(object.volume);
      const uint32_t slot = number * disk::slots_per_table_page + i;
      const bool outdated = rewrites->was_outdated(number, home->sequence, layer) ||
                            rewrites->was_freed(slot, home->as_of, layer);
      add(object, SetId::from_packed(entry.set), entry.block(), outdated ? store::no_slot : slot,
          Version::from_packed(entry.version), entry.crc);
    }
  }

  void take_record(const store::Record& record) {
    if (record.kind == store::RecordKind::write) {
      const store::WriteRecord write = store::write_record_of(record);
      if (is_early(write.version)) return;  // if it has got its order, it is in the log again
      const bool data = write.kind == store::WriteKind::data;
      for (uint16_t i = 0; i < write.block_count; ++i)
        add(write.object, write.set, static_cast<uint16_t>(write.first_block + i),
            data ? store::write_slot(record, i) : store::no_slot, write.version,
            data ? store::write_crc(record, i) : 0);
    } else if (record.kind == store::RecordKind::recovered ||
               record.kind == store::RecordKind::repair) {
      const auto head = record.head<store::ObjectBody>();
      const bool lost =
          record.kind == store::RecordKind::recovered && (record.flags & store::flag_lost) != 0;
      for (uint32_t i = 0; i < head.count && !lost; ++i) {
        const auto entry = record.entry<store::ObjectBody, store::RecoveredEntry>(i);
        add({head.volume, head.object}, SetId::from_packed(head.set), entry.block, entry.slot,
            Version::from_packed(entry.version), entry.crc);
      }
    } else if (record.kind == store::RecordKind::tombstone) {
      const auto head = record.head<store::ObjectBody>();
      for (uint32_t i = 0; i < head.count; ++i) {
        const auto range = record.entry<store::ObjectBody, store::RangeEntry>(i);
        for (uint16_t block = 0; block < range.block_count; ++block)
          add({head.volume, head.object}, SetId::from_packed(head.set),
              static_cast<uint16_t>(range.first_block + block), store::no_slot,
              Version::from_packed(range.version), 0);
      }
    }
  }

  void add(ObjectId object, SetId set, uint16_t block, uint32_t slot, Version version,
           uint64_t crc) {
    const VolumeId layer = map::layer_of_holes(object.volume);
    if (!layers.empty() && std::find(layers.begin(), layers.end(), layer) == layers.end()) return;
    found->blocks.push_back({object, set, block, at, slot, version, crc});
  }

  void finish() {
    auto& blocks = found->blocks;
    std::sort(blocks.begin(), blocks.end(), comes_before);
    // What is older than the newest of its block never counts, nor that a version has left one
    // place while another has it.
    auto kept = blocks.begin();
    for (const Block& block : blocks) {
      const bool first = kept == blocks.begin() || place_of(kept[-1]) != place_of(block);
      if (first || (kept[-1].version == block.version && block.slot != store::no_slot))
        *kept++ = block;
    }
    blocks.erase(kept, blocks.end());
    done.call_once(std::move(found));
  }
};

class HeldByRecords final : public Held {
 public:
  HeldByRecords(std::shared_ptr<Disks> disks, std::shared_ptr<Remains> remains, Spread spread)
      : disks_(std::move(disks)), remains_(std::move(remains)), spread_(std::move(spread)) {}

  Footing look(uint32_t index) override {
    Footing footing{true, Piece::Kind::unknown, ""};
    if (const auto found = spread_.objects.find(index); found != spread_.objects.end())
      footing.set = found->second;
    footing.set_count = modulus_of(footing.set.index, spread_.set_count);
    return footing;
  }

  void add_present(ObjectId object, uint16_t count, store::BlockSet& into) override {
    for (auto at = find(object, 0); at != remains_->blocks.end() && at->object == object; ++at)
      if (at->block < count && at->slot != store::no_slot) into.set(at->block);
  }

  void read(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
            Callback<void(bool)> done) override {
    auto reading = std::make_shared<Reading>(*this, into);
    reading->done = std::move(done);
    reading->at = find(object, first);
    reading->count = count;
    reading->start();
  }

  void read_column(ObjectId object, Version number, uint16_t first, uint16_t count,
                   MutableBytes into, Callback<void(bool)> done) override {
    for (uint16_t block = first; block < first + count; ++block) {
      const auto at = find(object, block);
      if (at == remains_->blocks.end() || place_of(*at) != std::tuple(object, block) ||
          at->version != number || at->slot == store::no_slot)
        return done.call_once(false);
    }
    read(object, first, count, into, std::move(done));
  }

 private:
  using Blocks = std::vector<Block>;
  Blocks::const_iterator find(ObjectId object, uint16_t block) const {
    return std::lower_bound(
        remains_->blocks.begin(), remains_->blocks.end(), std::tuple(object, block),
        [](const Block& known, const auto& wanted) { return place_of(known) < wanted; });
  }

  // Several blocks only when they lie side by side on one disk; of one, each place that has it.
  struct Reading : std::enable_shared_from_this<Reading> {
    HeldByRecords& held;
    MutableBytes into;
    Callback<void(bool)> done;
    Blocks::const_iterator at;
    uint16_t count = 1;

    Reading(HeldByRecords& held_, MutableBytes into_) : held(held_), into(into_) {}

    void start() {
      const auto end = held.remains_->blocks.end();
      const bool in_a_row = end - at >= count && std::all_of(at, at + count, [&](const Block& b) {
                              const auto far = static_cast<uint32_t>(&b - &*at);
                              return b.object == at->object && b.disk == at->disk &&
                                     b.block == at->block + far && b.slot == at->slot + far;
                            });
      BareDisk& disk = held.disks_->disks[at->disk];
      const uint64_t offset = disk.superblock.layout.data_offset + uint64_t{at->slot} * 4096;
      // Read all the same where it is of no use, so that the answer never comes inside the call.
      disk.store->device().read(offset, into.first(limits::block_bytes * (in_a_row ? count : 1)),
                                [self = shared_from_this(), in_a_row](const Status& status) {
                                  self->check(status.ok() && in_a_row);
                                });
    }
    void check(bool whole) {
      for (uint16_t i = 0; i < count && whole; ++i)
        whole =
            crc64(into.subspan(size_t{i} * limits::block_bytes, limits::block_bytes)) == at[i].crc;
      if (whole || count > 1) return done.call_once(whole);
      const auto before = at++;
      if (at == held.remains_->blocks.end() || place_of(*at) != place_of(*before))
        return done.call_once(false);
      start();
    }
  };

  std::shared_ptr<Disks> disks_;
  std::shared_ptr<Remains> remains_;
  Spread spread_;
};

// One for each object will do, but for notes.
void add_sighting(const Block& block, std::vector<Sighting>& seen) {
  const stripe::Kind kind = stripe::kind_of(block.object);
  if (kind == stripe::Kind::holes) return;
  if (kind == stripe::Kind::notes || seen.empty() || seen.back().object != block.object)
    seen.push_back({block.object, block.set, block.block});
}

}  // namespace

void find_remains(io::Host& host, std::shared_ptr<Disks> disks, std::vector<VolumeId> layers,
                  Callback<void(std::shared_ptr<Remains>)> done) {
  auto search = std::make_shared<Search>(host, std::move(disks));
  search->layers = std::move(layers);
  search->done = std::move(done);
  search->next();
}

std::unique_ptr<Held> held_by_records(std::shared_ptr<Disks> disks,
                                      std::shared_ptr<Remains> remains, Spread spread) {
  return std::make_unique<HeldByRecords>(std::move(disks), std::move(remains), std::move(spread));
}

std::vector<Listed> list_remains(const Disks& disks, const Remains& remains) {
  std::map<VolumeId, std::vector<Sighting>> layers;
  for (const Block& block : remains.blocks) {
    const VolumeId layer = map::layer_of_holes(block.object.volume);
    if (disks.map && disks.map->is_deleted(layer) && block.slot != store::no_slot)
      add_sighting(block, layers[layer]);
  }
  std::vector<Listed> all;
  for (const auto& [layer, seen] : layers) {
    const Spread spread = spread_of(disks, seen);
    if (spread.objects.empty()) continue;
    Listed& row = all.emplace_back();
    row.id = layer;
    row.layers = {layer};
    row.is_deleted = true;
    row.objects = spread.objects.size();
    row.size_bytes = spread.end_bytes();
  }
  return all;
}

Spread spread_of(const Disks& disks, const Remains& remains) {
  std::vector<Sighting> seen;
  for (const Block& block : remains.blocks) add_sighting(block, seen);
  return spread_of(disks, seen);
}

}  // namespace sp::bare
