// PERSISTENT RESERVE IN and OUT (SPC-4 6.15, 6.16), RESERVE and RELEASE (SPC-2): their forms. The
// rules are in target/reservations.h.
#include <charconv>

#include "access/scsi/server.h"

namespace sp::scsi {

using target::ReservationType;

namespace {

// By target::ReservationType.
constexpr uint8_t scsi_types[] = {0, 1, 3, 5, 6, 7, 8};

uint8_t scsi_type(const map::Reservation& row) {
  return row.type < std::size(scsi_types) ? scsi_types[row.type] : 0;
}

ReservationType type_named(uint8_t scope_and_type) {
  const auto* const found = std::ranges::find(scsi_types, scope_and_type);
  if (found == std::end(scsi_types)) return ReservationType::none;
  return static_cast<ReservationType>(found - std::begin(scsi_types));
}

void add_holder(Page& page, const map::Reservation& row) {
  if (row.type == 0) return;
  const auto holder = row.registrants.find(row.holder);
  page.add(8, holder == row.registrants.end() ? 0 : holder->second);
  page.add(5, 0).add(1, scsi_type(row)).add(2, 0);
}

// With the TransportID of an iSCSI initiator port (SPC-4 7.6.4.6).
void add_registrant(Page& page, const map::Reservation& row, const std::string& nexus,
                    uint64_t key) {
  const size_t comma = nexus.rfind(',');
  uint16_t port = 0;
  if (comma != std::string::npos)
    std::from_chars(nexus.data() + comma + 1, nexus.data() + nexus.size(), port);
  Page id(4);
  id.set(0, 1, 0x45).add_padded(std::string_view(nexus).substr(0, comma));
  id.grow(24).count_rest(2, 2);
  Page status(24);
  status.set(0, 8, key).set(18, 2, port).set(20, 4, id.size());
  if (target::holds(row, nexus)) status.set(12, 1, 1).set(13, 1, scsi_type(row));
  page.add(status).add(id);
}

Page capabilities() {
  Page page(8);
  page.set(0, 2, 8).set(2, 1, 0x11);  // CRH, PTPL_C
  page.set(3, 1, 0xb1);               // TMV; ALLOW COMMANDS 011b; PTPL_A: they are always kept
  page.set(4, 2, 0xea01);             // all six types
  return page;
}

void tell_reservations(Server& server, Job& job, target::Outcome&) {
  enum Action : uint8_t { read_keys, read_reservation, report_capabilities, read_full_status };
  const uint8_t action = job.cdb()[1] & 0x1f;
  const uint64_t allocated = field(job.cdb(), 7, 2);
  if (action == report_capabilities) return server.answer(job, capabilities(), allocated);
  const map::Reservation& row = server.access().reservation();
  Page page(8);
  if (action == read_reservation) add_holder(page, row);
  for (const auto& [nexus, key] : row.registrants) {
    if (action == read_keys) page.add(8, key);
    if (action == read_full_status) add_registrant(page, row, nexus, key);
  }
  server.answer(job, page.set(0, 4, row.generation).count_rest(4, 4), allocated);
}

// For a third party, or of extents.
bool asks_for_more(Octets cdb) { return (cdb[1] & 0x1f) != 0; }

void answer_conflict(Server& server, Job& job) {
  job.reply.status = reservation_conflict;
  server.answer(job);
}

}  // namespace

void reserve_in(Server& server, Job& job) {
  job.tickets.push_back(server.access().report(server.then(job, tell_reservations)));
}

void reserve_out(Server& server, Job& job) {
  using Action = target::ReservationRequest::Action;
  constexpr Action actions[] = {Action::set_key, Action::reserve, Action::release,
                                Action::clear,   Action::preempt, Action::preempt_and_abort,
                                Action::set_key};
  constexpr size_t list_bytes = 24;
  constexpr uint8_t register_and_ignore = 6, other_initiators = 0x08, all_ports = 0x04;
  const Octets cdb = job.cdb(), list = octets_of(job.data);
  const uint8_t code = cdb[1] & 0x1f;
  const Action action = actions[code];
  if (list.size() < list_bytes) return server.fail(job, sense::list_length);
  if ((list[20] & (other_initiators | (action == Action::set_key ? all_ports : 0))) != 0)
    return server.fail(job, sense::invalid_parameter);
  if (job.reply.wanted_bytes != list_bytes) return server.fail(job, sense::list_length);
  const ReservationType type = type_named(cdb[2]);
  if (type == ReservationType::none && (action == Action::reserve || action >= Action::preempt))
    return server.fail(job, sense::invalid_field(2));
  job.tickets.push_back(server.access().reserve(
      {action, field(list, 0, 8), field(list, 8, 8), code == register_and_ignore, type},
      server.then(job)));
}

void reserve_unit(Server& server, Job& job) {
  if (asks_for_more(job.cdb())) return server.fail(job, sense::invalid_field(1));
  if (!server.access().reserve_unit()) return answer_conflict(server, job);
  server.check(job, target::Need::write);
}

void release_unit(Server& server, Job& job) {
  if (asks_for_more(job.cdb())) return server.fail(job, sense::invalid_field(1));
  if (!server.access().release_unit()) return answer_conflict(server, job);
  server.answer(job);
}

}  // namespace sp::scsi
