#include "access/scsi/operations.h"

#include "access/scsi/server.h"

namespace sp::scsi {
namespace {

Run report_operations;

template <size_t at, size_t size>
uint64_t wants_list(Octets cdb) {
  return field(cdb, at, size);
}

// Two digits a byte, with spaces between the fields.
constexpr std::array<uint8_t, 16> bits(std::string_view hex) {
  std::array<uint8_t, 16> usage{};
  size_t digits = 0;
  for (const char digit : hex) {
    if (digit == ' ') continue;
    uint8_t& byte = usage[digits++ / 2];
    byte = static_cast<uint8_t>(byte << 4 | (digit <= '9' ? digit - '0' : digit - 'a' + 10));
  }
  return usage;
}

using enum Operation::Flag;
constexpr uint8_t writes = changes | protection;
constexpr Wants* wants_keys = wants_list<5, 4>;

// By code, then by action.
// clang-format off
constexpr Operation operation_table[] = {
  {"TEST UNIT READY", bits("00"), 0, test_unit_ready},
  {"REQUEST SENSE", bits("03 01 0000 ff"), always, request_sense},
  {"READ(6)", bits("08 1fffff ff"), 0, read_blocks},
  {"WRITE(6)", bits("0a 1fffff ff"), changes, write_blocks, wants_blocks},
  {"INQUIRY", bits("12 01 ff ffff"), always, inquiry},
  {"MODE SELECT(6)", bits("15 11 0000 ff"), as_writer, mode_select, wants_list<4, 1>},
  {"RESERVE(6)", bits("16"), 0, reserve_unit},
  {"RELEASE(6)", bits("17"), 0, release_unit},
  {"MODE SENSE(6)", bits("1a 08 ff ff ff"), as_reader, mode_sense},
  {"START STOP UNIT", bits("1b 01 00 00 f7"), 0, start_stop_unit},
  {"READ CAPACITY(10)", bits("25"), 0, read_capacity_10},
  {"READ(10)", bits("28 f8 ffffffff 00 ffff"), protection, read_blocks},
  {"WRITE(10)", bits("2a f8 ffffffff 00 ffff"), writes, write_blocks, wants_blocks},
  {"WRITE AND VERIFY(10)", bits("2e f6 ffffffff 00 ffff"), writes, write_and_verify, wants_blocks},
  {"VERIFY(10)", bits("2f f6 ffffffff 00 ffff"), protection, verify, wants_verify},
  {"PRE-FETCH(10)", bits("34 02 ffffffff 00 ffff"), as_reader, prefetch},
  {"SYNCHRONIZE CACHE(10)", bits("35 02 ffffffff 00 ffff"), as_writer, synchronize_cache},
  {"WRITE SAME(10)", bits("41 f8 ffffffff 00 ffff"), writes, write_same, wants_same},
  {"UNMAP", bits("42 01 00000000 00 ffff"), changes, unmap, wants_list<7, 2>},
  {"MODE SELECT(10)", bits("55 11 0000000000 ffff"), as_writer, mode_select, wants_list<7, 2>},
  {"RESERVE(10)", bits("56"), 0, reserve_unit},
  {"RELEASE(10)", bits("57"), 0, release_unit},
  {"MODE SENSE(10)", bits("5a 18 ff ff 000000 ffff"), as_reader, mode_sense},
  {"READ KEYS", bits("5e 00 0000000000 ffff"), has_action, reserve_in},
  {"READ RESERVATION", bits("5e 01 0000000000 ffff"), has_action, reserve_in},
  {"REPORT CAPABILITIES", bits("5e 02 0000000000 ffff"), has_action, reserve_in},
  {"READ FULL STATUS", bits("5e 03 0000000000 ffff"), has_action, reserve_in},
  {"REGISTER", bits("5f 00 00 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"RESERVE", bits("5f 01 ff 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"RELEASE", bits("5f 02 ff 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"CLEAR", bits("5f 03 00 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"PREEMPT", bits("5f 04 ff 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"PREEMPT AND ABORT", bits("5f 05 ff 0000 ffffffff"), has_action, reserve_out, wants_keys},
  {"REGISTER AND IGNORE EXISTING KEY", bits("5f 06 00 0000 ffffffff"), has_action, reserve_out,
   wants_keys},
  {"EXTENDED COPY(LID1)", bits("83 00 0000000000000000 ffffffff"), has_action | as_writer,
   extended_copy, wants_list<10, 4>},
  {"RECEIVE COPY STATUS(LID1)", bits("84 00 ff 00000000000000 ffffffff"), has_action | as_reader,
   copy_status},
  {"RECEIVE COPY OPERATING PARAMETERS", bits("84 03 0000000000000000 ffffffff"),
   has_action | as_reader, copy_parameters},
  {"READ(16)", bits("88 f8 ffffffffffffffff ffffffff"), protection, read_blocks},
  {"COMPARE AND WRITE", bits("89 f8 ffffffffffffffff 000000 ff"), writes, compare_and_write,
   wants_compare},
  {"WRITE(16)", bits("8a f8 ffffffffffffffff ffffffff"), writes, write_blocks, wants_blocks},
  {"ORWRITE(16)", bits("8b f8 ffffffffffffffff ffffffff"), writes, or_write, wants_blocks},
  {"WRITE AND VERIFY(16)", bits("8e f6 ffffffffffffffff ffffffff"), writes, write_and_verify,
   wants_blocks},
  {"VERIFY(16)", bits("8f f6 ffffffffffffffff ffffffff"), protection, verify, wants_verify},
  {"PRE-FETCH(16)", bits("90 02 ffffffffffffffff ffffffff"), as_reader, prefetch},
  {"SYNCHRONIZE CACHE(16)", bits("91 02 ffffffffffffffff ffffffff"), as_writer, synchronize_cache},
  {"WRITE SAME(16)", bits("93 f9 ffffffffffffffff ffffffff"), writes, write_same, wants_same},
  {"READ CAPACITY(16)", bits("9e 10 0000000000000000 ffffffff"), has_action, read_capacity_16},
  {"GET LBA STATUS", bits("9e 12 ffffffffffffffff ffffffff"), has_action, get_lba_status},
  {"REPORT LUNS", bits("a0 00 ff 000000 ffffffff"), always, report_luns},
  {"REPORT TARGET PORT GROUPS", bits("a3 ea 00000000 ffffffff"), has_action, report_port_groups},
  {"REPORT SUPPORTED OPERATION CODES", bits("a3 0c 87 ff ffff ffffffff"), has_action,
   report_operations},
  {"READ(12)", bits("a8 f8 ffffffff ffffffff"), protection, read_blocks},
  {"WRITE(12)", bits("aa f8 ffffffff ffffffff"), writes, write_blocks, wants_blocks},
  {"WRITE AND VERIFY(12)", bits("ae f6 ffffffff ffffffff"), writes, write_and_verify, wants_blocks},
  {"VERIFY(12)", bits("af f6 ffffffff ffffffff"), protection, verify, wants_verify},
};
// clang-format on
constexpr size_t operation_count = std::size(operation_table);

// By code: its first row, or operation_count.
constexpr std::array<uint8_t, 256> first_rows = [] {
  std::array<uint8_t, 256> rows{};
  rows.fill(operation_count);
  for (size_t row = operation_count; row-- > 0;)
    rows[operation_table[row].usage[0]] = static_cast<uint8_t>(row);
  return rows;
}();

uint8_t action_of(const Operation& operation) {
  return (operation.flags & has_action) != 0 ? operation.usage[1] & 0x1f : 0;
}

// No times are promised: a command waits as long as the cluster does.
Page timeouts_descriptor() { return Page(12).count_rest(0, 2); }

Page all_operations(bool timeouts) {
  Page page(4);
  for (const Operation& operation : operation_table) {
    page.add(1, operation.usage[0]).add(1, 0).add(2, action_of(operation)).add(1, 0);
    page.add(1, (timeouts ? 2 : 0) | (operation.flags & has_action));
    page.add(2, cdb_size(operation.usage[0]));
    if (timeouts) page.add(timeouts_descriptor());
  }
  page.count_rest(0, 4);
  return page;
}

// SPC-4 6.35
void report_operations(Server& server, Job& job) {
  const Octets cdb = job.cdb();
  const bool timeouts = (cdb[2] & 0x80) != 0;
  const uint8_t options = cdb[2] & 7, code = cdb[3];
  const uint64_t allocated = field(cdb, 6, 4);
  if (options == 0) return server.answer(job, all_operations(timeouts), allocated);
  const bool known = first_rows[code] != operation_count;
  if (options > 3 || (known && options == (has_actions(code) ? 1 : 2)))
    return server.fail(job, sense::invalid_field(2));
  const auto action = static_cast<uint16_t>(options == 1 ? 0 : field(cdb, 4, 2));
  const Operation* const operation = find_operation(code, action);
  constexpr uint8_t unsupported = 1, supported = 3;
  Page page(4);
  if (operation == nullptr || action != action_of(*operation))
    return server.answer(job, page.set(1, 1, unsupported), allocated);
  page.set(1, 1, supported | (timeouts ? 0x80 : 0));
  page.add(Octets(operation->usage).first(cdb_size(code))).count_rest(2, 2);
  if (timeouts) page.add(timeouts_descriptor());
  server.answer(job, page, allocated);
}

}  // namespace

const Operation* find_operation(uint8_t code, uint16_t action) {
  for (size_t row = first_rows[code]; row < operation_count; ++row) {
    const Operation& operation = operation_table[row];
    if (operation.usage[0] != code) break;
    if ((operation.flags & has_action) == 0 || action_of(operation) == action) return &operation;
  }
  return nullptr;
}

bool has_actions(uint8_t code) {
  const size_t row = first_rows[code];
  return row != operation_count && (operation_table[row].flags & has_action) != 0;
}

}  // namespace sp::scsi
