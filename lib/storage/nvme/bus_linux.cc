#include "storage/nvme/bus_linux.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "platform/os/replace_file_linux.h"
#include "storage/nvme/claim_linux.h"
#include "storage/nvme/pci_linux.h"

namespace sp::nvme {

namespace {

constexpr std::string_view ledger_suffix = ".ledger";
constexpr const char* vfio_driver = "vfio-pci";
constexpr auto scan_pause = std::chrono::milliseconds(50);
constexpr int scan_pauses_max = 400;
// The kernel removes a device right after its driver has let go. No driver should get it between.
constexpr auto removal_time = std::chrono::seconds(1);

Status write_file(const std::string& path, Bytes bytes) {
  const io::OwnedFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (file.get() < 0 || ::write(file.get(), bytes.data(), bytes.size()) != std::ssize(bytes))
    return io::system_error(path, "cannot be written", errno);
  return {};
}

size_t disk_count(const KernelDrive& drive) {
  size_t count = 0;
  for (const auto& space : drive.namespaces) count += std::max<size_t>(space.partitions.size(), 1);
  return count;
}

}  // namespace

LinuxBus::LinuxBus(io::RealHost& real, std::string folder, ClusterId cluster, Roots roots)
    : real_(real), folder_(std::move(folder)), cluster_(cluster), roots_(std::move(roots)) {}

LinuxBus::~LinuxBus() {
  for (Job& job : jobs_) job.thread.join();
}

void LinuxBus::in_thread(std::function<void()> work, std::function<void()> then) {
  const auto job = jobs_.insert(jobs_.end(), {std::move(then), {}});
  job->thread = std::thread([this, job, work = std::move(work), alive = std::weak_ptr(alive_)] {
    work();
    real_.post_from_other_thread([this, job, alive] {
      if (alive.expired()) return;
      job->thread.join();
      const std::function<void()> then = std::move(job->then);
      jobs_.erase(job);
      then();
    });
  });
}

std::string LinuxBus::ledger_path(const std::string& address) const {
  return folder_ + "/" + address + std::string(ledger_suffix);
}

std::filesystem::path LinuxBus::device_folder(const std::string& address) const {
  return roots_.sys / "bus/pci/devices" / address;
}

std::vector<LinuxBus::Noted> LinuxBus::ledgers() const {
  std::vector<Noted> list;
  for (const std::string& name : names_in(folder_)) {
    if (!name.ends_with(ledger_suffix)) continue;
    const std::string address = name.substr(0, name.size() - ledger_suffix.size());
    const io::OwnedFd file(::open(ledger_path(address).c_str(), O_RDONLY | O_CLOEXEC));
    std::array<std::byte, offsetof(Ledger, extents)> head{};
    if (::read(file.get(), head.data(), head.size()) != std::ssize(head)) continue;
    const Bytes serial = Bytes(head).subspan(offsetof(Ledger, serial), serial_bytes_max);
    list.push_back({address, std::string(unpadded(as_text(serial))),
                    load<uint32_t>(Bytes(head).subspan(offsetof(Ledger, extent_count)))});
  }
  return list;
}

std::optional<LinuxBus::Noted> LinuxBus::ledger_for(const std::string& serial) const {
  for (Noted& noted : ledgers())
    if (noted.serial == serial) return std::move(noted);
  return std::nullopt;
}

std::vector<std::string> LinuxBus::inherited() {
  std::vector<std::string> serials;
  for (const Noted& noted : ledgers()) serials.push_back(noted.serial);
  return serials;
}

std::string LinuxBus::address_of(const std::string& serial) const {
  if (const auto noted = ledger_for(serial)) return noted->address;
  const auto drive = find_kernel_drive(roots_, serial);
  return drive.ok() ? drive->address : "";
}

void LinuxBus::take(const std::string& serial, Callback<void(Result<Taken>)> done) {
  const auto outcome = std::make_shared<Outcome>();
  const auto refused = refused_.find(serial);
  const bool tries = refused == refused_.end();
  if (!tries) outcome->taken = Taken{nullptr, refused->second};
  in_thread(
      [this, serial, outcome, tries] {
        if (tries) *outcome = take_now(serial);
      },
      [this, serial, outcome, call = std::make_shared<decltype(done)>(std::move(done))] {
        if (outcome->lasting) refused_[serial] = outcome->taken->why_not;
        (*call)(std::move(outcome->taken));
      });
}

LinuxBus::Outcome LinuxBus::take_now(const std::string& serial) const {
  if (const auto noted = ledger_for(serial)) {
    if (link_of(device_folder(noted->address) / "driver") == vfio_driver)
      return open_device(*noted);
    // A service has died between two steps, or the drive was removed.
    if (Status returned = return_to_kernel(*noted); !returned.ok())
      return {std::move(returned).error()};
  }
  auto drive = find_kernel_drive(roots_, serial);
  if (!drive.ok()) return {std::move(drive).error()};
  if (!drive->live || drive->namespaces.empty())
    return {Error(Code::refused, "the kernel has no namespace of the drive ready")};
  const auto stays = [](const Error& why) { return Outcome{Taken{nullptr, why.message()}}; };
  if (const Status isolated = check_isolation(roots_, *drive); !isolated.ok())
    return stays(isolated.error());
  const auto claimed = claim(*drive, cluster_);
  if (!claimed.ok()) return stays(claimed.error());
  if (names_in(roots_.sys / "bus/pci/drivers" / vfio_driver).empty())
    return stays(Error(Code::not_found, "the module vfio-pci is not loaded"));
  Status status = VfioPci::check_host();
  if (status.ok()) status = write_ledger(*drive, serial, claimed->extents);
  if (!status.ok()) return stays(status.error());
  const Noted noted{drive->address, serial, static_cast<uint32_t>(claimed->extents.size())};
  status = bind(noted.address, vfio_driver);
  if (status.ok()) return open_device(noted);
  (void)return_to_kernel(noted);  // the first error is the one to tell
  return {Taken{nullptr, status.error().message()}, true};
}

Status LinuxBus::write_ledger(const KernelDrive& drive, const std::string& serial,
                              const std::vector<Extent>& extents) const {
  const auto ledger = std::make_unique<Ledger>();
  ledger->begin(serial, extents);
  return os::replace_file(ledger_path(drive.address),
                          {reinterpret_cast<const char*>(ledger.get()), sizeof(Ledger)},
                          {.mode = 0600, .durability = os::Durability::cached});
}

// Without a driver's name: the one that the kernel chooses.
Status LinuxBus::bind(const std::string& address, const std::string& driver) const {
  const std::filesystem::path folder = device_folder(address);
  SP_CHECK(write_file(folder / "driver_override", as_bytes(driver + "\n")));
  const std::string bound = link_of(folder / "driver");
  if (!bound.empty() && (bound == vfio_driver) != (driver == vfio_driver))
    SP_CHECK(write_file(folder / "driver/unbind", as_bytes(address)));
  SP_CHECK(write_file(roots_.sys / "bus/pci/drivers_probe", as_bytes(address)));
  if (!driver.empty() && link_of(folder / "driver") != driver)
    return Error(Code::failed, driver + " does not take the device (dmesg)");
  return {};
}

LinuxBus::Outcome LinuxBus::open_device(const Noted& drive) const {
  auto device = VfioPci::open(real_.watcher(), drive.address,
                              link_of(device_folder(drive.address) / "iommu_group"));
  if (!device.ok() && device.error().code() == Code::transient) return {std::move(device).error()};
  const Status status =
      device.ok() ? (*device)->use_ledger(ledger_path(drive.address)) : Status(device.error());
  if (status.ok()) return {Taken{std::move(device).value(), ""}};
  if (device.ok()) device->reset();
  (void)return_to_kernel(drive);  // the first error is the one to tell
  return {Taken{nullptr, status.error().message()}, true};
}

Status LinuxBus::return_to_kernel(const Noted& drive) const {
  std::error_code ignored;
  const auto is_there = [&] { return exists(device_folder(drive.address), ignored); };
  if (Status bound = is_there() ? bind(drive.address, "") : Status(); !bound.ok() && is_there())
    return bound;
  unlink(ledger_path(drive.address).c_str());
  for (int pauses = 0; is_there(); ++pauses) {
    const auto found = find_kernel_drive(roots_, drive.serial);
    if (found.ok() && found->live && disk_count(*found) >= drive.extent_count) break;
    if (pauses == scan_pauses_max)
      return Error(Code::timed_out, "the kernel does not show the drive's disks (dmesg)");
    std::this_thread::sleep_for(scan_pause);
  }
  return {};
}

Status LinuxBus::adopt(const std::string& serial, io::Pci& offered) {
  const auto noted = ledger_for(serial);
  if (!noted) return Error(Code::not_found, "its ledger is not in " + folder_);
  return static_cast<VfioPci&>(offered).use_ledger(ledger_path(noted->address));
}

void LinuxBus::give_back(const std::string& serial, std::shared_ptr<io::Pci> device, bool recalled,
                         Callback<void(Status)> done) {
  static_cast<VfioPci&>(*device).stop_watching();
  const auto last = std::make_shared<std::shared_ptr<io::Pci>>(std::move(device));
  const auto status = std::make_shared<Status>();
  in_thread(
      [this, serial, last, recalled, status] {
        last->reset();
        if (recalled) std::this_thread::sleep_for(removal_time);
        const auto noted = ledger_for(serial);
        *status = noted ? return_to_kernel(*noted)
                        : Error(Code::not_found, "its ledger is not in " + folder_);
      },
      [status, call = std::make_shared<decltype(done)>(std::move(done))] {
        (*call)(std::move(*status));
      });
}

}  // namespace sp::nvme
