#include "access/vhost/front_linux.h"

#include <sys/eventfd.h>

#include <cerrno>

#include "platform/io/linux/real_host.h"

namespace sp::vhost {

Result<std::unique_ptr<Front>> Front::connect(io::RealHost& host, const std::string& path,
                                              GuestShape shape, io::Duration timeout) {
  std::unique_ptr<Front> front(new Front(host, timeout));
  SP_TRY(front->socket_, connect_to(path));
  Status status = front->negotiate(shape);
  if (status.ok()) status = front->start_queue(shape.layout());
  if (status.ok()) return front;
  if (status.error().code() == Code::closed)
    return Error(Code::refused, path + " closes the connection: is a virtual machine using it?");
  return std::move(status).error().with(path);
}

Status Front::tell(Control type, Bytes body, const os::Fd& file) {
  const ControlHeader header{.type = type, .size = static_cast<uint32_t>(body.size())};
  Writer out;
  out.raw(struct_bytes(header)).raw(body);
  const int number = file.number();
  const Status sent = send_parcel(socket_, out.view(), std::span(&number, file ? 1 : 0));
  return sent.ok() ? Status() : Error(Code::closed, sent.error().message());
}

Result<Parcel> Front::ask(Control type, Bytes body, size_t reply_bytes) {
  SP_CHECK(tell(type, body));
  bool is_readable = false;
  const auto watch = host_.watcher().watch_readable(socket_.number(), [&] { is_readable = true; });
  Parcel reply;
  const size_t size = sizeof(ControlHeader) + reply_bytes;
  while (reply.bytes.size() < size) {
    if (!host_.run_until([&] { return std::exchange(is_readable, false); }, timeout_))
      return Error(Code::timed_out, "the back end does not answer");
    const auto part = receive_parcel(socket_, size - reply.bytes.size(), MSG_DONTWAIT);
    if (!part.ok() && part.error().code() == Code::transient) continue;
    if (!part.ok()) return part.error();
    reply.bytes.insert(reply.bytes.end(), part->bytes.begin(), part->bytes.end());
    if (reply.bytes.size() < sizeof(ControlHeader)) continue;
    const auto header = load<ControlHeader>(reply.bytes);
    if (header.type != type || header.size != reply_bytes)
      return Error(Code::invalid, "the peer does not speak vhost-user-blk");
  }
  reply.bytes.erase(reply.bytes.begin(), reply.bytes.begin() + sizeof(ControlHeader));
  return reply;
}

Result<uint64_t> Front::ask_number(Control type) {
  SP_TRY(const Parcel reply, ask(type, {}, sizeof(uint64_t)));
  return load<uint64_t>(reply.bytes);
}

Status Front::negotiate(GuestShape shape) {
  const Error lacking(Code::refused,
                      "the back end lacks virtio 1.0, indirect descriptors or a configuration");
  constexpr uint64_t needed = GuestDisk::features_needed | feature::protocol;
  SP_TRY(const uint64_t offered, ask_number(Control::get_features));
  if ((offered & needed) != needed) return lacking;
  SP_TRY(const uint64_t protocol, ask_number(Control::get_protocol_features));
  if ((protocol & protocol_feature::config) == 0) return lacking;
  SP_CHECK(tell(Control::set_protocol_features, struct_bytes(protocol_feature::config)));
  SP_CHECK(tell(Control::set_owner, {}));
  const uint64_t features = offered & (needed | feature::event_index | feature::read_only |
                                       feature::discard | feature::write_zeroes);
  SP_CHECK(tell(Control::set_features, struct_bytes(features)));

  Writer question;
  question.raw(struct_bytes(ConfigRange{.size = sizeof(uint64_t)})).number(uint64_t{0});
  SP_TRY(const Parcel config, ask(Control::get_config, question.view(), question.size()));
  const auto sectors = load<uint64_t>(Bytes(config.bytes).subspan(sizeof(ConfigRange)));

  const uint64_t size = shape.memory_bytes();
  SP_TRY(const os::Fd file, create_memory_file("sp-vhost-guest", size));
  SP_TRY(memory_, Mapping::create(file, {size, 0}, is_lost_));
  disk_ = std::make_unique<GuestDisk>(host_.host().reactor, memory_->bytes(), shape, features,
                                      sectors * sector_bytes,
                                      [this] { ::eventfd_write(kick_.number(), 1); });
  const auto address = reinterpret_cast<uintptr_t>(memory_->bytes().data());
  const OneRegion table{.region = {.size = size, .user_address = address}};
  return tell(Control::set_memory_table, struct_bytes(table), file);
}

Status Front::start_queue(const RingLayout& layout) {
  kick_ = os::Fd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  call_ = os::Fd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!kick_ || !call_) return os::system_error("create an eventfd", errno);
  const auto base = reinterpret_cast<uintptr_t>(memory_->bytes().data());
  const RingNumber size{.value = static_cast<uint32_t>(layout.entries)};
  const RingAddresses addresses{.descriptors = base + layout.descriptors,
                                .used = base + layout.used,
                                .available = base + layout.available};
  const uint64_t queue = 0;
  SP_CHECK(tell(Control::set_ring_size, struct_bytes(size)));
  SP_CHECK(tell(Control::set_ring_base, struct_bytes(RingNumber{})));
  SP_CHECK(tell(Control::set_ring_addresses, struct_bytes(addresses)));
  SP_CHECK(tell(Control::set_ring_call, struct_bytes(queue), call_));
  SP_CHECK(tell(Control::set_ring_kick, struct_bytes(queue), kick_));
  SP_CHECK(tell(Control::enable_ring, struct_bytes(RingNumber{.value = 1})));
  SP_CHECK(ask_number(Control::get_features));  // the reply shows that the rest has arrived

  call_watch_ = host_.watcher().watch_eventfd(call_.number(), [this] { reap(); });
  socket_watch_ = host_.watcher().watch_readable(socket_.number(), [this] {
    disk_->close(Error(Code::closed, "the back end has closed the connection"));
    socket_watch_.reset();
  });
  if (host_.pollers().spin() != io::Duration(0)) polling_ = host_.pollers().poll(*this);
  return {};
}

void Front::reap() {
  if (const Status taken = disk_->interrupt(); !taken.ok())
    disk_->close(Error(Code::closed, taken.error().message()));
}

int Front::back_end_pid() const {
  ucred peer{};
  socklen_t size = sizeof peer;
  ::getsockopt(socket_.number(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
  return peer.pid;
}

}  // namespace sp::vhost
