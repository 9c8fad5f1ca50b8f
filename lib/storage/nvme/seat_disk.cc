// The data path of a SeatDisk: requests become commands, and completions end them.
#include "storage/nvme/seat_disk.h"

#include <fmt/format.h>
#include <nvme/types.h>

#include <algorithm>
#include <bit>

namespace sp::nvme {

namespace {

constexpr uint64_t discard_bytes_max = uint64_t{1} << 30;  // of one command
constexpr uint16_t put_off_max = 300;                      // ticks: 30 s
constexpr uint8_t error_retries_max = 3;

uint32_t offset_in_page(const std::byte* memory) {
  return static_cast<uint32_t>(reinterpret_cast<uintptr_t>(memory) % page_bytes);
}

void put_sectors(Command& command, uint64_t first, uint64_t count) {
  command.words[0] = static_cast<uint32_t>(first);
  command.words[1] = static_cast<uint32_t>(first >> 32);
  command.words[2] = static_cast<uint32_t>(count - 1);
}

}  // namespace

inline void SeatDisk::List::push(Request& request) {
  request.next = nullptr;
  (first == nullptr ? first : last->next) = &request;
  last = &request;
}

inline SeatDisk::Request* SeatDisk::List::pop() {
  Request* const request = first;
  if (request != nullptr) first = request->next;
  return request;
}

inline SeatDisk::Request& SeatDisk::begin(uint8_t opcode, uint64_t offset, uint64_t size,
                                          io::DiskDone& done) {
  SP_ASSERT(((offset | size) & (grant_.sector_bytes - 1)) == 0);
  Request& request =
      unused_ == nullptr ? requests_.emplace_back() : *std::exchange(unused_, unused_->next);
  request.done = std::move(done);
  request.offset = offset;
  request.size = size;
  request.sent = 0;
  request.open = 1;
  request.outcome = good;
  request.opcode = opcode;
  request.durable = false;
  request.piece = 0;
  return request;
}

inline SeatDisk::Slot& SeatDisk::take_slot(Request& request) {
  const uint16_t id = free_slots_.back();
  free_slots_.pop_back();
  Slot& slot = slots_[id];
  slot.request = &request;
  slot.put_off = 0;
  slot.retries = 0;
  slot.waits_for_tick = slot.repeated = false;
  slot.command = {.opcode = request.opcode, .id = id, .space = name_.space};
  return slot;
}

inline void SeatDisk::push(Slot& slot) {
  if (batch_ == nullptr) begin_batch();
  slot.tick = ticks_;
  batch_->push(slot.command);
  ++counts_.commands;
  counts_.polled += batch_ == &queues_[1];
}

// The short way of the usual read: one whole page of the arena, with nothing waiting before it.
inline bool SeatDisk::submit_one_page(Request& request) {
  const uint64_t place =
      reinterpret_cast<uintptr_t>(request.pieces[0].data()) - reinterpret_cast<uintptr_t>(arena_);
  if (request.size != page_bytes || place >= arena_mapped_bytes_ || place % page_bytes != 0 ||
      !live_ || waiting_.first != nullptr || free_slots_.empty())
    return false;
  const uint64_t first = request.offset >> sector_shift_, count = page_bytes >> sector_shift_;
  const uint64_t sector = grant_.first_sector + first, boundary = grant_.boundary_sectors;
  if (first + count > grant_.sector_count ||
      (boundary != 0 && sector % boundary + count > boundary))
    return false;
  Slot& slot = take_slot(request);
  slot.command.first_page = window_ + window_own_bytes + place;
  put_sectors(slot.command, sector, count);
  push(slot);
  return true;
}

void SeatDisk::read(uint64_t offset, MutableBytes into, io::DiskDone done) {
  Request& request = begin(nvme_cmd_read, offset, into.size(), done);
  request.pieces[0] = into;
  if (!submit_one_page(request)) issue(request);
}

void SeatDisk::write(uint64_t offset, Bytes from, io::DiskDone done) {
  Request& request = begin(nvme_cmd_write, offset, from.size(), done);
  request.pieces[0] = from;
  issue(request);
}

void SeatDisk::write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                              io::DiskDone done) {
  SP_ASSERT(!pieces.empty() && pieces.size() <= io::gather_pieces_max);
  Request& request = begin(nvme_cmd_write, offset, io::total_bytes(pieces), done);
  request.durable = durable == io::Durable::yes;
  for (size_t at = 0; at < pieces.size(); ++at) {
    const Bytes piece = pieces[at];
    SP_ASSERT(!piece.empty() && (offset_in_page(piece.data()) | piece.size() % page_bytes) == 0);
    request.pieces[at] = piece;
  }
  issue(request);
}

