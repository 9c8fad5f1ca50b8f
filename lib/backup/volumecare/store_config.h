// The stores of sp-backup(8) as this cluster knows them: one section `[store:NAME]` for each, under
// its name in a bucket. A policy names a store as it names a site, so no site has the same name.
// Pure; plain values.
#pragma once
#include <map>

#include "api/schema.h"
#include "backup/volumecare/sections.h"

namespace sp::care {

constexpr char stores_bucket[] = "sp-stores";

struct StoreConfig {
  std::string name{};
  std::string path{};       // for rclone
  int64_t every_s = 86400;  // 0: each run uploads the newest point
  int64_t full_every_s = int64_t{30} * 86400;
  int64_t min_delete_delay_s = int64_t{7} * 86400;
  Section section{};

  // How old the newest stored point may be, under a policy with this objective.
  int64_t lag_max_s(int64_t objective_s) const;
};

// Code::invalid with all faults. The text has the section of that store, and nothing else.
Result<StoreConfig> parse_store(const std::string& name, std::string_view text,
                                std::string_view file);
// An absolute directory, or REMOTE:PATH. Options of rclone are refused: they can start programs.
bool is_store_path(std::string_view text);

// The outcome of the last run of one verb, under the key of store_state_key(). The lines of the
// verb "damage" name the points that `verify` has found damaged.
constexpr char store_state_bucket[] = "sp-store-state";
struct StoreState {
  int64_t time_s = 0, succeeded_s = 0;
  std::string error{};
  std::vector<std::string> lines{};  // its progress
  void fields(api::Schema& v) {
    v("time", time_s);
    v("succeeded", succeeded_s);
    v("error", error, api::as::optional);
    v("lines", lines, api::as::optional);
  }
};
std::string store_state_key(std::string_view store, std::string_view verb);
StoreState parse_store_state(std::string_view text);  // an empty text: the verb has never run

}  // namespace sp::care
