#include "sim/cluster/direct_node.h"

#include <optional>
#include <set>

#include "platform/base/checksum.h"
#include "storage/nvme/opener.h"
#include "storage/nvme/service.h"
#include "storage/nvme/sim_machine.h"

namespace sp::sim {

namespace {

// Above the longest stall that faults give a disk.
constexpr io::Duration drive_patience = std::chrono::seconds(4);
constexpr io::Duration drive_hang_max = std::chrono::seconds(5);
constexpr io::Duration drive_linger = std::chrono::milliseconds(20);

// Lets checkers look at the medium.
class PeekedDisk final : public io::Disk {
 public:
  PeekedDisk(io::SimDisks& media, std::string path, std::unique_ptr<io::Disk> disk,
             std::vector<PeekedDisk*>& open)
      : media_(media), path_(std::move(path)), open_(open), disk_(std::move(disk)) {
    open_.push_back(this);
  }
  ~PeekedDisk() override {
    if (disk_) std::erase(open_, this);
  }

  // Its process has ended. A disk that is being opened is owned by its own completions, and goes
  // with them.
  void end() {
    std::erase(open_, this);
    const std::unique_ptr<io::Disk> ending = std::move(disk_);
  }

  uint64_t size_bytes() const override { return disk_->size_bytes(); }
  uint32_t alignment() const override { return disk_->alignment(); }
  io::DiskTraits traits() const override { return disk_->traits(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override {
    disk_->read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, io::DiskDone done) override {
    disk_->write(offset, from, std::move(done));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override {
    disk_->write_gathered(offset, pieces, durable, std::move(done));
  }
  void flush(io::DiskDone done) override { disk_->flush(std::move(done)); }
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override {
    disk_->discard(offset, size, std::move(done));
  }
  bool peek(uint64_t offset, MutableBytes into) const override {
    if (!media_.exists(path_)) return false;
    media_.peek(path_, offset, into);
    return true;
  }

 private:
  io::SimDisks& media_;
  const std::string path_;
  std::vector<PeekedDisk*>& open_;
  std::unique_ptr<io::Disk> disk_;
};

std::string serial_of_path(const std::string& path) { return path.substr(1); }

}  // namespace

struct DirectNode::Machine {
  explicit Machine(io::Host& hardware) : kernel(hardware) {}
  nvme::SimController* controller(const std::string& path) {
    return kernel.find(serial_of_path(path));
  }

  nvme::SimMachine kernel;
  std::set<std::string> paths;
  uint64_t servers = 0;  // that have started
  std::unique_ptr<nvme::Bus> bus;
  std::optional<nvme::Service> service;
  std::unique_ptr<nvme::Link> administrator;
};

struct DirectNode::Seats final : io::DiskOpener {
  Seats(io::SimDisks& disks, nvme::SimMachine& kernel, io::Host& server)
      : media(disks),
        dialer(kernel.dialer(server.reactor)),
        opener(server, *dialer, {.patience = drive_patience}),
        host{server.clock, server.reactor, server.random, *this,
             server.net,   server.log,     server.buggify} {}
  ~Seats() override {
    while (!disks_open.empty()) disks_open.back()->end();
  }

  Result<std::unique_ptr<io::Disk>> open(const std::string& path,
                                         const io::OpenOptions& options) override {
    SP_TRY(auto disk, opener.open(path, options));
    return std::unique_ptr<io::Disk>(
        std::make_unique<PeekedDisk>(media, path, std::move(disk), disks_open));
  }

  io::SimDisks& media;
  std::vector<PeekedDisk*> disks_open;
  std::unique_ptr<nvme::Dialer> dialer;
  nvme::Opener opener;
  io::Host host;
};

DirectNode::DirectNode(io::SimWorld& world, const std::string& number, const std::string& ip)
    : world_(world),
      hardware_(world.add_host("controllers." + number, ip)),
      service_host_(world.add_host("drive." + number, ip)) {}

DirectNode::~DirectNode() = default;

void DirectNode::start_service() {
  if (!hardware_.alive()) hardware_.restart();
  if (!machine_) machine_ = std::make_shared<Machine>(hardware_.host());
  if (machine_->service) return;
  if (!service_host_.alive()) service_host_.restart();
  Machine& machine = *machine_;
  machine.bus = machine.kernel.serve(service_host_, [&machine](std::unique_ptr<nvme::Link> link) {
    machine.service->accept(std::move(link));
  });
  machine.service.emplace(
      service_host_.host(), *machine.bus,
      nvme::ServiceOptions{.admin_patience = drive_patience, .io_patience = drive_patience});
}

void DirectNode::kill_service() {
  if (!machine_ || !machine_->service) return;
  service_host_.kill(io::SimHost::Death::process);
  machine_->service.reset();
  machine_->bus.reset();
}

void DirectNode::server_starts(io::SimHost& server) {
  start_service();
  ++machine_->servers;
  seats_ = std::make_unique<Seats>(world_.disks(), machine_->kernel, server.host());
}

// Each drive has limits of its own, which follow from the seed.
void DirectNode::add_drive(const std::string& path) {
  if (!machine_->paths.insert(path).second) return;
  io::SeededRandom random(mix64(world_.seed()) ^ crc64(as_bytes(path)));
  nvme::ModelOptions model{.serial = serial_of_path(path),
                           .size_bytes = world_.disks().size_bytes(path),
                           .sector_bytes = world_.options().disk.alignment,
                           .volatile_cache = world_.options().disk.volatile_cache,
                           .closes_medium = true};
  model.queue_entries = random.below(3) == 0 ? 4 : 256;
  model.transfer_exponent = random.below(3) == 0 ? 2 : 6;
  model.boundary_sectors = random.below(3) == 0 ? 256 : 0;
  model.fetch_delay_max = std::chrono::microseconds(random.below(2) == 0 ? 0 : 30);
  model.open_medium = [this, path] { return hardware_.host().disks.open(path, {}); };
  machine_->kernel.add(std::move(model));
}

void DirectNode::prepare(const std::string& path, std::function<void(io::Host&)> ready) {
  if (world_.disks().exists(path)) add_drive(path);
  seats_->opener.prepare(path, {serial_of_path(path)},
                         [this, ready = std::move(ready)] { ready(seats_->host); });
}

void DirectNode::lose_power() {
  if (machine_) hardware_.kill(io::SimHost::Death::power);
}

void DirectNode::server_has_ended(bool lingering) {
  seats_.reset();
  if (!machine_) return;
  if (!hardware_.alive()) {
    kill_service();
    return machine_.reset();
  }
  if (!lingering) return close_media();
  world_.at(drive_linger, [this, weak = std::weak_ptr(machine_), servers = machine_->servers] {
    if (!weak.expired() && machine_->servers == servers) close_media();
  });
}

void DirectNode::close_media() {
  for (const std::string& path : machine_->paths) machine_->controller(path)->close_medium();
}

void DirectNode::trouble(const std::string& path, io::Random& random) {
  nvme::SimController* const controller = machine_ ? machine_->controller(path) : nullptr;
  if (controller == nullptr || !controller->is_enabled()) return;
  switch (random.below(6)) {
    case 0: return controller->lose_interrupts(1 + static_cast<uint32_t>(random.below(3)));
    case 1: return machine_->kernel.break_links();
    case 2: return controller->turn_fatal();
    case 3: return machine_->kernel.recall(serial_of_path(path));
    case 4: {
      auto link = machine_->kernel.dialer(hardware_)->dial();
      if (!link.ok()) return;
      machine_->administrator = std::move(link).value();
      machine_->administrator->listen([](const nvme::Message&) {}, [] {});
      return machine_->administrator->send(
          {.verb = nvme::Verb::reset, .name = {serial_of_path(path)}});
    }
    default:
      controller->hang();
      // A hang that no command meets must not outlast the faults.
      world_.at(io::Duration(random.below(static_cast<uint64_t>(drive_hang_max.count()))),
                [controller, weak = std::weak_ptr(machine_)] {
                  if (!weak.expired() && controller->is_hung()) controller->turn_fatal();
                });
  }
}

bool DirectNode::is_hampered(const std::string& path) const {
  const nvme::SimController* const controller = machine_ ? machine_->controller(path) : nullptr;
  return controller != nullptr && (controller->is_hung() || !controller->has_io_queues());
}

}  // namespace sp::sim
