// A target over memory in a simulated world, and hosts that tests steer PDU by PDU.
#pragma once
#include <doctest/doctest.h>

#include <map>
#include <optional>

#include "access/client/memory_device.h"
#include "access/target/front.h"
#include "platform/io/sim/world.h"
#include "unit/access/nvmf/pdus.h"

namespace sp::nvmf::test {

using namespace std::chrono_literals;

inline const std::string subsystem = "nqn.2026-01.test:group";
inline const std::string anna = "nqn.2026-01.test:anna", bert = "nqn.2026-01.test:bert";
constexpr uint16_t port_a = 4420, port_b = 4421, port_of_group = 8009;
constexpr uint64_t volume_bytes = 8u << 20;

// Namespace 1 is served here, for anna and bert.
struct Rig {
  explicit Rig(uint64_t seed = 1);
  target::Group& group() { return view.groups.at("group"); }
  target::Exported& add_export(uint32_t nsid, std::set<std::string> hosts);
  void serve(uint32_t nsid);  // by a new device
  void stop_serving(uint32_t nsid);
  void changed();
  void settle() { world.run_for(20ms); }

  std::string log;
  io::SimWorld world;
  io::SimHost &server, &client;
  client::MemoryDevice* memory = nullptr;  // the one that was made last
  target::View view;
  std::unique_ptr<target::Front> front;
  std::vector<std::unique_ptr<io::Listener>> listeners;
};

struct Reply {
  uint16_t code = 0;  // type and code
  bool retries = true;
  uint64_t result = 0;
  Data data;
  bool with_data = false;  // it came as a flag of its data
  template <class T>
  T at(size_t offset) const {
    REQUIRE(offset + sizeof(T) <= data.size());
    return field_at<T>(data, offset);
  }
  std::string text(size_t offset, size_t size) const;  // without what fills it up
};

// One connection. It checks the framing and the digests of all that it gets.
class Line {
 public:
  explicit Line(Rig& rig, uint16_t port = port_a, Framing framing = {}, bool greets = true);
  void send(Bytes bytes);
  uint16_t begin(Submission entry, Bytes in_capsule = {});
  void send_data(uint16_t id, Bytes data, size_t piece = 1u << 20);  // once it is asked for
  Reply await(uint16_t id);
  Reply run(const Submission& entry, Bytes data = {});  // large data by R2T
  void hang_up() { socket_.reset(); }
  bool ends();  // soon

  const Framing framing;
  bool reads = true, ended = false;
  std::map<uint16_t, Reply> replies;
  std::map<uint16_t, pdu::Transfer> asked;
  std::optional<uint16_t> fatal;

 private:
  void receive();
  void take(Bytes whole);

  Rig& rig_;
  bool greeted_ = false;
  uint16_t last_id_ = 0;
  std::map<uint16_t, Data> data_;
  Data input_, piece_ = Data(64u << 10);
  std::unique_ptr<io::Socket> socket_;
};

// A controller that is enabled, with events, and its I/O queues.
struct Host {
  struct Options {
    std::string name = anna, subsystem = test::subsystem;
    uint16_t port = port_a, queues = 1;
    uint32_t entries = 128, keep_alive_ms = 0;
    Framing framing;
    bool flow_control = true;
  };
  Host(Rig& rig, const Options& options);
  explicit Host(Rig& rig) : Host(rig, Options{}) {}
  Line& io(size_t index = 0) { return *queues.at(index); }
  Reply identify(uint32_t structure, uint32_t nsid = 0);
  Reply log(uint32_t page, uint32_t size, uint32_t offset = 0);
  uint16_t await_event() { return admin.begin({.opcode = 0x0c}); }
  uint16_t write(uint64_t first, const Data& data, uint32_t nsid = 1);
  Data read(uint64_t first, uint32_t count = 1);

  Line admin;
  uint16_t controller = 0;
  std::vector<std::unique_ptr<Line>> queues;
};

}  // namespace sp::nvmf::test
