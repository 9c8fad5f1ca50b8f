#include "storage/disk/journal_init.h"

#include <algorithm>

#include "platform/base/units.h"
#include "storage/disk/journal_reader.h"

namespace sp::disk::journal {

namespace {

void clear_from(io::Disk& device, uint64_t offset, uint64_t end,
                const std::function<void(Status)>& done) {
  if (offset == end) return device.flush([done = done](Status status) { done(std::move(status)); });
  const Buffer zeros = Buffer::zeroed(std::min(segment_bytes, end - offset));
  device.write(offset, zeros.bytes(),
               [&device, offset, end, zeros = zeros, done = done](const Status& status) {
                 status.ok() ? clear_from(device, offset + zeros.size(), end, done) : done(status);
               });
}

}  // namespace

Status check_size(uint64_t device_bytes) {
  if (device_bytes >= device_bytes_min) return {};
  return Error(Code::invalid, "the device has " + format_size(device_bytes) +
                                  "; a journal needs at least " + format_size(device_bytes_min) +
                                  ", and uses up to " + format_size(device_bytes_useful));
}

void format(io::Disk& device, const Anchor& anchor, std::function<void(Status)> done) {
  const uint64_t end = device.size_bytes() / page_bytes * page_bytes;
  const auto label = [&device, anchor, done](const Status& status) {
    status.ok() ? write_anchors(device, anchor, done) : done(status);
  };
  clear_from(device, end - page_bytes, end, [&device, anchor, label](const Status& status) {
    status.ok() ? clear_from(device, 0, ring_offset + anchor.ring_pages * page_bytes, label)
                : label(status);
  });
}

}  // namespace sp::disk::journal
