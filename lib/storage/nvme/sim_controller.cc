// The model's registers, queues and IOMMU.
#include "storage/nvme/sim_controller.h"

#include <nvme/types.h>

namespace sp::nvme {

namespace {

constexpr uint32_t model_stride_bytes = 4;

}  // namespace

SimController::SimController(io::Host& host, ModelOptions options)
    : host_(host), options_(std::move(options)), timer_(host.reactor) {}

uint32_t SimController::read(uint32_t offset) {
  if (vanished_) return io::Pci::absent;
  switch (offset) {
    case NVME_REG_CAP: return (options_.queue_entries - 1) | 255u << NVME_CAP_TO_SHIFT;
    case NVME_REG_CAP + 4: return NVME_CAP_CSS_NVM << (NVME_CAP_CSS_SHIFT - 32);
    case NVME_REG_CC: return configuration_;
    case NVME_REG_CSTS:
      disturbed_ = disturbed_ || host_.clock.now() < rests_until_;
      return uint32_t{ready_} << NVME_CSTS_RDY_SHIFT | uint32_t{fatal_} << NVME_CSTS_CFS_SHIFT |
             (shut_down_ ? NVME_CSTS_SHST_CMPLT << NVME_CSTS_SHST_SHIFT : 0);
    default: return 0;
  }
}

void SimController::write(uint64_t user, uint32_t offset, uint32_t value) {
  if (vanished_) return;
  if (offset >= first_doorbell) return ring(user, offset, value);
  if (offset == NVME_REG_CC) return configure(value);
  SP_ASSERT(!ready_);
  registers_[offset] = value;
}

Status SimController::map(uint64_t user, MutableBytes memory, uint64_t address, Buffer pinned) {
  SP_ASSERT((reinterpret_cast<uintptr_t>(memory.data()) | memory.size() | address) % page_bytes ==
            0);
  const auto behind = mappings_.lower_bound(address + memory.size());
  if (behind != mappings_.begin()) {
    const auto& [begin, before] = *std::prev(behind);
    if (begin + before.memory.size() > address)
      return Error(Code::exists, "these I/O addresses are mapped already");
  }
  mappings_[address] = {address, memory, user, std::move(pinned)};
  return {};
}

void SimController::unmap(uint64_t address, uint64_t size_bytes) {
  for (const Job& job : jobs_) {
    for (const Part& part : job.parts) {
      const bool a_running_command_keeps_its_memory = part.address - address >= size_bytes;
      SP_ASSERT(a_running_command_keeps_its_memory);
    }
  }
  mappings_.erase(mappings_.lower_bound(address), mappings_.lower_bound(address + size_bytes));
}

const SimController::Mapping& SimController::mapping_of(uint64_t address, uint64_t size) const {
  auto at = mappings_.upper_bound(address);
  const bool dma_stays_in_mapped_memory =
      at != mappings_.begin() && (--at, address + size <= at->first + at->second.memory.size());
  SP_ASSERT(dma_stays_in_mapped_memory);
  return at->second;
}

std::byte* SimController::reach(uint64_t address, uint64_t size) const {
  const Mapping& mapping = mapping_of(address, size);
  return mapping.memory.data() + (address - mapping.address);
}

void SimController::configure(uint32_t value) {
  const bool was_enabled = NVME_CC_EN(std::exchange(configuration_, value)) != 0;
  if (was_enabled && NVME_CC_EN(value) == 0 && options_.rest_time.count() > 0)
    rests_until_ = host_.clock.now() + options_.rest_time;
  if (NVME_CC_EN(value) == 0 || was_enabled || disturbed_) return settle();
  const bool the_last_reset_was_awaited = !ready_;
  SP_ASSERT(the_last_reset_was_awaited);
  const auto ring_at = [this](uint32_t offset, uint32_t entries) {
    return Ring{.address = registers_[offset] | uint64_t{registers_[offset + 4]} << 32,
                .entries = entries + 1};
  };
  submissions_[0] = ring_at(NVME_REG_ASQ, registers_[NVME_REG_AQA] & 0xfff);
  completions_[0] = ring_at(NVME_REG_ACQ, registers_[NVME_REG_AQA] >> 16);
  ready_ = true;
}

// A reset or a shutdown ends when the medium has nothing under way.
void SimController::settle() {
  if (!jobs_.empty() || !ready_) return;
  if (NVME_CC_EN(configuration_) != 0) {
    shut_down_ = NVME_CC_SHN(configuration_) != 0;
    return;
  }
  submissions_.clear();
  completions_.clear();
  ready_ = hung_ = fatal_ = shut_down_ = false;
  ++resets_;
  if (options_.closes_medium) medium_.reset();
}

void SimController::reset_function() {
  medium_.reset();
  jobs_.clear();
  timer_.cancel();
  configuration_ = 0;
  settle();
  mappings_.clear();
  vanished_ = disturbed_ = false;
}

void SimController::vanish() {
  medium_.reset();
  jobs_.clear();
  hung_ = vanished_ = true;
}

void SimController::close_medium() {
  medium_.reset();
  for (auto& [id, ring] : submissions_)
    while (id != 0 && works() && ring.head != ring.tail) post(id, take(ring).id, NVME_SC_INTERNAL);
  while (!jobs_.empty()) end(jobs_.begin(), NVME_SC_INTERNAL);
}

bool SimController::works() const {
  return ready_ && !hung_ && NVME_CC_EN(configuration_) != 0 && NVME_CC_SHN(configuration_) == 0;
}

// The doorbell of a queue that does not exist is an error that nobody is told of.
void SimController::ring(uint64_t user, uint32_t offset, uint32_t value) {
  const uint32_t bell = (offset - first_doorbell) / model_stride_bytes;
  auto& rings = bell % 2 == 0 ? submissions_ : completions_;
  const auto found = rings.find(static_cast<uint16_t>(bell / 2));
  if (found == rings.end()) return;
  Ring& ring = found->second;
  SP_ASSERT_OP(value, <, ring.entries);
  const bool the_queue_is_the_ringers = bell < 2 || mapping_of(ring.address, 1).user == user;
  SP_ASSERT(the_queue_is_the_ringers);
  if (bell % 2 == 1) {
    ring.head = value;
    return;
  }
  ring.tail = value;
  const auto delay_max = static_cast<uint64_t>(options_.fetch_delay_max.count());
  if (delay_max == 0) return fetch();
  if (!timer_.armed()) timer_.arm(io::Duration(host_.random.below(delay_max)), [this] { fetch(); });
}

void SimController::fetch() {
  if (!works()) return;
  for (auto& [id, ring] : submissions_)
    while (id != 0 && ring.head != ring.tail) begin(id, take(ring));
  administer();
}

Command SimController::take(Ring& ring) {
  const std::byte* const entry = reach(ring.address + ring.head * sizeof(Command), sizeof(Command));
  ring.head = (ring.head + 1) % ring.entries;
  return load<Command>({entry, sizeof(Command)});
}

void SimController::post(uint16_t queue, uint16_t id, uint16_t status, uint32_t result) {
  const Ring& from = submissions_.at(queue);
  Ring& ring = completions_.at(from.completions);
  const bool the_completion_queue_has_room = (ring.tail + 1) % ring.entries != ring.head;
  SP_ASSERT(the_completion_queue_has_room);
  if (status != 0 && status != NVME_SC_NS_NOT_READY && status != NVME_SC_DATA_XFER_ERROR)
    status |= NVME_SC_DNR;
  const Completion completion{.result = result,
                              .head = static_cast<uint16_t>(from.head),
                              .queue = queue,
                              .id = id,
                              .status_and_phase = static_cast<uint16_t>(status << 1 | ring.phase)};
  std::memcpy(reach(ring.address + ring.tail * sizeof completion, sizeof completion), &completion,
              sizeof completion);
  if (++ring.tail == ring.entries) {
    ring.tail = 0;
    ring.phase ^= 1;
  }
  if (ring.vector == 0) return;
  if (interrupts_to_lose_ > 0)
    --interrupts_to_lose_;
  else if (on_interrupt)
    on_interrupt(ring.vector);
}

}  // namespace sp::nvme
