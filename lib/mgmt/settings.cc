#include "mgmt/settings.h"

namespace sp::api {

namespace {

constexpr char settings_bucket[] = "sp-settings", default_rules_key[] = "default-rules";

bool notes_careful_past(const map::Map& map) {
  const Pairs& pairs = pairs_of(map, settings_bucket);
  const auto found = pairs.find(default_rules_key);
  return found != pairs.end() && found->second == careful_rules;
}

}  // namespace

const Pairs& pairs_of(const map::Map& map, const std::string& bucket) {
  static const Pairs none;
  const auto found = map.buckets.find(bucket);
  return found == map.buckets.end() ? none : found->second.pairs;
}

void put_pairs(const ContextPtr& context, const std::string& bucket, const Pairs& pairs,
               const std::function<void()>& then) {
  const auto set = [=] {
    context->command(map::SetBucket{bucket, std::nullopt, pairs}, [then](uint64_t) { then(); });
  };
  if (context->map().buckets.contains(bucket)) return set();
  context->command_or(
      map::CreateBucket{bucket}, [set](uint64_t) { set(); },
      [set](const Error& error) {
        if (error.code() == Code::exists) set();
        return error.code() == Code::exists;
      });
}

bool has_careful_past(const map::Map& map) {
  // Without a map nothing is done by either rules.
  const bool is_old = map.index != 0 && map.cluster.feature_level < map::level_of_clouds;
  return is_old || notes_careful_past(map);
}

void keep_careful_past(const ContextPtr& context, uint32_t level,
                       const std::function<void()>& then) {
  const map::Map& map = context->map();
  const bool crosses =
      map.cluster.feature_level < map::level_of_clouds && level >= map::level_of_clouds;
  if (!crosses || notes_careful_past(map)) return then();
  put_pairs(context, settings_bucket, {{default_rules_key, careful_rules}}, then);
}

}  // namespace sp::api
