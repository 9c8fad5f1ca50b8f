// The verbs that ask what another site has.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/times.h"
#include "cluster/map/loss_rules.h"
#include "tools/replicate/station.h"
#include "tools/replicate/verbs.h"

namespace sp::station {

namespace {

// -1 for programs: there is none.
cli::Cell span_cell(const cli::Remote& remote, std::optional<int64_t> span_s) {
  if (remote.output.format != cli::Format::table || remote.output.exact) return span_s.value_or(-1);
  return span_s ? care::age_text(*span_s) : "-";
}

std::string remark_on(const sites::Welcome& welcome, const std::string& name,
                      const care::Policy& policy, const sites::Shipment* next) {
  if (!api::accepts(welcome.accept, name)) return "policy " + name + " is not accepted there";
  if (next != nullptr && next->is_full()) return "no common base: all of it goes";
  const auto there = welcome.policies.find(name);
  if (there == welcome.policies.end()) return "policy " + name + " is unknown there";
  return there->second == sites::kept_there(policy)
             ? ""
             : "policy " + name + " keeps other points there";
}

// How many are late.
Result<size_t> add_standings(cli::Remote& remote, Station& station, const std::string& site,
                             cli::Table& table) {
  sites::Home& home = station.home();
  SP_TRY(const auto caller, station.connect(site));
  SP_TRY(const auto config, station.wait(home.read_policies()));
  SP_TRY(const auto holdings, station.wait(caller->have()));
  SP_TRY(std::vector<care::Row> rows, station.wait(caller->list({.which = "newest"})));
  const care::Points there = care::points_of(std::move(rows));
  const sites::Welcome& welcome = caller->welcome();
  const sites::Backlog backlog =
      sites::backlog_of({home.map(), site, config, holdings, home.now_s()});
  std::map<std::string, const sites::Shipment*> due;
  for (const sites::Shipment& shipment : backlog.shipments)
    if (shipment.point) due[shipment.entity] = &shipment;
  size_t late = 0;
  const care::Estate estate = sites::own_estate(home.map(), config);
  for (const auto& [id, series] : estate.points) {
    const care::Policy* const policy = sites::policy_for(config, series, site);
    if (policy == nullptr || id.earlier != 0) continue;
    const auto found = there.find({id.entity, welcome.you});
    const care::Point* const point =
        found == there.end() ? nullptr : care::newest_whole(found->second);
    const sites::Shipment* const next = due[id.entity];
    // A point is never younger than its arrival, whatever the clock here says.
    std::optional<int64_t> lag_s;
    if (point != nullptr) lag_s = welcome.now_s - std::min(point->time_s, point->arrived_s);
    const bool is_gone = next == nullptr && series.front().has_tag(care::tag::gone);
    const bool has_ended = next == nullptr && care::expected_by(estate, series, site) == nullptr;
    const bool is_late =
        !has_ended && lag_s.value_or(home.now_s() - series.back().time_s) > policy->objective_s;
    late += is_late ? 1 : 0;
    const auto is_damaged = [&holdings](const care::Row& row) {
      return holdings.damaged.contains(std::string(row.tag(care::tag::origin)));
    };
    const std::string remark = point != nullptr && std::ranges::any_of(point->snapshots, is_damaged)
                                   ? "the site has lost data: its copy may lack blocks"
                                   : remark_on(welcome, series.front().policy, *policy, next);
    table.add({site, id.entity, point == nullptr ? "" : point->slot, span_cell(remote, lag_s),
               span_cell(remote, policy->objective_s),
               uint64_t{next == nullptr ? 0 : next->parcels.size()},
               is_late            ? "late"
               : is_gone          ? "gone"
               : has_ended        ? "ended"
               : point == nullptr ? "new"
                                  : "ok",
               remark});
  }
  return late;
}

struct Comparison {
  Status status;
  bool judges_copy = true;  // false: it says nothing of the copy
};

// Without an original, the site can still show that it can read its copy.
Status read_copy(Station& station, sites::Caller& caller, const care::Row& row, cli::Table& table) {
  const auto there =
      station.wait(caller.ask("digest", std::string(row.tag(api::site_tag::origin))));
  const bool has_failed = !there.ok() && there.error().code() != Code::not_found;
  table.add({caller.site().name, row.name, "", "", has_failed ? "failed" : "only-there"});
  if (has_failed) return Error(there.error()).with("read " + row.name);
  return {};
}

// Both ends read at the same time.
Comparison compare(Station& station, sites::Caller& caller, const care::Row& row,
                   cli::Table& table) {
  const std::string identity(row.tag(api::site_tag::origin));
  const map::Volume* const own = station.home().snapshot(identity, "");
  if (own == nullptr) return {read_copy(station, caller, row, table), false};
  const bool may_be_outdated =
      map::serves_outdated_since(station.home().map(), own->group, own->created_ms);
  auto digesting = sites::digest_of(station.home(), own->id, [&caller] { caller.link().busy(); });
  const Result<api::Value> there = station.wait(caller.ask("digest", identity));
  const Result<std::string> here = station.wait(std::move(digesting));
  const std::string ours = here.ok() ? *here : "";
  const std::string theirs = there.ok() ? sites::printable((*there)["digest"].text_or_empty()) : "";
  table.add({caller.site().name, row.name, ours, theirs,
             !here.ok() || !there.ok() ? "failed"
             : ours == theirs          ? "equal"
                                       : "DIFFERENT"});
  if (!here.ok()) return {Error(here.error()).with("read the original of " + row.name), false};
  if (!there.ok()) return {Error(there.error()).with("read " + row.name)};
  if (ours == theirs) return {};
  if (may_be_outdated)
    return {
        Error(Code::damaged,
              fmt::format(
                  "the original of {} may have outdated blocks, because a copy was kept after a "
                  "loss of data: delete it, and get the one at site {} with 'sp-replicate fetch'",
                  row.name, caller.site().name)),
        false};
  return {Error(Code::damaged,
                fmt::format("{} at site {} is not what was sent, nor is what builds on it: take a "
                            "point, and send it with 'sp-replicate run --full --entity'",
                            row.name, caller.site().name))};
}

// Points by `which`; without an entity also backups and exports.
Result<std::vector<care::Row>> rows_there(Station& station, sites::Caller& caller, const Values& v,
                                          const char* which) {
  SP_TRY(std::vector<care::Row> rows,
         station.wait(caller.list({.which = which, .entity = v.entity})));
  if (!v.entity.empty() && rows.empty())
    return Error(Code::not_found, fmt::format("site {} has no point of {}", caller.site().name,
                                              care::in_quotes(v.entity)));
  if (!v.entity.empty()) return rows;
  SP_TRY(std::vector<care::Row> others, station.wait(caller.list({.which = "others"})));
  for (care::Row& row : others)
    if (row.tag(care::tag::slot).empty()) rows.push_back(std::move(row));
  return rows;
}

// For the alarm. A bad copy stays noted until a later one of its entity is found equal.
class BadCopies {
 public:
  BadCopies(Station& station, const std::string& site)
      : station_(station), key_(bad_copies_key(site)) {}

