#include "storage/nvme/opener.h"

#include "storage/nvme/seat_disk.h"

namespace sp::nvme {

namespace {

// A device may be missing because the kernel is still scanning the drive, or because the service
// has taken the drive for another server in between.
constexpr uint32_t missing_device_repeats_max = 10;
constexpr io::Duration missing_device_pause = std::chrono::milliseconds(200);

}  // namespace

Opener::Opener(io::Host& host, Dialer& dialer, SeatOptions options, KernelPath kernel_path)
    : others_(host.disks),
      host_{host.clock, host.reactor, host.random, *this, host.net, host.log, host.buggify},
      dialer_(dialer),
      options_(std::move(options)),
      kernel_path_(std::move(kernel_path)) {}

void Opener::prepare(const std::string& path, const Name& name, std::function<void()> ready) {
  ask(attempts_.insert(attempts_.end(), {path, name, std::move(ready)}));
}

void Opener::prepare_error(const std::string& path, Error error, std::function<void()> ready) {
  const auto attempt = attempts_.insert(attempts_.end(), {path, {}, std::move(ready)});
  attempt->timer = std::make_unique<io::Timer>(host_.reactor);
  attempt->timer->arm({}, [this, attempt, error = std::move(error)] { end(attempt, error); });
}

void Opener::ask(Attempts::iterator attempt) {
  attempt->request = std::make_unique<SeatRequest>(
      host_.reactor, dialer_, attempt->name, [this, attempt](Result<SeatRequest::Answer> answer) {
        answered(attempt, std::move(answer));
      });
}

void Opener::answered(Attempts::iterator attempt, Result<SeatRequest::Answer> answer) {
  if (!answer.ok()) {
    const Error& error = answer.error();
    if (error.code() != Code::unreachable) return end(attempt, error);
    auto disk = open_by_kernel(*attempt, error.message());
    if (disk.ok()) return end(attempt, std::move(disk));
    return end(attempt, Error(Code::refused,
                              error.message() + "; through the kernel: " + disk.error().message()));
  }
  if (answer->message.verb == Verb::by_kernel) {
    auto disk = open_by_kernel(*attempt, answer->message.text);
    if (disk.ok() || disk.error().code() != Code::not_found ||
        ++attempt->repeats > missing_device_repeats_max)
      return end(attempt, std::move(disk));
    attempt->timer = std::make_unique<io::Timer>(host_.reactor);
    return attempt->timer->arm(missing_device_pause, [this, attempt] { ask(attempt); });
  }
  const std::string model = answer->message.text;
  const uint32_t seat = answer->message.grant.seat;
  auto disk = std::make_unique<SeatDisk>(host_, dialer_, std::move(answer->link),
                                         std::move(answer->message), options_);
  if (Status started = disk->start(); !started.ok())
    return end(attempt, std::move(started).error().with(attempt->path));
  ways_[attempt->path] = {"", model};
  host_.log.info("disk is driven directly", {{"path", attempt->path}, {"seat", seat}});
  end(attempt, std::unique_ptr<io::Disk>(std::move(disk)));
}

Result<std::unique_ptr<io::Disk>> Opener::open_by_kernel(const Attempt& attempt,
                                                         const std::string& why) {
  if (!kernel_path_) return Error(Code::invalid, attempt.path + " is not direct: " + why);
  SP_TRY(const std::string device, kernel_path_(attempt.name));
  auto disk = others_.open(device, {});
  if (!disk.ok())
    return std::move(disk).error().with(attempt.path + " is not direct (" + why + ")");
  ways_[attempt.path] = {device, ""};
  host_.log.warning("disk is driven by the kernel",
                    {{"path", attempt.path}, {"device", device}, {"why", why}});
  return disk;
}

void Opener::end(Attempts::iterator attempt, Result<std::unique_ptr<io::Disk>> disk) {
  const std::function<void()> ready = std::move(attempt->ready);
  prepared_.insert_or_assign(attempt->path, std::move(disk));
  attempts_.erase(attempt);
  ready();
}

Result<std::unique_ptr<io::Disk>> Opener::open(const std::string& path,
                                               const io::OpenOptions& options) {
  auto node = prepared_.extract(path);
  return node ? std::move(node.mapped()) : others_.open(path, options);
}

const Opener::Way* Opener::way_of(const std::string& path) const {
  const auto found = ways_.find(path);
  return found == ways_.end() ? nullptr : &found->second;
}

}  // namespace sp::nvme
