// ReactorKind: the kernel interface on which a real host waits for events and does its I/O.
// And the default of how long it polls.
#pragma once
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

namespace sp::io {

// `automatic` is io_uring where that works, and epoll elsewhere.
enum class ReactorKind : uint8_t { automatic, io_uring, epoll };

// In place of a time to poll for: the reactor polls while that pays (io/spin_policy.h).
constexpr std::chrono::microseconds spin_automatic(-1);

// The word in sp.toml and in SP_REACTOR.
constexpr std::string_view reactor_name(ReactorKind kind) {
  constexpr std::string_view names[] = {"auto", "io_uring", "epoll"};
  return names[static_cast<size_t>(kind)];
}

constexpr std::optional<ReactorKind> parse_reactor(std::string_view name) {
  for (const auto kind : {ReactorKind::automatic, ReactorKind::io_uring, ReactorKind::epoll}) {
    if (name == reactor_name(kind)) return kind;
  }
  return std::nullopt;
}

}  // namespace sp::io
