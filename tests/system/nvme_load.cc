// nvme_load NQN IP:PORT...: an NVMe/TCP host with one path to each address. It writes and verifies
// the first blocks of namespace 1, and prints a line after each round. After SIGTERM it ends its
// round. Exit codes: 0 all was verified, 1 anything else.
//
// A round reads each block before it writes it again. So a lost or late write shows.
#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <vector>

#include "platform/io/linux/real_host.h"
#include "sim/workload/target_host.h"

namespace {

using namespace sp;
using namespace std::chrono_literals;
using Command = sim::HostPath::Command;

constexpr uint64_t block_count = 16, block_bytes = 4096, stride_bytes = 1u << 20;
constexpr io::Duration round_pause = 10ms, answers_within = 2min;

// Zeros before the first round.
Buffer content_of(uint64_t block, uint64_t round) {
  Buffer data = Buffer::zeroed(block_bytes);
  if (round == 0) return data;
  const std::string stamp = fmt::format("{:07} {:07}\n", block, round);
  for (size_t at = 0; at < block_bytes; ++at)
    data.data()[at] = static_cast<std::byte>(stamp[at % stamp.size()]);
  return data;
}

// Writes all blocks at once, or verifies them.
Status on_all_blocks(io::RealHost& real, sim::TargetHost& host, Command::Kind kind,
                     uint64_t round) {
  uint64_t open = block_count;
  std::string fault;
  for (uint64_t block = 0; block < block_count; ++block) {
    Command command{kind, block * stride_bytes, block_bytes};
    if (kind == Command::Kind::write) command.data = content_of(block, round);
    host.submit(std::move(command), [&, block](const sim::HostPath::Answer& answer, bool) {
      --open;
      if (answer.verdict != target::Verdict::done)
        fault = fmt::format("block {}: {}", block, sim::verdict_text(answer.verdict));
      else if (kind == Command::Kind::read &&
               !std::ranges::equal(answer.data.bytes(), content_of(block, round).bytes()))
        fault = fmt::format("block {} lacks its last write", block);
    });
  }
  if (!real.run_until([&] { return open == 0; }, answers_within)) fault = host.waits_for();
  if (!host.failure().empty()) fault = host.failure();
  if (fault.empty()) return {};
  return Error(Code::failed, fmt::format("round {}: {}", round, fault));
}

Status run(int count, char** words) {
  if (count < 3) return Error(Code::invalid, "usage: nvme_load NQN IP:PORT...");
  SP_TRY(const auto real, io::RealHost::create());
  bool is_enough = false;
  SP_CHECK(real->on_signal({SIGTERM}, [&is_enough](int) { is_enough = true; }));
  sim::TargetHost::Options options;
  for (int i = 2; i < count; ++i) {
    SP_TRY(const io::Address address, io::Address::parse(words[i]));
    options.paths.push_back(
        {.address = address, .host = "nqn.2026-01.test:load", .target = words[1]});
  }
  sim::TargetHost host(real->host(), std::move(options));
  for (uint64_t round = 0;; ++round) {
    SP_CHECK(on_all_blocks(*real, host, Command::Kind::read, round));
    fmt::print("verified round {}\n", round);
    std::fflush(stdout);
    if (is_enough) return {};
    SP_CHECK(on_all_blocks(*real, host, Command::Kind::write, round + 1));
    real->run_until([] { return false; }, round_pause);
  }
}

}  // namespace

int main(int argc, char** argv) {
  const Status status = run(argc, argv);
  if (!status.ok()) fmt::print(stderr, "nvme_load: {}\n", status.error().message());
  return status.ok() ? 0 : 1;
}
