// The messages of a connection, from send() to the peer's event.
#include <algorithm>

#include "cluster/wire/connection_impl.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"

namespace sp::wire {

namespace {

// What the sets of a server have under way is bounded by them, and all of it is sent anew when a
// connection is.
constexpr size_t servers_queue_messages_max = size_t{1} << 20;
// Sent and not confirmed. The buffers of two sockets hold fewer.
constexpr size_t unconfirmed_messages_max = size_t{1} << 20;
constexpr auto receipt_look_interval = std::chrono::seconds(1);

}  // namespace

std::unique_ptr<Connection> Connection::start(io::Host& host, std::unique_ptr<io::Socket> socket,
                                              const ClusterKey& key, const Identity& self,
                                              bool accepting, Events events) {
  return std::make_unique<ConnectionImpl>(host, nullptr, std::move(socket),
                                          std::make_shared<Trust>(host, key, self.service.node),
                                          self, accepting, std::move(events));
}

ConnectionImpl::ConnectionImpl(io::Host& host, Networks* networks,
                               std::unique_ptr<io::Socket> socket, std::shared_ptr<Trust> trust,
                               const Identity& self, bool accepting, Events events)
    : host_(host),
      networks_(networks),
      trust_(std::move(trust)),
      self_(self),
      is_accepting_(accepting),
      anchor_(std::make_shared<Anchor>()),
      receipt_timer_(host.reactor),
      watch_timer_(host.reactor) {
  anchor_->events = std::move(events);
  in_use_ = &add_path(std::move(socket), false);
  in_use_->place().next_message = 0;
  first_way_.to = in_use_->socket().peer();
}

ConnectionImpl::~ConnectionImpl() {
  anchor_->is_alive = false;
  if (networks_ != nullptr && !is_accepting_ && !has_delivered_)
    networks_->note_useless(first_way_.to);
  leave_networks();
}

Path& ConnectionImpl::add_path(std::unique_ptr<io::Socket> socket, bool joining) {
  trust_->prepare_handshake();
  const Handshake handshake(trust_->cluster_key(), self_, is_accepting_, host_.random, joining,
                            !trust_->own_keys().empty());
  Path::Owner& owner = *this;
  return *paths_.emplace_back(
      std::make_unique<Path>(host_, owner, std::move(socket), trust_, handshake, self_.service));
}

const Identity& ConnectionImpl::peer() const {
  SP_ASSERT(protocol_ != 0);
  return peer_;
}

uint8_t ConnectionImpl::protocol() const {
  SP_ASSERT(protocol_ != 0);
  return protocol_;
}

size_t ConnectionImpl::queued_bytes() const {
  return in_use_ == nullptr ? 0 : ledger_.unsent_bytes() + in_use_->bytes_under_way();
}

Buffer ConnectionImpl::reply_buffer(size_t size_bytes) {
  io::LocalSocket* const shared = in_use_ == nullptr ? nullptr : in_use_->shared();
  return shared == nullptr ? Buffer::allocate(size_bytes) : shared->allocate(size_bytes);
}

void ConnectionImpl::close(Error why) {
  if (std::exchange(in_use_, nullptr) == nullptr) return;
  leave_networks();
  receipt_timer_.cancel();
  watch_timer_.cancel();
  paths_.clear();
  ledger_ = {};
  host_.reactor.post([anchor = anchor_, reason = std::move(why)] {
    if (anchor->is_alive && anchor->events.closed) anchor->events.closed(reason);
  });
}

void ConnectionImpl::refuse(const std::string& what) {
  host_.log.warning("connection ended", {{"peer", service_text(peer_.service)}, {"why", what}});
  close(Error(Code::invalid, what));
}

void ConnectionImpl::send(Message message) {
  if (in_use_ == nullptr) return;
  const bool servers = self_.service.kind == ServiceKind::server && protocol_ != 0 &&
                       peer_.service.kind == ServiceKind::server;
  const size_t queue_max = servers ? servers_queue_messages_max : limits::send_queue_messages_max;
  // Not Code::closed: that is the peer's end, and says that its process is gone.
  if (ledger_.never_sent() >= queue_max || ledger_.kept() >= queue_max + unconfirmed_messages_max)
    return close(Error(Code::unreachable, "the peer takes no messages: the send queue is full"));
  if (protocol_ != 0)
    SP_ASSERT(may_say(self_.service.kind, peer_.service.kind, static_cast<uint8_t>(message.type)));
  ledger_.keep(std::move(message));
  in_use_->want_flush();
}

void ConnectionImpl::path_ready(Path& path) {
  if (protocol_ != 0) return further_path_ready(path);
  peer_ = path.handshake().peer();
  if (path.handshake().peer_joins()) return;  // its first message says which connection
  protocol_ = path.handshake().protocol();
  if (networks_ != nullptr && !is_local()) traffic_ = &networks_->traffic_;
  if (networks_ != nullptr && path.shared() != nullptr) {
    shared_traffic_ = &networks_->traffic_;
    ++shared_traffic_->shared_paths;
  }
  has_receipts_ = path.shared() == nullptr;
  if (networks_ != nullptr && has_receipts_) {
    if (is_accepting_)
      await_further_paths();
    else
      start_steering();
  }
  const auto anchor = anchor_;
  if (anchor->events.ready) anchor->events.ready(peer_);
}

void ConnectionImpl::path_wants_frames(Path& path) {
  if (&path != in_use_ || protocol_ == 0) return;
  const bool is_receipt_wanted = std::exchange(is_receipt_wanted_, false);
  if (ledger_.unsent() == 0) {
    if (is_receipt_wanted) path.add({MessageType::path_taken, 0, {}, {}}, ledger_.lone_receipt());
    return;
  }
  for (bool is_last = false; !is_last;) {
    const Message& message = ledger_.send_next();
    is_last = ledger_.unsent() == 0 || path.is_last_frame();
    path.add(message, has_receipts_ ? ledger_.receipt(is_last) : Receipt());
  }
  bytes_carried_ += path.bytes_under_way();
  if (traffic_ != nullptr) traffic_->bytes_sent[path.place().network] += path.bytes_under_way();
  if (shared_traffic_ != nullptr) shared_traffic_->shared_bytes_sent += path.bytes_under_way();
  if (!has_receipts_ || SP_PLANTED_BUG(path_released_early)) ledger_.confirm(ledger_.sent());
  ledger_.release();
  watch();
}

void ConnectionImpl::path_received(Path& path, Message&& message, Receipt receipt) {
  if (protocol_ == 0) return hand_over(message);
  Path::Place& place = path.place();
  if (path.shared() != nullptr && is_of_path(message.type))
    return refuse("a connection in shared memory has only one path");
  if (has_receipts_) {
    if (is_of_path(message.type)) return take_path_message(path, message, receipt);
    if (!place.next_message) return refuse("a message has come over a path that was never in use");
    const bool is_new = ledger_.take((*place.next_message)++, message, receipt);
    if (!take_receipt(receipt)) return;
    if (!is_new) {
      SP_PROBE(path_double_dropped);
      return;
    }
    if (ledger_.is_receipt_due()) {
      is_receipt_wanted_ = true;
      in_use_->want_flush();
    }
    if (!receipt_timer_.armed())
      receipt_timer_.arm(io::until_beat(host_.clock, receipt_look_interval),
                         [this] { look_at_receipts(); });
  }
  const size_t bytes = frame_bytes(message);
  bytes_carried_ += bytes;
  if (traffic_ != nullptr) traffic_->bytes_received[place.network] += bytes;
  if (shared_traffic_ != nullptr) shared_traffic_->shared_bytes_received += bytes;
  delivering_path_ = place.number;
  has_delivered_ = true;
  const auto anchor = anchor_;
  if (anchor->events.message) anchor->events.message(std::move(message));
}

// False: the connection is closed.
bool ConnectionImpl::take_receipt(Receipt receipt) {
  const uint64_t before = ledger_.confirmed();
  if (!ledger_.confirm(receipt)) {
    refuse("the peer confirms messages that were never sent");
    return false;
  }
  if (ledger_.confirmed() != before) note_progress();
  return true;
}

// Without this, the peer would keep its last messages for as long as the connection is idle.
void ConnectionImpl::look_at_receipts() {
  const uint64_t before = std::exchange(taken_at_last_look_, ledger_.taken());
  if (ledger_.told() < before) {
    is_receipt_wanted_ = true;
    in_use_->want_flush();
  } else if (ledger_.told() < ledger_.taken()) {
    receipt_timer_.arm(io::until_beat(host_.clock, receipt_look_interval),
                       [this] { look_at_receipts(); });
  }
  if (steering_) steering_->note_traffic(ledger_.taken() - before);
}

void ConnectionImpl::path_spoiled(Path& path, const Error& why) {
  if (std::ranges::none_of(paths_, [](const auto& other) { return other->is_ready(); }))
    return refuse(why.message());
  SP_PROBE(path_spoiled);
  note_damage(path.place().number);
  const auto anchor = anchor_;
  if (anchor->events.garbled) anchor->events.garbled();
}

void ConnectionImpl::path_ended(Path& path, const Error& why) {
  if (&path == in_use_ || SP_PLANTED_BUG(idle_path_ends_connection)) return close(why);
  if (steering_)
    steering_->path_ended(path.place().number, why);
  else
    close_path(path.place().number);
}

}  // namespace sp::wire
