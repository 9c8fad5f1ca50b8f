// Bytes that are no NVMe/TCP, and the bounds on what a connection may hold.
#include "access/nvmf/server.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/near_end.h"
#include "unit/access/nvmf/rig.h"

namespace sp::nvmf::test {

TEST_CASE("a malformed PDU is named, ends its controller, and changes nothing") {
  const Framing digests{true, true};
  const Data good = capsule({}, on_blocks(0x01, 0, 1), filled(512, 1));
  const auto with = [](Data pdu, size_t offset, auto value) {
    std::memcpy(pdu.data() + offset, &value, sizeof value);
    return pdu;
  };
  const auto data_pdu = [](pdu::Transfer transfer, size_t size) {
    return framed({}, 6, struct_bytes(transfer), filled(size, 1));
  };
  struct Case {
    Data bytes;
    uint16_t fatal = 0;
    Framing framing;
  };
  // Command 2 waits for 1024 bytes, with tag 0.
  const Case cases[] = {
      {with(good, 0, uint8_t{8}), 1},
      {greeting({}), 2},
      {with(good, 1, uint8_t{1}), 1},
      {with(good, 1, uint8_t{2}), 1},
      {with(good, 2, uint8_t{24}), 1},
      {with(good, 3, uint8_t{8}), 1},
      {with(good, 4, uint32_t{71}), 1},
      {with(with(good, 3, uint8_t{200}), 4, uint32_t{100}), 1},
      {with(good, 4, UINT32_MAX), 5},
      {data_pdu({2, 999, 0, 512}, 512), 1},
      {data_pdu({3, 0, 0, 512}, 512), 1},
      {data_pdu({2, 0, 0, 1024}, 512), 1},
      {data_pdu({2, 0, 512, 512}, 512), 4},
      {data_pdu({2, 0, 0, 1536}, 1536), 4},
      {with(capsule(digests, on_blocks(0x01, 0, 1), filled(512, 1)), 48, uint8_t{1}), 3, digests}};
  for (const Case& one : cases) {
    CAPTURE(&one - cases);
    Rig rig;
    Host host(rig, {.queues = 2, .framing = one.framing});
    REQUIRE(host.io().begin(on_blocks(0x01, 0, 2)) == 2);
    host.io().send(one.bytes);
    CHECK((host.io().ends() && host.io(1).ends()));
    CHECK(host.io().fatal.value_or(0) == one.fatal);
    CHECK((Host(rig).read(0, 2) == filled(1024, 0)));
  }
}

TEST_CASE("data with a wrong digest is not written, and the host may try again") {
  Rig rig;
  Host host(rig, {.framing = {true, true}});
  Submission entry = on_blocks(0x01, 0, 1);
  entry.id = 99;
  Data bytes = capsule(host.io().framing, entry, filled(512, 1));
  bytes[200] ^= std::byte{1};
  host.io().send(bytes);
  CHECK((host.io().await(99).code == 0x22 && host.io().await(99).retries));
  CHECK((host.read(0) == filled(512, 0)));
}

TEST_CASE("a host that reads no answers is cut off before it holds more than its queue twice") {
  Rig rig;
  Host host(rig, {.entries = 4});
  host.io().reads = false;
  uint64_t taken = 0;
  for (int i = 0; i < 20 && !rig.front->sessions().empty(); ++i) {
    taken = rig.front->sessions().at(0).reads;
    host.io().begin(on_blocks(0x02, 0, 2048));
    rig.settle();
  }
  CHECK(rig.front->sessions().empty());
  CHECK((taken >= 4 && taken <= 8 + 1));  // the network holds one
}

TEST_CASE("a queue that is always full is served") {
  Rig rig;
  Host host(rig, {.entries = 4});
  for (int i = 0; i < 200; ++i) {
    const uint16_t id = host.io().begin(on_blocks(0x02, 0, 64));
    if (i >= 3)
      REQUIRE(rig.world.run_until([&] { return host.io().replies.size() + 3 >= id; }, 1s));
  }
  CHECK_FALSE(host.io().ends());
}

TEST_CASE("strangers have little room, little time, and keep nobody out") {
  Rig rig;
  Host old(rig);
  Line rude(rig, port_a, {}, false), greedy(rig);
  rude.send(as_bytes("GET / HTTP/1.1\r\n\r\n"));
  greedy.begin(connect_entry(0, 32), filled(8192, 0));
  CHECK((rude.ends() && greedy.ends()));
  Submission huge = connect_entry(0, 32);
  huge.data_size = 1u << 20;
  CHECK(Line(rig).run(huge).code == 0x02);
  rig.settle();

  std::vector<std::unique_ptr<Line>> idle;
  for (int i = 0; i < 256; ++i) idle.push_back(std::make_unique<Line>(rig));
  CHECK(Line(rig, port_a, {}, false).ends());
  rig.world.run_for(3s);
  Host late(rig, {.name = bert});
  CHECK((idle[0]->ends() && !idle[1]->ended));
  rig.world.run_for(28s);
  CHECK(std::ranges::all_of(idle, [](const auto& line) { return line->ended; }));
  CHECK((old.write(0, filled(512, 1)) == 0 && late.write(0, filled(512, 1)) == 0));
}

TEST_CASE("discovery, which asks for no secret, holds little for one address") {
  Rig rig;
  const Data who = connect_data(std::string(discovery_name), anna, 0xffff);
  std::vector<std::unique_ptr<Line>> lines;
  for (int i = 0; i <= 32; ++i) {
    lines.push_back(std::make_unique<Line>(rig));
    CHECK(lines.back()->run(connect_entry(0, 128), who).code == (i < 32 ? 0 : 0x181));
  }
  Line& line = *lines[0];
  REQUIRE(line.run(configure(1)).code == 0);
  CHECK(line.run({.opcode = 0x09, .data_size = 8192, .dw10 = 0x0b}).code == 0x02);
  Data many;
  for (uint16_t id = 100; id < 200; ++id)
    many += capsule({}, {.opcode = 0x02, .id = id, .data_size = 65536, .dw10 = 0x3fff0070});
  line.send(many);
  line.await(199);
  const auto has_data = [](const auto& entry) { return !entry.second.data.empty(); };
  CHECK(std::ranges::count_if(line.replies, has_data) < 50);
}

TEST_CASE("discovery at a portal on all addresses names the one that the host has reached") {
  const auto real = io::RealHost::create().value();
  target::View view;
  const auto front = make_server(real->host(), view);
  const auto accept = [&front](auto socket) { front->accept(std::move(socket), "any"); };
  const auto listener = real->host().net.listen({"127.0.0.2", 0}, accept).value();
  view.groups["group"] = {
      "group", subsystem, "", {{"any", {"0.0.0.0", 4420}, 1}}, {{1, {.open = true}}}};

  Data out = greeting({}), in(8192);
  out += capsule({}, connect_entry(0, 32), connect_data(std::string(discovery_name), anna, 0xffff));
  out += capsule({}, configure(1));
  out += capsule({}, {.opcode = 0x02, .data_size = 2048, .dw10 = 0x70 | 511u << 16});
  std::unique_ptr<io::Socket> socket;
  const auto attempt = real->host().net.connect(
      listener->address(), 60s,
      [&socket](Result<std::unique_ptr<io::Socket>> made) { socket = std::move(made).value(); });
  REQUIRE(real->run_until([&socket] { return socket != nullptr; }, 60s));
  CHECK(io::near_ip_of(*socket).starts_with("127."));
  const Bytes all = out;
  socket->send({&all, 1}, [](const Status&) {});
  constexpr size_t entry_at = 128 + 3 * 24 + 1024;
  for (size_t size = 0, more = 0; size < entry_at + 1024; size += std::exchange(more, 0)) {
    socket->receive(MutableBytes(in).subspan(size),
                    [&more](const Result<size_t>& count) { more = count.ok() ? *count : 0; });
    REQUIRE(real->run_until([&more] { return more > 0; }, 60s));
  }
  CHECK(Reply{.data = in}.text(entry_at + 512, 256) == "127.0.0.2");
}

}  // namespace sp::nvmf::test
