#include "storage/nvme/controller.h"

#include <fmt/format.h>
#include <nvme/types.h>

#include <algorithm>

#include "storage/nvme/name.h"

namespace sp::nvme {

namespace {

using namespace std::chrono_literals;

constexpr io::Duration look_pause_least = 50us, look_pause_most = 10ms;
constexpr io::Duration shutdown_limit = 30s;
// Quirks::rests_after_disable. The notice lets the servers see that a reset has begun.
constexpr io::Duration rest_notice = 200ms, rest_time = 2500ms;
// Services that die one after the other leave one command each. More than these: it hangs.
constexpr uint64_t inherited_commands_max = 4;

constexpr uint32_t enabled_configuration = 1 << NVME_CC_EN_SHIFT |
                                           6 << NVME_CC_IOSQES_SHIFT |  // 2^6 bytes a command
                                           4 << NVME_CC_IOCQES_SHIFT;
// Bits of dword 11 of the commands that create queues.
constexpr uint32_t queue_is_contiguous = 1, queue_interrupts = 2, queue_medium_priority = 2 << 1;

constexpr uint64_t admin_address(size_t offset) { return window_of(0) + offset; }

}  // namespace

Controller::Controller(io::Host& host, io::Pci& pci, io::Duration patience)
    : host_(host),
      pci_(pci),
      ledger_(ledger_of(pci)),
      patience_(patience),
      capabilities_(pci.read(NVME_REG_CAP) | uint64_t{pci.read(NVME_REG_CAP + 4)} << 32),
      quirks_(quirks_of(pci.id())),
      timer_(host.reactor) {}

Status Controller::check_capabilities() const {
  if (capabilities_ == UINT64_MAX) return Error(Code::not_found, "the controller is not there");
  if ((NVME_CAP_CSS(capabilities_) & NVME_CAP_CSS_NVM) == 0)
    return Error(Code::invalid, "the controller lacks the NVM command set");
  if (NVME_CAP_MPSMIN(capabilities_) != 0)
    return Error(Code::invalid, "the controller takes no pages of 4096 bytes");
  if (pci_.vector_count() < 2)
    return Error(Code::invalid, "the controller has fewer than two MSI-X vectors");
  return {};
}

Status Controller::condition() {
  const uint32_t status = pci_.read(NVME_REG_CSTS);
  if (status == io::Pci::absent) return Error(Code::not_found, "the controller is not there");
  if (NVME_CSTS_CFS(status) != 0) return Error(Code::io, "the controller reports a fatal error");
  if (NVME_CSTS_RDY(status) == 0) return Error(Code::io, "the controller has stopped");
  return {};
}

uint32_t Controller::doorbell_stride_bytes() const { return 4u << NVME_CAP_DSTRD(capabilities_); }

uint32_t Controller::queue_entries() const {
  return std::min<uint32_t>(NVME_CAP_MQES(capabilities_) + 1, queue_entries_max);
}

io::Duration Controller::ready_limit() const { return (NVME_CAP_TO(capabilities_) + 1) * 500ms; }

void Controller::await(const char* what, io::Duration limit, Condition reached, Done done) {
  wait_ = {what, host_.clock.now() + limit, std::move(reached), std::move(done)};
  look(look_pause_least);
}

void Controller::look(io::Duration pause) {
  timer_.arm(pause, [this, pause] {
    // The time first: a process that was stopped in between must not blame the controller.
    const bool late = host_.clock.now() > wait_.until;
    const uint32_t status = pci_.read(NVME_REG_CSTS);
    if (status == io::Pci::absent)
      return wait_.done.call_once(Error(Code::not_found, "the controller is not there"));
    if (wait_.reached(status)) return wait_.done.call_once({});
    if (late)
      return wait_.done.call_once(
          Error(Code::timed_out, fmt::format("the controller does not {} in time", wait_.what)));
    look(std::min(2 * pause, look_pause_most));
  });
}

bool Controller::has_completed(uint64_t number) const {
  return ledger_.admin.completions[number % admin_entries].phase() != number / admin_entries % 2;
}

// The doorbell's value is new whether or not a predecessor rang for its last command.
uint64_t Controller::ring(Command command) {
  const uint64_t number = ledger_.submitted;
  command.id = static_cast<uint16_t>(number % 0x8000);
  ledger_.admin.commands[number % admin_entries] = command;
  ledger_.submitted = number + 1;
  pci_.write(submission_doorbell(0, doorbell_stride_bytes()), (number + 1) % admin_entries);
  return number;
}

// There are as many completions as commands when the last place is filled. Those of predecessors
// may come after ours, so ours is found by its id.
void Controller::submit(Command command, Answered answered) {
  answered_ = std::move(answered);
  const uint64_t number = ring(command);
  const auto ended = [this, number](uint32_t status) {
    return has_completed(number) || NVME_CSTS_CFS(status) != 0;
  };
  await("answer a command", patience_, ended, [this, number](Status status) {
    if (!status.ok()) return answered_.call_once(std::move(status).error());
    if (!has_completed(number))
      return answered_.call_once(Error(Code::io, "the controller reports a fatal error"));
    for (uint64_t back = 0; back <= std::min(number, inherited_commands_max); ++back) {
      const Completion completion = ledger_.admin.completions[(number - back) % admin_entries];
      if (completion.id != number % 0x8000) continue;
      pci_.write(completion_doorbell(0, doorbell_stride_bytes()), (number + 1) % admin_entries);
      return answered_.call_once(completion);
    }
    answered_.call_once(Error(Code::io, "the controller answers a command that it was not given"));
  });
}

void Controller::fetch(Command command, Answered answered) {
  command.first_page = admin_address(offsetof(Ledger::Admin, data));
  submit(command, std::move(answered));
}

// Ends the operation if so.
bool Controller::failed(const char* what, const Result<Completion>& answer) {
  if (answer.ok() && answer->status() == 0) return false;
  done_.call_once(answer.ok()
                      ? Error(Code::io, fmt::format("the controller refuses {}: status {:#x}", what,
                                                    answer->status()))
                      : answer.error());
  return true;
}

void Controller::resume(Done done) {
  done_ = std::move(done);
  const uint64_t submitted = ledger_.submitted;
  if (submitted >= inherited_commands_max && !has_completed(submitted - inherited_commands_max))
    return timer_.arm(0s, [this] {
      done_.call_once(Error(Code::timed_out, "the controller has not answered earlier services"));
    });
  submit({.opcode = nvme_admin_get_features, .words = {NVME_FEAT_FID_NUM_QUEUES}},
         [this](const Result<Completion>& answer) {
           if (!failed("Get Features", answer)) done_.call_once({});
         });
}

void Controller::disable(Done done) {
  disabled_ = std::move(done);
  if (!quirks_.rests_after_disable) return clear_enable();
  const bool predecessor_died_resting = ledger_.rests.exchange(1) != 0;
  timer_.arm(predecessor_died_resting ? rest_time : rest_notice, [this] { clear_enable(); });
}

// Clearing CC.EN while the controller is becoming ready has undefined results.
void Controller::clear_enable() {
  const bool enabled = NVME_CC_EN(pci_.read(NVME_REG_CC)) != 0;
  const auto settled = [enabled](uint32_t status) {
    return !enabled || NVME_CSTS_RDY(status) != 0 || NVME_CSTS_CFS(status) != 0;
  };
  await("become ready", ready_limit(), settled, [this](const Status&) {
    pci_.write(NVME_REG_CC, 0);
    if (!quirks_.rests_after_disable) return await_stop();
    timer_.arm(rest_time, [this] { await_stop(); });
  });
}

void Controller::await_stop() {
  ledger_.rests = 0;
  await(
      "stop", ready_limit(), [](uint32_t status) { return NVME_CSTS_RDY(status) == 0; },
      std::move(disabled_));
}

void Controller::reset(Done done) {
  done_ = std::move(done);
  ledger_.generation |= 1;
  disable([this](Status status) {
    if (!status.ok()) return done_.call_once(std::move(status));
    enable();
  });
}

void Controller::enable() {
  ledger_.admin.completions.fill({});
  ledger_.submitted = 0;
  const auto write_address = [this](uint32_t offset, uint64_t address) {
    pci_.write(offset, static_cast<uint32_t>(address));
    pci_.write(offset + 4, static_cast<uint32_t>(address >> 32));
  };
  pci_.write(NVME_REG_AQA, (admin_entries - 1) << 16 | (admin_entries - 1));
  write_address(NVME_REG_ASQ, admin_address(offsetof(Ledger::Admin, commands)));
  write_address(NVME_REG_ACQ, admin_address(offsetof(Ledger::Admin, completions)));
  pci_.write(NVME_REG_CC, enabled_configuration);
  await(
      "become ready", ready_limit(), [](uint32_t status) { return NVME_CSTS_RDY(status) != 0; },
      [this](Status status) {
        if (!status.ok()) return done_.call_once(std::move(status));
        count_queues();
      });
}

void Controller::count_queues() {
  constexpr uint32_t wanted = 2 * seats_max - 1;  // counted from 0
  submit({.opcode = nvme_admin_set_features,
          .words = {NVME_FEAT_FID_NUM_QUEUES, wanted << 16 | wanted}},
         [this](const Result<Completion>& answer) {
           if (failed("Set Features", answer)) return;
           identify(std::min(answer->result & 0xffff, answer->result >> 16) + 1);
         });
}

void Controller::identify(uint32_t queue_count) {
  const Command command{.opcode = nvme_admin_identify, .words = {NVME_IDENTIFY_CNS_CTRL}};
  fetch(command, [this, queue_count](const Result<Completion>& answer) {
    if (failed("Identify", answer)) return;
    const std::string_view serial =
        unpadded(as_text(page().subspan(offsetof(nvme_id_ctrl, sn), serial_bytes_max)));
    if (serial != ledger_.serial_text())
      return done_.call_once(
          Error(Code::not_found, fmt::format("the drive {} is in its place", serial)));
    ledger_.identity = ledger_.admin.data;
    if (ledger_.seat_count == 0) {
      ledger_.queues_per_seat =
          queue_count >= 2 * std::min(ledger_.extent_count, seats_max) ? 2 : 1;
      ledger_.seat_count =
          std::min({seats_max, queue_count / ledger_.queues_per_seat, pci_.vector_count() - 1});
    }
    ++ledger_.generation;
    done_.call_once({});
  });
}

void Controller::shut_down(Done done) {
  done_ = std::move(done);
  ledger_.generation |= 1;
  if (ledger_.rests != 0) return disable(std::move(done_));
  const bool works = condition().ok();
  if (works)
    pci_.write(NVME_REG_CC, enabled_configuration | NVME_CC_SHN_NORMAL << NVME_CC_SHN_SHIFT);
  const auto complete = [works](uint32_t status) {
    return !works || NVME_CSTS_SHST(status) == NVME_CSTS_SHST_CMPLT;
  };
  await("shut down", shutdown_limit, complete,
        [this](const Status&) { disable(std::move(done_)); });
}

void Controller::delete_queues(uint32_t seat, Done done) {
  done_ = std::move(done);
  if (ledger_.seats[seat].queues_in == ledger_.generation) return delete_next(seat, 0);
  timer_.arm(0s, [this] { done_.call_once({}); });
}

// Two steps for each queue: submissions first, since they refer to the completions.
void Controller::delete_next(uint32_t seat, uint32_t step) {
  if (step == 2 * ledger_.queues_per_seat) return done_.call_once({});
  const uint8_t opcode = step % 2 == 0 ? nvme_admin_delete_sq : nvme_admin_delete_cq;
  submit({.opcode = opcode, .words = {queue_id(seat, ledger_.queues_per_seat, step / 2)}},
         [this, seat, step](const Result<Completion>& answer) {
           constexpr uint16_t no_such_queue =
               NVME_SCT_CMD_SPECIFIC << NVME_SCT_SHIFT | NVME_SC_QID_INVALID;
           constexpr uint16_t no_such_completions =
               NVME_SCT_CMD_SPECIFIC << NVME_SCT_SHIFT | NVME_SC_CQ_INVALID;
           const bool absent = answer.ok() && (answer->status() == no_such_queue ||
                                               answer->status() == no_such_completions);
           if (absent || !failed("to delete a queue", answer)) delete_next(seat, step + 1);
         });
}

void Controller::create_queues(uint32_t seat, Done done) {
  done_ = std::move(done);
  ledger_.seats[seat].queues_in = ledger_.generation;
  create_next(seat, 0);
}

void Controller::create_next(uint32_t seat, uint32_t step) {
  if (step == 2 * ledger_.queues_per_seat) return done_.call_once({});
  const uint32_t number = step / 2;
  const uint32_t id = queue_id(seat, ledger_.queues_per_seat, number);
  Command command;
  command.first_page = window_of(seat) + number * sizeof(QueueMemory);
  command.words[0] = (queue_entries() - 1) << 16 | id;
  if (step % 2 == 0) {
    command.opcode = nvme_admin_create_cq;
    command.first_page += offsetof(QueueMemory, completions);
    command.words[1] = queue_is_contiguous | (number == 0 ? seat << 16 | queue_interrupts : 0);
  } else {
    command.opcode = nvme_admin_create_sq;
    command.words[1] = queue_is_contiguous | id << 16;
    if (quirks_.needs_medium_priority) command.words[1] |= queue_medium_priority;
  }
  submit(command, [this, seat, step](const Result<Completion>& answer) {
    if (!failed("to create a queue", answer)) create_next(seat, step + 1);
  });
}

}  // namespace sp::nvme
