#include <fmt/format.h>

#include <thread>

#include "tools/cli/progress.h"
#include "tools/encryption/outcome.h"

namespace sp::encryption {

namespace {

constexpr auto look_pause = std::chrono::milliseconds(500);
// A server needs a moment to notice a new secret, or to start again.
constexpr int stuck_looks_max = 20;

}  // namespace

void say(const cli::Remote& remote, const std::string& line) {
  if (remote.output.format == cli::Format::json)
    fmt::print("{{\"ok\":true,\"result\":{}}}\n", cli::json_quoted(line));
  else
    fmt::print("{}\n", line);
}

Status await_disks(cli::Remote& remote, Awaited what,
                   const std::function<bool(const api::Value& disk)>& is_left) {
  for (int stuck_looks = 0;; std::this_thread::sleep_for(look_pause)) {
    const auto state = remote.get("SpEncryption");
    cli::clear_progress();
    if (!state.ok()) return state.error();
    size_t working = 0;
    int64_t percent = 0;
    std::string obstacles;
    for (const api::Value& disk : (*state)["disks"].elements()) {
      if (!is_left(disk)) continue;
      const std::string problem =
          disk["up"].boolean_or_false() ? disk["problem"].text_or_empty() : "it is down";
      if (problem.empty()) {
        ++working;
        percent = std::max(percent, disk["percent"].integer_or_zero());
      } else {
        obstacles += fmt::format("disk {}: {}\n", disk["id"].text_or_empty(), problem);
      }
    }
    if (working == 0 && obstacles.empty()) return {};
    if (what == Awaited::conversion && (*state)["paused"].boolean_or_false())
      return Error(Code::failed, "the conversion is paused. 'sp-encrypt resume' continues it");
    stuck_looks = working == 0 ? stuck_looks + 1 : 0;
    if (stuck_looks > stuck_looks_max)
      return Error(Code::failed, obstacles + "the work continues by itself after the repair");
    cli::show_progress(what == Awaited::keys
                           ? fmt::format("disks left: {}", working)
                           : fmt::format("disks left: {}, the next at {} %", working, percent));
  }
}

}  // namespace sp::encryption
