// A simulated node with one model drive of two disks, its drive service, and servers.
#pragma once
#include <doctest/doctest.h>

#include <list>
#include <optional>

#include "platform/io/sim/world.h"
#include "storage/nvme/opener.h"
#include "storage/nvme/seat_disk.h"
#include "storage/nvme/service.h"
#include "storage/nvme/sim_machine.h"

namespace sp::nvme::test {

using namespace std::chrono_literals;

constexpr uint64_t disk_bytes = 8 << 20, first_offset = 1 << 20;
constexpr const char* medium = "/medium";

// The outcome of an operation, once there is one.
using Outcome = std::shared_ptr<std::optional<Status>>;
inline io::DiskDone into(const Outcome& outcome) {
  return [outcome](Status status) {
    REQUIRE(!outcome->has_value());
    *outcome = std::move(status);
  };
}
inline Outcome pending() { return std::make_shared<std::optional<Status>>(); }

inline Buffer filled(size_t size, uint8_t value) {
  Buffer buffer = Buffer::allocate(size);
  std::memset(buffer.data(), value, size);
  return buffer;
}

struct Server {
  io::SimHost* host = nullptr;
  std::unique_ptr<Dialer> dialer;
  std::unique_ptr<Opener> opener;
  std::unique_ptr<io::Disk> disk;

  const SeatCounts& counts() const { return static_cast<SeatDisk&>(*disk).counts(); }
  // The data are copied: these servers have no arena.
  Outcome write(uint64_t offset, uint8_t value, io::Durable durable = io::Durable::yes) const {
    const Buffer data = filled(page_bytes, value);
    const Bytes piece = data.bytes();
    const Outcome outcome = pending();
    disk->write_gathered(offset, {&piece, 1}, durable,
                         [data, outcome](Status status) { into(outcome)(std::move(status)); });
    return outcome;
  }
  Outcome flush() const {
    const Outcome outcome = pending();
    disk->flush(into(outcome));
    return outcome;
  }
  void kill() {
    host->kill(io::SimHost::Death::process);
    disk.reset();
    opener.reset();
  }
};

struct Rig {
  explicit Rig(ModelOptions model = {.volatile_cache = false}, uint64_t seed = 1)
      : world(seed, options_for(model)) {
    model.serial = "S1";
    model.size_bytes = first_offset + 2 * disk_bytes;
    REQUIRE(world.disks().add(medium, model.size_bytes).ok());
    model.open_medium = [this] { return hardware.host().disks.open(medium, {}); };
    controller = &machine.add(
        model, {{1, 1, first_offset, disk_bytes}, {1, 2, first_offset + disk_bytes, disk_bytes}});
    start_service();
  }
  static io::SimOptions options_for(const ModelOptions& model) {
    io::SimOptions options;
    options.disk.volatile_cache = model.volatile_cache;
    options.disk.alignment = model.sector_bytes;
    return options;
  }

  void start_service(ServiceOptions options = {}) {
    if (!service_host.alive()) service_host.restart();
    bus = machine.serve(service_host,
                        [this](std::unique_ptr<Link> link) { service->accept(std::move(link)); });
    service.emplace(service_host.host(), *bus, options);
  }
  void kill_service() {
    service_host.kill(io::SimHost::Death::process);
    service.reset();
    bus.reset();
  }

  Server& add_server(SeatOptions options = {}, Opener::KernelPath kernel_path = {}) {
    Server& server = servers.emplace_back();
    server.host = &world.add_host("server", "10.0.0.1");
    server.dialer = machine.dialer(*server.host);
    server.opener = std::make_unique<Opener>(server.host->host(), *server.dialer,
                                             std::move(options), std::move(kernel_path));
    return server;
  }
  Status try_open(Server& server, const std::string& path) {
    bool ready = false;
    server.opener->prepare(path, io::parse_drive_name(path).value(), [&ready] { ready = true; });
    REQUIRE(world.run_until([&ready] { return ready; }, 300s));
    SP_TRY(server.disk, server.opener->open(path, {}));
    return {};
  }
  // A new server on that partition, whose queues work.
  Server& open(uint32_t partition, SeatOptions options = {}) {
    Server& server = add_server(std::move(options));
    REQUIRE(try_open(server, Name{"S1", 1, partition}.text()).ok());
    REQUIRE(await(server.flush()).ok());
    return server;
  }
  // As sp-drive does.
  Message call(Verb verb) {
    const auto link = machine.dialer(hardware)->dial().value();
    std::optional<Message> answer;
    link->listen([&answer](Message message) { answer = std::move(message); }, [] {});
    link->send({.verb = verb, .name = {"S1"}});
    REQUIRE(world.run_until([&answer] { return answer.has_value(); }, 300s));
    return *answer;
  }

  Status await(const Outcome& outcome, io::Duration limit = 60s) {
    REQUIRE(world.run_until([&outcome] { return outcome->has_value(); }, limit));
    return **outcome;
  }
  // The first byte there, on the medium.
  uint8_t stored(uint32_t partition, uint64_t offset) {
    const Buffer page = Buffer::allocate(page_bytes);
    world.disks().peek(medium, first_offset + (partition - 1) * disk_bytes + offset,
                       page.mutable_bytes());
    return static_cast<uint8_t>(page.data()[0]);
  }
  DriveFacts facts() const { return service->drives().at(0); }

  io::SimWorld world;
  io::SimHost& hardware = world.add_host("hardware", "10.0.0.1");
  io::SimHost& service_host = world.add_host("drive", "10.0.0.1");
  SimMachine machine{hardware.host()};
  SimController* controller = nullptr;
  std::unique_ptr<Bus> bus;
  std::optional<Service> service;
  std::list<Server> servers;
};

}  // namespace sp::nvme::test