  Status read() {
    SP_TRY(sites::Pairs states, station_.wait(station_.home().read_bucket(state_bucket)));
    if (const auto record = api::parse_json(states[key_]); record.ok())
      before_ = now_ = sites::pairs_of(*record);
    return {};
  }
  static std::string subject_of(const care::Row& row) {
    return std::string(row.tags.contains(care::tag::entity) ? row.tag(care::tag::entity)
                                                            : row.tag(care::tag::origin));
  }
  void keep_only(const std::vector<care::Row>& rows) {
    std::set<std::string> there;
    for (const care::Row& row : rows) there.insert(subject_of(row));
    std::erase_if(now_, [&](const auto& pair) { return !there.contains(pair.first); });
  }
  void note(const care::Row& row, const Status& compared) {
    const std::string subject = subject_of(row);
    if (compared.ok() && !doubted_.contains(subject)) now_.erase(subject);
    if (compared.ok()) return;
    // A broken link says nothing of the copy.
    if (compared.error().code() == Code::damaged && now_.size() < noted_max)
      now_[subject] = sites::printable(compared.error().message());
    doubt(subject);
  }
  // Another volume of its point may have been equal.
  void doubt(const std::string& subject) {
    doubted_.insert(subject);
    if (const auto old = before_.find(subject); old != before_.end()) now_.insert(*old);
  }
  Status write() {
    if (now_ == before_) return {};
    api::Json json;
    json.begin_object();
    for (const auto& [subject, text] : now_) json.put(subject, text);
    const sites::Pairs pair = {{key_, now_.empty() ? "" : json.end_object().take()}};
    return station_.wait(station_.home().write_bucket(state_bucket, pair));
  }

