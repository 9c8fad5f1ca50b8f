#include "health/advice_linux.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <sstream>

#include "health/sysfs_linux.h"
#include "platform/base/units.h"

namespace sp::health {

namespace {

using Folder = std::filesystem::path;
using Drives = std::vector<const Drive*>;

constexpr int cpus_max = 8192;
constexpr int64_t block_written_bytes = 4096;

// "0-3,8"
std::set<int> cpus_in(const Folder& file) {
  std::set<int> cpus;
  std::istringstream list(sysfs_text(file));
  for (std::string range; std::getline(list, range, ',');) {
    const size_t dash = range.find('-');
    const int first = std::atoi(range.c_str());
    const int last = dash == std::string::npos ? first : std::atoi(range.c_str() + dash + 1);
    for (int cpu = std::max(first, 0); cpu <= last && cpu < cpus_max; ++cpu) cpus.insert(cpu);
  }
  return cpus;
}

Folder cpu_folder(const Folder& sysfs, int cpu) {
  return sysfs / "devices/system/cpu" / fmt::format("cpu{}", cpu);
}

// Of an NVMe drive in this host; else empty.
Folder pci_folder(const Folder& sysfs, const Drive& drive) {
  return drive.kind != "nvme" || drive.pci.empty() ? Folder()
                                                   : sysfs / "bus/pci/devices" / drive.pci;
}

// The other devices of its group, but for bridges.
std::vector<std::string> group_mates(const Folder& device) {
  std::vector<std::string> mates;
  const Folder members = device / "iommu_group/devices";
  for (const std::string& name : sysfs_names(members))
    if (name != device.filename() && !sysfs_text(members / name / "class").starts_with("0x0604"))
      mates.push_back(name);
  return mates;
}

void advise_on_iommu(const Folder& sysfs, const Drives& drives, std::vector<Advice>& advice) {
  bool lacks_iommu = false, is_translated = false;
  for (const Drive* drive : drives) {
    const Folder device = pci_folder(sysfs, *drive);
    if (device.empty()) continue;
    lacks_iommu = lacks_iommu || sysfs_names(device / "iommu_group/devices").empty();
    is_translated = is_translated || sysfs_text(device / "iommu_group/type").starts_with("DMA");
    if (const std::vector<std::string> mates = group_mates(device); !mates.empty())
      advice.push_back(
          {"iommu-group", drive->serial,
           fmt::format("It shares its IOMMU group with {}, so it cannot be driven directly.",
                       fmt::join(mates, ", ")),
           "Turn ACS on in the firmware, or move the drive to another slot."});
  }
  if (lacks_iommu)
    advice.push_back({"iommu", "host", "There is no IOMMU, so no drive can be driven directly.",
                      "Turn VT-d or AMD-Vi on in the firmware, and boot with iommu=pt; on Intel "
                      "also with intel_iommu=on."});
  if (is_translated)
    advice.push_back({"iommu-mode", "host",
                      "The kernel maps each request of its own drivers in the IOMMU.",
                      "Boot with iommu=pt."});
}

void advise_on_link(const Folder& device, const Drive& drive, std::vector<Advice>& advice) {
  const Figure lanes = sysfs_number(device / "current_link_width");
  const Figure lanes_most = sysfs_number(device / "max_link_width");
  // "8.0 GT/s PCIe": the whole part is enough to tell the generations apart.
  const Figure speed = sysfs_number(device / "current_link_speed");
  const Figure speed_most = sysfs_number(device / "max_link_speed");
  if (!(lanes > 0 && lanes < lanes_most) && !(speed > 0 && speed < speed_most)) return;
  advice.push_back({"link", drive.serial,
                    fmt::format("Its link is x{} at {}, and it is made for x{} at {}.",
                                lanes.value_or(0), sysfs_text(device / "current_link_speed"),
                                lanes_most.value_or(0), sysfs_text(device / "max_link_speed")),
                    "Check its slot, its cable, and the bifurcation in the firmware."});
}

void advise_on_drive(const Folder& sysfs, const Drive& drive, std::vector<Advice>& advice) {
  if (drive.has_cache == 1)
    advice.push_back(
        {"cache", drive.serial,
         "It has a volatile write cache, so each write waits for the medium.",
         drive.kind == "sata" || drive.kind == "scsi"
             ? "Use a drive with power-loss protection, and turn its cache off: write 'write "
               "through' to its cache_type in /sys/class/scsi_disk."
             : "Use a drive with power-loss protection."});
  if (drive.preferred_write_bytes > block_written_bytes)
    advice.push_back({"write-size", drive.serial,
                      fmt::format("It prefers writes of {}, so writes of 4 KiB wear it faster.",
                                  format_size(static_cast<uint64_t>(*drive.preferred_write_bytes))),
                      "Put its disks into a placement group for volumes with large writes."});
  if (const Folder device = pci_folder(sysfs, drive); !device.empty())
    advise_on_link(device, drive, advice);
}

void advise_on_governors(const Folder& sysfs, std::vector<Advice>& advice) {
  std::map<std::string, size_t> counts;
  for (const int cpu : cpus_in(sysfs / "devices/system/cpu/online"))
    ++counts[sysfs_text(cpu_folder(sysfs, cpu) / "cpufreq/scaling_governor")];
  for (const auto& [governor, count] : counts)
    if (!governor.empty() && governor != "performance")
      advice.push_back({"governor", "host",
                        fmt::format("The governor {} slows {} CPU{} down between requests.",
                                    governor, count, count == 1 ? "" : "s"),
                        "Run 'cpupower frequency-set -g performance' at each boot."});
}

// Hands out whole cores. The first one stays with the system.
class Cores {
 public:
  Cores(const Folder& sysfs, const std::vector<uint32_t>& used_cpus)
      : sysfs_(sysfs), free_(cpus_in(sysfs / "devices/system/cpu/online")) {
    if (!free_.empty()) take_core_of(*free_.begin());
    for (const uint32_t cpu : used_cpus) take_core_of(static_cast<int>(cpu));
  }

