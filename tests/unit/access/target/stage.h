// An ExportedDevice over memory, and hosts whose answers are kept for the test to look at.
#pragma once
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "access/client/memory_device.h"
#include "access/target/exported_device.h"
#include "platform/io/sim/world.h"

namespace sp::target::test {

inline Buffer filled(size_t size, int value) {
  Buffer data = Buffer::allocate(size);
  std::ranges::fill(data.mutable_bytes(), std::byte(value));
  return data;
}

struct Answer {
  std::optional<Outcome> outcome;
  Access::Done done() {
    return [this](Outcome given) {
      CHECK_FALSE(outcome.has_value());
      outcome = std::move(given);
    };
  }
  bool is(Verdict verdict) const { return outcome && outcome->verdict == verdict; }
};

struct Stage {
  static constexpr uint64_t size_bytes = 8u << 20;
  explicit Stage(uint64_t seed = 1, ExportedDevice::Keep keep = {})
      : world(seed), host(world.add_host("target", "10.0.0.1")) {
    auto made = std::make_unique<client::MemoryDevice>(host.host(), size_bytes);
    memory = made.get();
    device = ExportedDevice::make(host.host(), std::move(made), {}, std::move(keep));
  }
  void settle() { world.run_for(std::chrono::milliseconds(10)); }
  template <class Ask>
  Outcome outcome_of(const Ask& ask) {
    Answer answer;
    ask(answer.done());
    CHECK_FALSE(answer.outcome.has_value());
    settle();
    REQUIRE(answer.outcome.has_value());
    return *answer.outcome;
  }
  Verdict write(Access& access, uint64_t offset, size_t size, int value) {
    return outcome_of(
               [&](auto done) { access.write(offset, filled(size, value), std::move(done)); })
        .verdict;
  }
  Outcome read(Access& access, uint64_t offset, uint32_t size = sector_bytes) {
    return outcome_of([&](auto done) { access.read(offset, size, std::move(done)); });
  }
  int byte_at(Access& access, uint64_t offset) {
    const Outcome outcome = read(access, offset);
    REQUIRE(outcome.ok());
    return std::to_integer<int>(outcome.data.bytes()[0]);
  }
  Verdict reserve(Access& access, const ReservationRequest& request) {
    return outcome_of([&](auto done) { access.reserve(request, std::move(done)); }).verdict;
  }

  io::SimWorld world;
  io::SimHost& host;
  client::MemoryDevice* memory = nullptr;
  std::shared_ptr<ExportedDevice> device;
};

}  // namespace sp::target::test
