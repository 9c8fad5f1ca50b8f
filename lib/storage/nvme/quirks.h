// Quirks: what particular controllers need beyond the specification. The drivers of Linux and SPDK
// are the sources of these facts. sp-direct(7) lists the drives. Plain values.
#pragma once
#include <cstdint>

namespace sp::nvme {

struct Quirks {
  bool rests_after_disable = false;    // a reset can fail if the status is read too early
  bool has_vendor_stripe = false;      // Identify Controller gives a boundary in vendor byte 3
  bool needs_medium_priority = false;  // otherwise all its queues count as urgent
};

// `id`: io::Pci::id.
constexpr Quirks quirks_of(uint32_t id) {
  switch (id) {
    case 0x144d'a821:
    case 0x144d'a822:
    case 0x144d'a826:
    case 0x1bb1'0100:
    case 0x1c58'0003:
    case 0x1c58'0023:
    case 0x1c5f'0540: return {.rests_after_disable = true};
    case 0x8086'0953:
    case 0x8086'0a53:
    case 0x8086'0a54:
    case 0x8086'0a55:
    case 0x8086'0b60: return {.has_vendor_stripe = true};
    case 0x8086'f1a5: return {.needs_medium_priority = true};
    default: return {};
  }
}

}  // namespace sp::nvme
