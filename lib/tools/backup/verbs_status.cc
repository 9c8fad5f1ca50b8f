// The verb `status`: how far each store is behind. It asks only the cluster.
#include <fmt/format.h>

#include <algorithm>

#include "backup/stores/local_points.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/times.h"
#include "tools/backup/session.h"
#include "tools/replicate/verbs.h"
#include "tools/vcctl/cluster.h"

namespace sp::backup {

namespace {

constexpr int64_t progress_stale_s = 60;  // a run that was killed leaves its last progress

struct StatusRows {
  cli::Cell span_cell(int64_t span_s) const {
    if (output.format != cli::Format::table || output.exact) return span_s;
    return care::age_text(span_s);
  }

  std::string progress_of(const care::StoreState& run, const std::string& entity) const {
    for (const std::string& line : run.lines)
      if (line.starts_with(entity + ": ") && view.now.host_s - run.time_s < progress_stale_s)
        return line.substr(entity.size() + 2);
    return "";
  }

  Status add(const care::StoreConfig& store, const std::string& entity) {
    const auto state_of = [&](const char* verb) {
      return care::parse_store_state(states.value(care::store_state_key(store.name, verb)));
    };
    const care::StoreState run = state_of("run"), damage = state_of("damage");
    size_t late = 0;
    for (const care::SiteLag& lag : care::lags_at(view.estate, store.name, view.now.host_s)) {
      const care::Point& newest = lag.series->front();
      if (!entity.empty() && !sites::is_called(newest, entity)) continue;
      const auto stored = std::ranges::find_if(
          *lag.series, [&](const care::Point& point) { return point.is_at(store.name); });
      const bool is_new = stored == lag.series->end();
      const int64_t objective_s = store.lag_max_s(lag.objective_s);
      late += lag.lag_s > objective_s ? 1 : 0;
      const char* state = lag.lag_s > objective_s ? "late" : is_new ? "new" : "ok";
      if (!is_new &&
          stored->snapshots[0].tag(api::site_tag::sent + store.name) == stores::sent::damaged)
        state = "damaged";
      table.add({store.name, care::shown_entity(view.estate, newest.entity),
                 is_new ? "" : stored->slot, span_cell(lag.lag_s), span_cell(objective_s), state,
                 progress_of(run, newest.entity)});
    }
    size_t ended = 0;
    for (const care::DroppedSite& dropped : care::dropped_sites(view.estate)) {
      if (dropped.site != store.name ||
          (!entity.empty() && !sites::is_called(*dropped.point, entity)))
        continue;
      ++ended;
      table.add({store.name, care::shown_entity(view.estate, dropped.entity->name),
                 dropped.point->slot, span_cell(view.now.host_s - dropped.point->time_s),
                 span_cell(store.lag_max_s(0)), "ended", ""});
    }
    if (!damage.lines.empty())
      return Error(Code::damaged,
                   fmt::format("store {} has damaged points: {}; see DAMAGE in sp-backup(8)",
                               store.name, fmt::join(damage.lines, ", ")));
    if (!run.error.empty())
      return Error(Code::transient,
                   fmt::format("the last run for store {} failed: {}", store.name, run.error));
    if (ended != 0)
      return Error(
          Code::transient,
          fmt::format(
              "backups to store {0} have ended, because the policies do not name "
              "it: run 'sp-vcctl config edit', or 'sp-vcctl end {0} --yes' if that is meant",
              store.name));
    if (late == 0) return {};
    return Error(Code::transient, fmt::format("store {0} is late: see sp-backup@{0}.timer, or run "
                                              "'sp-backup run {0}'",
                                              store.name));
  }

  const cli::OutputOptions& output;
  const keeper::View& view;
  const vcctl::Bucket& states;
  cli::Table table{{{"store", "STORE"},
                    {"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"lag", "LAG"},
                    {"objective", "OBJECTIVE"},
                    {"state", "STATE"},
                    {"progress", "UPLOADING"}}};
};

}  // namespace

Status status(cli::Remote& remote, const Values& values) {
  if (names_a_path(values.store))
    return Error(Code::invalid, "status needs the name of a store: see 'sp-backup store list'");
  SP_TRY(const auto meant, stores_meant(remote, values.store));
  vcctl::Cluster cluster(remote);
  SP_TRY(const keeper::View view, cluster.look());
  SP_TRY(const vcctl::Bucket states, cluster.read(care::store_state_bucket));
  StatusRows rows{remote.output, view, states};
  Status outcome;
  for (const care::StoreConfig& store : meant)
    station::keep_first(remote, outcome, rows.add(store, values.entity));
  if (!values.entity.empty() && rows.table.rows() == 0)
    return Error(Code::not_found, fmt::format("no point of {} goes there: see 'sp-vcctl status'",
                                              care::in_quotes(values.entity)));
  rows.table.print(remote.output);
  return outcome;
}

}  // namespace sp::backup