  std::optional<int> take(Figure numa_node) {
    const std::set<int> near =
        numa_node ? cpus_in(sysfs_ / fmt::format("devices/system/node/node{}/cpulist", *numa_node))
                  : free_;
    for (const int cpu : near) {
      if (!free_.contains(cpu)) continue;
      take_core_of(cpu);
      return cpu;
    }
    return std::nullopt;
  }

 private:
  void take_core_of(int cpu) {
    free_.erase(cpu);
    for (const int thread : cpus_in(cpu_folder(sysfs_, cpu) / "topology/thread_siblings_list"))
      free_.erase(thread);
  }

  Folder sysfs_;
  std::set<int> free_;
};

// How many of the server's drives each NUMA node has.
std::map<int64_t, size_t> numa_nodes_of(uint8_t server, const Drives& drives) {
  std::map<int64_t, size_t> counts;
  for (const Drive* drive : drives)
    if (drive->numa_node && std::ranges::count(drive->disks, server, &NamedDisk::server) > 0)
      ++counts[*drive->numa_node];
  return counts;
}

void advise_on_server(const std::string& table, const std::map<int64_t, size_t>& numa_nodes,
                      Cores& cores, std::vector<Advice>& advice) {
  Figure home;
  for (const auto& [numa_node, count] : numa_nodes)
    if (!home || count > numa_nodes.at(*home)) home = numa_node;
  if (numa_nodes.size() > 1)
    advice.push_back({"numa", table,
                      fmt::format("Its drives are on {} NUMA nodes.", numa_nodes.size()),
                      "Give each server the disks of one NUMA node."});
  const std::string where = home ? fmt::format(" on NUMA node {}", *home) : "";
  if (const std::optional<int> cpu = cores.take(home))
    advice.push_back(
        {"cpu", table, "A core of its own" + where + ".", fmt::format("cpu = {}", *cpu)});
  else
    advice.push_back({"cores", table, "No core is left for it" + where + ".",
                      "Leave it without cpu, or run fewer servers."});
}

}  // namespace

std::vector<Advice> advise(const std::filesystem::path& sysfs, const std::vector<Drive>& drives,
                           NodeId node, const std::vector<uint8_t>& servers,
                           const std::vector<uint32_t>& block_cpus) {
  const bool has_disks =
      std::ranges::any_of(drives, [](const Drive& drive) { return !drive.disks.empty(); });
  Drives chosen;
  for (const Drive& drive : drives)
    if (!has_disks || !drive.disks.empty()) chosen.push_back(&drive);
  std::vector<Advice> advice;
  advise_on_iommu(sysfs, chosen, advice);
  advise_on_governors(sysfs, advice);
  for (const Drive* drive : chosen) advise_on_drive(sysfs, *drive, advice);
  Cores cores(sysfs, block_cpus);
  // Those that may run anywhere take what the others leave.
  for (const bool has_home : {true, false})
    for (const uint8_t server : servers)
      if (const auto numa_nodes = numa_nodes_of(server, chosen); numa_nodes.empty() != has_home)
        advise_on_server(fmt::format("node.{}.server.{}", node, server), numa_nodes, cores, advice);
  return advice;
}

std::string advice_text(const std::vector<Advice>& advice) {
  std::string remarks, lines;
  for (const Advice& one : advice) {
    if (one.topic == "cpu")
      lines += fmt::format("[{}]\n{}  # {}\n", one.subject, one.cure, one.found);
    else
      remarks += fmt::format("# {}: {}\n#   {}\n", one.subject, one.found, one.cure);
  }
  if (remarks.empty()) remarks = "# Nothing was found that slows the drives down.\n";
  return lines.empty() ? remarks : remarks + "\n# For these tables of sp.toml:\n" + lines;
}

}  // namespace sp::health
