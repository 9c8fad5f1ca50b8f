// The seats of a drive, and the requests that a driven one serves.
#include <fmt/format.h>
#include <nvme/types.h>

#include <algorithm>

#include "platform/base/planted.h"
#include "storage/nvme/drive.h"

namespace sp::nvme {

namespace {

// A request whose command fails is served again after the reset.
constexpr uint32_t request_attempts_max = 2;
constexpr uint32_t transfer_exponent_max = 12;  // of pages: 16 MiB
// A log page that gets no answer costs a reset, which disturbs all disks of the drive.
constexpr io::Duration log_pause = std::chrono::hours(24);

}  // namespace

uint32_t Drive::seats_used() const {
  return static_cast<uint32_t>(std::count_if(ledger_->seats.begin(), ledger_->seats.end(),
                                             [](const auto& seat) { return seat.used != 0; }));
}

// 0: none. Only a free lock proves that nobody will ring again.
uint32_t Drive::dead_seat() {
  for (uint32_t seat = 1; seat <= seats_max; ++seat) {
    if (ledger_->seats[seat].used == 0) continue;
    if (!device_->is_locked(seat)) return seat;
    if (SP_PLANTED_BUG(drive_frees_seat_of_closed_socket) && holders_[seat].expired()) return seat;
  }
  return 0;
}

void Drive::sweep(uint32_t seat) {
  busy_ = true;
  if (SP_PLANTED_BUG(drive_unmaps_before_delete))
    (void)device_->unmap(window_of(seat), window_bytes);
  controller_->delete_queues(seat, [this, seat](Status status) {
    if (!status.ok()) {
      trouble(status.error());
    } else if (status = device_->unmap(window_of(seat), window_bytes); !status.ok()) {
      trouble(Error(Code::not_found, status.error().message()));  // no reset cures that
    } else {
      ledger_->seats[seat].used = 0;
      holders_[seat].reset();
      needed_at_ = host_.clock.now();
      host_.log.info("seat is swept", {{"drive", serial_}, {"seat", seat}});
    }
    resume();
  });
}

bool Drive::holds_seat(const Message& message) const {
  const Grant& grant = message.grant;
  return grant.seat >= 1 && grant.seat <= seats_max && ledger_->seats[grant.seat].used != 0 &&
         ledger_->seats[grant.seat].ticket == grant.ticket;
}

void Drive::serve(Request& request) {
  if (++request.attempts > request_attempts_max)
    return refuse(Code::io, "the controller of " + serial_ + " fails, also after a reset");
  if (request.log_read) return fetch_log(request);
  const Message& message = request.message;
  if (request.from.expired()) return requests_.pop_front();
  switch (message.verb) {
    case Verb::open: return open(message.name);
    case Verb::release:
      if (seats_used() == 0) return leave("it is released");
      return refuse(Code::refused,
                    fmt::format("a server uses {}: stop it first (sp-drive list names it)",
                                facts().seats.front().text()));
    case Verb::reset:
      if (request.attempts > 1) return answer({.verb = Verb::done});
      reset_reason_ = "an administrator asks for it";
      return;
    default: break;
  }
  if (!holds_seat(message)) return refuse(Code::stale, "that seat is not the caller's");
  switch (message.verb) {
    case Verb::queues: return make_queues(message.grant.seat);
    case Verb::back:
      holders_[message.grant.seat] = request.from;
      return answer({.verb = Verb::look});
    case Verb::stuck:
      if (message.generation == ledger_->generation) reset_reason_ = message.text;
      return requests_.pop_front();
    default: return refuse(Code::invalid, "the drive service takes no such message");
  }
}

void Drive::open(const Name& name) {
  needed_at_ = host_.clock.now();
  const std::span extents(ledger_->extents.data(), ledger_->extent_count);
  const auto found = std::find_if(extents.begin(), extents.end(), [&](const Extent& extent) {
    return extent.space == name.space && extent.partition == name.partition;
  });
  if (found == extents.end()) {
    std::string there;
    for (const Extent& extent : extents)
      there += " " + Name{serial_, extent.space, extent.partition}.text();
    return refuse(Code::not_found, "the drive has no such disk; it has" + there);
  }
  const auto position = static_cast<uint32_t>(found - extents.begin());
  for (uint32_t seat = 1; seat <= seats_max; ++seat) {
    if (ledger_->seats[seat].used == 0 || ledger_->seats[seat].extent != position) continue;
    if (SP_PLANTED_BUG(drive_grants_before_sweep) && !device_->is_locked(seat)) continue;
    return refuse(Code::refused, "it is in use by another process");
  }
  busy_ = true;
  const Command identify{
      .opcode = nvme_admin_identify, .space = name.space, .words = {NVME_IDENTIFY_CNS_NS}};
  controller_->fetch(identify, [this, position](const Result<Completion>& answer) {
    if (!answer.ok())
      trouble(answer.error());
    else if (answer->status() != 0)
      refuse(Code::io, fmt::format("its namespace is refused: status {:#x}", answer->status()));
    else
      grant(position);
    resume();
  });
}

// From the data of Identify Namespace, which the controller has just delivered.
Result<Grant> Drive::terms_of(const Extent& extent) const {
  const auto space = load<nvme_id_ns>(controller_->page());
  const auto controller = load<nvme_id_ctrl>(ledger_->identity);
  const nvme_lbaf& format = space.lbaf[(space.flbas & NVME_NS_FLBAS_LOWER_MASK) |
                                       (space.flbas & NVME_NS_FLBAS_HIGHER_MASK) >> 1];
  if (format.ms != 0) return Error(Code::invalid, "its sectors have metadata");
  if (format.ds != 9 && format.ds != 12)
    return Error(Code::invalid,
                 fmt::format("its sectors have 2^{} bytes, not 512 or 4096", unsigned{format.ds}));
  Grant grant;
  grant.sector_bytes = 1u << format.ds;
  grant.first_sector = extent.offset_bytes / grant.sector_bytes;
  grant.sector_count = extent.size_bytes / grant.sector_bytes;
  if (extent.offset_bytes % grant.sector_bytes != 0 ||
      grant.first_sector + grant.sector_count > space.nsze)
    return Error(Code::invalid, "it does not lie within its namespace");
  const uint32_t exponent = controller.mdts == 0 ? transfer_exponent_max : controller.mdts;
  grant.transfer_bytes_max = page_bytes << std::min(exponent, transfer_exponent_max);
  grant.boundary_sectors = space.noiob;
  if (const uint32_t stripe = controller.vs[3]; controller_->quirks().has_vendor_stripe &&
                                                space.noiob == 0 && stripe != 0 &&
                                                stripe <= transfer_exponent_max)
    grant.boundary_sectors = (page_bytes << stripe) / grant.sector_bytes;
  grant.queues = ledger_->queues_per_seat;
  grant.queue_entries = controller_->queue_entries();
  grant.doorbell_stride_bytes = controller_->doorbell_stride_bytes();
  grant.volatile_cache = (controller.vwc & NVME_CTRL_VWC_PRESENT) != 0;
  grant.deallocates = (controller.oncs & NVME_CTRL_ONCS_DSM) != 0;
  return grant;
}

void Drive::grant(uint32_t extent) {
  auto terms = terms_of(ledger_->extents[extent]);
  if (!terms.ok()) return refuse(terms.error().code(), terms.error().message());
  uint32_t seat = 1;
  while (seat <= ledger_->seat_count &&
         (ledger_->seats[seat].used != 0 || device_->is_locked(seat)))
    ++seat;
  if (seat > ledger_->seat_count)
    return refuse(Code::no_space,
                  fmt::format("the drive has queues for {} disks only: name all its disks by their "
                              "paths in /dev",
                              ledger_->seat_count));
  auto lent = device_->lend(seat);
  if (!lent.ok()) return refuse(lent.error().code(), lent.error().message());
  terms->seat = seat;
  terms->ticket = ++ledger_->tickets;
  ledger_->seats[seat].extent = extent;
  ledger_->seats[seat].queues_in = 0;
  ledger_->seats[seat].ticket = terms->ticket;
  ledger_->seats[seat].used = 1;
  holders_[seat] = requests_.front().from;
  host_.log.info("seat is granted",
                 {{"disk", requests_.front().message.name.text()}, {"seat", seat}});
  const auto model =
      Bytes(ledger_->identity).subspan(offsetof(nvme_id_ctrl, mn), sizeof(nvme_id_ctrl::mn));
  answer({.verb = Verb::granted,
          .grant = *terms,
          .text = std::string(unpadded(as_text(model))),
          .device = std::move(lent).value()});
}

// A service that died may have made some of them, without an answer.
void Drive::make_queues(uint32_t seat) {
  busy_ = true;
  controller_->delete_queues(seat, [this, seat](const Status& deleted) {
    if (!deleted.ok()) {
      trouble(deleted.error());
      return resume();
    }
    controller_->create_queues(seat, [this](const Status& created) {
      if (created.ok())
        answer({.verb = Verb::made, .generation = ledger_->generation});
      else
        trouble(created.error());
      resume();
    });
  });
}

void Drive::fetch_log(const Request& request) {
  LogTrouble& earlier = log_troubles_[request.log_page];
  // The first time, the whole controller may have hung.
  if (earlier.failures >= request_attempts_max && host_.clock.now() - earlier.last < log_pause)
    return refuse(Code::io,
                  serial_ + " has not answered for its health, and is asked again after a day");
  busy_ = true;
  const Command command{.opcode = nvme_admin_get_log_page,
                        .space = NVME_NSID_ALL,
                        .words = {(request.log_bytes / 4 - 1) << 16 | request.log_page}};
  controller_->fetch(command, [this, &earlier](const Result<Completion>& answer) {
    earlier = {answer.ok() ? 0 : earlier.failures + 1, host_.clock.now()};
    if (!answer.ok()) {
      trouble(answer.error());
    } else if (answer->status() != 0) {
      refuse(Code::io,
             fmt::format("{} refuses the log page: status {:#x}", serial_, answer->status()));
    } else {
      const Request served = std::move(requests_.front());
      requests_.pop_front();
      const Bytes page = controller_->page().first(served.log_bytes);
      served.log_read(std::vector<std::byte>(page.begin(), page.end()));
    }
    resume();
  });
}

}  // namespace sp::nvme
