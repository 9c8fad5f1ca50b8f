// ways_bench: the load of sp-bench, through the interfaces that sp-bench does not speak.
//
//   ways_bench WAY ADDRESS NAME READS_PERCENT DEPTH BLOCK_BYTES FROM_BYTES RANGE_BYTES RAMP_MS MS
//
// WAY is socket (NBD), device, nvmf or iscsi. ADDRESS is a path, or IP:PORT. NAME is the export,
// NQN or IQN. The offsets are random. Prints the operations a second.
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "access/attach/nbd_protocol.h"
#include "platform/io/linux/real_host.h"
#include "sim/workload/host_path.h"
#include "tools/bench/load.h"

namespace {

using namespace sp;
using namespace std::chrono_literals;
namespace nbd = attach::nbd;

// A load only reads and writes, and does not look at what it has read.
class Way : public client::BlockDevice {
 public:
  virtual bool is_ready() const { return true; }
  bool read_only() const final { return false; }
  void read(uint64_t, MutableBytes, Done) final { SP_UNREACHABLE(); }
  void write_zeroes(uint64_t, uint64_t, Done) final { SP_UNREACHABLE(); }
  void discard(uint64_t, uint64_t, Done) final { SP_UNREACHABLE(); }
  void flush(Done) final { SP_UNREACHABLE(); }

 protected:
  uint64_t keep(Done done) {
    if (spare_.empty()) {
      spare_.push_back(open_.size());
      open_.emplace_back();
    }
    const uint64_t tag = spare_.back();
    spare_.pop_back();
    open_[tag] = std::move(done);
    return tag;
  }
  void end(uint64_t tag, Status status) {
    Done done = std::move(open_.at(tag));
    spare_.push_back(tag);
    done(std::move(status));
  }

