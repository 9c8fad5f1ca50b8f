#include "storage/nvme/offline_linux.h"

#include "storage/nvme/kernel_drive_linux.h"
#include "storage/nvme/socket_linux.h"

namespace sp::nvme {

Result<std::string> offline_path(const std::string& path) {
  if (path.starts_with(io::model_prefix)) return "memory:" + path.substr(io::model_prefix.size());
  if (!path.starts_with(io::direct_prefix)) return path;
  SP_TRY(const Name name, io::parse_drive_name(path));
  Status released = call_service(service_folder(), Verb::release, name.serial);
  // What the kernel has under that serial number is then another drive.
  if (!released.ok() && released.error().code() == Code::refused)
    return std::move(released).error().with(path);
  auto device = block_device_of({}, name);
  if (device.ok() || released.ok() || device.error().code() != Code::not_found) return device;
  return Error(Code::not_found, device.error().message() + "; " + released.error().message());
}

Status use_offline_paths(std::vector<std::string>& paths) {
  for (std::string& path : paths) {
    SP_TRY(path, offline_path(path));
  }
  return {};
}

}  // namespace sp::nvme
