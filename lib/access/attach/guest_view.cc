#include "access/attach/guest_view.h"

#include <bit>

#include "access/attach/sectors.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::attach {

GuestView guest_view(const std::string& id_text, const std::map<std::string, std::string>& tags,
                     uint32_t generation) {
  GuestView view{.tenure = {crc64(as_bytes(id_text)), generation}};
  // The end of an id tells the volumes of a cluster apart.
  view.serial = id_text.substr(id_text.size() - std::min(id_text.size(), vhost::serial_bytes));
  if (const auto tag = tags.find("serial"); tag != tags.end())
    view.serial = tag->second.substr(0, vhost::serial_bytes);
  if (const uint32_t tagged = sector_bytes_of(tags); tagged != 0) view.sector_bytes = tagged;
  return view;
}

uint32_t discard_granularity_of(const std::map<std::string, std::string>& tags) {
  constexpr uint32_t usual_bytes = 64 << 10, bytes_max = 1 << 20;  // ESXi accepts no more
  const auto tag = tags.find("discard-granularity");
  if (tag == tags.end()) return usual_bytes;
  const auto bytes = parse_size(tag->second);
  const bool is_valid = bytes.ok() && std::has_single_bit(*bytes) &&
                        *bytes >= limits::block_bytes && *bytes <= bytes_max;
  return is_valid ? static_cast<uint32_t>(*bytes) : usual_bytes;
}

}  // namespace sp::attach
