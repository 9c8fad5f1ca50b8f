#include "storage/nvme/model_drives.h"

namespace sp::nvme {

ModelDrives::ModelDrives(io::Host& host, SeatOptions options)
    : host_(host),
      machine_(host),
      bus_(machine_.serve(
          host.reactor, [this](std::unique_ptr<Link> link) { service_.accept(std::move(link)); })),
      service_(host, *bus_),
      dialer_(machine_.dialer(host.reactor)),
      opener_(host, *dialer_, std::move(options)) {}

void ModelDrives::prepare(const std::string& path, std::function<void()> ready) {
  if (Status added = add(path); !added.ok())
    return opener_.prepare_error(path, std::move(added).error(), std::move(ready));
  opener_.prepare(path, {media_.at(path).serial}, std::move(ready));
}

Status ModelDrives::add(const std::string& path) {
  if (media_.contains(path)) return {};
  const std::string file = "memory:" + path.substr(io::model_prefix.size());
  SP_TRY(auto disk, host_.disks.open(file, {}));
  ModelOptions model{.serial = "MODEL" + std::to_string(media_.size() + 1),
                     .size_bytes = disk->size_bytes(),
                     .volatile_cache = false};
  Medium& medium = media_[path] = {model.serial, std::move(disk)};
  model.open_medium = [this, &medium, file]() -> Result<std::unique_ptr<io::Disk>> {
    if (medium.opened) return std::move(medium.opened);
    return host_.disks.open(file, {});
  };
  machine_.add(std::move(model));
  return {};
}

}  // namespace sp::nvme
