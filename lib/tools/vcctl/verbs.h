// The verbs of sp-vcctl(8). Each prints what it has to say; an Error is the caller's to print.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "api/calls/definitions.h"
#include "tools/vcctl/cluster.h"

namespace sp::vcctl {

struct Values {
  std::string action, file;  // of `config`
  std::string site;          // of `end`
  std::string entity, point, reason, suffix = "-clone";
  bool no_undo = false;  // of `revert`
  std::string tenant;    // of `clone`
  bool no_tenant = false;
  bool of_clone = false, original = false;  // of `definition`
  std::optional<uint64_t> if_version, days;
  bool dry_run = false, yes = false, force = false, if_active = false;
};

Status check_config_words(const Values& values);  // needs no cluster
Status config(Cluster& cluster, const Values& values);
Status status(Cluster& cluster, const Values& values);
Status plan(Cluster& cluster, const Values& values);
Status run(Cluster& cluster, const Values& values);
Status tier(Cluster& cluster, const Values& values);
Status take(Cluster& cluster, const Values& values);
Status hold(Cluster& cluster, const Values& values);
Status release(Cluster& cluster, const Values& values);
Status revert(Cluster& cluster, const Values& values);
Status forget(Cluster& cluster, const Values& values);
Status clone(Cluster& cluster, const Values& values);
Status definition(Cluster& cluster, const Values& values);
Status end(Cluster& cluster, const Values& values);

Result<bool> is_active_here(Cluster& cluster);  // the management service of this node
std::string clone_name_of(const care::Row& snapshot, const std::string& suffix);
void print_definition(const cli::OutputOptions& output, const std::string& entity,
                      const std::string& slot, const api::Definition& definition);
bool wants_json(Cluster& cluster);
void warn(const std::string& text);  // to standard error

}  // namespace sp::vcctl
