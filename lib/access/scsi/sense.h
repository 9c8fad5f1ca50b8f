// Sense: why a command ends with CHECK CONDITION (SPC-4 4.5). Plain values.
#pragma once
#include <optional>

#include "access/scsi/fields.h"

namespace sp::scsi {

struct Sense {
  uint32_t code = 0;                    // key, additional code and qualifier, a byte each
  std::optional<uint16_t> cdb_byte;     // where the field begins that is wrong
  std::optional<uint32_t> information;  // of a miscompare: its offset
};

// Fixed format, or that with descriptors.
Page page_of(const Sense& sense, bool descriptors);

namespace sense {

constexpr Sense none{0x000000};
constexpr Sense write_error{0x030c00}, read_error{0x031100}, internal_failure{0x044400};

constexpr Sense invalid_information_unit{0x050e03}, list_length{0x051a00};
constexpr Sense invalid_operation{0x052000}, out_of_range{0x052100}, no_such_unit{0x052500};
constexpr Sense invalid_parameter{0x052600}, invalid_release{0x052604};
constexpr Sense too_many_targets{0x052606}, unknown_target_type{0x052607};
constexpr Sense too_many_segments{0x052608}, unknown_segment_type{0x052609};
constexpr Sense inline_data{0x05260b}, cannot_save{0x053900}, too_many_registrants{0x055504};
constexpr Sense invalid_field(uint16_t cdb_byte) { return {0x052400, cdb_byte}; }

constexpr Sense power_on{0x062900}, was_reset{0x062903}, commands_cleared{0x062f00};
constexpr Sense mode_changed{0x062a01}, capacity_changed{0x062a09};
constexpr Sense reservations_preempted{0x062a03}, reservations_released{0x062a04};
constexpr Sense registrations_preempted{0x062a05}, low_on_space{0x063807};

constexpr Sense write_protected{0x072700}, software_protected{0x072702}, no_space{0x072707};
constexpr Sense copy_aborted{0x0a0000}, no_such_copy_target{0x0a0804};
constexpr Sense copy_target_failed{0x0a0d01}, copy_target_unreachable{0x0a0d02};
constexpr Sense miscompare(uint32_t offset) { return {0x0e1d00, std::nullopt, offset}; }

}  // namespace sense
}  // namespace sp::scsi
