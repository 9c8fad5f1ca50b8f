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
};

// The tags `serial` and `sector-size` override the global id and 512 bytes. The content of the
// volume has no say, because both hosts of a migration must come to the same result.
GuestView guest_view(const std::string& id_text, const std::map<std::string, std::string>& tags,
                     uint32_t generation);

}  // namespace sp::attach
