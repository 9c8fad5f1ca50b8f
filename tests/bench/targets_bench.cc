// targets_bench: the two ends that targets.sh lacks in Debian.
//
//   targets_bench null nvmf|iscsi IP:PORT
//       a target whose one export answers at once and keeps nothing: what the protocol alone costs
//   targets_bench load IP:PORT NQN COUNT DEPTH BYTES read|write
//       an NVMe/TCP host on namespace 1, places in order; prints the seconds that it took
#include <fmt/format.h>

#include <algorithm>

#include "access/iscsi/server.h"
#include "access/nvmf/server.h"
#include "access/target/doors.h"
#include "access/target/exported_device.h"
#include "platform/io/linux/real_host.h"
#include "sim/workload/host_path.h"

namespace {

using namespace sp;
using namespace std::chrono_literals;

constexpr uint64_t null_bytes = 1u << 30;

class NullDevice final : public client::BlockDevice {
 public:
  explicit NullDevice(io::Host& host) : host_(host) {}
  uint64_t size_bytes() const override { return null_bytes; }
  bool read_only() const override { return false; }
  void read(uint64_t, MutableBytes, Done done) override { flush(std::move(done)); }
  void write(uint64_t, Bytes, Done done) override { flush(std::move(done)); }
  void write_zeroes(uint64_t, uint64_t, Done done) override { flush(std::move(done)); }
  void discard(uint64_t, uint64_t, Done done) override { flush(std::move(done)); }
  void flush(Done done) override {
    if (open_.empty()) host_.reactor.post([this] { answer(); });
    open_.push_back(std::move(done));
  }

 private:
  void answer() {
    answered_.swap(open_);
    for (Done& done : answered_) done(Status());
    answered_.clear();
  }
  io::Host& host_;
  std::vector<Done> open_, answered_;
};

Status serve_null(io::RealHost& real, std::string_view protocol, const io::Address& address) {
  io::Host& host = real.host();
  target::View view{.self = 1};
  target::Group& group = view.groups[""];
  group = {"", "nqn.2026-01.internal.sp:null", "null", {{"null", address, 1, 1, false, 1, 1}}};
  target::Exported& exported = group.exports[1];
  exported = {1, 1, "iqn.2026-01.internal.sp:null", target::uuid_of(1, 1), null_bytes, false, true};
  exported.owner = view.self;
  exported.device = target::ExportedDevice::make(host, std::make_unique<NullDevice>(host));
  const auto front =
      protocol == "nvmf" ? nvmf::make_server(host, view) : iscsi::make_server(host, view);
  front->view_changed();
  target::Doors doors(host, *front);
  SP_CHECK(doors.open("null", address));
  real.run();
  return {};
}

struct Load {
  void next() {
    if (left == 0) return;
    --left, ++open;
    command.offset = (command.offset + command.size) % path->size_bytes();
    path->submit(command, [this](const sim::HostPath::Answer& answer) {
      --open;
      failed = failed || answer.verdict != target::Verdict::done;
      if (!failed) next();
    });
  }
  std::unique_ptr<sim::HostPath> path;
  sim::HostPath::Command command;
  uint64_t left = 0, open = 0;
  bool failed = false;
};

Status make_load(io::RealHost& real, const io::Address& address, char** words) {
  using Path = sim::HostPath;
  Load load{sim::open_nvmf_path(
      real.host(),
      {.address = address, .host = "nqn.2026-01.internal.sp:bench", .target = words[0]}, [] {})};
  if (!real.run_until([&] { return load.path->state() == Path::State::serving; }, 10s))
    return Error(Code::unreachable, "no namespace 1 there: " + load.path->failure());
  load.left = std::stoull(words[1]);
  load.command.size = std::stoull(words[3]);
  if (std::string_view(words[4]) == "write") {
    load.command.kind = Path::Command::Kind::write;
    load.command.data = Buffer::allocate(load.command.size);
    std::ranges::fill(load.command.data.mutable_bytes(), std::byte{1});
  }
  const io::Instant begun = real.host().clock.now();
  for (int lane = std::stoi(words[2]); lane > 0; --lane) load.next();
  if (!real.run_until([&] { return load.open == 0; }, 10min) || load.failed)
    return Error(Code::failed, "a command has failed: " + load.path->failure());
  fmt::print("Run completed in {:.3f} seconds.\n",
             std::chrono::duration<double>(real.host().clock.now() - begun).count());
  return {};
}

Status run(int count, char** words) {
  const bool serves = count == 4 && std::string_view(words[1]) == "null";
  if (!serves && count != 8) return Error(Code::invalid, "see the head of targets_bench.cc");
  SP_TRY(const auto real, io::RealHost::create());
  SP_TRY(const io::Address address, io::Address::parse(words[serves ? 3 : 2]));
  return serves ? serve_null(*real, words[2], address) : make_load(*real, address, words + 3);
}

}  // namespace

int main(int argc, char** argv) {
  const Status status = run(argc, argv);
  if (!status.ok()) fmt::print(stderr, "targets_bench: {}\n", status.error().message());
  return status.ok() ? 0 : 1;
}
