// GuestView: how a volume appears to a virtual machine on a vhost-user socket. A plain value.
#pragma once
#include <cstdint>
#include <map>
#include <string>

#include "access/vhost/marks.h"

namespace sp::attach {

struct GuestView {
  vhost::Tenure tenure;
  std::string serial;
  uint32_t sector_bytes = 512;
  std::string name;  // of the volume, for the log
  uint32_t discard_granularity_bytes = 4096;
};

// The tags `serial` and `sector-size` override the global id and 512 bytes. The content of the
// volume has no say, because both hosts of a migration must come to the same result.
GuestView guest_view(const std::string& id_text, const std::map<std::string, std::string>& tags,
                     uint32_t generation);

// The unit in which guests and SCSI hosts are advised to discard, in bytes. Smaller discards work
// as well. Windows takes the unit as its slab size, and cannot optimise a drive with slabs of 4
// KiB. The tag `discard-granularity` overrides it with a power of two from 4 KiB to 1 MiB.
uint32_t discard_granularity_of(const std::map<std::string, std::string>& tags);

}  // namespace sp::attach
