// nfs_tool: just enough of an NFS 4.1 client (RFC 8881) for tests on a kernel that has none.
//   nfs_tool IP SHARE write FILE    standard input, as stable writes
//   nfs_tool IP SHARE read FILE     to standard output
//   nfs_tool IP SHARE facts FILE    its handle, the fsid, the write verifier, the size of the share
//   nfs_tool IP SHARE lock FILE     takes a lock, and gives it back
//   nfs_tool IP SHARE hold FILE     keeps a lock, and says "locked", and "reclaimed" for each
//   server
// An error of the server is printed by its number, and the exit code is 1. It waits for ever.
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <iterator>
#include <string>
#include <utility>

namespace {

enum Operation : uint32_t {
  op_close = 4,
  op_commit = 5,
  op_getattr = 9,
  op_getfh = 10,
  op_lock = 12,
  op_unlock = 14,
  op_lookup = 15,
  op_open = 18,
  op_putfh = 22,
  op_putrootfh = 24,
  op_read = 25,
  op_write = 38,
  op_exchange_id = 42,
  op_create_session = 43,
  op_destroy_session = 44,
  op_sequence = 53,
  op_destroy_clientid = 57,
  op_reclaim_complete = 58,
};
constexpr uint32_t error_delay = 10008, error_grace = 10013, connection_lost = UINT32_MAX;
constexpr uint32_t piece_bytes = 64 << 10, for_reading = 1, for_both = 3, write_lock = 2;

std::string u32(uint32_t value) {
  value = htonl(value);
  return {reinterpret_cast<const char*>(&value), sizeof value};
}
std::string u64(uint64_t value) {
  return u32(static_cast<uint32_t>(value >> 32)) + u32(static_cast<uint32_t>(value));
}
std::string opaque(const std::string& bytes) {
  return u32(static_cast<uint32_t>(bytes.size())) + bytes + std::string(-bytes.size() % 4, '\0');
}
std::string hex(const std::string& bytes) {
  std::string text;
  for (const unsigned char byte : bytes)
    text += {"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]};
  return text;
}

struct ServerGone {};

class Client {
 public:
  Client(const char* ip, std::string share) : ip_(ip), share_(std::move(share)) {}

  void begin() {
    const std::string channel =
        u32(0) + u32(1 << 20) + u32(1 << 20) + u32(4096) + u32(8) + u32(1) + u32(0);
    while (true) {
      connect_to_server();
      if (call(1, u32(op_exchange_id) + u64(1) + opaque(name_) + u32(0) + u32(0) + u32(0)) != 0)
        continue;
      take(8);
      id_ = take(8);
      if (call(1, u32(op_create_session) + id_ + take(4) + u32(0) + channel + channel + u32(0) +
                      u32(1) + u32(0)) == 0)
        break;
    }
    take(8);
    session_ = take(16);
    sequence_ = 0;
    opened_.clear();
  }
  void end_reclaiming() { must(1, u32(op_reclaim_complete) + u32(0)); }
  bool has_locked() const { return !locked_.empty(); }
  bool is_known() { return in_session(0, "") == 0; }
  // Else the next server would wait for it.
  void end() {
    if (!opened_.empty()) on_file(u32(op_close) + u32(0) + opened_);
    call(1, u32(op_destroy_session) + session_);
    call(1, u32(op_destroy_clientid) + id_);
  }

  void open(const std::string& file, bool to_write) {
    const std::string mode = u32(2) + u32(0) + u32(2) + opaque(u32(0666));
    const std::string how = to_write ? u32(1) + u32(0) + mode : u32(0);
    const std::string folder = u32(op_putrootfh) + u32(op_lookup) + opaque(share_);
    must(3, folder + opening(to_write ? for_both : for_reading) + how + u32(0) + opaque(file));
    take(24);
    opened_ = take(16);
    must(4, folder + u32(op_lookup) + opaque(file) + u32(op_getfh));
    take(32);
    handle_ = take_opaque();
  }
  void reclaim_open() {
    on_file(opening(for_both) + u32(0) + u32(1) + u32(0));
    opened_ = take(16);
  }
  void lock(bool reclaim) {
    on_file(u32(op_lock) + u32(write_lock) + u32(reclaim) + u64(0) + u64(UINT64_MAX) + u32(1) +
            u32(0) + opened_ + u32(0) + id_ + opaque("locker"));
    locked_ = take(16);
  }
  void unlock() {
    const std::string lock = std::exchange(locked_, {});
    on_file(u32(op_unlock) + u32(write_lock) + u32(0) + lock + u64(0) + u64(UINT64_MAX));
  }
  void write(const std::string& all) {
    for (size_t at = 0; at < all.size(); at += take_u32())
      on_file(u32(op_write) + opened_ + u64(at) + u32(2) + opaque(all.substr(at, piece_bytes)));
  }
  std::string read() {
    std::string all;
    for (bool ended = false; !ended; all += take_opaque()) {
      on_file(u32(op_read) + opened_ + u64(all.size()) + u32(piece_bytes));
      ended = take_u32() != 0;
    }
    return all;
  }
  std::string facts() {
    on_file(u32(op_commit) + u64(0) + u32(0));
    const std::string verifier = take(8);
    on_file(u32(op_getattr) + u32(2) + u32(1 << 8) + u32(1 << (44 - 32)));  // fsid, space_total
    take(4 * take_u32() + 4);
    const std::string fsid = take(16);
    const uint64_t high = take_u32();
    return hex(handle_) + ' ' + hex(fsid) + ' ' + hex(verifier) + ' ' +
           std::to_string(high << 32 | take_u32());
  }

 private:
  std::string opening(uint32_t access) const {
    return u32(op_open) + u32(0) + u32(access) + u32(0) + id_ + opaque("opener");
  }

  void connect_to_server() {
    addrinfo wish{.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *found = nullptr;
    if (getaddrinfo(ip_, "2049", &wish, &found) != 0) std::exit(2);
    for (auto port = static_cast<uint32_t>(getpid());; ++port, usleep(20'000)) {
      if (socket_ >= 0) close(socket_);
      socket_ = socket(found->ai_family, SOCK_STREAM, 0);
      sockaddr_in6 own{};  // its beginning is that of a sockaddr_in
      own.sin6_family = static_cast<sa_family_t>(found->ai_family);
      own.sin6_port =
          std::getenv("ANY_PORT") != nullptr ? 0 : htons(static_cast<uint16_t>(200 + port % 800));
      const timeval patience{0, 200'000}, for_ever{};
      setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
      if (bind(socket_, reinterpret_cast<sockaddr*>(&own), found->ai_addrlen) != 0 ||
          connect(socket_, found->ai_addr, found->ai_addrlen) != 0)
        continue;
      setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &for_ever, sizeof for_ever);
      return freeaddrinfo(found);
    }
  }

  bool receive(size_t size) {
    reply_.assign(size, '\0');
    at_ = 0;
    return recv(socket_, reply_.data(), size, MSG_WAITALL) == static_cast<ssize_t>(size);
  }
  // The status of the compound. What is taken next is the result of its first operation.
  uint32_t call(uint32_t count, const std::string& operations) {
    const std::string root = u32(0) + opaque("test") + u32(0) + u32(0) + u32(0);
    const std::string body = u32(++calls_) + u32(0) + u32(2) + u32(100003) + u32(4) + u32(1) +
                             u32(1) + opaque(root) + u64(0) + opaque("") + u32(1) + u32(count) +
                             operations;
    const std::string record = u32(1u << 31 | static_cast<uint32_t>(body.size())) + body;
    if (send(socket_, record.data(), record.size(), MSG_NOSIGNAL) < 0 || !receive(4) ||
        !receive(take_u32() & INT32_MAX))
      return connection_lost;
    take(24);
    const uint32_t status = take_u32();
    take(8);
    return status;
  }
  uint32_t in_session(uint32_t count, const std::string& operations) {
    const uint32_t status = call(
        count + 1, u32(op_sequence) + session_ + u32(++sequence_) + u64(0) + u32(0) + operations);
    if (status == 0) take(44);
    return status;
  }
  void must(uint32_t count, const std::string& operations) {
    uint32_t status = 0;
    while ((status = in_session(count, operations)) == error_grace || status == error_delay)
      usleep(50'000);
    if (status == 0) return;
    if (status == connection_lost) throw ServerGone{};
    std::cout << "error " << status << std::endl;
    if (!std::exchange(failed_, true)) end();
    std::exit(1);
  }
  void on_file(const std::string& operation) {
    must(2, u32(op_putfh) + opaque(handle_) + operation);
    take(16);
  }

  std::string take(size_t size) { return reply_.substr(std::exchange(at_, at_ + size), size); }
  uint32_t take_u32() {
    uint32_t value = 0;
    for (const unsigned char byte : take(4)) value = value << 8 | byte;
    return value;
  }
  std::string take_opaque() { return take(take_u32()); }  // only the last of a reply

  const char* ip_;
  const std::string share_, name_ = "nfs_tool " + std::to_string(getpid());
  std::string reply_, id_, session_, handle_, opened_, locked_;
  size_t at_ = 0;
  int socket_ = -1;
  uint32_t calls_ = 0, sequence_ = 0;
  bool failed_ = false;
};

// With one server.
void act(Client& client, const std::string& verb, const std::string& file,
         const std::string& input) {
  client.begin();
  const bool reclaims = client.has_locked();
  if (reclaims) client.reclaim_open(), client.lock(true);
  client.end_reclaiming();
  if (!reclaims) client.open(file, verb != "read");
  if (!reclaims && (verb == "lock" || verb == "hold")) client.lock(false);
  if (verb == "hold") {
    std::cout << (reclaims ? "reclaimed" : "locked") << std::endl;
    while (client.is_known()) usleep(100'000);
    throw ServerGone{};
  }
  if (verb == "lock") client.unlock();
  if (verb == "write") client.write(input);
  const std::string output = verb == "read"    ? client.read()
                             : verb == "facts" ? client.facts() + '\n'
                                               : "";
  client.end();
  std::cout << output;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  const std::string verb = argv[3];
  std::string input;
  if (verb == "write") input.assign(std::istreambuf_iterator<char>(std::cin), {});
  Client client(argv[1], argv[2]);
  while (true) {
    try {
      act(client, verb, argv[4], input);
      return 0;
    } catch (const ServerGone&) {
      continue;
    }
  }
}