void SeatDisk::flush(io::DiskDone done) {
  Request& request = begin(nvme_cmd_flush, 0, 0, done);
  request.mark = cached_writes_;
  issue(request);
}

void SeatDisk::discard(uint64_t offset, uint64_t size, io::DiskDone done) {
  issue(begin(nvme_cmd_dsm, offset, size, done));
}

// The controller knows only the end of the namespace, not that of the partition.
void SeatDisk::issue(Request& request) {
  const uint64_t end = size_bytes();
  const bool needless =
      request.opcode != nvme_cmd_flush &&
      (request.size == 0 || (request.opcode == nvme_cmd_dsm && !grant_.deallocates));
  if (request.offset > end || request.size > end - request.offset) {
    request.outcome = beyond_end;
  } else if (!device_) {
    request.outcome = disk_failed;
  } else if (!needless) {
    waiting_.push(request);
    return submit_waiting();
  }
  ended_.push(request);
  if (batch_ == nullptr) begin_batch();
}

inline bool SeatDisk::has_room() const {
  return live_ && !free_slots_.empty() && free_copies_.size() > pages_per_command_max;
}

void SeatDisk::submit_waiting() {
  while (waiting_.first != nullptr && has_room()) submit_next(*waiting_.first);
}

inline void SeatDisk::submit_next(Request& request) {
  Slot& slot = take_slot(request);
  Command& command = slot.command;
  const uint16_t id = command.id;
  if (request.opcode == nvme_cmd_dsm) {
    request.sent += describe_discard(request, id);
  } else if (request.opcode != nvme_cmd_flush) {
    const uint64_t sector =
        grant_.first_sector + ((request.offset + request.sent) >> sector_shift_);
    uint64_t size = std::min<uint64_t>(request.size - request.sent, transfer_bytes_max_);
    if (const uint64_t boundary = grant_.boundary_sectors; boundary != 0)
      size = std::min(size, (boundary - sector % boundary) << sector_shift_);
    describe_data(request, id, size);
    request.sent += size;
    put_sectors(command, sector, size >> sector_shift_);
    if (request.durable) command.words[2] |= uint32_t{NVME_IO_FUA} << 16;
  }
  // The last command inherits the count that has kept the request open.
  if (request.sent == request.size)
    waiting_.pop();
  else
    ++request.open;
  push(slot);
}

// Only the first part may begin inside a page, and only the last may end inside one: a request has
// one piece, or pieces of whole pages.
inline void SeatDisk::describe_data(Request& request, uint16_t id, uint64_t size) {
  Slot& slot = slots_[id];
  uint64_t* const list = own_->lists[id];
  uint32_t pages = 0;
  for (uint64_t left = size; left > 0; ++pages) {
    Bytes& piece = request.pieces[request.piece];
    const uint64_t part = std::min<uint64_t>(left, page_bytes - offset_in_page(piece.data()));
    (pages == 0 ? slot.command.first_page : list[pages - 1]) = address_of(piece.first(part), slot);
    piece = piece.subspan(part);
    if (piece.empty()) ++request.piece;
    left -= part;
  }
  if (pages == 2) slot.command.more_pages = list[0];
  if (pages > 2)
    slot.command.more_pages = window_ + offsetof(OwnMemory, lists) + id * sizeof own_->lists[0];
}

