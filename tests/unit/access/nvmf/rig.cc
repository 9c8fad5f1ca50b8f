#include "unit/access/nvmf/rig.h"

#include "access/nvmf/server.h"
#include "access/target/exported_device.h"

namespace sp::nvmf::test {

Rig::Rig(uint64_t seed)
    : world(seed, {.net = {.tail_probability = 0},
                   .log_sink = [this](LogLevel, std::string_view line) { (log += line) += '\n'; }}),
      server(world.add_host("target", "10.0.0.1")),
      client(world.add_host("host", "10.0.0.2")) {
  view.groups["group"] = {"group",
                          subsystem,
                          "serial",
                          {{"a", {"10.0.0.1", port_a}, 5},
                           {"b", {"10.0.0.1", port_b}, 63},
                           {"all", {"10.0.0.1", port_of_group}, 1, 1, true}}};
  view.hosts[anna] = view.hosts[bert] = {};
  add_export(1, {anna, bert});
  serve(1);
  front = make_server(server.host(), view);
  for (const target::Portal& portal : group().portals) {
    auto accept = [this, name = portal.name](std::unique_ptr<io::Socket> socket) {
      front->accept(std::move(socket), name);
    };
    listeners.push_back(server.host().net.listen(portal.address, std::move(accept)).value());
  }
}

target::Exported& Rig::add_export(uint32_t nsid, std::set<std::string> hosts) {
  return group().exports[nsid] = {.volume = nsid,
                                  .number = nsid,
                                  .uuid = target::uuid_of(7, nsid),
                                  .size_bytes = volume_bytes,
                                  .hosts = std::move(hosts)};
}

void Rig::serve(uint32_t nsid) {
  auto made = std::make_unique<client::MemoryDevice>(server.host(), volume_bytes);
  memory = made.get();
  group().exports.at(nsid).device = target::ExportedDevice::make(server.host(), std::move(made));
}

void Rig::stop_serving(uint32_t nsid) {
  std::exchange(group().exports.at(nsid).device, {})->close();
}

void Rig::changed() {
  front->view_changed();
  settle();
}

std::string Reply::text(size_t offset, size_t size) const {
  const std::string_view field = as_text(Bytes(data).subspan(offset, size));
  return std::string(field.substr(0, field.find_last_not_of(std::string_view(" \0", 2)) + 1));
}

Line::Line(Rig& rig, uint16_t port, Framing the_framing, bool greets)
    : framing(the_framing), rig_(rig) {
  const auto attempt = rig.client.host().net.connect(
      {"10.0.0.1", port}, 1s,
      [this](Result<std::unique_ptr<io::Socket>> socket) { socket_ = std::move(socket).value(); });
  REQUIRE(rig.world.run_until([this] { return socket_ != nullptr; }, 2s));
  receive();
  if (!greets) return;
  send(greeting(framing));
  REQUIRE(rig.world.run_until([this] { return greeted_; }, 1s));
}

void Line::send(Bytes bytes) {
  bool sent = false;
  socket_->send({&bytes, 1}, [&sent](const Status&) { sent = true; });
  REQUIRE(rig_.world.run_until([&sent] { return sent; }, 1s));
}

void Line::receive() {
  socket_->receive(piece_, [this](const Result<size_t>& size) {
    ended = !size.ok() || *size == 0;
    if (ended) return;
    input_ += Bytes(piece_).first(*size);
    Bytes rest = input_;
    while (rest.size() >= 8 && rest.size() >= load<pdu::Header>(rest).size) {
      const uint32_t whole = load<pdu::Header>(rest).size;
      take(rest.first(whole));
      rest = rest.subspan(whole);
    }
    input_.erase(input_.begin(), input_.end() - static_cast<ptrdiff_t>(rest.size()));
    if (reads) receive();
  });
}

void Line::take(Bytes whole) {
  const auto header = load<pdu::Header>(whole);
  greeted_ = true;
  if (header.type == 3) fatal = field_at<uint16_t>(whole, 8);
  if (header.type == 1 || header.type == 3) return;
  CHECK(((header.flags & 1) != 0) == framing.header_digest);
  if (framing.header_digest) CHECK(field_at<uint32_t>(whole, 24) == crc32c(whole.first(24)));
  const auto transfer = field_at<pdu::Transfer>(whole, 8);
  if (header.type == 9) {
    asked[transfer.id] = transfer;
  } else if (header.type == 7) {
    CHECK(header.data_offset % framing.alignment == 0);
    CHECK(header.size == header.data_offset + transfer.size + (framing.data_digest ? 4 : 0));
    const Bytes data = whole.subspan(header.data_offset, transfer.size);
    if (framing.data_digest) CHECK(load<uint32_t>(whole.last(4)) == crc32c(data));
    if ((header.flags & 8) != 0)
      replies[transfer.id] = {.data = data_of(data), .with_data = true};
    else
      data_[transfer.id] = data_of(data);
  } else {
    const auto completion = field_at<Completion>(whole, 8);
    CHECK_FALSE(replies.contains(completion.id));
    replies[completion.id] = {static_cast<uint16_t>(completion.status >> 1 & 0x7ff),
                              completion.status >> 15 == 0, completion.result,
                              std::move(data_[completion.id])};
  }
}

uint16_t Line::begin(Submission entry, Bytes in_capsule) {
  entry.id = ++last_id_;
  send(capsule(framing, entry, in_capsule));
  return entry.id;
}

void Line::send_data(uint16_t id, Bytes data, size_t piece) {
  REQUIRE(rig_.world.run_until([&] { return asked.contains(id); }, 1s));
  CHECK(asked[id].size == data.size());
  for (size_t offset = 0; offset < data.size(); offset += piece) {
    const Bytes part = data.subspan(offset, std::min(piece, data.size() - offset));
    const pdu::Transfer transfer{id, asked[id].tag, static_cast<uint32_t>(offset),
                                 static_cast<uint32_t>(part.size())};
    send(framed(framing, 6, struct_bytes(transfer), part));
  }
}

Reply Line::await(uint16_t id) {
  REQUIRE(rig_.world.run_until([&] { return replies.contains(id); }, 1s));
  return replies[id];
}

Reply Line::run(const Submission& entry, Bytes data) {
  if (data.size() <= 8192) return await(begin(entry, data));
  const uint16_t id = begin(entry);
  send_data(id, data);
  return await(id);
}

bool Line::ends() {
  return rig_.world.run_until([this] { return ended; }, 100ms);
}

Host::Host(Rig& rig, const Options& options) : admin(rig, options.port, options.framing) {
  const Reply connected = admin.run(connect_entry(0, 32, options.keep_alive_ms),
                                    connect_data(options.subsystem, options.name, 0xffff));
  REQUIRE(connected.code == 0);
  controller = static_cast<uint16_t>(connected.result);
  REQUIRE(admin.run(configure(0x460001)).code == 0);
  REQUIRE(admin.run({.opcode = 0x09, .dw10 = 0x0b, .dw11 = 0x80000900}).code == 0);
  for (uint16_t id = 1; id <= options.queues; ++id) {
    queues.push_back(std::make_unique<Line>(rig, options.port, options.framing));
    Submission entry = connect_entry(id, options.entries);
    if (!options.flow_control) entry.dw11 |= 4u << 16;
    REQUIRE(queues.back()->run(entry, connect_data(subsystem, options.name, controller)).code == 0);
  }
}

Reply Host::identify(uint32_t structure, uint32_t nsid) {
  return admin.run({.opcode = 0x06, .nsid = nsid, .data_size = 4096, .dw10 = structure});
}

Reply Host::log(uint32_t page, uint32_t size, uint32_t offset) {
  return admin.run(
      {.opcode = 0x02, .data_size = size, .dw10 = page | (size / 4 - 1) << 16, .dw12 = offset});
}

uint16_t Host::write(uint64_t first, const Data& data, uint32_t nsid) {
  return io()
      .run(on_blocks(0x01, first, static_cast<uint32_t>(data.size() / 512), nsid), data)
      .code;
}

Data Host::read(uint64_t first, uint32_t count) {
  const Reply reply = io().run(on_blocks(0x02, first, count));
  REQUIRE(reply.code == 0);
  return reply.data;
}

}  // namespace sp::nvmf::test
