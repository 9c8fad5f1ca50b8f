#include "mgmt/system/member_levels.h"

#include <fmt/format.h>

#include "mgmt/system/passing.h"
#include "platform/base/versions.h"

namespace sp::mgmt {

namespace {

struct LevelStep {
  static constexpr std::string_view step = "level";
  using Answer = EmptyAnswer;
  uint32_t level = 0;
  void fields(Schema& v) { v("level", level); }
};

// Services tell their versions, and not their levels.
Step::Reply answer_level(Core& core, ClusterId, LevelStep question) {
  const map::Map& map = core.map();
  if (question.level > Versions().feature_level_newest)
    return Error(Code::refused, "it has version " SP_VERSION);
  if (question.level <= map.cluster.feature_level) return encode(EmptyAnswer{});
  const auto own = map.services.find(core.options.self);
  for (const auto& [id, service] : map.services)
    if (service.up && own != map.services.end() && service.version != own->second.version)
      return Error(Code::refused,
                   fmt::format("node {} runs a service of version {}", id.node, service.version));
  return encode(EmptyAnswer{});
}

}  // namespace

Task<Status> check_members_follow(Context& context, uint32_t level) {
  if (level <= context.map().cluster.feature_level || level > Versions().feature_level_newest)
    co_return {};
  SP_AWAIT(const auto answers, ask_all_peers(context, LevelStep{level}));
  std::string reasons;
  for (const auto& [id, answer] : answers)
    if (!answer.ok()) reasons += answer.error().message() + "; ";
  if (reasons.empty()) co_return {};
  co_return Error(Code::refused,
                  fmt::format("feature level {} would lock out the hosts and the moves of other "
                              "members: {}upgrade all members first, and see that they answer",
                              level, reasons));
}

StepRows member_level_steps() { return {answer_level}; }

}  // namespace sp::mgmt
