// Finding drives, advice, and the file of the sheet: in a made-up sysfs and a folder of their own.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <fstream>

#include "health/advice_linux.h"
#include "health/sheet_file_linux.h"
#include "health/sysfs_linux.h"

using namespace sp;
using namespace sp::health;

namespace {

namespace fs = std::filesystem;

// Two NUMA nodes of two cores with two threads each. Laid out as by Linux 6.1.
struct Tree {
  Tree() {
    std::string name = (fs::temp_directory_path() / "sp-health.XXXXXX").string();
    REQUIRE(mkdtemp(name.data()) != nullptr);
    root = name;
    put("devices/system/cpu/online", "0-7");
    put("devices/system/node/node0/cpulist", "0-1,4-5");
    put("devices/system/node/node1/cpulist", "2-3,6-7");
    for (int cpu = 0; cpu < 8; ++cpu) {
      const std::string folder = fmt::format("devices/system/cpu/cpu{}/", cpu);
      put(folder + "topology/thread_siblings_list", fmt::format("{},{}", cpu % 4, cpu % 4 + 4));
      put(folder + "cpufreq/scaling_governor", "performance");
    }
  }
  ~Tree() { fs::remove_all(root); }

  void put(const std::string& file, const std::string& text) const {
    fs::create_directories((root / file).parent_path());
    std::ofstream(root / file) << text << '\n';
  }
  void link(const std::string& from, const std::string& to) const {
    fs::create_directories((root / from).parent_path());
    fs::create_directories(root / to);
    fs::remove(root / from);
    fs::create_directory_symlink(root / to, root / from);
  }

  std::string pci(const std::string& address, int numa_node) const {
    const std::string folder = "devices/pci0000:00/0000:00:01.0/" + address;
    const std::string group = "kernel/iommu_groups/" + address;
    link("bus/pci/devices/" + address, folder);
    put(folder + "/numa_node", std::to_string(numa_node));
    for (const char* end : {"current", "max"}) {
      put(fmt::format("{}/{}_link_width", folder, end), "4");
      put(fmt::format("{}/{}_link_speed", folder, end), "16.0 GT/s PCIe");
    }
    link(folder + "/iommu_group", group);
    link(group + "/devices/" + address, folder);
    put(group + "/type", "identity");
    return folder;
  }
  void block(const std::string& name, const std::string& folder, const std::string& device) const {
    link("block/" + name, folder);
    if (!device.empty()) link(folder + "/device", device);
    put(folder + "/queue/write_cache", "write through");
    put(folder + "/queue/minimum_io_size", "4096");
  }
  // Returns the folder of the controller.
  std::string nvme(int number, const std::string& serial, int numa_node) const {
    const std::string name = fmt::format("nvme{}", number);
    const std::string folder =
        pci(fmt::format("0000:0{}:00.0", number), numa_node) + "/nvme/" + name;
    put(folder + "/serial", serial + "   ");
    put(folder + "/model", "Acme DC   ");
    put(folder + "/transport", "pcie");
    block(name + "n1", folder + "/" + name + "n1", folder);
    return folder;
  }
  void scsi(const std::string& name, const std::string& host, const std::string& vendor,
            const std::string& serial) const {
    const std::string folder = host + "/target-" + name;
    put(folder + "/vendor", vendor);
    put(folder + "/model", "Model " + vendor);
    if (!serial.empty()) put(folder + "/vpd_pg80", std::string("\0\x80\0\x08", 4) + serial);
    block(name, folder + "/block/" + name, folder);
  }
  // A file whose file system lies on this device.
  std::string file_on(const std::string& folder) const {
    put("file", "");
    struct stat status {};
    REQUIRE_EQ(::stat((root / "file").c_str(), &status), 0);
    link(fmt::format("dev/block/{}:{}", major(status.st_dev), minor(status.st_dev)), folder);
    return (root / "file").string();
  }

