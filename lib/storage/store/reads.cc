// Reads of StoreImpl. Slots, versions and checksums are taken from memory when a read starts; what
// it found stays in place until it ends, because slots freed meanwhile wait for it. Every block is
// verified before anything is answered. Where a checksum was taken from the sums (sums.h) and does
// not match, the slot table has the last word.
#include <algorithm>
#include <cstring>
#include <map>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/store_impl.h"

namespace sp::store {

namespace {

uint64_t crc_of_zeros() {
  static const uint64_t crc = crc64(std::array<std::byte, page_bytes>{});
  return crc;
}

bool aligned(Bytes bytes) {
  return reinterpret_cast<uintptr_t>(bytes.data()) % Buffer::alignment == 0;
}

// For a planted bug: what a checksum beside the data would say, which knows not whose they are.
bool is_block_of_another_place(const SlotTable& table, Bytes content, BlockRead& block) {
  const uint64_t crc = crc64(content);
  for (uint32_t slot = 0; slot < table.slot_count(); slot++) {
    const Descriptor* const owner = table.find(slot);
    if (owner == nullptr || !owner->used() || owner->crc != crc) continue;
    block.crc = crc;
    return true;
  }
  return false;
}

}  // namespace

ReadCall* ReadCalls::begin(ObjectId object, uint32_t first_block) {
  if (free_.empty()) {
    calls_.push_back(std::make_unique<ReadCall>());
    free_.push_back(calls_.back().get());
  }
  ReadCall* call = free_.back();
  free_.pop_back();
  call->number = ++number_;
  call->newer = nullptr;
  call->older = newest_;
  (newest_ != nullptr ? newest_->newer : oldest_) = call;
  newest_ = call;
  call->object = object;
  call->layers.clear();
  call->first_block = first_block;
  call->status = Status{};
  call->unreadable = call->by_sums = call->from_sums = false;
  return call;
}

void ReadCalls::end(ReadCall* call) {
  (call->older != nullptr ? call->older->newer : oldest_) = call->newer;
  (call->newer != nullptr ? call->newer->older : newest_) = call->older;
}

void StoreImpl::read(ObjectId id, uint16_t first_block, uint16_t block_count, MutableBytes into,
                     Callback<void(Result<std::vector<BlockRead>>)> done) {
  ReadCall* call = reads_.begin(id, first_block);
  call->done = std::move(done);
  read_blocks(call, block_count, into);
}

void StoreImpl::read_by_sums(ObjectId id, uint16_t first_block, uint16_t block_count,
                             MutableBytes into,
                             Callback<void(Result<std::vector<BlockRead>>)> done) {
  ReadCall* call = reads_.begin(id, first_block);
  call->done = std::move(done);
  call->by_sums = true;
  read_blocks(call, block_count, into);
}

void StoreImpl::read_from_layers(std::span<const VolumeId> layers, uint32_t index,
                                 uint16_t first_block, MutableBytes into,
                                 Callback<void(Result<std::vector<BlockRead>>)> done) {
  SP_ASSERT_OP(layers.size(), <=, limits::blocks_per_object);
  ReadCall* call = reads_.begin({0, index}, first_block);
  call->layers.assign(layers.begin(), layers.end());
  call->done = std::move(done);
  call->by_sums = true;
  read_blocks(call, static_cast<uint16_t>(layers.size()), into);
}

void StoreImpl::read_blocks(ReadCall* call, uint16_t block_count, MutableBytes into) {
  const uint32_t first_block = call->first_block;
  call->into = into;
  if (failure_)
    call->status = *failure_;
  else if (block_count == 0 || first_block + block_count > limits::blocks_per_object ||
           into.size() < size_t{block_count} * page_bytes)
    call->status = Error(Code::invalid, "a read beyond its object, or into too little memory");
  const Object* object = nullptr;
  for (uint32_t i = 0; i < block_count && call->status.ok(); i++) {
    if (call->begins_object(i)) object = state_.find(call->object_of(i));
    call->slots.push_back(object == nullptr ? no_slot : object->slot(first_block + i));
  }
  start_read(call, into);
}

void StoreImpl::read_undecided(SetId set, Version version, size_t skipped, size_t count_max,
                               Callback<void(Result<Buffer>, std::vector<uint64_t>)> done) {
  const Undecided* write = state_.find_undecided(set, version);
  ReadCall* call = reads_.begin(write == nullptr ? ObjectId{} : write->record.object,
                                write == nullptr ? 0 : write->record.first_block);
  call->done_undecided = std::move(done);
  if (failure_) {
    call->status = *failure_;
  } else if (write == nullptr) {
    call->status = Error(Code::not_found, "no undecided write with this version");
  } else if (write->record.kind != WriteKind::data) {
    call->status = Error(Code::invalid, "a discard has no content");
  } else {
    const auto all = write->slots.view();
    SP_ASSERT_OP(skipped, <, all.size());
    const auto slots = all.subspan(skipped, std::min(count_max, all.size() - skipped));
    call->first_block += static_cast<uint32_t>(skipped);
    call->slots.assign(slots.begin(), slots.end());
    call->buffer = Buffer::allocate(slots.size() * page_bytes);
    call->into = call->buffer.mutable_bytes();
  }
  start_read(call, call->into);
}

void StoreImpl::start_read(ReadCall* call, Bytes target) {
  call->detour = call->status.ok() && !aligned(target);
  if (call->detour) call->buffer = Buffer::allocate(call->slots.size() * page_bytes);
  std::byte* const memory = call->detour ? call->buffer.data() : call->into.data();
  call->outstanding = 1;  // this function's own share
  bool absent = false;
  const Object* object = nullptr;
  const auto count = static_cast<uint32_t>(call->slots.size());
  call->blocks.reserve(count);
  for (uint32_t i = 0; i < count && call->status.ok(); i++) {
    const uint32_t slot = call->slots[i];
    if (slot == no_slot) {
      call->blocks.push_back({Version{}, crc_of_zeros()});
      continue;
    }
    // The sums come first: those of an object lie together, and its table entries are scattered.
    if (call->by_sums && (object == nullptr || object->id != call->object_of(i)))
      object = state_.find(call->object_of(i));
    const auto sum =
        call->by_sums ? state_.sums().find(*object, call->first_block + i) : std::nullopt;
    call->blocks.push_back(sum.value_or(BlockRead{}));
    if (sum)
      call->from_sums = true;
    else if (const Descriptor* const owner = state_.table().find(slot))
      take_owner(call, i, *owner);
    else
      absent = true;
  }
  if (absent && call->status.ok()) load_owners(call);
  if (call->status.ok()) read_content(call, memory);
  if (call->outstanding > 1) {
    call->outstanding--;
    return;
  }
  host_.reactor.post([this, call, alive = alive_] {
    if (*alive) read_step(call, Status{});
  });
}

void StoreImpl::read_content(ReadCall* call, std::byte* memory) {
  const auto step = [this, call](Status status) { read_step(call, std::move(status)); };
  const auto count = static_cast<uint32_t>(call->slots.size());
  const bool is_scattered = count > scattered_breaks && count_runs(call->slots) > scattered_breaks;
  for (uint32_t i = 0; i < count;) {
    uint32_t run = 1;
    if (call->slots[i] == no_slot) {
      std::memset(memory + size_t{i} * page_bytes, 0, page_bytes);
    } else if (!is_scattered) {
      while (i + run < count && call->slots[i + run] == call->slots[i] + run) run++;
      call->outstanding++;
      joiner_.read(state_.table().slot_offset(call->slots[i]),
                   {memory + size_t{i} * page_bytes, size_t{run} * page_bytes}, reads_.open() > 1,
                   step);
    }
    i += run;
  }
  if (!is_scattered) return;
  if (call->by_sums) note_scattered(*call);
  call->outstanding++;
  // The lowest layer has gaps where blocks of the higher ones hide its own.
  const uint32_t gap = call->layers.empty() ? client_gap_slots : layered_gap_slots;
  slot_io_.read(call->slots, memory, call->by_sums ? gap : background_gap_slots, step);
}

// Packing cannot join the blocks of different layers, so each layer counts alone.
void StoreImpl::note_scattered(const ReadCall& call) {
  std::map<ObjectId, std::vector<uint32_t>> slots_by_object;
  for (size_t i = 0; i < call.slots.size(); i++)
    if (call.slots[i] != no_slot) slots_by_object[call.object_of(i)].push_back(call.slots[i]);
  for (const auto& [object, slots] : slots_by_object)
    if (call.slots.size() >= adjacent_blocks_min && count_runs(slots) > scattered_breaks)
      packer_.plan().note_scattered_read(object);
}

void StoreImpl::verify_slots(uint32_t from_slot, uint32_t count,
                             std::function<void(Result<VerifiedSlots>)> done) {
  constexpr uint64_t skipped_slots_max = 1 << 22;
  const SlotTable& table = state_.table();
  const auto within = [&table](uint64_t slot) {
    return static_cast<uint32_t>(std::min<uint64_t>(slot, table.slot_count()));
  };
  const uint32_t first = table.next_owned(from_slot, within(from_slot + skipped_slots_max));
  const uint32_t end = within(uint64_t{first} + count);
  std::vector<uint32_t> slots;
  for (uint32_t slot = first; slot < end && !failure_; slot++)
    if (table.owned(slot)) slots.push_back(slot);
  const auto found = std::make_shared<VerifiedSlots>();
  if (end < table.slot_count()) found->next_slot = end;
  slot_io_.identify(std::move(slots), [this, found, count, done = std::move(done)](
                                          Result<std::vector<StoredBlock>> blocks) {
    const auto alive = alive_;
    if (!blocks.ok()) fail(blocks.error());
    if (!*alive) return;
    if (failure_) return done(*failure_);
    found->blocks = std::move(blocks).value();
    if (found->blocks.empty()) return done(std::move(*found));
    const Buffer content = Buffer::allocate(found->blocks.size() * page_bytes);
    slot_io_.verify(found->blocks, content.data(), count,
                    [found, content, done] { done(std::move(*found)); });
  });
}

void StoreImpl::take_owner(ReadCall* call, uint32_t index, const Descriptor& owner) {
  // After doubt_sums: its page was not kept from the start, and was written anew meanwhile.
  if (call->by_sums && !owner.used() && !state_.table().owned(call->slots[index]) &&
      !SP_PLANTED_BUG(store_calls_replaced_block_damaged))
    call->status = Error(Code::transient, "a block was replaced while it was read");
  else if (!owner.used() || owner.object_id() != call->object_of(index) ||
           owner.block() != call->first_block + index)
    call->status = Error(Code::damaged, "slot " + std::to_string(call->slots[index]) +
                                            " belongs to another block than the one asked for");
  call->blocks[index] = {Version::from_packed(owner.version), owner.crc};
}

// Beside the data. An entry is as it was when the read began: the slot is not used anew while it
// goes on.
void StoreImpl::load_owners(ReadCall* call) {
  SP_PROBE(store_read_needs_table_page);
  std::vector<uint32_t> pages;
  for (size_t i = 0; i < call->slots.size(); i++) {
    if (call->slots[i] == no_slot || !call->blocks[i].version.is_zero()) continue;
    const uint32_t page = SlotTable::page_of(call->slots[i]);
    if (std::find(pages.begin(), pages.end(), page) == pages.end()) pages.push_back(page);
  }
  call->outstanding++;
  if (call->by_sums) reads_without_sums_++;
  loader_.load(*disk_, pages, [this, call](Result<PagePins> loaded) {
    const auto alive = alive_;
    if (!loaded.ok()) {
      if (!failure_) fail(loaded.error());
      if (!*alive) return;
      if (call->status.ok()) call->status = *failure_;
      return read_step(call, Status{});
    }
    take_missing_owners(call);
    loaded->release();  // the caller may destroy the store
    read_step(call, Status{});
    if (*alive) state_.table().pages().trim();
  });
}

// Their pages are in memory. The other entries were taken before, and may be gone by now.
void StoreImpl::take_missing_owners(ReadCall* call) {
  std::map<ObjectId, std::vector<uint32_t>> pages_by_object;
  for (uint32_t i = 0; i < call->slots.size() && call->status.ok(); i++) {
    const uint32_t slot = call->slots[i];
    if (slot == no_slot || !call->blocks[i].version.is_zero()) continue;
    take_owner(call, i, *state_.table().find(slot));
    if (!call->by_sums) continue;
    std::vector<uint32_t>& pages = pages_by_object[call->object_of(i)];
    if (std::ranges::count(pages, SlotTable::page_of(slot)) == 0)
      pages.push_back(SlotTable::page_of(slot));
  }
  for (const auto& [object, pages] : pages_by_object) learn_sums_of(object, pages);
}

void StoreImpl::read_step(ReadCall* call, Status status) {
  if (!status.ok()) {
    call->unreadable = true;
    if (call->status.ok()) call->status = std::move(status).error().with("reading blocks");
  }
  if (--call->outstanding > 0) return;
  if (call->unreadable) return probe_device(call);
  verify_read(call);
}

void StoreImpl::verify_read(ReadCall* call) {
  const std::byte* const memory = call->detour ? call->buffer.data() : call->into.data();
  for (size_t i = 0; i < call->slots.size() && call->status.ok(); i++) {
    if (call->slots[i] == no_slot ||
        crc64({memory + i * page_bytes, page_bytes}) == call->blocks[i].crc ||
        (SP_PLANTED_BUG(store_believes_checksum_of_place) &&
         is_block_of_another_place(state_.table(), {memory + i * page_bytes, page_bytes},
                                   call->blocks[i])) ||
        SP_PLANTED_BUG(store_reads_unverified) || SP_PLANTED_BUG(client_reads_unverified))
      continue;
    if (call->from_sums && !SP_PLANTED_BUG(store_believes_sums)) return doubt_sums(call);
    const uint32_t slot = call->slots[i];
    call->status = Error(
        Code::damaged,
        "block " + std::to_string(call->first_block + i) + " of object " +
            std::to_string(call->object.index) + " of volume " +
            std::to_string(call->object_of(i).volume) + " is damaged at device offset " +
            std::to_string(state_.table().slot_offset(slot)) + ": repair it from another copy");
  }
  if (call->from_sums) SP_PROBE(store_read_by_sums);
  if (call->status.ok() && call->detour)
    std::memcpy(call->into.data(), memory, call->slots.size() * page_bytes);
  finish_read(call);
}

// The content stays as it was read; what it is compared with is taken anew, from the table.
void StoreImpl::doubt_sums(ReadCall* call) {
  SP_PROBE(store_sum_does_not_match);
  call->from_sums = false;
  for (size_t i = 0; i < call->slots.size(); i++)
    if (call->slots[i] != no_slot) call->blocks[i] = {};
  load_owners(call);
}

// A sector that cannot be read is as good as a damaged one: other copies have the block. A device
// on which neither superblock can be read either is no device any more, and says nothing of blocks.
void StoreImpl::probe_device(ReadCall* call) {
  unreadable_.push_back(call);
  if (unreadable_.size() > 1) return;  // the one on its way answers for this one, too
  if (!probe_page_) probe_page_ = Buffer::allocate(page_bytes);
  disk_->read(0, probe_page_.mutable_bytes(), [this](Status first) {
    if (first.ok()) return device_probed({});
    disk_->read(superblock_.layout.device_bytes - page_bytes, probe_page_.mutable_bytes(),
                [this](Status last) { device_probed(std::move(last)); });
  });
}

void StoreImpl::device_probed(Status status) {
  const auto alive = alive_;
  if (!status.ok()) {
    SP_PROBE(store_device_dead_when_read);
    fail(std::move(status).error().with("the device cannot be read any more"));
    if (!*alive) return;
  } else {
    SP_PROBE(store_unreadable_sector);
  }
  const std::vector<ReadCall*> calls = std::move(unreadable_);
  unreadable_.clear();
  for (ReadCall* call : calls) {
    call->status =
        failure_ ? *failure_ : Error(Code::damaged, std::move(call->status).error().message());
    finish_read(call);
    if (!*alive) return;
  }
}

void StoreImpl::finish_read(ReadCall* call) {
  reads_.end(call);
  const bool was_waited_for = !releasing_.empty();
  release_slots();
  auto done = std::move(call->done);
  auto done_undecided = std::move(call->done_undecided);
  std::vector<BlockRead> blocks = std::move(call->blocks);
  Buffer buffer = std::move(call->buffer);
  Status status = std::move(call->status);
  call->blocks.clear();
  call->slots.clear();
  reads_.give_back(call);
  if (was_waited_for && !queue_.empty()) wake();
  if (done) {
    if (status.ok())
      done.call_once(std::move(blocks));
    else
      done.call_once(std::move(status).error());
  } else if (done_undecided) {
    std::vector<uint64_t> crcs;
    for (const BlockRead& block : blocks) crcs.push_back(block.crc);
    if (status.ok())
      done_undecided.call_once(std::move(buffer), std::move(crcs));
    else
      done_undecided.call_once(std::move(status).error(), {});
  }
}

}  // namespace sp::store
