#include "backup/volumecare/store_config.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::care {

// An upload may take as long as the interval between two of them.
int64_t StoreConfig::lag_max_s(int64_t objective_s) const {
  return std::max(objective_s, 2 * every_s);
}

bool is_store_path(std::string_view text) {
  const size_t colon = text.find(':');
  return text.starts_with('/') ||
         (colon != std::string_view::npos && is_plain_name(text.substr(0, colon)));
}

Result<StoreConfig> parse_store(const std::string& name, std::string_view text,
                                std::string_view file) {
  if (!is_plain_name(name) || name == "no")
    return Error(Code::invalid,
                 fmt::format("{} cannot name a store: give up to 64 letters, digits, '_' and '-'",
                             in_quotes(name)));
  Faults faults;
  auto section = parse_only_section(text, "store", name, faults);
  if (!section) return faults.status(file).error();
  StoreConfig store{.name = name, .section = std::move(*section)};
  Keys keys(store.section, faults);
  keys.require("path");
  store.path = keys.text("path").value_or("/");
  if (!is_store_path(store.path))
    keys.fault("path", "give an absolute directory, or REMOTE:PATH with a remote of rclone.conf");
  store.every_s = keys.seconds("every").value_or(store.every_s);
  store.full_every_s = keys.seconds("full-every", 3600).value_or(store.full_every_s);
  store.min_delete_delay_s = keys.seconds("min-delete-delay").value_or(store.min_delete_delay_s);
  if (store.min_delete_delay_s > 0 && store.min_delete_delay_s < 3600)
    keys.fault("min-delete-delay", "give 0, or at least 1h; 'm' means minutes, so write 180d");
  keys.finish();
  SP_CHECK(faults.status(file));
  return store;
}

std::string store_state_key(std::string_view store, std::string_view verb) {
  return fmt::format("{}.{}", store, verb);
}

StoreState parse_store_state(std::string_view text) {
  if (text.empty()) return {};
  const auto json = api::parse_json(text);
  auto state = json.ok() ? api::decode<StoreState>(*json, "the stored state") : json.error();
  return state.ok() ? std::move(state).value() : StoreState{.error = state.error().message()};
}

}  // namespace sp::care
