#include "cluster/wire/path.h"

#include <algorithm>
#include <cstring>

#include "cluster/wire/ledger.h"
#include "cluster/wire/path_messages.h"
#include "cluster/wire/tls_channel.h"
#include "platform/base/reason.h"

namespace sp::wire {

namespace {

// Bodies up to this size are sent from one piece of memory, together with their headers.
constexpr size_t body_inline_bytes_max = 4096;
constexpr size_t batch_frames_max = 256;
constexpr size_t batch_bytes_max = size_t{16} << 20;
// The peer works on one batch while the next is encrypted. Otherwise the two would take turns.
constexpr size_t encrypted_batch_bytes_max = size_t{60} << 10;
// Encrypted bytes should still be in the cache when the kernel copies them.
// So a large frame is encrypted in slices. With its records' overhead, one fits into 256 KiB.
constexpr size_t encrypted_slice_bytes = size_t{240} << 10;
// One receive can take a whole slice. Its clear text is parsed after each record.
constexpr size_t encrypted_receive_bytes_max = size_t{256} << 10;
constexpr size_t decrypted_bytes_max = size_t{32} << 10;
// A receive from shared memory needs no system call, so a buffer that stays in the cache is best.
constexpr size_t shared_receive_bytes_max = size_t{16} << 10;
// If this much block data is missing, it is received straight into its Buffer.
constexpr size_t direct_receive_bytes = size_t{16} << 10;
// A batch of so few frames was not cut short, so no frame waits for its end.
constexpr size_t unhurried_frames_max = 16;
constexpr size_t first_receive_bytes = 4096;

}  // namespace

// All that the kernel may read or write. Completions hold it, also after the path is destroyed.
struct Path::Memory {
  struct Attached {
    size_t after = 0;  // so many bytes of the arena
    Buffer bytes;
  };
  Path* path = nullptr;          // nullptr: destroyed
  std::vector<std::byte> arena;  // headers and small bodies of the batch
  std::vector<Attached> attached;
  Buffer in = Buffer::allocate(first_receive_bytes);
  std::optional<Message> partial;  // its block data is not complete yet
  Buffer encrypted_in;
  TlsSession::Records encrypted_out;
};

Path::Path(io::Host& host, Owner& owner, std::unique_ptr<io::Socket> socket,
           std::shared_ptr<Trust> trust, const Handshake& handshake, ServiceId self)
    : host_(host),
      owner_(&owner),
      memory_(std::make_shared<Memory>()),
      socket_(std::move(socket)),
      unhurried_(dynamic_cast<io::UnhurriedSender*>(socket_.get())),
      shared_(dynamic_cast<io::LocalSocket*>(socket_.get())),
      handshake_(handshake),
      trust_(std::move(trust)),
      watcher_id_(trust_->watch(*this)),
      self_(self),
      timer_(host.reactor),
      clear_text_timer_(host.reactor),
      handshake_out_(handshake.hello().begin(), handshake.hello().end()),
      receive_bytes_(first_receive_bytes) {
  memory_->path = this;
  timer_.arm(limits::connect_timeout, [this] {
    owner_->path_ended(*this,
                       Error(Code::timed_out, "handshake: the peer did not finish it in time"));
  });
  flush();
  receive();
}

Path::~Path() {
  memory_->path = nullptr;
  trust_->unwatch(watcher_id_);
}

void Path::say(MessageType type, std::vector<std::byte> body) {
  unsaid_.push_back({type, 0, std::move(body), {}});
  want_flush();
}

void Path::want_flush() {
  if (is_sending_ && std::exchange(may_end_late_, false)) unhurried_->hurry();
  if (is_flush_wanted_ || is_sending_) return;
  is_flush_wanted_ = true;
  auto work = [memory = memory_] {
    if (memory->path == nullptr) return;
    memory->path->is_flush_wanted_ = false;
    memory->path->flush();
  };
  if (const uint32_t draw = SP_BUGGIFY(wire_sends_late, host_))
    return host_.reactor.later(std::chrono::milliseconds(1 + draw % (draw % 16 == 0 ? 300 : 30)),
                               std::move(work));
  // The server of the own node can then work while the client encrypts for the other nodes.
  if (shared_ != nullptr && !handshake_.is_accepting()) return host_.reactor.post(std::move(work));
  host_.reactor.post_last(std::move(work));
}

void Path::append(Bytes bytes) {
  if (bytes.empty()) return;
  std::vector<std::byte>& arena = memory_->arena;
  if (arena.size() < arena_used_ + bytes.size()) arena.resize(arena_used_ + bytes.size());
  std::memcpy(arena.data() + arena_used_, bytes.data(), bytes.size());
  arena_used_ += bytes.size();
}

void Path::add(const Message& message, Receipt receipt) {
  const bool may_lend =
      shared_ != nullptr && message.type == MessageType::read_reply && message.data;
  const std::optional<uint32_t> loan = may_lend ? shared_->lend(message.data) : std::nullopt;
  if (loan) receipt = {*loan, true};
  const FrameHeader header = frame_header(message, sequence_out_++, handshake_.protocol(), receipt);
  append(struct_bytes(header));
  if (message.body.size() <= body_inline_bytes_max)
    append(message.body);
  else
    memory_->attached.push_back({arena_used_, Buffer::copy_of(message.body)});
  if (header.data_bytes != 0 && !loan) memory_->attached.push_back({arena_used_, message.data});
  ++batch_frames_;
  batch_bytes_ += frame_bytes(message);
}

bool Path::is_last_frame() const {
  const size_t bytes_max = tls_ && tls_->encrypts() ? encrypted_batch_bytes_max : batch_bytes_max;
  return batch_frames_ + 1 >= batch_frames_max || batch_bytes_ >= bytes_max ||
         SP_BUGGIFY(wire_frames_one_at_a_time, host_) != 0;
}

// Returns whether the batch must be encrypted.
bool Path::fill_batch() {
  if (!handshake_out_.empty()) {
    append(std::exchange(handshake_out_, {}));
    return false;
  }
  const bool encrypts = tls_ && tls_->encrypts();
  if (!unsent_keys_.empty())
    add({MessageType::path_keys, 0, std::exchange(unsent_keys_, {}), {}}, {});
  if (state_ < State::ready) return encrypts;
  if (tls_ && encrypts != must_encrypt()) {
    add({MessageType::path_cipher, 0, {}, {}}, {});
    tls_->switch_output();
    return encrypts;
  }
  for (const Message& message : unsaid_) add(message, {});
  unsaid_.clear();
  owner_->path_wants_frames(*this);
  may_end_late_ = unhurried_ != nullptr && batch_frames_ <= unhurried_frames_max &&
                  batch_bytes_ < encrypted_batch_bytes_max;
  return encrypts;
}

void Path::send_encrypted_slice() {
  size_t size = encrypted_slice_bytes;
  const Status encrypted = tls_->session().encrypt(unencrypted_, memory_->encrypted_out, size);
  for (; !unencrypted_.empty() && unencrypted_[0].size() <= size;
       unencrypted_ = unencrypted_.subspan(1))
    size -= unencrypted_[0].size();
  if (!unencrypted_.empty()) unencrypted_[0] = unencrypted_[0].subspan(size);
  if (encrypted.ok()) return send(memory_->encrypted_out.parts);
  // A damaged record ends TLS in both directions. The path then hangs until its owner has moved.
  if (state_ != State::spoiled) timer_.arm({}, [this, why = encrypted.error()] { refuse(why); });
}

void Path::flush() {
  if (is_sending_) return;
  may_end_late_ = false;
  const bool encrypts = fill_batch();
  if (arena_used_ == 0) return;

  const Bytes arena = memory_->arena;
  size_t at = 0;
  parts_.clear();
  for (const Memory::Attached& attached : memory_->attached) {
    if (attached.after > at) parts_.push_back(arena.subspan(at, attached.after - at));
    parts_.push_back(attached.bytes.bytes());
    at = attached.after;
  }
  if (arena_used_ > at) parts_.push_back(arena.subspan(at, arena_used_ - at));
  is_sending_ = true;
  if (!encrypts)
    return shared_ != nullptr && shared_->send_at_once(parts_) ? sent({}) : send(parts_);
  unencrypted_ = parts_;
  send_encrypted_slice();
}

void Path::send(std::span<const Bytes> parts) {
  socket_->send(parts, [this, memory = memory_](const Status& status) { sent(status); });
  if (may_end_late_) unhurried_->allow_late_end();
}

void Path::sent(const Status& status) {
  if (!status.ok()) return owner_->path_ended(*this, Error(status.error()).with("sending"));
  memory_->encrypted_out.buffers.clear();
  memory_->encrypted_out.parts.clear();
  if (!unencrypted_.empty()) return send_encrypted_slice();
  is_sending_ = false;
  memory_->attached.clear();
  arena_used_ = batch_frames_ = batch_bytes_ = 0;
  flush();
}

Bytes Path::unparsed() const { return memory_->in.bytes().subspan(begin_, end_ - begin_); }

bool Path::receives_tls() const { return tls_ && tls_->decrypts() && !is_deaf(); }

// Where the next bytes of clear text go.
MutableBytes Path::free_space() {
  const std::optional<Message>& partial = memory_->partial;
  receives_directly_ = partial && partial->data.size() - partial_bytes_ >= direct_receive_bytes;
  if (receives_directly_) SP_ASSERT_OP(begin_, ==, end_);
  MutableBytes into = receives_directly_ ? partial->data.mutable_bytes().subspan(partial_bytes_)
                                         : memory_->in.mutable_bytes().subspan(end_);
  SP_ASSERT(!into.empty());
  return into;
}

void Path::receive() {
  if (receives_tls()) memory_->encrypted_in = tls_->input_buffer(receive_bytes_);
  MutableBytes into = receives_tls() ? memory_->encrypted_in.mutable_bytes() : free_space();
  offered_bytes_ = into.size();
  if (const uint32_t draw = SP_BUGGIFY(wire_receives_little, host_))
    into = into.first(std::min<size_t>(into.size(), 1 + draw % 500));
  socket_->receive(into, [this, memory = memory_](const Result<size_t>& size) { received(size); });
}

void Path::received(const Result<size_t>& size) {
  if (!size.ok()) return owner_->path_ended(*this, Error(size.error()).with("receiving"));
  if (*size == 0)
    return owner_->path_ended(
        *this, Error(Code::closed, state_ >= State::ready
                                       ? "the peer ended the connection"
                                       : "handshake: the peer refused and ended the connection"));
  if (is_deaf()) return receive();  // only to notice the end
  bytes_in_ += *size;
  if (carries_messages_ && *size == offered_bytes_ &&
      (shared_ == nullptr || receive_bytes_ < shared_receive_bytes_max))
    receive_bytes_ =
        std::min<size_t>(2 * receive_bytes_, receives_tls() ? encrypted_receive_bytes_max
                                                            : limits::connection_receive_bytes);
  if (receives_tls())
    tls_->received(*size);
  else
    (receives_directly_ ? partial_bytes_ : end_) += *size;
  parse();
}

void Path::parse() {
  const std::shared_ptr<Memory> memory = memory_;  // events may destroy this
  for (bool more = true; more && memory->path != nullptr;)
    more = take_next() || (memory->path != nullptr && take_from_tls());
  if (memory->path == nullptr) return;
  if (state_ == State::tls)
    trust_->await_turn(watcher_id_);
  else
    receive();
}

bool Path::take_next() {
  switch (state_) {
    case State::hello: return take_hello();
    case State::proof: return take_proof();
    case State::keys:
    case State::ready: return memory_->partial ? take_data() : take_header();
    default: return false;
  }
}

bool Path::take_from_tls() {
  if (!tls_ || (state_ != State::keys && state_ != State::ready)) return false;
  const Result<size_t> size = tls_->read(free_space());
  if (!size.ok()) return spoil(size.error());
  (receives_directly_ ? partial_bytes_ : end_) += *size;
  return *size != 0;
}

void Path::log_refusal(const Error& why) {
  if (state_ == State::ready)
    host_.log.warning("connection ended", {{"peer", service_text(peer_)}, {"why", why.message()}});
  else
    host_.log.warning("connection refused",
                      {{"peer", socket_->peer().text()}, {"why", why.message()}});
}

bool Path::refuse(const Error& why) {
  log_refusal(why);
  owner_->path_ended(*this, why);
  return false;
}

bool Path::spoil(const Error& why) {
  if (state_ != State::ready) return refuse(why);
  state_ = State::spoiled;
  begin_ = end_ = 0;
  owner_->path_spoiled(*this, why);
  return false;
}

bool Path::take_header() {
  const Bytes bytes = unparsed();
  if (bytes.size() < sizeof(FrameHeader)) {
    make_space(sizeof(FrameHeader));
    return false;
  }
  const auto header = parse_header(bytes, sequence_in_, handshake_.protocol());
  if (!header.ok()) return spoil(header.error());
  const auto type = static_cast<MessageType>(header->type);
  const bool is_of_tls =
      tls_ && (type == MessageType::path_keys || type == MessageType::path_cipher);
  if ((state_ == State::keys && type != MessageType::path_keys) ||
      (is_of_tls && (header->body_bytes > path_keys_bytes_max || header->data_bytes != 0)))
    return refuse(Error(Code::invalid, "handshake: unexpected frame"));
  if (!may_say(peer_.kind, self_.kind, header->type))
    return refuse(Error(Code::not_authorised, "a " + std::string(role_name(peer_.kind)) +
                                                  " may not send messages of type " +
                                                  std::to_string(header->type) + " here"));
  const size_t size = sizeof(FrameHeader) + header->body_bytes;
  if (bytes.size() < size) {
    make_space(size);
    return false;
  }
  const Bytes body = bytes.subspan(sizeof(FrameHeader), header->body_bytes);
  if (!body_matches(*header, body))
    return spoil(
        Error(Code::invalid, "bad frame: the checksum does not match").because(Reason::bad_frame));
  ++sequence_in_;
  begin_ += size;
  if (is_of_tls) return type == MessageType::path_keys ? take_keys(body) : take_cipher_switch();
  if (type == MessageType::path_join && header->data_bytes == 0) timer_.cancel();

  Message message{type, header->request, {body.begin(), body.end()}, {}};
  const Receipt receipt{header->taken, header->is_watched != 0};
  carries_messages_ = carries_messages_ || !is_of_path(message.type);
  if (header->data_bytes == 0) {
    owner_->path_received(*this, std::move(message), receipt);
    return true;
  }
  if (shared_ != nullptr && header->is_watched != 0) return take_loan(std::move(message), *header);
  message.data = Buffer::allocate(header->data_bytes);
  memory_->partial = std::move(message);
  partial_receipt_ = receipt;
  partial_bytes_ = 0;
  return true;
}

bool Path::take_loan(Message&& message, const FrameHeader& header) {
  message.data = shared_->borrow(header.taken, header.data_bytes);
  if (!message.data) return refuse(Error(Code::invalid, "a lent buffer is not in shared memory"));
  owner_->path_received(*this, std::move(message), {});
  return true;
}

bool Path::take_data() {
  std::optional<Message>& partial = memory_->partial;
  const size_t size = std::min(partial->data.size() - partial_bytes_, end_ - begin_);
  std::memcpy(partial->data.data() + partial_bytes_, memory_->in.data() + begin_, size);
  partial_bytes_ += size;
  begin_ += size;
  if (partial_bytes_ < partial->data.size()) {
    make_space(1);
    return false;
  }
  Message message = std::move(*partial);
  partial.reset();
  owner_->path_received(*this, std::move(message), partial_receipt_);
  return true;
}

// Afterwards `wanted` bytes fit from begin_ on, and at least one more byte can be received.
void Path::make_space(size_t wanted) {
  Buffer& in = memory_->in;
  if (begin_ == end_) begin_ = end_ = 0;
  const size_t size = std::max(
      wanted, receives_tls() ? std::min(receive_bytes_, decrypted_bytes_max) : receive_bytes_);
  if (size <= in.size() && begin_ + wanted <= in.size() && end_ < in.size()) return;
  Buffer larger;
  if (size > in.size()) larger = Buffer::allocate(size);
  std::memmove((larger ? larger : in).data(), in.data() + begin_, end_ - begin_);
  if (larger) in = std::move(larger);
  end_ -= begin_;
  begin_ = 0;
}

}  // namespace sp::wire
