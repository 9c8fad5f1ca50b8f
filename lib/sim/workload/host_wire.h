// What the paths of simulated hosts (sim/workload/host_path.h) have in common, whichever protocol
// they speak. They are written from the specifications and share nothing with the targets, so that
// a mistake of those is not made twice. Thread rule: the host's.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/workload/host_path.h"

namespace sp::sim {

// Bytes with fields at fixed places. What lies beyond the end reads as zeros.
struct Octets {
  Octets() = default;
  explicit Octets(size_t size) : bytes(size) {}
  explicit Octets(Bytes from) : bytes(from.begin(), from.end()) {}

  Octets& put_little(size_t at, size_t width, uint64_t value);
  Octets& put_big(size_t at, size_t width, uint64_t value);
  Octets& put(size_t at, Bytes from);
  Octets& append(Bytes from);
  Octets& append_digest(Bytes of);  // CRC-32C
  size_t size() const { return bytes.size(); }

  std::vector<std::byte> bytes;
};
uint64_t little_at(Bytes bytes, size_t at, size_t width);
uint64_t big_at(Bytes bytes, size_t at, size_t width);
bool digest_follows(Bytes pdu, size_t from, size_t to);  // that of these bytes, at `to`

// One connection. It may be closed inside its events, and not destroyed.
class HostLine {
 public:
  struct Events {
    Callback<size_t(Bytes)> received;  // all that is not taken yet; says how much it takes, or 0
    Callback<void()> ended;
  };
  HostLine(io::Host& host, const io::Address& address, io::Duration timeout, Events events);
  void send(const Octets& pdu);  // also before it is connected
  void close();

 private:
  struct Memory {
    std::vector<std::byte> in, out;
  };
  void receive();
  void flush();
  void end();

  Events events_;
  std::shared_ptr<Memory> memory_ = std::make_shared<Memory>();
  std::vector<std::byte> received_, queued_;
  std::unique_ptr<io::Net::Attempt> attempt_;
  std::unique_ptr<io::Socket> socket_;
};

class WirePath : public HostPath {
 public:
  State state() const final { return state_; }
  uint64_t size_bytes() const final { return size_bytes_; }
  uint64_t submit(const Command& command, Done done) final;
  const std::string& failure() const final { return failure_; }

 protected:
  WirePath(io::Host& host, Options options, Callback<void()> changed);
  virtual void begin(uint64_t tag, const Command& command) = 0;
  virtual void keep_alive() = 0;

  // Lives as long as the path.
  HostLine& connect(const io::Address& address, Callback<size_t(Bytes)> received);
  void set_state(State state);
  void heard() { heard_ = host_.clock.now(); }
  void lose(const std::string& why);
  size_t fail(const std::string& why);       // 0, for whoever takes bytes
  uint64_t await(Done done);                 // a tag
  void answer(uint64_t tag, Answer answer);  // nothing when it was answered or is forgotten
  void forget(uint64_t tag) { open_.erase(tag); }

  io::Host& host_;
  const Options options_;
  uint64_t size_bytes_ = 0;

 private:
  struct Open {
    Done done;
    bool answered = false;
    Answer answer;
  };
  void tick();

  Callback<void()> changed_;
  State state_ = State::connecting;
  std::string failure_;
  std::vector<std::unique_ptr<HostLine>> lines_;
  std::map<uint64_t, Open> open_;
  uint64_t tag_last_ = 0;
  io::Instant heard_;
  io::Timer timer_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::sim
