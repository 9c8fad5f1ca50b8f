#include "bare/remains.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "store/log_page.h"
#include "store/record_views.h"
#include "store/slot_table.h"
#include "stripe/names.h"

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

 private:
  struct Moment {
    uint64_t lsn = 0, tail_lsn = 0;
  };
  struct Image {  // by the first record that tells of it
    uint64_t sequence = 0, lsn = 0, dirty_since = 0;
  };
  std::vector<Image> newest_;  // by page
  std::map<VolumeId, Moment> deleted_;
  std::set<VolumeId> held_;
  uint64_t tail_lsn_ = 0;
};

// Reads log and slot table of one disk after the other.
struct Search : std::enable_shared_from_this<Search> {
  io::Host& host;
  std::shared_ptr<Disks> disks;
  std::vector<VolumeId> layers;
  Callback<void(std::shared_ptr<Remains>)> done;
  std::shared_ptr<Remains> found = std::make_shared<Remains>();
  Buffer chunk = Buffer::allocate(chunk_bytes);
  uint16_t at = 0;
  uint64_t position = 0;             // in the log, then in the table
  std::optional<Rewrites> rewrites;  // of that disk

  Search(io::Host& host_, std::shared_ptr<Disks> disks_) : host(host_), disks(std::move(disks_)) {}

  void next() {
    while (at < disks->disks.size() && !disks->disks[at].store) ++at;
    if (at == disks->disks.size()) return finish();
    const disk::Layout& layout = disks->disks[at].superblock.layout;
    if (position == layout.log_bytes + layout.table_bytes) {
      position = 0;
      ++at;
      return next();
    }
    if (position == 0) rewrites.emplace(*disks->disks[at].store, disk::table_page_count(layout));
    const bool in_log = position < layout.log_bytes;
    const uint64_t begin = in_log ? layout.log_offset : layout.table_offset - layout.log_bytes;
    const uint64_t end = in_log ? layout.log_bytes : layout.log_bytes + layout.table_bytes;
    const uint64_t size = std::min(chunk_bytes, end - position);
    disks->disks[at].store->device().read(
        begin + position, chunk.mutable_bytes().first(size),
        [self = shared_from_this(), size, in_log](const Status& status) {
          for (uint64_t page = 0; status.ok() && page < size; page += store::page_bytes)
            self->take_page(self->chunk.bytes().subspan(page, store::page_bytes), in_log, page);
          self->position += size;
          self->next();
        });
  }

  void take_page(Bytes page, bool in_log, uint64_t within) {
    const disk::Superblock& superblock = disks->disks[at].superblock;
    if (!in_log) {
      const uint64_t home = superblock.layout.table_bytes / 2;
      const uint64_t place = (position + within - superblock.layout.log_bytes) % home;
      return take_table(page, static_cast<uint32_t>(place / disk::table_page_bytes));
    }
    const auto header = store::open_log_page(page, superblock);
    if (!header.ok()) return;
    store::RecordCursor cursor(
        store::log_payload(page, *header),
        {disk::slot_count(superblock.layout), disk::table_page_count(superblock.layout)});
    for (store::Record record; cursor.next(record);) {
      rewrites->take(*header, record);
      take_record(record);
    }
  }

  void take_table(Bytes page, uint32_t number) {
    const auto home = store::open_table_home(page, disks->disks[at].superblock, number);
    if (!home.ok()) return;
    for (uint32_t i = 0; i < disk::slots_per_table_page; ++i) {
      const store::Descriptor entry = home->at(i);
      if (!entry.used() || entry.lost()) continue;
      const ObjectId object = entry.object_id();
      const bool outdated =
          rewrites->was_outdated(number, home->sequence, map::layer_of_holes(object.volume));
      add(object, SetId::from_packed(entry.set), entry.block(),
          outdated ? store::no_slot : number * disk::slots_per_table_page + i,
          Version::from_packed(entry.version), entry.crc);
    }
  }

  void take_record(const store::Record& record) {
    if (record.kind == store::RecordKind::write) {
      const store::WriteRecord write = store::write_record_of(record);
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
    footing.set_count = spread_.set_count;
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
