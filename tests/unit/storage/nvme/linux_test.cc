// Names, messages, and the real half on a made-up sysfs with files for devices.
#include <doctest/doctest.h>
#include <unistd.h>

#include <fstream>

#include "platform/base/buffer.h"
#include "storage/disk/superblock.h"
#include "storage/nvme/bus_linux.h"
#include "storage/nvme/claim_linux.h"
#include "storage/nvme/offline_linux.h"
#include "storage/nvme/server_disks_linux.h"
#include "storage/nvme/service.h"
#include "storage/nvme/socket_linux.h"

namespace sp::nvme::test {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr ClusterId own_cluster = 7;
constexpr const char* pci_address = "0000:01:00.0";

// One drive S1 with two partitions, alone behind an IOMMU. vfio-pci is not loaded.
struct FakeHost {
  FakeHost() {
    const fs::path controller = "sys/class/nvme/nvme3";
    put(controller / "serial", "S1                  \n");
    put(controller / "transport", "pcie\n");
    put(controller / "state", "live\n");
    put(controller / "address", pci_address);
    put(controller / "nvme2c3n1/nsid", "5\n");
    put("sys/block/nvme2n1/size", "64\n");
    for (const std::string number : {"1", "2"}) {
      const fs::path partition = "sys/block/nvme2n1/nvme2n1p" + number;
      put(partition / "partition", number);
      put(partition / "start", number == "1" ? "8" : "16");
      put(partition / "size", "8");
    }
    put(fs::path("sys/kernel/iommu_groups/4/devices") / pci_address, "");
    put(device / "driver_override", "");
    fs::create_symlink(root / "sys/kernel/iommu_groups/4", root / device / "iommu_group");
    format(own_cluster, own_cluster);
  }
  ~FakeHost() { fs::remove_all(root); }

  void put(const fs::path& file, std::string_view text) const {
    fs::create_directories((root / file).parent_path());
    std::ofstream(root / file) << text;
  }
  // 0: something else is there.
  void format(ClusterId first, ClusterId second) const {
    std::string content(page_bytes, '\0');
    for (const ClusterId cluster : {first, second}) {
      const auto page = disk::encode_superblock(
          {.cluster = cluster, .disk = 1, .layout = *disk::plan_layout(64 << 20), .minor = 2});
      content += cluster == 0 ? std::string(page_bytes, 'x') : std::string(as_text(page));
    }
    put("dev/nvme2n1", content);
  }
  std::string why_not_taken(const std::string& serial = "S1") {
    LinuxBus bus(*real, root, own_cluster, roots);
    std::optional<Result<Bus::Taken>> taken;
    bus.take(serial, [&taken](Result<Bus::Taken> result) { taken = std::move(result); });
    REQUIRE(real->run_until([&taken] { return taken.has_value(); }, 60s));
    CHECK(fs::file_size(root / device / "driver_override") == 0);
    CHECK(bus.inherited().empty());
    return taken->ok() ? (*taken)->why_not : "error: " + taken->error().message();
  }

