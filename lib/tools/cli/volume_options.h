// Limits and tags of a volume on the command line: --iops, --bandwidth and the like; --tag.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "api/calls/volume_members.h"
#include "tools/cli/remote.h"

namespace sp::cli {

struct LimitOptions {
  std::array<std::optional<uint64_t>, map::limit::burst_s> rates;  // by map::limit
  std::chrono::milliseconds burst_time{-1};                        // negative: not given
  std::optional<uint64_t> guaranteed;
  std::string type;  // total, per-gib; empty: not given

  bool any() const { return !wish().empty(); }
  void add(Options& verb, const char* of);  // of what, as help has it: "of operations a second, OF"
  void add_fine(Options& verb);             // reads, writes and bursts
  void add_kinds(Options& verb);            // --limits, --guaranteed-iops
  api::LimitsWish wish() const;
};

// Code::invalid, with the name of the option, unless `length` is a number of seconds up to `max_s`.
Status check_seconds(const char* option, std::chrono::milliseconds length, uint32_t max_s);

struct VolumeOptions {
  LimitOptions limits;
  std::vector<std::string> tags;

  void add(Options& verb);
  api::Schema::Tags parsed_tags() const { return *parse_tags(tags); }  // add() has checked them
};

}  // namespace sp::cli