  // "serial kind devices disks; ..."
  std::string found(const std::vector<NamedDisk>& disks = {}) const {
    std::string text;
    for (const Place& place : find_drives(root, disks))
      text += fmt::format("{} {} {} {}; ", place.serial, place.kind, fmt::join(place.devices, ","),
                          place.disks.size());
    return text;
  }
  std::vector<Advice> advice(const std::vector<NamedDisk>& disks,
                             const std::vector<uint8_t>& servers) const {
    std::vector<Drive> drives;
    for (Place& place : find_drives(root, disks)) {
      add_disks_named_by_serial(place, disks);
      drives.push_back({std::move(place)});
    }
    return advise(root, drives, 3, servers, {});
  }
  // "topic subject; ..."
  std::string topics(const std::vector<NamedDisk>& disks = {}) const {
    std::string text;
    for (const Advice& one : advice(disks, {})) text += one.topic + " " + one.subject + "; ";
    return text;
  }

  fs::path root;
};

}  // namespace

TEST_CASE("namespaces, and paths to one drive, are one drive; volumes from afar are none") {
  const Tree tree;
  const std::string first = tree.nvme(0, "N0", 1);
  tree.block("nvme0n2", first + "/nvme0n2", first);
  // With native multipath.
  const std::string second = tree.nvme(1, "N1", -1), subsystem = "devices/virtual/nvme-subsys1";
  tree.block("nvme1c1n1", second + "/nvme1c1n1", second);
  tree.put(second + "/nvme1c1n1/hidden", "1");
  tree.block("nvme1n1", subsystem + "/nvme1n1", subsystem);
  tree.put(subsystem + "/serial", "N1");
  tree.link(subsystem + "/nvme1", second);
  tree.put(tree.nvme(2, "FAR", 0) + "/transport", "tcp");
  const std::string adapter = tree.pci("0000:5e:00.0", 0) + "/host0";
  tree.scsi("sda", adapter, "ATA", "  Z1");
  tree.scsi("sdb", adapter, "ACME", "S1");
  tree.scsi("sdc", adapter, "ACME", "S1");
  tree.scsi("sdd", adapter, "OTHER", "S1");
  tree.scsi("sde", adapter, "ACME", "");
  tree.scsi("sdf", "devices/platform/host9/session1", "ACME", "SAN");
  tree.block("loop0", "devices/virtual/block/loop0", "");
  CHECK_EQ(tree.found(),
           "N0 nvme nvme0n1,nvme0n2 0; N1 nvme nvme1n1 0; S1 scsi sdb,sdc 0; S1~sdd scsi sdd 0; "
           "Z1 sata sda 0; ~sde scsi sde 0; ");
  const std::vector<Place> places = find_drives(tree.root, {});
  CHECK((places[0].pci == "0000:00:00.0" && places[0].numa_node == 1 && places[0].has_cache == 0));
  CHECK((places[1].asked_at == "/dev/nvme1" && places[1].pci == "0000:01:00.0"));
  CHECK(!places[1].numa_node);
  CHECK((places[4].asked_at == "/dev/sda" && places[4].pci == "0000:5e:00.0"));
}

TEST_CASE("drives that share model and serial number are told apart") {
  const Tree tree;
  tree.nvme(0, "SAME", 0);
  tree.nvme(1, "SAME", 0);
  const std::string adapter = tree.pci("0000:5e:00.0", 0) + "/host0";
  for (const std::string name : {"sda", "sdb"}) {
    tree.scsi(name, adapter, "RAID", "R1");
    tree.put("block/" + name + "/device/wwid", "naa." + name);
  }
  CHECK_EQ(tree.found(),
           "R1 scsi sda 0; R1~sdb scsi sdb 0; SAME nvme nvme0n1 0; SAME~nvme1n1 nvme nvme1n1 0; ");
}

TEST_CASE("a disk is found on its partition, below a RAID, and on a virtual drive") {
  const Tree tree;
  const std::string partition = tree.nvme(0, "N0", 0) + "/nvme0n1/nvme0n1p2";
  tree.put(partition + "/partition", "2");
  tree.nvme(1, "N1", 0);
  const std::string file = tree.file_on(partition);
  const std::vector<NamedDisk> disks{{1, file}, {2, file}, {1, "memory:" + file}, {1, "/no/such"}};
  CHECK_EQ(tree.found(disks), "N0 nvme nvme0n1 2; N1 nvme nvme1n1 0; ");
  const std::string raid = "devices/virtual/block/md0";
  tree.block("md0", raid, "");
  tree.link(raid + "/slaves/nvme0n1p2", partition);
  tree.link(raid + "/slaves/nvme1n1", "block/nvme1n1");
  tree.file_on(raid);
  CHECK_EQ(tree.found(disks), "N0 nvme nvme0n1 2; N1 nvme nvme1n1 2; ");
  tree.block("vda", "devices/virtio1/block/vda", "devices/virtio1");
  tree.file_on("block/vda");
  CHECK_EQ(tree.found(disks), "N0 nvme nvme0n1 0; N1 nvme nvme1n1 0; ~vda other vda 2; ");
}