 private:
  static constexpr size_t noted_max = 100;

  Station& station_;
  std::string key_;
  sites::Pairs before_, now_;
  std::set<std::string> doubted_;
};

Status verify_site(cli::Remote& remote, Station& station, const std::string& site, const Values& v,
                   cli::Table& table) {
  SP_TRY(const auto caller, station.connect(site));
  SP_TRY(const std::vector<care::Row> rows, rows_there(station, *caller, v, "newest"));
  BadCopies bad(station, site);
  SP_CHECK(bad.read());
  if (v.entity.empty()) bad.keep_only(rows);
  Status outcome;
  for (const care::Row& row : rows) {
    if (row.tag(care::tag::from).empty()) continue;  // that is for its own site to verify
    const Comparison compared = compare(station, *caller, row, table);
    if (compared.judges_copy)
      bad.note(row, compared.status);
    else if (!compared.status.ok())
      bad.doubt(BadCopies::subject_of(row));
    keep_first(remote, outcome, compared.status);
    if (caller->link().is_closed()) break;
  }
  keep_first(remote, outcome, bad.write());
  return outcome;
}

}  // namespace

Status status(cli::Remote& remote, const Values& v) {
  SP_TRY(const std::vector<std::string> names, sites_meant(remote, v));
  SP_TRY(const auto station, Station::open(remote, "sp-replicate"));
  cli::Table table({{"site", "SITE"},
                    {"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"lag", "LAG"},
                    {"objective", "OBJECTIVE"},
                    {"left", "LEFT"},
                    {"state", "STATE"},
                    {"remark", "REMARK"}});
  Status outcome;
  for (const std::string& name : names) {
    const auto late = add_standings(remote, *station, name, table);
    keep_first(
        remote, outcome,
        !late.ok() || *late == 0
            ? sites::status_of(late)
            : Error(Code::transient, fmt::format("{} at site {} older than the objective",
                                                 *late == 1 ? "a point is" : "points are", name)));
  }
  table.print(remote.output);
  return outcome;
}

Status list(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto station, Station::open(remote, "sp-replicate"));
  SP_TRY(const auto caller, station->connect(v.site));
  SP_TRY(const std::vector<care::Row> rows, rows_there(*station, *caller, v, "points"));
  cli::Table table({{"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"name", "THERE"},
                    {"size", "SIZE"},
                    {"since", "SINCE"},
                    {"deletedAt", "DELETED_AT"},
                    {"id", "ID"}});
  for (const care::Row& row : rows)
    table.add({care::entity_from_tag(row.tag(care::tag::entity)),
               std::string(row.tag(care::tag::slot)), row.name, cli::Bytes64{row.size_bytes},
               care::time_text(row.created_s),
               row.delete_at_s == 0 ? "" : care::time_text(row.delete_at_s),
               "~" + api::global_id_of(row.tag(api::site_tag::origin))});
  table.print(remote.output);
  return {};
}

Status verify(cli::Remote& remote, const Values& v) {
  SP_TRY(const bool is_active, is_to_work(remote, v));
  if (!is_active) return {};
  SP_TRY(const std::vector<std::string> names, sites_meant(remote, v));
  SP_TRY(const auto station, Station::open(remote, "sp-replicate verify"));
  cli::Table table({{"site", "SITE"},
                    {"name", "THERE"},
                    {"digestHere", "DIGEST_HERE"},
                    {"digestThere", "DIGEST_THERE"},
                    {"state", "STATE"}});
  Status outcome;
  for (const std::string& name : names)
    keep_first(remote, outcome, verify_site(remote, *station, name, v, table));
  table.print(remote.output);
  return outcome;
}

}  // namespace sp::station
