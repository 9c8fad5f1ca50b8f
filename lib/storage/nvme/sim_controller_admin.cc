// The model's admin commands.
#include <nvme/types.h>

#include "storage/nvme/sim_controller.h"

namespace sp::nvme {

namespace {

constexpr uint16_t specific_status(uint16_t code) {
  return NVME_SCT_CMD_SPECIFIC << NVME_SCT_SHIFT | code;
}

template <size_t size>
void put_padded(char (&field)[size], std::string text) {
  text.resize(size, ' ');
  std::memcpy(field, text.data(), size);
}

}  // namespace

// The deletion of a queue waits for its running commands, and what is behind it waits too.
void SimController::administer() {
  if (!works()) return;
  Ring& ring = submissions_.at(0);
  while (ring.head != ring.tail) {
    Ring ahead = ring;
    const Command command = take(ahead);
    if (command.opcode == nvme_admin_get_log_page &&
        static_cast<int>(command.words[0] & 0xff) == hanging_log_page_)
      return;
    if (command.opcode == nvme_admin_delete_sq) {
      const auto queue = submissions_.find(static_cast<uint16_t>(command.words[0]));
      if (queue != submissions_.end() && queue->second.running > 0) return;
    }
    ring.head = ahead.head;
    uint32_t result = 0;
    const uint16_t status = carry_out(command, result);
    post(0, command.id, status, result);
  }
}

uint16_t SimController::carry_out(const Command& command, uint32_t& result) {
  const auto id = static_cast<uint16_t>(command.words[0]);
  switch (command.opcode) {
    case nvme_admin_create_cq:
    case nvme_admin_create_sq: return create_queue(command);
    case nvme_admin_delete_sq:
      if (id == 0 || submissions_.erase(id) == 0) return specific_status(NVME_SC_QID_INVALID);
      if (!has_io_queues() && options_.closes_medium) medium_.reset();
      return 0;
    case nvme_admin_delete_cq:
      for (const auto& [number, ring] : submissions_)
        if (ring.completions == id) return specific_status(NVME_SC_INVALID_QUEUE);
      return completions_.erase(id) == 0 ? specific_status(NVME_SC_QID_INVALID) : 0;
    case nvme_admin_identify: return identify(command);
    case nvme_admin_get_features:
    case nvme_admin_set_features:
      if ((id & 0xff) != NVME_FEAT_FID_NUM_QUEUES) return NVME_SC_INVALID_FIELD;
      result = (options_.queue_count - 1) * 0x10001;
      return 0;
    case nvme_admin_get_log_page: {
      if ((id & 0xff) != NVME_LOG_LID_SMART) return specific_status(NVME_SC_INVALID_LOG_PAGE);
      constexpr uint16_t kelvin = 310;
      nvme_smart_log log{.avail_spare = 100, .spare_thresh = 10};
      std::memcpy(log.temperature, &kelvin, sizeof kelvin);
      const size_t size = std::min<size_t>(((command.words[0] >> 16) + 1) * 4, sizeof log);
      std::memcpy(reach(command.first_page, size), &log, size);
      return 0;
    }
    default: return NVME_SC_INVALID_OPCODE;
  }
}

uint16_t SimController::create_queue(const Command& command) {
  const auto id = static_cast<uint16_t>(command.words[0]);
  const bool completes = command.opcode == nvme_admin_create_cq;
  auto& rings = completes ? completions_ : submissions_;
  if (id == 0 || id > options_.queue_count || rings.contains(id))
    return specific_status(NVME_SC_QID_INVALID);
  Ring ring{.address = command.first_page, .entries = (command.words[0] >> 16) + 1};
  if (ring.entries < 2 || ring.entries > options_.queue_entries)
    return specific_status(NVME_SC_QUEUE_SIZE);
  const auto upper = static_cast<uint16_t>(command.words[1] >> 16);
  if (completes) {
    ring.vector = (command.words[1] & 2) != 0 ? upper : 0;
    if (ring.vector >= vector_count) return specific_status(NVME_SC_INVALID_VECTOR);
  } else {
    if ((command.words[1] >> 1 & 3) != options_.queue_priority) return NVME_SC_INVALID_FIELD;
    ring.completions = upper;
    if (upper == 0 || !completions_.contains(upper)) return specific_status(NVME_SC_CQ_INVALID);
  }
  rings[id] = ring;
  return 0;
}

uint16_t SimController::identify(const Command& command) {
  std::byte* const page = reach(command.first_page, page_bytes);
  if (command.words[0] == NVME_IDENTIFY_CNS_CTRL) {
    nvme_id_ctrl controller{};
    put_padded(controller.sn, options_.serial);
    put_padded(controller.mn, "model of a controller");
    controller.mdts = options_.transfer_exponent;
    controller.nn = 1;
    controller.vs[3] = options_.stripe_exponent;
    controller.oncs = NVME_CTRL_ONCS_DSM;
    controller.vwc = options_.volatile_cache ? NVME_CTRL_VWC_PRESENT : 0;
    std::memcpy(page, &controller, page_bytes);
    return 0;
  }
  if (command.words[0] != NVME_IDENTIFY_CNS_NS) return NVME_SC_INVALID_FIELD;
  if (command.space != 1) return NVME_SC_INVALID_NS;
  nvme_id_ns space{};
  space.nsze = space.ncap = options_.size_bytes / options_.sector_bytes;
  space.noiob = options_.boundary_sectors;
  space.lbaf[0].ds = static_cast<uint8_t>(std::countr_zero(options_.sector_bytes));
  std::memcpy(page, &space, page_bytes);
  return 0;
}

}  // namespace sp::nvme
