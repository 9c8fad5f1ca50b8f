// The commands that a unit knows: one table dispatches them and is what REPORT SUPPORTED OPERATION
// CODES tells. For the sources of this module only.
#pragma once
#include <optional>
#include <string_view>

#include "access/scsi/fields.h"
#include "access/scsi/unit.h"

namespace sp::scsi {

class Server;
struct Job;

// What page B0h and RECEIVE COPY RESULTS tell.
constexpr uint32_t transfer_blocks_max = transfer_bytes_max / target::sector_bytes;
constexpr uint32_t granule_blocks = 8;  // what a volume stores as one, whatever is called physical
constexpr uint32_t compare_blocks_max = 255, same_blocks_max = 32768;
constexpr uint32_t unmap_blocks_max = 1 << 20, unmap_ranges_max = 64;

// Each ends with exactly one answer, or with parts that are under way (scsi/server.h).
using Run = void(Server& server, Job& job);
// The data-out that a CDB calls for, in bytes.
using Wants = uint64_t(Octets cdb);

struct Operation {
  enum Flag : uint8_t {
    has_action = 1,  // a service action in byte 1
    always = 2,      // at any LUN, and in spite of a unit attention
    changes = 4,     // not on a unit that is write-protected
    protection = 8,  // the upper bits of byte 1 ask for protection information, which there is not
    // Commands without blocks: it runs once reservations are seen to let the nexus read, or write.
    as_reader = 16,
    as_writer = 32,
  };
  std::string_view name;
  std::array<uint8_t, 16> usage{};  // the code, the action, and the bits that are looked at
  uint8_t flags = 0;
  Run* run = nullptr;
  Wants* wants = nullptr;
};

// 6, 10, 12 or 16, of a code in the table.
constexpr size_t cdb_size(uint8_t code) {
  return code < 0x20 ? 6 : code < 0x80 ? 10 : code < 0xa0 ? 16 : 12;
}
const Operation* find_operation(uint8_t code, uint16_t action);
bool has_actions(uint8_t code);

// The name by which hosts know a volume, and name it in copies: NAA 6.
std::array<uint8_t, 16> designator_of(const target::Uuid& uuid);

// blocks.cc
Run read_blocks, write_blocks, or_write, verify, write_and_verify, compare_and_write;
Run synchronize_cache, prefetch, write_same, unmap, get_lba_status;
Wants wants_blocks, wants_verify, wants_compare, wants_same;
// copy.cc
Run extended_copy, copy_status, copy_parameters;
// inquiry.cc
Run inquiry, report_luns, report_port_groups, read_capacity_10, read_capacity_16;
Run request_sense, test_unit_ready, start_stop_unit;
// mode.cc
Run mode_sense, mode_select;
// reservations.cc
Run reserve_in, reserve_out, reserve_unit, release_unit;

}  // namespace sp::scsi
