#include "storage/nvme/server_disks_linux.h"

#include <optional>

#include "platform/io/arena.h"
#include "storage/nvme/kernel_drive_linux.h"
#include "storage/nvme/model_drives.h"
#include "storage/nvme/socket_linux.h"

namespace sp::nvme {

namespace {

SeatOptions seat_options_of(io::RealHost& real) {
  SeatOptions options{.pollers = &real.pollers()};
  if (const auto arena = real.use_arena(); arena.ok())
    options.arena = [arena = *arena] { return MutableBytes(arena->base(), arena->real_bytes()); };
  return options;
}

}  // namespace

struct ServerDisks::Parts {
  explicit Parts(io::RealHost& host)
      : real(host),
        dialer(real.watcher(), service_folder()),
        direct(real.host(), dialer, seat_options_of(real),
               [](const Name& name) { return block_device_of({}, name); }) {}

  io::RealHost& real;
  SocketDialer dialer;
  Opener direct;
  std::optional<ModelDrives> models;
};

ServerDisks::ServerDisks(io::RealHost& real) : parts_(std::make_unique<Parts>(real)) {}
ServerDisks::~ServerDisks() = default;

void ServerDisks::prepare(const std::string& path, std::function<void(io::Host&)> ready) {
  Parts& parts = *parts_;
  const auto with = [&ready](io::Host& host) { return [&host, ready] { ready(host); }; };
  if (path.starts_with(io::model_prefix)) {
    if (!parts.models) parts.models.emplace(parts.real.host(), seat_options_of(parts.real));
    return parts.models->prepare(path, with(parts.models->host()));
  }
  if (!path.starts_with(io::direct_prefix)) return ready(parts.real.host());
  auto name = io::parse_drive_name(path);
  if (name.ok()) return parts.direct.prepare(path, *name, with(parts.direct.host()));
  parts.direct.prepare_error(path, std::move(name).error(), with(parts.direct.host()));
}

disk::Hardware ServerDisks::hardware_of(const std::string& path) const {
  if (path.starts_with(io::model_prefix)) return {};
  if (path.starts_with(io::model_hard_disk_prefix)) return {.rotational = true};
  const Opener::Way* const way = parts_->direct.way_of(path);
  if (way == nullptr) return disk::hardware_of(path);
  if (!way->device.empty()) return disk::hardware_of(way->device);
  return {.model = way->model, .serial = io::parse_drive_name(path)->serial};
}

}  // namespace sp::nvme
