#include "sim/actor/caller.h"

#include <memory>
#include <optional>
#include <utility>

namespace sp::sim {

Caller::Caller(Cluster& cluster, std::string name, Advance advance)
    : cluster_(cluster), name_(std::move(name)), advance_(std::move(advance)) {}

Status Caller::post(const std::string& path, const std::string& json) {
  cluster_.note(name_ + ": " + path + " " + json);
  const auto answer = std::make_shared<std::optional<Management::Answer>>();
  cluster_.administrate(Management::post(path, json),
                        [answer](const Management::Answer& given) { *answer = given; });
  if (!advance_([&answer] { return answer->has_value(); }, patience))
    return Error(Code::timed_out, path + " is not answered");
  const Management::Answer& given = **answer;
  if (given.ok()) return {};
  return Error(given.kind == Management::Answer::Kind::refused ? Code::refused : Code::timed_out,
               path + ": " + given.text);
}

Status Caller::wait(io::Duration time) {
  const io::Instant until = cluster_.world.now() + time;
  if (advance_([&] { return cluster_.world.now() >= until; }, time + patience)) return {};
  return Error(Code::failed, "a checker has failed");
}

Status unless_refused(Status status) {
  return !status.ok() && status.error().code() == Code::refused ? Status() : std::move(status);
}

}  // namespace sp::sim
