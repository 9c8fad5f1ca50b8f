#include "storage/disk/discover.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "storage/disk/foreign.h"

using namespace sp::disk;
using namespace std::string_literals;
namespace fs = std::filesystem;

namespace {

struct Folder {
  Folder() {
    std::string name = (fs::temp_directory_path() / "sp-disk.XXXXXX").string();
    path = mkdtemp(name.data());
  }
  ~Folder() { fs::remove_all(path); }
  void write(const std::string& name, const std::string& content) const {
    fs::create_directories((path / name).parent_path());
    std::ofstream(path / name, std::ios::binary) << content;
  }
  fs::path path;
};

constexpr uint64_t image_bytes = 64 << 20;

// A sparse file with these bytes at their places.
std::string image(const Folder& folder,
                  const std::vector<std::pair<uint64_t, std::string>>& marks) {
  const fs::path path = folder.path / "image";
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  for (const auto& [offset, mark] : marks) {
    file.seekp(static_cast<std::streamoff>(offset));
    file.write(mark.data(), static_cast<std::streamsize>(mark.size()));
  }
  file.close();
  fs::resize_file(path, image_bytes);
  return path.string();
}

// The start of the list in a ZFS label, in XDR. libblkid 2.41 looks for it instead of uberblocks.
std::string zfs_label_list() {
  const auto word = [](size_t value) { return "\0\0\0"s + static_cast<char>(value); };
  std::string list = "\1\1\0\0"s + word(0) + word(1);
  for (const std::string& name : {"version"s, "state"s, "txg"s, "pool_guid"s, "guid"s}) {
    const std::string padded = name + std::string(-name.size() % 4, '\0');
    list += word(28 + padded.size()) + word(32) + word(name.size()) + padded;
    list += word(8) + word(1) + word(0) + word(1);  // one number of 64 bits, which is 1
  }
  return list;
}

std::string names_in(const std::string& path) {
  const auto found = foreign_holdings(path);
  if (!found.ok()) return found.error().message();
  std::string names;
  for (const Holding& holding : *found) names += (names.empty() ? "" : " ") + holding.name;
  return names;
}

}  // namespace

TEST_CASE("a device is told to be the same when it is listed and when it is asked for") {
  const auto devices = discover_devices();
  if (!devices.ok()) return;  // no sysfs here
  for (const Device& device : *devices) {
    if (!fs::exists(device.path)) {  // a container sees the sysfs of its host
      MESSAGE("needs " << device.path << ": not run");
      continue;
    }
    INFO(device.path);
    const Hardware hardware = hardware_of(device.path);
    CHECK(hardware.model == device.model);
    CHECK(hardware.serial == device.serial);
    CHECK(hardware.rotational == device.rotational);
  }
}

TEST_CASE("what is no device has neither model nor serial") {
  for (const char* path : {"/proc/self/exe", "/dev/null", "/no/such/file", "memory:/dev/shm/x"}) {
    INFO(path);
    const Hardware hardware = hardware_of(path);
    CHECK(hardware.model.empty());
    CHECK(hardware.serial.empty());
  }
}

TEST_CASE("a drive tells its serial number where its kind keeps it, and may have a blank one") {
  const Folder sys;
  sys.write("nvme0n1/device/model", "Fast 1T                  \n");
  sys.write("nvme0n1/device/serial", "                    \n");
  sys.write("nvme1n1/device/serial", "S4EV  \n");
  sys.write("vda/serial", "disk-7\n");
  sys.write("sda/device/model", "Slow 8T\n");
  sys.write("sda/device/vpd_pg80", "\0\x80\0\x0c    ZA1B2C3D"s);
  sys.write("sdb/device/vpd_pg80", "\0\x80"s);
  sys.write("sda/queue/rotational", "1\n");
  const auto at = [&](const char* name) { return hardware_in((sys.path / name).string()); };
  CHECK(at("nvme0n1").model == "Fast 1T");
  CHECK(at("nvme0n1").serial.empty());
  CHECK(at("nvme1n1").serial == "S4EV");
  CHECK(at("vda").serial == "disk-7");
  CHECK(at("sda").serial == "ZA1B2C3D");
  CHECK(at("sda").rotational);
  CHECK(at("sdb").serial.empty());
}

TEST_CASE("what others keep on a device is named, and gone once it was wiped") {
  const Folder folder;
  std::vector<std::pair<uint64_t, std::string>> zfs;  // uberblocks of the first and last label
  for (uint64_t i = 0; i < 8; i++)
    for (const uint64_t label : {uint64_t{0}, image_bytes - (256 << 10)})
      zfs.emplace_back(label + (128 << 10) + i * 1024, "\x0c\xb1\xba\0\0\0\0\0"s);
  for (const uint64_t label : {uint64_t{0}, image_bytes - (256 << 10)})
    zfs.emplace_back(label + (16 << 10), zfs_label_list());
  // Where the formats' own documents have them. DRBD's metadata are the last 4 KiB.
  const struct {
    std::string name;
    std::vector<std::pair<uint64_t, std::string>> marks;
  } formats[] = {
      {"", {}},
      {"", {{510, "\x55\xaa"}}},
      {"mbr", {{446 + 4, "\x83\0\0\0\0\x08\0\0\0\x10"s}, {510, "\x55\xaa"}}},
      {"zfs", zfs},
      {"iso9660", {{32768, "\1CD001\1"s}}},
      {"reiserfs", {{65536 + 12, "\x12"}, {65536 + 44, "\0\x10"s}, {65536 + 52, "ReIsEr2Fs"}}},
      {"oracleasm", {{32, "ORCLDISK"}}},
      {"vmfs_volume_member", {{1 << 20, "\x0d\xd0\x01\xc0"s}}},
      {"refs", {{0, "\0\0\0ReFS\0"s}}},
      {"vdo", {{0, "dmvdo001"}}},
      {"erofs", {{1024, "\xe2\xe1\xf5\xe0"s}, {1024 + 12, "\x0c"}}},
      {"drbd",
       {{image_bytes - 4096 + 60, "\x83\x74\x02\x6b"s}, {image_bytes - 4096 + 80, "\0\0\x10\0"s}}},
  };
  for (const auto& format : formats) {
    CAPTURE(format.name);
    const std::string path = image(folder, format.marks);
    CHECK(names_in(path) == format.name);
    CHECK(names_in("memory:" + path) == format.name);
    CHECK(wipe_foreign(path).ok());
    CHECK(names_in(path).empty());
  }
  CHECK_FALSE(foreign_holdings((folder.path / "none").string()).ok());
}