inline uint64_t SeatDisk::address_of(Bytes part, Slot& slot) {
  const uint64_t offset =
      reinterpret_cast<uintptr_t>(part.data()) - reinterpret_cast<uintptr_t>(arena_);
  if (offset < arena_mapped_bytes_) return window_ + window_own_bytes + offset;
  return address_of_other(part, slot);
}

uint64_t SeatDisk::address_of_other(Bytes part, Slot& slot) {
  if (options_.arena && !arena_refused_) {
    const uint64_t before = arena_mapped_bytes_;
    if (const Status mapped = map_memory(); !mapped.ok()) {
      arena_refused_ = true;
      host_.log.warning("further memory is copied for the drive",
                        {{"disk", name_.text()}, {"why", mapped.error().message()}});
    }
    if (arena_mapped_bytes_ > before) return address_of(part, slot);
  }
  const uint16_t page = free_copies_.back();
  free_copies_.pop_back();
  const uint32_t within = offset_in_page(part.data());
  copies_[page] = {const_cast<std::byte*>(part.data()), static_cast<uint32_t>(part.size()),
                   std::exchange(slot.copies, page)};
  if (slot.command.opcode == nvme_cmd_write)
    std::memcpy(own_->spare[page] + within, part.data(), part.size());
  counts_.copied_bytes += part.size();
  return window_ + offsetof(OwnMemory, spare) + uint64_t{page} * page_bytes + within;
}

uint64_t SeatDisk::describe_discard(const Request& request, uint16_t id) {
  const uint64_t size = std::min(request.size - request.sent, discard_bytes_max);
  const nvme_dsm_range range{
      .cattr = 0,
      .nlb = static_cast<uint32_t>(size >> sector_shift_),
      .slba = grant_.first_sector + ((request.offset + request.sent) >> sector_shift_)};
  std::memcpy(own_->lists[id], &range, sizeof range);
  Command& command = slots_[id].command;
  command.first_page = window_ + offsetof(OwnMemory, lists) + id * sizeof own_->lists[0];
  // Some drives fetch a whole page of ranges, however few there are: that has to be mapped.
  command.more_pages = window_ + offsetof(OwnMemory, spare);
  command.words[1] = NVME_DSMGMT_AD;
  return size;
}

void SeatDisk::begin_batch() {
  batch_ = &queues_[0];
  if (spin_.count() > 0) {
    const io::Instant now = host_.clock.now();
    if (now - std::exchange(batch_at_, now) < spin_) batch_ = &queues_[1];
  }
  if (!tick_timer_.armed()) arm_tick();
  if (polling_) return;
  host_.reactor.post([this, alive = alive_] {
    if (!*alive) return;
    ring();
    finish();
  });
}

void SeatDisk::ring() {
  Queue* const queue = std::exchange(batch_, nullptr);
  if (queue != nullptr && live_) queue->ring(*device_);
}

bool SeatDisk::has_completions() const {
  return queues_[1].has_news() || queues_[0].has_news() || ended_.first != nullptr;
}

void SeatDisk::reap() {
  collect();
  if (waiting_.first != nullptr) submit_waiting();
  finish();
}

void SeatDisk::collect() {
  for (Queue& queue : queues_) {
    if (!queue.has_news()) continue;
    queue.reap(*device_, [this](const Completion& completion) {
      const uint16_t id = completion.id, status = completion.status();
      // Nothing can be known of the caller's memory with a controller that invents completions.
      SP_ASSERT(id < slots_.size() && slots_[id].request != nullptr);
      if (status == good || !puts_off(slots_[id], completion)) complete(id, status);
    });
  }
}

