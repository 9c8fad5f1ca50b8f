// A target in a simulated world, and an initiator that sends what it is told. Without doctest: the
// fuzz target uses it too.
#pragma once
#include <deque>
#include <map>

#include "access/client/memory_device.h"
#include "access/iscsi/login.h"
#include "access/iscsi/server.h"
#include "platform/io/sim/world.h"

namespace sp::iscsi::test {

using Pairs = std::vector<std::pair<std::string, std::string>>;
std::string text_of(const Pairs& pairs);

inline const std::string volume_name = "iqn.2026-01.sp:vol", host_name = "iqn.2026-01.test:a";
constexpr uint64_t volume_bytes = 8 << 20;
constexpr uint16_t own_port = 3260, group_port = 3261;

// Service 1 holds its own portal and the group's address, and serves one export to every host.
// Service 2 has a portal in the same network.
struct Target {
  Target();
  ~Target();
  target::Group& group() { return view.groups.at("g"); }
  target::Exported& exported() { return group().exports.at(1); }
  void serve();
  void withdraw(ClientId next_owner);

  io::SimWorld world{1};
  io::SimHost& service = world.add_host("service", "10.0.0.1");
  io::SimHost& client = world.add_host("client", "10.0.0.9");
  target::View view;
  client::MemoryDevice* memory = nullptr;
  std::unique_ptr<target::Front> front = make_server(service.host(), view);
  std::vector<std::unique_ptr<io::Listener>> listeners;
};

struct Pdu {
  Header header;
  std::string data;
  uint32_t operator[](Field field) const { return header[field]; }
  std::string key(std::string_view name) const;  // "-": it is not there
  uint32_t status() const { return header[field::login_status]; }
};

class Initiator {
 public:
  static constexpr uint32_t first_cmd_sn = 0xfffffff0;  // soon goes round
  explicit Initiator(Target& target, uint16_t port = own_port);

  std::string frame(Header header, std::string_view data = {}) const;
  void send_bytes(std::string_view bytes);
  void send(const Header& header, std::string_view data = {}) { send_bytes(frame(header, data)); }
  void read(bool on);  // on at first
  Pdu next();          // a header of zeros if none comes
  bool quiet();        // nothing comes in a second
  bool ends();         // the target closes within three seconds

  Header login_header(uint8_t flags) const;
  Pdu login_step(uint8_t flags, const Pairs& pairs);
  Pairs names() const;
  Pdu login(const Pairs& offers = {});  // in one step
  // With the next tag, and the next CmdSN unless it is immediate.
  Header request(Opcode opcode, uint8_t flags, bool immediate = false);
  Header read_request(uint32_t sector, uint16_t sectors);
  Header write_request(uint32_t sector, uint16_t sectors, bool final = true);
  Header task_request(uint8_t function, const Header& of = {});
  void send_data(const Header& command, uint32_t transfer_tag, uint32_t offset,
                 std::string_view data, size_t segment_bytes);
  uint32_t settle();  // TEST UNIT READY until there is no unit attention; how many there were
  uint32_t write(uint32_t sector, const std::string& data);  // as immediate data; its status
  std::string content(uint32_t sector, uint16_t sectors);

  std::string name = host_name, target_name = volume_name;  // without a target: discovery
  uint64_t isid = 0x800000000001;
  uint32_t cmd_sn = first_cmd_sn, tag = 0;
  bool header_digest = false, data_digest = false, closed = false;

 private:
  void pump();
  void receive();
  size_t whole_pdu_bytes() const;

  Target& target_;
  std::string waiting_, sending_, in_;
  std::vector<std::byte> staging_ = std::vector<std::byte>(64 << 10);
  bool reading_ = true, receiving_ = false;
  std::unique_ptr<io::Socket> socket_;
};

std::string pattern(size_t size, uint64_t seed);

}  // namespace sp::iscsi::test
