// Limits and tags of a volume on the command line: --iops, --bandwidth, --limits; --tag.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "api/calls/volume_members.h"
#include "tools/cli/remote.h"

namespace sp::cli {

struct LimitOptions {
  std::optional<uint64_t> iops, bandwidth, guaranteed;
  std::string type;  // total, per-gib; empty: not given

  bool any() const { return iops || bandwidth || guaranteed || !type.empty(); }
  void add(Options& verb, const char* of);  // of what, as help has it: "of operations a second, OF"
  void add_kinds(Options& verb);            // --limits, --guaranteed-iops
  api::LimitsWish wish() const;
};

struct VolumeOptions {
  LimitOptions limits;
  std::vector<std::string> tags;

  void add(Options& verb);
  api::Schema::Tags parsed_tags() const { return *parse_tags(tags); }  // add() has checked them
};

}  // namespace sp::cli
