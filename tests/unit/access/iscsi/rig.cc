#include "unit/access/iscsi/rig.h"

#include "access/target/exported_device.h"
#include "platform/base/checksum.h"

namespace sp::iscsi::test {

using namespace std::chrono_literals;

std::string text_of(const Pairs& pairs) {
  std::string text;
  for (const auto& [name, value] : pairs) add_key(text, name, value);
  return text;
}

std::string pattern(size_t size, uint64_t seed) {
  std::string text(size, '\0');
  io::SeededRandom(seed).fill(std::as_writable_bytes(std::span(text)));
  return text;
}

Target::Target() {
  view.self = 1;
  view.groups["g"] = {.name = "g",
                      .portals = {{"own", {"10.0.0.1", own_port}, 1, 3, false, 1, 1},
                                  {"other", {"10.0.0.2", own_port}, 2, 3, false, 2, 2},
                                  {"group", {"10.0.0.1", group_port}, 3, 3, true, 0, 1}}};
  group().exports[1] = {7, 1, volume_name, target::uuid_of(1, 7), volume_bytes, false, true};
  for (const target::Portal& portal : group().portals) {
    if (portal.holder != view.self) continue;
    auto listener = service.host().net.listen(
        portal.address, [this, name = portal.name](std::unique_ptr<io::Socket> socket) {
          front->accept(std::move(socket), name);
        });
    listeners.push_back(std::move(listener).value());
  }
  serve();
}

Target::~Target() { withdraw(0); }

void Target::serve() {
  auto device = std::make_unique<client::MemoryDevice>(service.host(), volume_bytes);
  memory = device.get();
  exported().owner = view.self;
  exported().device = target::ExportedDevice::make(service.host(), std::move(device), {7});
  front->view_changed();
}

void Target::withdraw(ClientId next_owner) {
  if (exported().device != nullptr) exported().device->close();
  exported().device = nullptr;
  exported().owner = next_owner;
  front->view_changed();
}

std::string Pdu::key(std::string_view name) const {
  return std::string(value_of(parse_keys(data).value(), name).value_or("-"));
}

Initiator::Initiator(Target& target, uint16_t port) : target_(target) {
  const auto attempt = target.client.host().net.connect(
      {"10.0.0.1", port}, 1s,
      [this](Result<std::unique_ptr<io::Socket>> socket) { socket_ = std::move(socket).value(); });
  const bool connected = target.world.run_until([this] { return socket_ != nullptr; }, 2s);
  SP_ASSERT(connected);
  receive();
}

std::string Initiator::frame(Header header, std::string_view data) const {
  std::string bytes(as_text(header.set(field::data_size, data.size()).bytes()));
  if (header_digest) bytes += as_text(struct_bytes(crc32c(header.bytes())));
  const std::string padded = std::string(data).append(padding_of(data.size()), '\0');
  bytes += padded;
  if (data_digest && !data.empty()) bytes += as_text(struct_bytes(crc32c(as_bytes(padded))));
  return bytes;
}

void Initiator::send_bytes(std::string_view bytes) {
  waiting_ += bytes;
  pump();
}

void Initiator::pump() {
  if (!sending_.empty() || waiting_.empty()) return;
  sending_.swap(waiting_);
  const Bytes part = as_bytes(sending_);
  socket_->send({&part, 1}, [this](const Status& status) {
    sending_.clear();
    if (status.ok()) pump();
  });
}

void Initiator::read(bool on) {
  reading_ = on;
  receive();
}

void Initiator::receive() {
  if (!reading_ || closed || std::exchange(receiving_, true)) return;
  socket_->receive(staging_, [this](const Result<size_t>& size) {
    receiving_ = false;
    closed = !size.ok() || *size == 0;
    if (!closed) in_ += as_text(Bytes(staging_).first(*size));
    receive();
  });
}

size_t Initiator::whole_pdu_bytes() const {
  if (in_.size() < header_bytes) return 0;
  const size_t size = load<Header>(as_bytes(in_))[field::data_size];
  const size_t all = header_bytes + (header_digest ? digest_bytes : 0) + size + padding_of(size) +
                     (data_digest && size > 0 ? digest_bytes : 0);
  return in_.size() < all ? 0 : all;
}

Pdu Initiator::next() {
  target_.world.run_until([this] { return closed || whole_pdu_bytes() > 0; }, 5s);
  const size_t size = whole_pdu_bytes();
  if (size == 0) return {};
  Pdu pdu{load<Header>(as_bytes(in_))};
  pdu.data = in_.substr(header_bytes + (header_digest ? digest_bytes : 0), pdu[field::data_size]);
  SP_ASSERT(in_.starts_with(frame(pdu.header, pdu.data)));  // its padding and digests
  in_.erase(0, size);
  return pdu;
}

bool Initiator::quiet() {
  return !target_.world.run_until([this] { return closed || !in_.empty(); }, 1s);
}

bool Initiator::ends() {
  return target_.world.run_until([this] { return closed; }, 3s);
}

Header Initiator::login_header(uint8_t flags) const {
  Header header = Header::of(Opcode::login_request, flags, 0);
  header.octets[0] |= immediate_bit;
  return header.set(field::isid, isid).set(field::cmd_sn, cmd_sn);
}

Pdu Initiator::login_step(uint8_t flags, const Pairs& pairs) {
  send(login_header(flags), text_of(pairs));
  return next();
}

Pairs Initiator::names() const {
  if (target_name.empty()) return {{"InitiatorName", name}, {"SessionType", "Discovery"}};
  return {{"InitiatorName", name}, {"TargetName", target_name}};
}

Pdu Initiator::login(const Pairs& offers) {
  Pairs all = names();
  all.insert(all.end(), offers.begin(), offers.end());
  Pdu answer = login_step(0x87, all);
  header_digest = answer.key("HeaderDigest") == "CRC32C";
  data_digest = answer.key("DataDigest") == "CRC32C";
  return answer;
}

Header Initiator::request(Opcode opcode, uint8_t flags, bool immediate) {
  Header header = Header::of(opcode, flags, ++tag);
  if (immediate) header.octets[0] |= immediate_bit;
  if (opcode != Opcode::command) header.set(field::transfer_tag, no_tag);
  return header.set(field::cmd_sn, immediate ? cmd_sn : cmd_sn++);
}

Header Initiator::read_request(uint32_t sector, uint16_t sectors) {
  Header header = request(Opcode::command, flag::final | flag::reads);
  header.set(field::expected_size, uint64_t{sectors} * 512);
  return header.set({cdb_offset, 1}, 0x28).set({34, 4}, sector).set({39, 2}, sectors);
}

Header Initiator::write_request(uint32_t sector, uint16_t sectors, bool final) {
  return read_request(sector, sectors)
      .set(field::flags, flag::writes | (final ? flag::final : 0))
      .set({cdb_offset, 1}, 0x2a);
}

Header Initiator::task_request(uint8_t function, const Header& of) {
  return request(Opcode::task_request, flag::final | function, true)
      .set(field::referenced_tag, of[field::tag])
      .set(field::referenced_cmd_sn, of[field::cmd_sn]);
}

void Initiator::send_data(const Header& command, uint32_t transfer_tag, uint32_t offset,
                          std::string_view data, size_t segment_bytes) {
  for (size_t done = 0; done < data.size(); done += segment_bytes) {
    const bool last = done + segment_bytes >= data.size();
    Header header = Header::of(Opcode::data_out, last ? flag::final : 0, command[field::tag]);
    header.set(field::transfer_tag, transfer_tag).set(field::data_sn, done / segment_bytes);
    send(header.set(field::offset, offset + done), data.substr(done, segment_bytes));
  }
}

uint32_t Initiator::settle() {
  for (uint32_t attentions = 0;; ++attentions) {
    send(request(Opcode::command, flag::final));
    const Pdu answer = next();
    SP_ASSERT(answer.header.opcode() == Opcode::response && attentions < 8);
    if (answer[field::status] == 0) return attentions;
  }
}

uint32_t Initiator::write(uint32_t sector, const std::string& data) {
  send(write_request(sector, static_cast<uint16_t>(data.size() / 512)), data);
  const Pdu answer = next();
  return answer.header.opcode() == Opcode::response ? answer[field::status] : no_tag;
}

std::string Initiator::content(uint32_t sector, uint16_t sectors) {
  send(read_request(sector, sectors));
  std::string data;
  for (Pdu pdu = next(); pdu.header.opcode() == Opcode::data_in; pdu = next()) {
    data += pdu.data;
    if (pdu.header.has(flag::has_status)) break;
  }
  return data;
}

}  // namespace sp::iscsi::test
