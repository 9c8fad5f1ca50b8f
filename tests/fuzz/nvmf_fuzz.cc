// Fuzz target of the NVMe/TCP target: the input is what a host sends on one connection. Bits 0 to
// 2 of the first byte say what went before on it (`Start`), bit 3 that the namespace leaves and
// comes back meanwhile; the others say in what portions the bytes arrive. The target has to answer,
// refuse or hang up, and to be free of sessions and operations when the host is gone.
#include <cstdlib>

#include "access/client/memory_device.h"
#include "access/nvmf/server.h"
#include "access/target/exported_device.h"
#include "platform/io/sim/world.h"
#include "unit/access/nvmf/pdus.h"

namespace {

using namespace sp;
using namespace sp::nvmf;
using namespace sp::nvmf::test;
using namespace std::chrono_literals;

enum Start { nothing, greeted, admin_queue, io_queue, discovery, must_prove, digests, io_small };

void require(bool holds) {
  if (!holds) std::abort();
}

struct Connection {
  Connection(io::SimWorld& the_world, io::SimHost& host) : world(the_world) {
    const auto attempt = host.host().net.connect(
        {"10.0.0.1", 4420}, 1s,
        [this](Result<std::unique_ptr<io::Socket>> made) { socket = std::move(made).value(); });
    require(world.run_until([this] { return socket != nullptr; }, 2s));
    receive();
  }
  void send(Bytes bytes) {
    bool sent = false;
    socket->send({&bytes, 1}, [&sent](const Status&) { sent = true; });
    require(world.run_until([&sent] { return sent; }, 60s));
  }
  void receive() {
    socket->receive(in, [this](const Result<size_t>& count) {
      if (count.ok() && *count > 0) receive();
    });
  }
  void open(const Framing& framing, const Submission& entry, const Data& data) {
    send(greeting(framing));
    send(capsule(framing, entry, data));
    if (entry.dw10 == 0) send(capsule(framing, configure(1)));
    world.run_for(100ms);
  }

  io::SimWorld& world;
  Data in = Data(64 << 10);
  std::unique_ptr<io::Socket> socket;  // destroyed first: it uses the others
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2 || size > (64 << 10)) return 0;
  io::SimWorld world(1);
  io::SimHost& server = world.add_host("target", "10.0.0.1");
  io::SimHost& client = world.add_host("host", "10.0.0.2");
  const auto device = target::ExportedDevice::make(
      server.host(), std::make_unique<client::MemoryDevice>(server.host(), 2 << 20));
  target::View view;
  view.hosts["secret"].secret = "DHHC-1:00:AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQHMnzFi:";
  view.groups["g"] = {"g", "s", "serial", {{"p", {"10.0.0.1", 4420}, 1}}};
  target::Exported& exported = view.groups["g"].exports[1];
  exported = {.volume = 1, .number = 1, .size_bytes = 2 << 20, .open = true, .device = device};
  const auto front = make_server(server.host(), view);
  const auto listener = server.host().net.listen(
      {"10.0.0.1", 4420}, [&front](auto socket) { front->accept(std::move(socket), "p"); });

  {
    const auto start = static_cast<Start>(data[0] & 7);
    Connection admin(world, client), line(world, client);
    if (start == greeted) {
      line.send(greeting({}));
    } else if (start == admin_queue || start == discovery || start == must_prove) {
      line.open({}, connect_entry(0, 32),
                connect_data(start == discovery ? std::string(discovery_name) : "s",
                             start == must_prove ? "secret" : "h", 0xffff));
    } else if (start != nothing) {
      admin.open({}, connect_entry(0, 32), connect_data("s", "h", 0xffff));
      const auto controller = static_cast<uint16_t>(front->sessions().at(0).number);
      line.open({false, start == digests}, connect_entry(1, start == io_small ? 2 : 32),
                connect_data("s", "h", controller));
    }
    const size_t portion = size_t{1} << (data[0] >> 4);
    for (Bytes rest = std::as_bytes(std::span(data + 1, size - 1)); !rest.empty();) {
      const Bytes part = rest.first(std::min(portion, rest.size()));
      line.send(part);
      rest = rest.subspan(part.size());
      if ((data[0] & 8) == 0) continue;
      world.run_for(40us);
      device->let_go();
      exported.device = exported.device ? nullptr : device;
      front->view_changed();
    }
    world.run_for(100ms);
  }
  require(
      world.run_until([&] { return front->sessions().empty() && device->operations() == 0; }, 60s));
  return 0;
}
