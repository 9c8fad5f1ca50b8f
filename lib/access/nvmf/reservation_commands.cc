// Reservations (Base 7.5 to 7.8, 8.1.22). Their rules are those of target/reservations.h; a nexus
// is a host id in hex. They always persist.
#include "access/nvmf/controller.h"

namespace sp::nvmf {
namespace {

using Action = target::ReservationRequest::Action;

constexpr size_t notices_max = 256, report_entry_bytes = 64;

std::optional<Action> action_of(uint8_t opcode, uint32_t number) {
  constexpr Action of_register[] = {Action::add_key, Action::remove_key, Action::replace_key};
  constexpr Action of_acquire[] = {Action::reserve, Action::preempt, Action::preempt_and_abort};
  constexpr Action of_release[] = {Action::release, Action::clear};
  if (number > (opcode == nvm::release ? 1 : 2)) return std::nullopt;
  if (opcode == nvm::release) return of_release[number];
  return opcode == nvm::acquire ? of_acquire[number] : of_register[number];
}

}  // namespace

void Controller::change_reservation(Command& command, target::Access& access) {
  const Submission& entry = command.entry;
  const bool registers = entry.opcode == nvm::register_key, releases = entry.opcode == nvm::release;
  if (entry.data_size != (releases ? 8 : 16))
    return command.queue->finish(command, Answer::invalid_data_size);
  const auto action = action_of(entry.opcode, entry.dw10 & 7);
  const bool ignores_key = (entry.dw10 & 8) != 0;
  const bool has_type = !registers && action != Action::clear;
  const auto type = target::ReservationType{static_cast<uint8_t>(has_type ? entry.dw10 >> 8 : 0)};
  const bool known_type = type != target::ReservationType::none &&
                          type <= target::ReservationType::exclusive_access_all;
  if (!action || (has_type && !known_type) || (ignores_key && !registers))
    return command.queue->finish(command, Answer::invalid_field);
  const Bytes keys = command.data.bytes();
  access.reserve({*action, load<uint64_t>(keys), releases ? 0 : field_at<uint64_t>(keys, 8),
                  ignores_key, type},
                 finisher(command));
}

void Controller::report_reservation(Command& command, target::Access& access) {
  if ((command.entry.dw10 + uint64_t{1}) * 4 != command.entry.data_size)
    return command.queue->finish(command, Answer::invalid_data_size);
  if ((command.entry.dw11 & 1) == 0) return command.queue->finish(command, Answer::host_id_format);
  access.report([this, &command, &access](const target::Outcome& outcome) {
    if (!outcome.ok()) return command.queue->finish(command, answer_of(outcome.verdict));
    const map::Reservation& row = access.reservation();
    Page page(report_entry_bytes);
    page.put<uint32_t>(0, row.generation);
    page.put<uint8_t>(4, row.type);
    page.put<uint16_t>(5, static_cast<uint16_t>(row.registrants.size()));
    page.put<uint8_t>(9, 1);  // persists
    for (const auto& [nexus, key] : row.registrants) {
      HostId host{};
      if (!from_hex(nexus, host)) host = {};  // it has registered by iSCSI
      const size_t entry = page.grow(report_entry_bytes);
      page.put<uint16_t>(entry, host == registrant_ ? id_ : 0xffff);
      page.put<uint8_t>(entry + 2, target::holds(row, nexus) ? 1 : 0);
      page.put<uint64_t>(entry + 8, key);
      page.put<HostId>(entry + 16, host);
    }
    command.queue->give_page(command, page.bytes());
  });
}

void Controller::noticed(uint32_t nsid, target::Notice notice) {
  uint8_t type = 0;
  switch (notice) {
    case target::Notice::registration_preempted: type = 1; break;
    case target::Notice::reservation_released: type = 2; break;
    case target::Notice::reservation_preempted: type = 3; break;
    case target::Notice::commands_aborted:
    case target::Notice::reset: return fail_commands(nsid, Answer::preempted, false);
  }
  if ((find(nsid)->notices_masked >> type & 1) != 0) return;
  ++notice_count_;  // a gap tells the host that it has missed some
  if (notices_.size() < notices_max) notices_.push_back({notice_count_, type, nsid});
  raise(log_page::reservation);
}

}  // namespace sp::nvmf
