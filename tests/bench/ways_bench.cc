// ways_bench: the load of sp-bench, through the interfaces that sp-bench does not speak.
//
//   ways_bench WAY ADDRESS NAME READS_PERCENT DEPTH BLOCK_BYTES FROM_BYTES RANGE_BYTES RAMP_MS MS
//
// WAY is socket (NBD), device, nvmf or iscsi. ADDRESS is a path, or IP:PORT. NAME is the export,
// NQN or IQN. The offsets are random. Prints the operations a second.
//
// The clients here do the least that a host must do, so that the figure is that of the target. The
// simulator's hosts use short segments and check each byte.
#include <fmt/format.h>

#include <algorithm>

#include "access/attach/nbd_protocol.h"
#include "platform/io/linux/real_host.h"
#include "sim/workload/host_wire.h"
#include "tools/bench/load.h"

namespace {

using namespace sp;
using namespace std::chrono_literals;
namespace nbd = attach::nbd;
using sim::big_at;
using sim::little_at;
using sim::Octets;
using target::sector_bytes;

// A load only reads and writes, and does not look at what it has read.
class Way : public client::BlockDevice {
 public:
  virtual bool is_ready() const { return true; }
  bool read_only() const final { return false; }
  void read(uint64_t, MutableBytes, Done) final { SP_UNREACHABLE(); }
  void write_zeroes(uint64_t, uint64_t, Done) final { SP_UNREACHABLE(); }
  void discard(uint64_t, uint64_t, Done) final { SP_UNREACHABLE(); }
  void flush(Done) final { SP_UNREACHABLE(); }
};

class DeviceWay final : public Way {
 public:
  explicit DeviceWay(std::unique_ptr<io::Disk> disk) : disk_(std::move(disk)) {}
  uint64_t size_bytes() const override { return disk_->size_bytes(); }
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override {
    if (!into) into = Buffer::allocate(size);
    disk_->read(offset, into.mutable_bytes(), std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    disk_->write(offset, from, std::move(done));
  }

 private:
  std::unique_ptr<io::Disk> disk_;
};

// A connection whose messages have a head of a fixed size. What follows a head is dropped.
class Line {
 public:
  struct Events {
    Callback<size_t(Bytes head)> bytes_after;
    Callback<void(Bytes head)> arrived;
  };
  Line(io::Host& host, const io::Address& address, size_t first_head_bytes, Events events)
      : head_bytes(first_head_bytes), events_(std::move(events)) {
    attempt_ = host.net.connect(address, 10s, [this](Result<std::unique_ptr<io::Socket>> made) {
      if (!made.ok()) return;
      socket_ = std::move(made).value();
      flush();
      receive();
    });
  }
  void send(Octets head, Bytes data = {}) {
    queued_.push_back({std::move(head), data});
    if (!is_taking_) flush();
  }

  size_t head_bytes;

 private:
  struct Message {
    Octets head;
    Bytes data;
  };

  void flush() {
    if (socket_ == nullptr || !sending_.empty() || queued_.empty()) return;
    sending_.swap(queued_);
    std::vector<Bytes> parts;
    for (const Message& message : sending_) {
      parts.emplace_back(message.head.bytes);
      if (!message.data.empty()) parts.push_back(message.data);
    }
    socket_->send(parts, [this](const Status& status) {
      sending_.clear();
      if (status.ok()) flush();
    });
  }
  void receive() {
    socket_->receive(input_, [this](Result<size_t> count) {
      if (!count.ok() || *count == 0) return;
      is_taking_ = true;
      for (Bytes rest = Bytes(input_).first(*count); !rest.empty();)
        rest = rest.subspan(take(rest));
      is_taking_ = false;
      flush();
      receive();
    });
  }
  size_t take(Bytes bytes) {
    const bool is_head = head_.size() < head_bytes;
    const size_t count = std::min(bytes.size(), is_head ? head_bytes - head_.size() : left_);
    if (is_head) head_.append(bytes.first(count));
    if (head_.size() < head_bytes) return count;
    left_ = is_head ? events_.bytes_after(head_.bytes) : left_ - count;
    if (left_ > 0) return count;
    events_.arrived(head_.bytes);
    head_.bytes.clear();
    return count;
  }