TEST_CASE("advice names each thing that slows a drive down, and nothing on a good host") {
  const Tree tree;
  tree.nvme(1, "A", 0);
  tree.nvme(2, "B", 1);
  REQUIRE_EQ(tree.topics(), "");
  const std::string a = "bus/pci/devices/0000:01:00.0/";
  const auto with = [&](const std::string& file, const std::string& text) {
    const std::string before = sysfs_text(tree.root / file);
    tree.put(file, text);
    std::string topics = tree.topics();
    tree.put(file, before);
    return topics;
  };
  CHECK_EQ(with(a + "iommu_group/type", "DMA-FQ"), "iommu-mode host; ");
  CHECK_EQ(with(a + "current_link_width", "2"), "link A; ");
  CHECK_EQ(with(a + "current_link_speed", "8.0 GT/s PCIe"), "link A; ");
  CHECK_EQ(with(a + "current_link_speed", "Unknown"), "");
  CHECK_EQ(with("block/nvme2n1/queue/write_cache", "write back"), "cache B; ");
  CHECK_EQ(with("block/nvme2n1/queue/minimum_io_size", "16384"), "write-size B; ");
  CHECK_EQ(with("devices/system/cpu/cpu5/cpufreq/scaling_governor", "powersave"),
           "governor host; ");
  tree.put(a + "iommu_group/devices/0000:00:01.0/class", "0x060400");
  CHECK_EQ(tree.topics(), "");
  tree.put(a + "iommu_group/devices/0000:07:00.0/class", "0x020000");
  CHECK_EQ(tree.topics(), "iommu-group A; ");
  CHECK_EQ(tree.topics({{1, "nvme:B"}}), "");  // A is none of ours
  fs::remove(tree.root / a / "iommu_group");
  CHECK_EQ(tree.topics(), "iommu host; ");
}

TEST_CASE("advice gives each server a whole core near its drives, while there are any") {
  const Tree tree;
  tree.nvme(1, "A", 0);
  tree.nvme(2, "B", 1);
  tree.nvme(3, "C", 1);
  const std::vector<NamedDisk> disks{{1, "memory:/x"}, {2, "nvme:A/1"}, {3, "nvme:A/2"},
                                     {4, "nvme:A/3"},  {4, "nvme:B"},   {4, "nvme:C"}};
  CHECK_EQ(advice_text(tree.advice(disks, {1, 2, 3, 4})),
           "# node.3.server.3: No core is left for it on NUMA node 0.\n"
           "#   Leave it without cpu, or run fewer servers.\n"
           "# node.3.server.4: Its drives are on 2 NUMA nodes.\n"
           "#   Give each server the disks of one NUMA node.\n"
           "\n# For these tables of sp.toml:\n"
           "[node.3.server.2]\ncpu = 1  # A core of its own on NUMA node 0.\n"
           "[node.3.server.4]\ncpu = 2  # A core of its own on NUMA node 1.\n"
           "[node.3.server.1]\ncpu = 3  # A core of its own.\n");
}

TEST_CASE("a server is not advised to use a core of sp-block") {
  const Tree tree;
  CHECK_EQ(advise(tree.root, {}, 3, {1}, {1, 6}).back().cure, "cpu = 3");
}

TEST_CASE("a file that is missing, cut or of another boot is no sheet") {
  const Tree tree;
  const std::string path = (tree.root / "run/drives/health.json").string();
  const auto is_read = [&](int64_t written_ms) {
    REQUIRE(write_sheet(path, {written_ms, INT32_MAX, {Drive{{.serial = "A"}}}}).ok());
    return read_sheet(path).drives.size() == 1;
  };
  CHECK(!read_sheet(path).is_current(boot_ms()));
  CHECK(!is_read(boot_ms() + hour_ms));
  CHECK(is_read(boot_ms()));
  fs::resize_file(path, fs::file_size(path) - 1);
  CHECK(read_sheet(path).drives.empty());
  CHECK(!write_sheet(path + "/below", {}).ok());
}
