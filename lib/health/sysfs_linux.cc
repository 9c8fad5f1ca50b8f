#include "health/sysfs_linux.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <map>
#include <set>

#include "storage/disk/discover.h"

namespace sp::health {

namespace {

using Path = std::filesystem::path;

constexpr int device_layers_max = 8;  // a logical volume on encryption on a RAID has three

Path resolved(const Path& path) {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored);
}

// The whole devices at the bottom of a device or partition.
void add_lowest(const Path& link, int layers, std::set<std::string>& names) {
  Path folder = resolved(link);
  if (folder.empty() || layers > device_layers_max) return;
  if (sysfs_number(folder / "partition")) folder = folder.parent_path();
  const std::vector<std::string> lower = sysfs_names(folder / "slaves");
  if (lower.empty()) names.insert(folder.filename().string());
  for (const std::string& name : lower) add_lowest(folder / "slaves" / name, layers + 1, names);
}

std::set<std::string> devices_below(const Path& sysfs, const std::string& path) {
  struct stat status {};
  std::set<std::string> names;
  if (!path.starts_with('/') || ::stat(path.c_str(), &status) != 0) return names;
  const dev_t device = S_ISBLK(status.st_mode) ? status.st_rdev : status.st_dev;
  add_lowest(sysfs / "dev/block" / fmt::format("{}:{}", major(device), minor(device)), 0, names);
  return names;
}

bool is_controller_name(const std::string& name) {
  return name.size() > 4 && name.starts_with("nvme") &&
         name.find_first_not_of("0123456789", 4) == std::string::npos;
}

// With native multipath the device of a namespace is its subsystem, which links to the controllers.
Path controller_of(const Path& folder) {
  Path device = resolved(folder / "device");
  if (is_controller_name(device.filename().string())) return device;
  for (const std::string& name : sysfs_names(device))
    if (is_controller_name(name)) return resolved(device / name);
  return {};
}

// The last part of the path that looks like "0000:3b:00.0".
std::string pci_address_in(const Path& path) {
  std::string address;
  for (const Path& part : path) {
    const std::string name = part.string();
    const size_t size = name.size();
    if (size >= 12 && name[size - 2] == '.' && name[size - 5] == ':' && name[size - 8] == ':' &&
        name.find_first_not_of("0123456789abcdef:.") == std::string::npos)
      address = name;
  }
  return address;
}

// Volumes of a SAN, which may be our own, and USB sticks look like SCSI drives.
bool is_plugged_in_from_afar(const Path& device) {
  return std::ranges::any_of(device, [](const Path& part) {
    const std::string name = part.string();
    return name.starts_with("session") || name.starts_with("rport-") || name.starts_with("usb");
  });
}

// `is_local`: it is a drive in this host.
Place place_of(const Path& sysfs, const std::string& name, bool& is_local) {
  const Path folder = sysfs / "block" / name;
  const disk::Hardware hardware = disk::hardware_in(folder.string());
  Place place{.serial = plain_text(hardware.serial, serial_bytes_max),
              .model = plain_text(hardware.model),
              .kind = "other",
              .devices = {name}};
  place.rotational = hardware.rotational;
  Path device = resolved(folder / "device");
  is_local = false;
  if (const Path controller = name.starts_with("nvme") ? controller_of(folder) : Path();
      !controller.empty()) {
    device = controller;
    place.kind = "nvme";
    place.asked_at = "/dev/" + controller.filename().string();
    is_local = sysfs_text(controller / "transport") == "pcie";
  } else if (name.starts_with("sd")) {
    place.kind = sysfs_text(device / "vendor") == "ATA" ? "sata" : "scsi";
    place.asked_at = "/dev/" + name;
    is_local = !is_plugged_in_from_afar(device.lexically_relative(resolved(sysfs)));
  }
  place.pci = pci_address_in(device);
  place.numa_node = numa_node_of(sysfs, place.pci);
  if (const std::string cache = sysfs_text(folder / "queue/write_cache"); !cache.empty())
    place.has_cache = cache == "write back" ? 1 : 0;
  place.preferred_write_bytes = std::max(sysfs_number(folder / "queue/minimum_io_size"),
                                         sysfs_number(folder / "queue/physical_block_size"));
  return place;
}

// What the paths and namespaces of one drive share, and drives with a made-up serial number do not.
std::string unit_of(const Path& sysfs, const Place& place) {
  const Path folder = sysfs / "block" / place.devices.front();
  if (place.kind != "nvme") return sysfs_text(folder / "device/wwid");
  return resolved(folder / "device").string();  // the controller, or the subsystem
}

void add_place(const Path& sysfs, std::map<std::string, Place>& places, Place place) {
  const auto same = places.find(place.serial);
  if (same != places.end() && same->second.model == place.model &&
      same->second.kind == place.kind && place.kind != "other" &&
      unit_of(sysfs, same->second) == unit_of(sysfs, place)) {
    Place& first = same->second;
    first.devices.push_back(place.devices.front());
    for (const NamedDisk& disk : place.disks)
      if (std::ranges::count(first.disks, disk) == 0) first.disks.push_back(disk);
    return;
  }
  if (place.serial.empty() || same != places.end()) place.serial += "~" + place.devices.front();
  const std::string serial = place.serial;
  places.emplace(serial, std::move(place));
}

}  // namespace

std::string sysfs_text(const std::filesystem::path& file) {
  constexpr size_t line_bytes_max = 4096;
  std::ifstream in(file);
  std::string line;
  std::getline(in, line);
  return plain_text(line, line_bytes_max);
}

Figure sysfs_number(const std::filesystem::path& file) {
  const std::string text = sysfs_text(file);
  int64_t number = -1;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number < 0 ? Figure() : number;
}

std::vector<std::string> sysfs_names(const std::filesystem::path& folder) {
  std::vector<std::string> names;
  std::error_code failed;
  // Devices go while they are listed, and operator++ would throw then.
  for (std::filesystem::directory_iterator at(folder, failed), end; !failed && at != end;
       at.increment(failed))
    names.push_back(at->path().filename().string());
  std::ranges::sort(names);
  return names;
}

Figure numa_node_of(const std::filesystem::path& sysfs, const std::string& pci) {
  return pci.empty() ? Figure() : sysfs_number(sysfs / "bus/pci/devices" / pci / "numa_node");
}

std::vector<Place> find_drives(const std::filesystem::path& sysfs,
                               const std::vector<NamedDisk>& disks) {
  std::map<std::string, std::vector<NamedDisk>> disks_on;
  for (const NamedDisk& disk : disks)
    for (const std::string& name : devices_below(sysfs, disk.path)) disks_on[name].push_back(disk);
  std::map<std::string, Place> places;
  for (const std::string& name : sysfs_names(sysfs / "block")) {
    const bool has_disks = disks_on.contains(name);
    if (!has_disks && !name.starts_with("nvme") && !name.starts_with("sd")) continue;
    if (sysfs_number(sysfs / "block" / name / "hidden") == 1) continue;  // a path of a namespace
    bool is_local = false;
    Place place = place_of(sysfs, name, is_local);
    if (has_disks) place.disks = disks_on[name];
    if (has_disks || is_local) add_place(sysfs, places, std::move(place));
  }
  std::vector<Place> found;
  for (auto& [serial, place] : places) found.push_back(std::move(place));
  return found;
}

}  // namespace sp::health