void SeatDisk::complete(uint16_t id, uint16_t outcome) {
  Slot& slot = slots_[id];
  Request& request = *std::exchange(slot.request, nullptr);
  free_slots_.push_back(id);
  while (slot.copies != none) {
    const Copy& copy = copies_[slot.copies];
    if (request.opcode == nvme_cmd_read && outcome == good)
      std::memcpy(copy.origin, own_->spare[slot.copies] + offset_in_page(copy.origin), copy.size);
    free_copies_.push_back(std::exchange(slot.copies, copy.next));
  }
  // A discard is a hint: what the drive refuses, it leaves undone.
  if (request.opcode == nvme_cmd_dsm && outcome != disk_failed) outcome = good;
  if (outcome != good)
    request.outcome = outcome;
  else if (request.opcode == nvme_cmd_write)
    cached_writes_ += !request.durable;
  else if (request.opcode == nvme_cmd_flush)
    flushed_writes_ = std::max(flushed_writes_, request.mark);
  if (--request.open == 0) ended_.push(request);
}

// What a completion asks for and fails at once waits for the end of its batch.
void SeatDisk::finish() {
  if (ended_.first == nullptr) return;
  const std::shared_ptr<bool> alive = alive_;
  List ended = std::exchange(ended_, {});
  while (Request* const request = ended.pop()) {
    Status status = request->outcome == good ? Status() : error_of(*request);
    request->next = std::exchange(unused_, request);
    request->done.call_once(std::move(status));
    if (!*alive) return;
  }
}

Error SeatDisk::error_of(const Request& request) const {
  const std::string what = request.opcode == nvme_cmd_flush
                               ? name_.text() + ": flush"
                               : fmt::format("{}: {} of {} bytes at {}", name_.text(),
                                             request.opcode == nvme_cmd_read    ? "read"
                                             : request.opcode == nvme_cmd_write ? "write"
                                                                                : "discard",
                                             request.size, request.offset);
  switch (request.outcome) {
    case beyond_end:
      return {Code::invalid, fmt::format("{} is beyond the end ({} bytes)", what, size_bytes())};
    case reset_twice: return {Code::io, what + " failed: it was open during two resets"};
    case disk_failed: return {Code::io, what + " failed: " + failure_};
    case NVME_SC_CAP_EXCEEDED: return {Code::no_space, what + " failed: no space left"};
    default: return {Code::io, fmt::format("{} failed: NVMe status {:#x}", what, request.outcome)};
  }
}

// A flush that has failed may have dropped what the cache held. A second one would hide that.
bool SeatDisk::puts_off(Slot& slot, const Completion& completion) {
  const uint16_t status = completion.status();
  if (completion.forbids_retry() || status == NVME_SC_CAP_EXCEEDED) return false;
  if (status == NVME_SC_NS_NOT_READY || status == NVME_SC_CMD_INTERRUPTED) {
    // A drive may say so while it rebuilds its tables after a reset or a power loss.
    slot.waits_for_tick = ++slot.put_off <= put_off_max;
  } else if (slot.command.opcode == nvme_cmd_read || slot.command.opcode == nvme_cmd_write) {
    slot.waits_for_tick = ++slot.retries <= error_retries_max;
    if (slot.waits_for_tick && std::has_single_bit(++counts_.retried))
      host_.log.warning("a command is repeated after an error",
                        {{"disk", name_.text()},
                         {"status", fmt::format("{:#x}", status)},
                         {"so_far", counts_.retried}});
  }
  return slot.waits_for_tick;
}

void SeatDisk::submit_put_off() {
  for (Slot& slot : slots_)
    if (slot.request != nullptr && std::exchange(slot.waits_for_tick, false)) push(slot);
}

void SeatDisk::repeat_commands() {
  for (uint16_t id = 0; id < slots_.size(); ++id) {
    Slot& slot = slots_[id];
    if (slot.request == nullptr) continue;
    slot.waits_for_tick = false;
    if (std::exchange(slot.repeated, true)) {
      complete(id, reset_twice);
    } else {
      ++counts_.repeated;
      push(slot);
    }
  }
}

void SeatDisk::fail_requests() {
  for (uint16_t id = 0; id < slots_.size(); ++id)
    if (slots_[id].request != nullptr) complete(id, disk_failed);
  while (Request* const request = waiting_.pop()) {
    request->outcome = disk_failed;
    ended_.push(*request);
  }
  if (batch_ == nullptr) begin_batch();
}

}  // namespace sp::nvme