  Events events_;
  std::vector<Message> queued_, sending_;
  std::vector<std::byte> input_ = std::vector<std::byte>(256u << 10);
  Octets head_;
  size_t left_ = 0;
  bool is_taking_ = false;
  std::unique_ptr<io::Net::Attempt> attempt_;
  std::unique_ptr<io::Socket> socket_;
};

class NetworkWay : public Way {
 public:
  bool is_ready() const final { return is_ready_; }
  uint64_t size_bytes() const final { return UINT64_MAX; }
  void read_buffer(uint64_t offset, size_t size, Buffer&, Done done) final {
    ask(keep({std::move(done), size, {}}), offset);
  }
  void write(uint64_t offset, Bytes from, Done done) final {
    ask(keep({std::move(done), from.size(), from}), offset);
  }

 protected:
  struct Request {
    Done done;
    size_t size = 0;
    Bytes data;  // empty: a read
  };
  virtual void ask(uint64_t tag, uint64_t offset) = 0;
  void end(uint64_t tag, uint64_t error) {
    Done done = std::move(requests_.at(tag).done);
    spare_.push_back(tag);
    done(error == 0 ? Status() : Error(Code::closed, fmt::format("status {:#x}", error)));
  }

  std::vector<Request> requests_;  // by tag
  bool is_ready_ = false;

 private:
  uint64_t keep(Request request) {
    if (spare_.empty()) {
      spare_.push_back(requests_.size());
      requests_.emplace_back();
    }
    const uint64_t tag = spare_.back();
    spare_.pop_back();
    requests_[tag] = std::move(request);
    return tag;
  }

  std::vector<uint64_t> spare_;
};

// NBD with simple replies, as Linux speaks it.
class NbdWay final : public NetworkWay {
 public:
  NbdWay(io::Host& host, const io::Address& address, std::string_view name)
      : line_(host, address, welcome_bytes,
              {[this](Bytes head) { return bytes_after(head); },
               [this](Bytes head) { arrived(head); }}) {
    Octets hello(20);
    hello.put_big(0, 4, nbd::flag_fixed_newstyle | nbd::flag_no_zeroes);
    hello.put_big(4, 8, nbd::option_magic);
    hello.put_big(12, 4, static_cast<uint32_t>(nbd::Option::export_name));
    line_.send(hello.put_big(16, 4, name.size()).append(as_bytes(name)));
  }

 private:
  static constexpr size_t welcome_bytes = 28, reply_bytes = 16;

  void ask(uint64_t tag, uint64_t offset) override {
    const Request& request = requests_[tag];
    Octets head(nbd::request_bytes);
    head.put_big(0, 4, nbd::request_magic).put_big(6, 2, request.data.empty() ? 0 : 1);
    head.put_big(8, 8, tag).put_big(16, 8, offset).put_big(24, 4, request.size);
    line_.send(std::move(head), request.data);
  }
  size_t bytes_after(Bytes head) const {
    if (!is_ready_ || big_at(head, 4, 4) != 0) return 0;
    const Request& request = requests_.at(big_at(head, 8, 8));
    return request.size - request.data.size();
  }
  void arrived(Bytes head) {
    if (std::exchange(is_ready_, true)) return end(big_at(head, 8, 8), big_at(head, 4, 4));
    line_.head_bytes = reply_bytes;
  }

  Line line_;
};

// RFC 7143, with the lengths that open-iscsi and sp-iscsi agree on.
class IscsiWay final : public NetworkWay {
 public:
  IscsiWay(io::Host& host, const io::Address& address, std::string_view name)
      : line_(host, address, head_bytes,
              {[](Bytes head) { return (big_at(head, 5, 3) + 3) / 4 * 4; },
               [this](Bytes head) { arrived(head); }}) {
    std::string keys = fmt::format(
        "InitiatorName=iqn.2026-01.internal.sp:bench TargetName={} InitialR2T=No "
        "FirstBurstLength={} MaxBurstLength=1048576 MaxRecvDataSegmentLength={} ",
        name, first_burst_bytes, segment_bytes);
    std::ranges::replace(keys, ' ', '\0');
    Octets head = head_of(login, 0x87, 0, keys.size());
    keys.resize((keys.size() + 3) / 4 * 4);
    line_.send(head.put_big(8, 6, 0x00023d000001).append(as_bytes(keys)));
  }

 private:
  static constexpr size_t head_bytes = 48, first_burst_bytes = 64 << 10, segment_bytes = 256 << 10;
  enum Opcode : uint8_t { command = 0x01, data_out = 0x05, login = 0x43 };
  enum Answer : uint8_t { response = 0x21, logged_in = 0x23, data_in = 0x25, r2t = 0x31 };

