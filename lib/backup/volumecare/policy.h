// The policy file of VolumeCare (sp-vcctl(8)) as a value. Policies may change at any time: what is
// kept follows from the points and today's policy. Pure; plain values.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/map/machine_tags.h"
#include "platform/base/result.h"

namespace sp::care {

// Where the file is in the key-value store.
constexpr char config_bucket[] = "volumecare", config_key[] = "config";
constexpr char no_policy[] = "no";  // is always there, and takes nothing
constexpr int64_t freeze_timeout_s_default = 30;

struct Rules {
  uint32_t last = 0;                  // points
  std::array<uint32_t, 5> periods{};  // that have a point, by Period
  bool operator==(const Rules&) const = default;
};

struct Policy {
  int64_t every_s = 0;  // 0: it takes no points and deletes none
  Rules keep;
  Rules remote_keep;                             // where its points are received
  std::vector<std::string> remotes;              // the sites that its points go to
  int64_t objective_s = 0;                       // the newest point there is not to be older
  std::optional<int64_t> after_delete_s;         // nothing: points outlive their volumes for good
  std::optional<int64_t> remote_after_delete_s;  // the same where its points are received
  int64_t locked_s = 0;                          // how long nobody deletes a point; 0: no lock
  std::string tier;                              // the template for older points; empty: none
  int64_t tier_after_s = 0;                      // the age at which they move there
  std::string freeze;                            // the name of the freeze hook; empty: none
  int64_t freeze_timeout_s = 0;                  // for each of freezing, staying frozen and thawing
  std::string definition;                        // the name of the definition hook; empty: none
  bool operator==(const Policy&) const = default;
};

struct Config {
  std::string mode = "normal";
  std::vector<std::string> groups =  // entity_of()
      std::vector<std::string>(map::usual_machine_groups.begin(), map::usual_machine_groups.end());
  std::string id_tag;  // names volumes in the JSON of `status`; empty: their ids do
  uint32_t pace = 50;  // points a second, at most
  std::map<std::string, Policy, std::less<>> policies = {{no_policy, {}}};
  std::map<std::string, std::string, std::less<>> templates;  // their policies; "*": of all others

  const Policy* find(std::string_view policy) const;  // null: there is none of that name
};

// Code::invalid: all faults, each with `file` and its line.
Result<Config> parse_config(std::string_view text, std::string_view file);
// No command and no path: whoever may write the policies must not get a shell by that.
bool is_hook_name(std::string_view name);
// Settings that are valid, throw points away, and are hardly meant.
std::vector<std::string> doubts_of(const Config& config);

}  // namespace sp::care