  const fs::path root = fs::temp_directory_path() / ("sp-nvme-" + std::to_string(getpid()));
  const fs::path device = fs::path("sys/bus/pci/devices") / pci_address;
  const Roots roots{root / "sys", root / "dev"};
  std::unique_ptr<io::RealHost> real = io::RealHost::create({.log_least = LogLevel::error}).value();
};

TEST_CASE("names of disks on drives") {
  CHECK(*io::parse_drive_name("nvme:S6E-1") == Name{"S6E-1", 1, 0});
  CHECK(*io::parse_drive_name("nvme:A B:2/13") == Name{"A B", 2, 13});
  CHECK(io::parse_drive_name("nvme:A:1/2")->text() == "nvme:A/2");
  for (const char* bad : {"nvme:", "nvme:/1", "nvme:A/", "nvme:A/0", "nvme:A:0", "nvme:A/1x",
                          "nvme:A/1:2", "nvme:A/-1", "nvme:A:4294967295", "nvme:A/4294967296",
                          "nvme:/dev/nvme0n1", "nvme:123456789012345678901", "/dev/sda"})
    CHECK_MESSAGE(!io::parse_drive_name(bad).ok(), bad);
  CHECK(*offline_path("model:/a") == "memory:/a");
  CHECK(*offline_path("/dev/sda") == "/dev/sda");
}

TEST_CASE("a message that is cut off, or of another version, is refused") {
  std::vector<std::byte> bytes = encode({.verb = Verb::stuck, .name = {"S1", 2, 3}, .text = "why"});
  CHECK(decode_message(bytes)->name == Name{"S1", 2, 3});
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK(!decode_message(Bytes(bytes).first(size)).ok());
  bytes[0] = std::byte{2};
  CHECK(decode_message(bytes).error().message().starts_with("a message has version 2"));
}

TEST_CASE("a name finds its block device, also behind native multipath") {
  const FakeHost host;
  CHECK(*block_device_of(host.roots, {"S1", 5, 0}) == host.root / "dev/nvme2n1");
  CHECK(*block_device_of(host.roots, {"S1", 5, 2}) == host.root / "dev/nvme2n1p2");
  for (const Name& absent : {Name{"S1", 5, 3}, Name{"S1", 1, 0}, Name{"S", 5, 0}})
    CHECK(block_device_of(host.roots, absent).error().code() == Code::not_found);
}

TEST_CASE("a name is refused if two drives have its serial number, but not for two ports") {
  const FakeHost host;
  const fs::path second = "sys/class/nvme/nvme4";
  host.put(second / "serial", "S1\n");
  host.put(second / "transport", "pcie\n");
  host.put(second / "nvme2c4n1/nsid", "5\n");
  CHECK(block_device_of(host.roots, {"S1", 5, 0}).ok());
  fs::rename(host.root / second / "nvme2c4n1", host.root / second / "nvme4n1");
  const auto device = block_device_of(host.roots, {"S1", 5, 0});
  REQUIRE(!device.ok());
  CHECK(device.error().message().find("several drives") != std::string::npos);
}

TEST_CASE("a drive is not taken unless it is all ours, and alone behind an IOMMU") {
  FakeHost host;
  CHECK(host.why_not_taken() == "the module vfio-pci is not loaded");
  CHECK(host.why_not_taken("S2").starts_with("error: the kernel has no NVMe drive"));
  host.format(own_cluster, 0);
  CHECK(host.why_not_taken().ends_with("nvme2n1p2 is no disk of this cluster"));
  host.format(own_cluster + 1, own_cluster);
  CHECK(host.why_not_taken().ends_with("nvme2n1p1 is no disk of this cluster"));

  host.format(own_cluster, own_cluster);
  host.put("sys/kernel/iommu_groups/4/devices/0000:00:1c.0", "");
  host.put("sys/bus/pci/devices/0000:00:1c.0/class", "0x060400\n");
  CHECK(host.why_not_taken() == "the module vfio-pci is not loaded");
  host.put("sys/bus/pci/devices/0000:00:1c.0/class", "0x020000\n");
  CHECK(host.why_not_taken() == "it shares its IOMMU group with 0000:00:1c.0");
  fs::remove(host.root / host.device / "iommu_group");
  CHECK(host.why_not_taken().starts_with("there is no IOMMU"));
}

TEST_CASE("a disk with a damaged first superblock is not called foreign") {
  FakeHost host;
  std::fstream(host.root / "dev/nvme2n1").seekp(page_bytes + 100) << "decay";
  CHECK(host.why_not_taken().ends_with("nvme2n1p1: a superblock whose checksum does not match"));
}

TEST_CASE("a folder has one service, which answers on its socket") {
  FakeHost host;
  fs::remove(host.root / host.device / "iommu_group");
  io::RealHost& real = *host.real;
  SocketDialer dialer(real.watcher(), host.root);
  CHECK(dialer.dial().error().code() == Code::unreachable);
  const auto listener =
      SocketListener::open(real.host().reactor, real.watcher(), host.root).value();
  CHECK(SocketListener::open(real.host().reactor, real.watcher(), host.root).error().code() ==
        Code::refused);
  CHECK((fs::status(host.root / "seats").permissions() & fs::perms::others_all) == fs::perms::none);
  LinuxBus bus(real, host.root, own_cluster, host.roots);
  Service service(real.host(), bus);
  listener->listen([&service](std::unique_ptr<Link> link) { service.accept(std::move(link)); });

  const auto link = dialer.dial().value();
  std::vector<Message> answers;
  link->listen([&answers](Message message) { answers.push_back(std::move(message)); }, [] {});
  for (const Verb verb : {Verb::open, Verb::queues, Verb::release})
    link->send({.verb = verb, .name = {"S1", 5, 1}});
  REQUIRE(real.run_until([&answers] { return answers.size() == 3; }, 60s));
  CHECK(answers[0].verb == Verb::by_kernel);
  CHECK(answers[0].text.starts_with("there is no IOMMU"));
  CHECK(answers[1].verb == Verb::refused);
  CHECK(answers[2].verb == Verb::done);
}

TEST_CASE("a drive with a namespace that the kernel does not show is not taken") {
  KernelDrive drive;
  for (const uint32_t number : {1, 3}) drive.namespaces.emplace_back().whole.extent.space = number;
  CHECK(check_all_shown(drive, std::vector<uint32_t>{1, 3, 0, 0}).ok());
  const Status hidden = check_all_shown(drive, std::vector<uint32_t>{1, 2, 3, 0});
  REQUIRE(!hidden.ok());
  CHECK(hidden.error().code() == Code::refused);
  CHECK(hidden.error().message().ends_with("namespace 2"));
}

TEST_CASE("model:PATH keeps its data in the memory disk PATH") {
  const FakeHost host;
  host.put("disk", std::string(1 << 20, 'a'));
  const std::string path = "model:" + (host.root / "disk").string();
  const auto real = io::RealHost::create({.log_least = LogLevel::error, .spin = 200us}).value();
  ServerDisks disks(*real);
  const auto open = [&](const std::string& name) {
    std::optional<Result<std::unique_ptr<io::Disk>>> opened;
    disks.prepare(name, [&](io::Host& with) { opened = with.disks.open(name, {}); });
    REQUIRE(real->run_until([&opened] { return opened.has_value(); }, 60s));
    return std::move(*opened);
  };
  CHECK(open(path + ".not").error().code() == Code::not_found);
  const auto disk = open(path).value();
  CHECK(open(path).error().code() == Code::refused);
  const Buffer page = Buffer::allocate(page_bytes);
  std::memset(page.data(), 'b', page_bytes);
  int written = 0;
  for (int count = 1; count <= 20; ++count) {
    disk->write(uint64_t{page_bytes} * count, page.bytes(),
                [&written](const Status& status) { written += status.ok(); });
    REQUIRE(real->run_until([&] { return written == count; }, 60s));
  }
  const std::string content = line_of(host.root / "disk");
  CHECK(content.find('b') == page_bytes);
  CHECK(content.rfind('b') == 21 * page_bytes - 1);
}

}  // namespace
}  // namespace sp::nvme::test