  Octets head_of(Opcode opcode, uint8_t flags, uint64_t tag, size_t data_bytes) {
    Octets head(head_bytes);
    head.put_big(0, 1, opcode).put_big(1, 1, flags).put_big(5, 3, data_bytes).put_big(16, 4, tag);
    if (opcode == command) head.put_big(24, 4, commands_++);
    return head;
  }
  void ask(uint64_t tag, uint64_t offset) override {
    const Request& request = requests_[tag];
    const Bytes data = request.data.first(std::min(request.data.size(), first_burst_bytes));
    Octets head = head_of(command, data.empty() ? 0xc1 : 0xa1, tag, data.size());
    head.put_big(20, 4, request.size).put_big(32, 1, data.empty() ? 0x88 : 0x8a);
    head.put_big(34, 8, offset / sector_bytes).put_big(42, 4, request.size / sector_bytes);
    line_.send(std::move(head), data);
  }
  void arrived(Bytes head) {
    const uint64_t opcode = big_at(head, 0, 1), tag = big_at(head, 16, 4);
    const bool has_status =
        opcode == response || (opcode == data_in && big_at(head, 1, 1) % 2 == 1);
    // TEST UNIT READY takes the unit attention of a new session.
    if (opcode == logged_in) return line_.send(head_of(command, 0x81, 0, 0));
    if (has_status && std::exchange(is_ready_, true)) return end(tag, big_at(head, 2, 2));
    if (opcode != r2t) return;
    const uint64_t from = big_at(head, 40, 4), to = from + big_at(head, 44, 4);
    for (uint64_t at = from; at < to; at += segment_bytes) {
      const size_t size = std::min(to - at, segment_bytes);
      Octets out = head_of(data_out, at + size == to ? 0x80 : 0, tag, size);
      out.put(20, head.subspan(20, 4)).put_big(36, 4, (at - from) / segment_bytes);
      line_.send(out.put_big(40, 4, at), requests_.at(tag).data.subspan(at, size));
    }
  }

  Line line_;
  uint32_t commands_ = 0;
};

// NVMe over TCP with one I/O queue, on namespace 1.
class NvmfWay final : public NetworkWay {
 public:
  NvmfWay(io::Host& host, const io::Address& address, std::string_view name)
      : admin_(host, address, head_bytes, {bytes_after, [this](Bytes head) { set_up(head); }}),
        queue_(host, address, head_bytes, {bytes_after, [this](Bytes head) { arrived(head); }}) {
    names_.put_big(0, 8, 1).put_little(16, 2, UINT16_MAX).put(256, as_bytes(name));
    names_.put(512, as_bytes(std::string_view("nqn.2026-01.internal.sp:bench")));
    admin_.send(head_of(initialize, 128, 0));
  }

 private:
  static constexpr size_t head_bytes = 24, capsule_data_bytes = 16 << 10;
  static constexpr uint8_t fabrics = 0x7f, last = 4, success = 8;
  enum Type : uint8_t {
    initialize,
    initialized,
    command = 4,
    response,
    data_out,
    data_in,
    r2t = 9
  };

