// What a SeatDisk does beside its commands: memory, the drive service, resets, failure.
#include <fmt/format.h>
#include <nvme/types.h>

#include <algorithm>
#include <bit>

#include "platform/base/planted.h"
#include "storage/nvme/seat_disk.h"

namespace sp::nvme {

namespace {

// While commands are open: finds lost interrupts, fatal errors, and resets that nobody has told of.
constexpr io::Duration seat_tick = std::chrono::milliseconds(100);
constexpr io::Duration dial_pause = std::chrono::milliseconds(200);
constexpr io::Duration blocking_pause = std::chrono::milliseconds(1);  // io::Pci::pause

}  // namespace

SeatDisk::SeatDisk(io::Host& host, Dialer& dialer, std::unique_ptr<Link> link, Message granted,
                   const SeatOptions& options)
    : host_(host),
      dialer_(dialer),
      name_(std::move(granted.name)),
      grant_(granted.grant),
      options_(options),
      window_(window_of(grant_.seat)),
      sector_shift_(static_cast<uint32_t>(std::countr_zero(grant_.sector_bytes))),
      transfer_bytes_max_(std::min(grant_.transfer_bytes_max, pages_per_command_max * page_bytes)),
      device_(std::move(granted.device)),
      link_(std::move(link)),
      tick_timer_(host.reactor),
      dial_timer_(host.reactor) {
  SP_ASSERT(grant_.queue_entries >= 2 && grant_.queue_entries <= queue_entries_max);
  slots_.resize(grant_.queue_entries - 1);
  for (size_t id = slots_.size(); id > 0; --id)
    free_slots_.push_back(static_cast<uint16_t>(id - 1));
  for (uint16_t page = spare_pages; page > 0; --page) free_copies_.push_back(page - 1);
}

SeatDisk::~SeatDisk() {
  *alive_ = false;
  if (device_ && arena_mapped_bytes_ > 0) await_commands();
  if (counts_.commands == 0) return;
  host_.log.info("seat is left", {{"disk", name_.text()},
                                  {"commands", counts_.commands},
                                  {"polled", counts_.polled},
                                  {"repeated", counts_.repeated},
                                  {"copied_bytes", counts_.copied_bytes}});
}

Status SeatDisk::start() {
  SP_TRY(const MutableBytes own, device_->allocate(sizeof(OwnMemory), window_));
  own_ = reinterpret_cast<OwnMemory*>(own.data());
  if (options_.arena) SP_CHECK(map_memory());
  SP_CHECK(device_->on_interrupt(grant_.seat, [this] { reap(); }));
  if (options_.pollers != nullptr) {
    polling_ = options_.pollers->poll(*this);
    if (grant_.queues == 2) spin_ = options_.pollers->spin();
  }
  listen();
  follow_generation();
  return {};
}

Status SeatDisk::map_memory() {
  const MutableBytes real = options_.arena();
  const uint64_t size = std::min<uint64_t>(real.size(), window_arena_bytes);
  if (size <= arena_mapped_bytes_) return {};
  SP_CHECK(device_->map(real.first(size).subspan(arena_mapped_bytes_),
                        window_ + window_own_bytes + arena_mapped_bytes_));
  arena_ = real.data();
  arena_mapped_bytes_ = size;
  return {};
}

uint32_t SeatDisk::generation_now() const { return ledger_of(*device_).generation; }

io::Duration SeatDisk::patience() const {
  const std::chrono::milliseconds told(ledger_of(*device_).io_patience_ms.load());
  return told.count() != 0 ? io::Duration(told) : options_.patience;
}

bool SeatDisk::may_read_status() const {
  return generation_now() % 2 == 0 || ledger_of(*device_).rests == 0;
}

void SeatDisk::listen() {
  link_->listen([this](const Message& message) { hear(message); },
                [this] {
                  link_.reset();
                  asked_ = false;
                  dial_timer_.arm(dial_pause, [this] { dial(); });
                });
}

void SeatDisk::dial() {
  auto link = dialer_.dial();
  if (!link.ok()) return dial_timer_.arm(dial_pause, [this] { dial(); });
  link_ = std::move(link).value();
  listen();
  link_->send({.verb = Verb::back, .name = name_, .grant = grant_, .device = device_});
}

void SeatDisk::tell(Verb verb, std::string text) {
  if (!link_) return;
  link_->send({.verb = verb,
               .name = name_,
               .grant = grant_,
               .generation = generation_,
               .text = std::move(text)});
}

void SeatDisk::hear(const Message& message) {
  switch (message.verb) {
    case Verb::look: return follow_generation();
    case Verb::made:
      if (std::exchange(asked_, false)) use_queues(message.generation);
      return follow_generation();
    case Verb::gone: return fail(message.text);
    case Verb::refused:
      // With queues it can do without the service.
      if (!live_) return fail("the drive service refuses: " + message.text);
      return host_.log.error("the drive service does not know this seat: restart this server",
                             {{"disk", name_.text()}, {"why", message.text}});
    default: return;
  }
}

void SeatDisk::follow_generation() {
  if (!device_) return;
  const uint32_t generation = generation_now();
  if (live_ && generation == generation_) return;
  live_ = false;
  // Until the reset is over the controller may still use the old queues, and the caller's memory.
  if (generation % 2 == 1 || asked_) return;
  collect();
  queues_ = {};
  if (generation_ != 0 && grant_.volatile_cache != 0 && cached_writes_ != flushed_writes_ &&
      !SP_PLANTED_BUG(seat_believes_flush_across_reset))
    return fail("the controller was reset while its cache held writes that were not flushed");
  if (batch_ == nullptr) begin_batch();  // for what has ended
  if (!link_) return;
  for (QueueMemory& memory : own_->queues) memory.completions.fill({});
  asked_ = true;
  tell(Verb::queues);
}

void SeatDisk::use_queues(uint32_t generation) {
  generation_ = generation;
  live_ = true;
  for (uint32_t number = 0; number < grant_.queues; ++number)
    queues_[number] = {queue_id(grant_.seat, grant_.queues, number), grant_.doorbell_stride_bytes,
                       grant_.queue_entries, own_->queues[number].commands.data(),
                       own_->queues[number].completions.data()};
  if (batch_ == nullptr) begin_batch();
  repeat_commands();
  submit_waiting();
}

void SeatDisk::arm_tick() {
  tick_timer_.arm(seat_tick, [this] { tick(); });
}

// Ages are counted in ticks, so a time in which this process stood still does not count.
void SeatDisk::tick() {
  ++ticks_;
  if (!device_ || (free_slots_.size() == slots_.size() && waiting_.first == nullptr)) return;
  arm_tick();
  collect();
  follow_generation();
  if (live_) submit_put_off();
  uint32_t age = 0;
  for (const Slot& slot : slots_)
    if (slot.request != nullptr) age = std::max(age, ticks_ - slot.tick);
  // Reading a register takes a microsecond: only when something is late.
  if (device_ && (age > 1 || !live_) && may_read_status()) {
    const uint32_t status = device_->read(NVME_REG_CSTS);
    if (status == io::Pci::absent)
      fail("the drive is not there any more");
    else if (live_ && NVME_CSTS_CFS(status) != 0)
      tell(Verb::stuck, "the controller reports a fatal error");
    else if (live_ && (age - 1) * seat_tick >= patience())
      tell(Verb::stuck, fmt::format("a command of {} has no answer after {} ms", name_.text(),
                                    (age - 1) * seat_tick / std::chrono::milliseconds(1)));
  }
  submit_waiting();
  finish();
}

void SeatDisk::fail(const std::string& why) {
  host_.log.error("drive has failed", {{"disk", name_.text()}, {"why", why}});
  failure_ = why;
  collect();
  // The caller gets its memory back only when the drive cannot reach it.
  const Status unmapped = device_->unmap(window_ + window_own_bytes, window_arena_bytes);
  SP_ASSERT(unmapped.ok());
  live_ = false;
  queues_ = {};
  fail_requests();
  dial_timer_.cancel();
  own_ = nullptr;
  device_.reset();
  link_.reset();
}

// Until the drive has answered all commands, or a reset has ended them. If neither happens the
// IOMMU has to keep it off the memory.
void SeatDisk::await_commands() {
  ring();
  const int64_t pauses_until_stuck = std::min(options_.patience, patience()) / blocking_pause;
  for (int64_t pauses = 0; pauses < 3 * options_.patience / blocking_pause; ++pauses) {
    for (Queue& queue : queues_) queue.reap(*device_, [](const Completion&) {});
    const uint32_t generation = generation_now();
    if (queues_[0].open() + queues_[1].open() == 0) break;
    if (generation % 2 == 0 && generation != generation_) break;
    if (may_read_status() && device_->read(NVME_REG_CSTS) == io::Pci::absent) break;
    if (pauses == pauses_until_stuck) tell(Verb::stuck, name_.text() + " cannot be closed");
    if (!device_->pause()) return;
  }
  const Status unmapped = device_->unmap(window_ + window_own_bytes, window_arena_bytes);
  SP_ASSERT(unmapped.ok());
}

}  // namespace sp::nvme
