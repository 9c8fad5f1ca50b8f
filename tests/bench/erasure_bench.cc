// erasure_bench: what parity and a computed block cost, beside the CRC-64 of the same bytes, which
// every block pays anyway. The best of some rounds.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <vector>

#include "cluster/stripe/rows.h"
#include "platform/base/buffer.h"

namespace {

template <class Work>
double ns_of(const Work& work) {
  constexpr int rounds = 7, times = 200;
  double best = 1e18;
  for (int round = 0; round < rounds; ++round) {
    const auto begun = std::chrono::steady_clock::now();
    for (int i = 0; i < times; ++i) work();
    const std::chrono::duration<double, std::nano> took = std::chrono::steady_clock::now() - begun;
    best = std::min(best, took.count() / times);
  }
  return best;
}

}  // namespace

int main() {
  using namespace sp;
  constexpr size_t block = limits::block_bytes, size = 32 * block;
  for (const uint32_t k : {2u, 4u, 8u}) {
    const Buffer memory = Buffer::zeroed((k + 2) * size), into = Buffer::allocate(block);
    const auto column = [&](size_t at) { return memory.mutable_bytes().subspan(at * size, size); };
    std::vector<Bytes> members, row(k + 2);
    for (size_t at = 0; at < k; ++at) members.push_back(column(at));
    for (size_t at = 2; at < k + 2; ++at) row[at] = column(at).first(block);
    const double crc = ns_of([&] { crc64(memory.bytes().first(k * size)); });
    const double parity = ns_of([&] { stripe::make_parity(k, members, column(k), column(k + 1)); });
    const double one = ns_of([&] { stripe::compute_block(k, row, 0, into.mutable_bytes()); });
    std::printf(
        "%u+2: parity %5.1f GB/s of data, %.2f of the time of its CRC-64; a lost block %.2f us\n",
        k, static_cast<double>(k * size) / parity, parity / crc, one / 1e3);
  }
}
