#include "access/vhost/setup_linux.h"

namespace sp::vhost {

namespace {

constexpr uint32_t no_file = UINT32_MAX;

struct SavedShared {
  FileRange range;
  uint32_t file = no_file, padding = 0;
};
struct SavedHead {
  Setup::Values values;
  SavedShared marks, log, receipts;
  uint32_t connection = no_file, back_channel = no_file;
  uint32_t region_count = 0, queue_count = 0;  // these follow, in this order
};
struct SavedRegion {
  uint64_t guest_address = 0, user_address = 0, is_removed = 0;
  SavedShared memory;
};
struct SavedQueue {
  RingLayout layout;
  uint32_t index = 0;
  uint16_t base = 0, is_enabled = 0;
  uint32_t kick = no_file, call = no_file;
};
static_assert(sizeof(SavedHead) == 128 && sizeof(SavedRegion) == 48 && sizeof(SavedQueue) == 48);

}  // namespace

void Setup::encode(Writer& out, std::vector<int>& files) const {
  const auto file = [&](const os::Fd& fd) {
    if (!fd) return no_file;
    files.push_back(fd.number());
    return static_cast<uint32_t>(files.size() - 1);
  };
  const auto shared = [&](const Shared& one) { return SavedShared{one.range, file(one.file)}; };
  out.raw(struct_bytes(SavedHead{
      values, shared(marks), shared(log), shared(receipts), file(connection), file(back_channel),
      static_cast<uint32_t>(regions.size()), static_cast<uint32_t>(queues.size())}));
  for (const Region& region : regions) {
    out.raw(struct_bytes(SavedRegion{region.guest_address, region.user_address, region.is_removed,
                                     shared(region.memory)}));
  }
  for (const auto& [index, queue] : queues) {
    out.raw(struct_bytes(SavedQueue{queue.layout, index, queue.base, queue.is_enabled,
                                    file(queue.kick), file(queue.call)}));
  }
}

std::optional<Setup> Setup::decode(Parcel& parcel) {
  if (parcel.bytes.size() < sizeof(SavedHead)) return std::nullopt;
  const auto head = load<SavedHead>(parcel.bytes);
  Bytes rest = Bytes(parcel.bytes).subspan(sizeof head);
  if (head.values.version != Values().version ||
      rest.size() !=
          head.region_count * sizeof(SavedRegion) + head.queue_count * sizeof(SavedQueue))
    return std::nullopt;

  const auto file = [&](uint32_t index) {
    return index < parcel.files.size() ? std::move(parcel.files[index]) : os::Fd();
  };
  const auto shared = [&](const SavedShared& one) { return Shared{one.range, file(one.file)}; };
  Setup setup{head.values,        file(head.connection), file(head.back_channel),
              shared(head.marks), shared(head.log),      shared(head.receipts)};
  for (uint32_t i = 0; i < head.region_count; ++i, rest = rest.subspan(sizeof(SavedRegion))) {
    const auto region = load<SavedRegion>(rest);
    setup.regions.push_back(
        {region.guest_address, region.user_address, region.is_removed != 0, shared(region.memory)});
  }
  for (uint32_t i = 0; i < head.queue_count; ++i, rest = rest.subspan(sizeof(SavedQueue))) {
    const auto queue = load<SavedQueue>(rest);
    setup.queues[queue.index] = {queue.layout, queue.base, queue.is_enabled != 0, file(queue.kick),
                                 file(queue.call)};
  }
  return setup;
}

}  // namespace sp::vhost