  static size_t bytes_after(Bytes head) { return little_at(head, 4, 4) - head_bytes; }
  static Octets head_of(Type type, size_t size, size_t data_bytes) {
    Octets head(size);
    head.put_little(0, 1, type).put_little(2, 1, size).put_little(3, 1, data_bytes > 0 ? size : 0);
    head.put_little(4, 4, size + data_bytes);
    return head;
  }
  // The submission queue entry begins at byte 8.
  static Octets capsule(uint8_t opcode, uint32_t nsid, size_t size, bool has_data) {
    Octets head = head_of(command, 72, has_data ? size : 0);
    head.put_little(8, 1, opcode).put_little(9, 1, 0x40).put_little(12, 4, nsid);
    head.put_little(40, 4, size).put_little(47, 1, has_data ? 0x01 : 0x5a);
    return head;
  }
  void connect(Line& line, uint16_t queue, uint16_t entries) {
    Octets head = capsule(fabrics, 1, names_.size(), true);
    line.send(head.put_little(50, 2, queue).put_little(52, 2, entries - 1U).append(names_.bytes));
  }
  void set_up(Bytes head) {
    if (little_at(head, 0, 1) == initialized) return connect(admin_, 0, 32);
    if (std::exchange(is_connected_, true)) return queue_.send(head_of(initialize, 128, 0));
    names_.put(16, head.subspan(8, 2));
    Octets enable = capsule(fabrics, 0, 0, false);
    admin_.send(enable.put_little(52, 4, 0x14).put_little(56, 8, 1 | 6 << 16 | 4 << 20));
  }
  void ask(uint64_t tag, uint64_t offset) override {
    const Request& request = requests_[tag];
    const Bytes data = request.size <= capsule_data_bytes ? request.data : Bytes();
    Octets head = capsule(request.data.empty() ? 2 : 1, 1, request.size, !data.empty());
    head.put_little(10, 2, tag).put_little(48, 8, offset / sector_bytes);
    head.put_little(56, 2, request.size / sector_bytes - 1);
    queue_.send(std::move(head), data);
  }
  void arrived(Bytes head) {
    const uint64_t type = little_at(head, 0, 1), tag = little_at(head, 8, 2);
    if (type == initialized) {
      segment_bytes_ = little_at(head, 12, 4);
      return connect(queue_, 1, 128);
    }
    if (type == response && std::exchange(is_ready_, true))
      return end(little_at(head, 20, 2), little_at(head, 22, 2) >> 1);
    if (type == data_in && (little_at(head, 1, 1) & success) != 0) return end(tag, 0);
    if (type != r2t) return;
    const uint64_t from = little_at(head, 12, 4), to = from + little_at(head, 16, 4);
    for (uint64_t at = from; at < to; at += segment_bytes_) {
      const size_t size = std::min(to - at, segment_bytes_);
      Octets out = head_of(data_out, head_bytes, size);
      out.put_little(1, 1, at + size == to ? last : 0).put(8, head.subspan(8, 4));
      out.put_little(12, 4, at).put_little(16, 4, size);
      queue_.send(std::move(out), requests_.at(tag).data.subspan(at, size));
    }
  }

  Line admin_, queue_;
  Octets names_{1024};
  uint64_t segment_bytes_ = 0;
  bool is_connected_ = false;
};

Result<std::unique_ptr<Way>> open_way(io::Host& host, std::string_view way, const char* place,
                                      const char* name) {
  using Opened = std::unique_ptr<Way>;
  if (way == "device") {
    SP_TRY(auto disk, host.disks.open(place, {.exclusive = false}));
    return Opened(std::make_unique<DeviceWay>(std::move(disk)));
  }
  SP_TRY(const io::Address address, io::Address::parse(place));
  if (way == "socket") return Opened(std::make_unique<NbdWay>(host, address, name));
  if (way == "iscsi") return Opened(std::make_unique<IscsiWay>(host, address, name));
  if (way == "nvmf") return Opened(std::make_unique<NvmfWay>(host, address, name));
  return Error(Code::invalid, "WAY is socket, device, nvmf or iscsi");
}

Status run(int count, char** words) {
  if (count != 11) return Error(Code::invalid, "see the head of ways_bench.cc");
  const auto number = [words](int index) { return std::strtoull(words[index], nullptr, 10); };
  const bench::LoadOptions options{.block_bytes = number(6),
                                   .depth = static_cast<uint32_t>(number(5)),
                                   .reads_percent = static_cast<uint32_t>(number(4)),
                                   .from = number(7),
                                   .bytes = number(8),
                                   .ramp = std::chrono::milliseconds(number(9)),
                                   .time = std::chrono::milliseconds(number(10)),
                                   .verify = false};
  SP_TRY(const auto real, io::RealHost::create());
  SP_TRY(auto way, open_way(real->host(), words[1], words[2], words[3]));
  if (!real->run_until([&] { return way->is_ready(); }, 10s))
    return Error(Code::unreachable, fmt::format("{} does not serve {}", words[2], words[3]));
  bool is_done = false;
  bench::Load::Events events;
  events.done = [&is_done] { is_done = true; };
  SP_TRY(const auto load, bench::Load::start(real->host(), *way, options, std::move(events)));
  if (!real->run_until([&] { return is_done; }, options.ramp + options.time + 30s)) {
    way.reset();
    load->abandon();
    return Error(Code::timed_out, "the last requests got no answer");
  }
  const bench::LoadResult& result = load->now();
  if (result.errors > 0) return Error(Code::failed, result.first_error);
  fmt::print("{:.0f}\n", static_cast<double>(result.operations()) / result.seconds);
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const Status status = run(argc, argv);
  if (!status.ok()) fmt::print(stderr, "ways_bench: {}\n", status.error().message());
  return status.ok() ? 0 : 1;
}