 private:
  std::vector<Done> open_;
  std::vector<uint64_t> spare_;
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

class TargetWay final : public Way {
 public:
  using Path = sim::HostPath;
  explicit TargetWay(std::unique_ptr<Path> path) : path_(std::move(path)) {}
  bool is_ready() const override { return path_->state() == Path::State::serving; }
  uint64_t size_bytes() const override { return path_->size_bytes(); }
  void read_buffer(uint64_t offset, size_t size, Buffer&, Done done) override {
    submit({.offset = offset, .size = size}, std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    if (!data_) {
      data_ = Buffer::allocate(from.size());
      std::ranges::copy(from, data_.mutable_bytes().data());
    }
    submit({Path::Command::Kind::write, offset, from.size(), data_}, std::move(done));
  }

 private:
  void submit(const Path::Command& command, Done done) {
    path_->submit(command, [this, tag = keep(std::move(done))](const Path::Answer& answer) {
      if (answer.verdict == target::Verdict::done) return end(tag, {});
      end(tag, Error(Code::closed, "a command has failed: " + path_->failure()));
    });
  }
  std::unique_ptr<Path> path_;
  Buffer data_;
};

// An NBD client with simple replies.
class SocketWay final : public Way {
 public:
  SocketWay(io::Host& host, const io::Address& address, std::string_view name) {
    nbd::BigWriter hello;
    hello.number(uint32_t{nbd::flag_fixed_newstyle | nbd::flag_no_zeroes});
    hello.number(nbd::option_magic).number(static_cast<uint32_t>(nbd::Option::export_name));
    hello.number(static_cast<uint32_t>(name.size())).raw(as_bytes(name));
    queued_.push_back({std::move(hello).take(), {}});
    attempt_ = host.net.connect(address, 10s, [this](Result<std::unique_ptr<io::Socket>> made) {
      if (!made.ok()) return;
      socket_ = std::move(made).value();
      send();
      receive();
    });
  }
  bool is_ready() const override { return size_bytes_ > 0; }
  uint64_t size_bytes() const override { return size_bytes_; }
  void read_buffer(uint64_t offset, size_t size, Buffer&, Done done) override {
    ask(nbd::Command::read, offset, size, {}, std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    ask(nbd::Command::write, offset, from.size(), from, std::move(done));
  }

 private:
  static constexpr size_t greeting_bytes = 18, welcome_bytes = 28, reply_bytes = 16;
  struct Message {
    std::vector<std::byte> head;
    Bytes data;
  };

  // The cookie has the tag, and the bytes that follow the reply.
  void ask(nbd::Command command, uint64_t offset, size_t size, Bytes data, Done done) {
    nbd::BigWriter head;
    head.number(nbd::request_magic).number(static_cast<uint32_t>(command));
    head.number(keep(std::move(done)) << 32 | (size - data.size()));
    head.number(offset).number(static_cast<uint32_t>(size));
    queued_.push_back({std::move(head).take(), data});
    if (!is_taking_) send();
  }
  void send() {
    if (!sending_.empty() || queued_.empty()) return;
    sending_.swap(queued_);
    std::vector<Bytes> parts;
    for (const Message& message : sending_) {
      parts.push_back(message.head);
      if (!message.data.empty()) parts.push_back(message.data);
    }
    socket_->send(parts, [this](const Status& status) {
      sending_.clear();
      if (status.ok()) send();
    });
  }
  void receive() {
    socket_->receive(MutableBytes(input_).subspan(kept_), [this](Result<size_t> count) {
      if (!count.ok() || *count == 0) return;
      is_taking_ = true;
      const Bytes rest = take(Bytes(input_).first(kept_ + *count));
      is_taking_ = false;
      std::memmove(input_.data(), rest.data(), rest.size());
      kept_ = rest.size();
      send();
      receive();
    });
  }
  Bytes take(Bytes bytes) {
    if (!is_ready()) {
      if (bytes.size() < welcome_bytes) return bytes;
      size_bytes_ = nbd::BigReader(bytes.subspan(greeting_bytes)).number<uint64_t>();
      return bytes.subspan(welcome_bytes);
    }
    while (cookie_ || bytes.size() >= reply_bytes) {
      if (!cookie_) {
        nbd::BigReader reply(bytes.subspan(4));
        has_failed_ = reply.number<uint32_t>() != 0;
        cookie_ = reply.number<uint64_t>();
        data_left_ = has_failed_ ? 0 : static_cast<uint32_t>(*cookie_);
        bytes = bytes.subspan(reply_bytes);
      }
      const size_t data = std::min(data_left_, bytes.size());
      bytes = bytes.subspan(data);
      if ((data_left_ -= data) > 0) break;
      end(*std::exchange(cookie_, std::nullopt) >> 32,
          has_failed_ ? Status(Error(Code::io, "the server reports an error")) : Status());
    }
    return bytes;
  }

  std::vector<Message> queued_, sending_;
  std::vector<std::byte> input_ = std::vector<std::byte>(256u << 10);
  size_t kept_ = 0, data_left_ = 0;
  std::optional<uint64_t> cookie_;  // of the reply whose data is arriving
  uint64_t size_bytes_ = 0;
  bool is_taking_ = false, has_failed_ = false;
  std::unique_ptr<io::Net::Attempt> attempt_;
  std::unique_ptr<io::Socket> socket_;
};

Result<std::unique_ptr<Way>> open_way(io::Host& host, std::string_view way, const char* place,
                                      const char* name) {
  if (way == "device") {
    SP_TRY(auto disk, host.disks.open(place, {.exclusive = false}));
    return std::unique_ptr<Way>(std::make_unique<DeviceWay>(std::move(disk)));
  }
  SP_TRY(const io::Address address, io::Address::parse(place));
  if (way == "socket")
    return std::unique_ptr<Way>(std::make_unique<SocketWay>(host, address, name));
  const bool is_nvmf = way == "nvmf";
  const sim::HostPath::Options options{
      .address = address,
      .host = fmt::format("{}.2026-01.internal.sp:bench", is_nvmf ? "nqn" : "iqn"),
      .target = name};
  const auto open = is_nvmf ? sim::open_nvmf_path : sim::open_iscsi_path;
  return std::unique_ptr<Way>(std::make_unique<TargetWay>(open(host, options, [] {})));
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
