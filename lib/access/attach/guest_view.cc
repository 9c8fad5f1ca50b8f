#include "access/attach/guest_view.h"

#include "access/attach/sectors.h"
#include "platform/base/checksum.h"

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

}  // namespace sp::attach
