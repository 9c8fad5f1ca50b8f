// Report: what volumes have used in a period, by volume, tenant, value of a tag, or template.
//
// The unit is the minute of the clock. A sample of space stands for its minute and for no other, so
// a gap adds nothing and shows in the coverage. Operations belong to the minute of the sample that
// shows them first. Both go to the name, tenant, tag and template that the volume had in that
// minute. So the parts of a period add up to it, and the rows of any grouping to the cluster.
// sp-usage(8) has the rules in full.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/usage/period.h"
#include "tools/usage/store.h"

namespace sp::usage {

enum class By { volume, tenant, tag, template_name };
struct Grouping {
  By by = By::volume;
  std::string tag{};         // of By::tag
  bool splits_rows = false;  // of tags and templates by tenant
  // If not empty, only the minutes count in which a volume or snapshot had this tenant.
  std::string tenant{};

  bool has_tenants() const { return splits_rows || by == By::volume || by == By::tenant; }
  // The bytes in stores are known only by tenant and template.
  bool has_backups() const { return by == By::tenant || by == By::template_name; }
};

// Names of the counters, between "sp_volume_" and "_total".
constexpr std::array<const char*, 5> counter_names{"read_ops", "write_ops", "read_bytes",
                                                   "write_bytes", "discard_ops"};
using Counts = std::array<uint64_t, counter_names.size()>;

enum Measure : uint8_t { provisioned, stored, in_snapshots, in_backups, measure_count };

struct Space {
  long double byte_minutes = 0;
  uint64_t peak_bytes = 0;  // of the sum over the row, in one minute
  // Summed over volumes or snapshots: minutes in which one was there, and had a figure.
  int64_t minutes_there = 0, minutes_known = 0;
};

struct Row {
  std::string id;    // by volume only
  std::string name;  // of a volume its last one; empty: no such tag, no template, or not known
  std::string template_name;  // by volume only: the last one
  std::string tenant;         // empty: none, or the row is of all tenants
  int64_t volumes = 0;
  std::array<Space, measure_count> space;
  // Minutes without any figure of space next to which a volume or snapshot was there, summed.
  int64_t minutes_in_gaps = 0;
  Counts counts{};
};

struct Report {
  std::string cluster;
  Period period;
  Grouping grouping;
  int64_t space_minutes = 0;                      // in which the cluster told of its space
  int64_t mean_minutes = 0;                       // the same, but of several clusters any one
  int64_t operations_minutes = 0;                 // in which all nodes answered
  int64_t backups_minutes = 0;                    // in which all stores were counted
  int64_t backups_mean_minutes = 0;               // in which any cluster told of its stores
  std::map<std::string, int64_t> silent_minutes;  // by node or host
  std::vector<Row> rows;                          // by name; if they are split, first by tenant
};

struct Source {
  std::string cluster;
  Store store;
};

// One report of all sources. A volume that has moved between them is one row. Code::not_found when
// a store has nothing at all of the period.
Result<Report> make_report(const std::vector<Source>& sources, Period period,
                           const Grouping& grouping);

}  // namespace sp::usage
