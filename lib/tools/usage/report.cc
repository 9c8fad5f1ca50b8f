#include "tools/usage/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <set>
#include <tuple>
#include <utility>

#include "tools/cli/tenant_tag.h"
#include "tools/usage/backups.h"
#include "tools/usage/digest.h"
#include "tools/usage/timeline.h"

namespace sp::usage {

namespace {

// Samples are read day by day for so many ids at a time, or for one volume with all its snapshots.
constexpr size_t ids_a_call = 50;
// Read beyond a day: a new volume may be written to before its name is told.
constexpr int64_t minutes_ahead = 10;
constexpr int64_t coverage_minutes_a_call = 7 * minutes_a_day;

// The database refuses a query of more than 16 KiB.
constexpr size_t id_pattern_bytes_max = 12'000;

// The selector for these ids, unless they are too many or have letters of a regular expression.
std::optional<std::string> selector_of_ids(const std::set<std::string>& ids) {
  std::string pattern;
  for (const std::string& id : ids) {
    if (id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.") != id.npos) return {};
    if (!pattern.empty()) pattern += '|';
    for (const char c : id) pattern += c == '.' ? std::string("[.]") : std::string(1, c);
    if (pattern.size() > id_pattern_bytes_max) return {};
  }
  return fmt::format(R"(id=~"{}")", pattern);
}

std::vector<std::string> tags_to_read(const Grouping& grouping) {
  std::vector<std::string> tags;
  if (grouping.has_tenants() || !grouping.tenant.empty()) tags.emplace_back(cli::tenant_tag);
  if (grouping.by == By::tag) tags.push_back(grouping.tag);
  return tags;
}

// Of one minute, the highest counts. `missing`: the cluster had that host up, but the database did
// not ask it. The database asks no host whose sp-stat has never answered.
enum class Answer : uint8_t { unneeded, missing, given, failed };

// For each of these minutes, by node or host.
std::map<std::string, std::vector<Answer>> answers_of_nodes(const std::vector<Series>& all,
                                                            Period minutes) {
  std::map<std::string, std::vector<Answer>> nodes;
  for (const Series& series : all) {
    const std::string metric = series.label("__name__");
    if (metric != "up" && metric != "sp_cluster_host_up") continue;
    const Answer at_zero = metric == "up" ? Answer::failed : Answer::unneeded;
    const Answer at_one = metric == "up" ? Answer::given : Answer::missing;
    auto& answers = nodes[series.label("node")];
    answers.resize(static_cast<size_t>(minutes.minutes()));
    for (const Sample& sample : series.samples) {
      Answer& answer = answers[static_cast<size_t>(sample.ms / ms_a_minute - minutes.begin)];
      answer = std::max(answer, sample.value == 0 ? at_zero : at_one);
    }
  }
  return nodes;
}

// A volume with its snapshots, by the id of the volume. A snapshot of none is a family by itself.
using Families = std::map<std::string, std::set<std::string>>;

// What is kept of a volume or snapshot from one day to the next.
struct Carried {
  std::optional<Labels> labels;
  Readings readings;
  int64_t gaps_counted_to = 0;
};

struct Account {
  Row row;
  std::set<std::string> volumes;
  bool named_by_volume = false;
  int64_t named_at = 0;                                   // the minute
  std::vector<std::array<uint64_t, measure_count>> sums;  // of each minute of the day at hand

  void close_day() {
    for (const auto& sum : sums)
      for (size_t i = 0; i < sum.size(); ++i)
        row.space[i].peak_bytes = std::max(row.space[i].peak_bytes, sum[i]);
    decltype(sums)().swap(sums);
  }
  void add(Measure measure, size_t minute_of_day, std::optional<uint64_t> bytes) {
    Space& space = row.space[measure];
    ++space.minutes_there;
    if (!bytes) return;
    ++space.minutes_known;
    space.byte_minutes += static_cast<long double>(*bytes);
    sums.resize(minutes_a_day);
    sums[minute_of_day][measure] += *bytes;
  }
};

// By the id, tag or template of the row, and by its tenant.
using Accounts = std::map<std::pair<std::string, std::string>, Account>;

// For each minute of the period.
struct Coverage {
  std::vector<bool> space, operations, backups;  // all sources have the figures
  std::vector<bool> some_space, some_backups;    // any source has
};

// Enters the usage of one source into the accounts.
class Bookkeeper {
 public:
  // `all` are the keepers of all sources, this one included.
  Bookkeeper(const Source& source, const std::deque<Bookkeeper>& all, Report& report,
             Accounts& accounts)
      : all_(all),
        cluster_(source.cluster),
        store_(source.store),
        report_(report),
        period_(report.period),
        digest_(store_, tags_to_read(report.grouping), period_.end),
        accounts_(accounts) {}

  // `node_prefix` goes before the numbers of its silent nodes.
  Status read_coverage(Coverage& coverage, const std::string& node_prefix);
  Status find_ids_of_tenant();
  Status turn_to(Period day);
  Status book_day();  // when all keepers have turned to that day
  Status book_backups(Coverage& coverage);

 private:
  size_t index(int64_t minute) const { return static_cast<size_t>(minute - period_.begin); }
  bool in_period() const { return day_.begin >= period_.begin; }
  bool is_confined() const { return !report_.grouping.tenant.empty(); }
  bool is_wanted(const std::string& id) const { return !is_confined() || tenant_ids_.contains(id); }
  bool counts_for_report(const std::string& tenant) const {
    return !is_confined() || tenant == report_.grouping.tenant;
  }
  Period window() const { return {day_.begin, day_.end + minutes_ahead}; }

  // A member knows the id of a volume that moved there before feature level 10 only while that
  // volume exists. Then its snapshots name another parent. So a parent that exists counts first,
  // then that of yesterday.
  std::string parent_of(const std::string& id) const {
    std::set<std::string> named;
    for (const Bookkeeper& source : all_)
      if (const auto known = source.parents_.find(id); known != source.parents_.end())
        named.insert(known->second.begin(), known->second.end());
    if (named.empty()) return "";
    for (const std::string& parent : named)
      for (const Bookkeeper& source : all_)
        if (source.parents_.contains(parent)) return parent;
    for (const Bookkeeper& source : all_)
      if (const auto known = source.chosen_before_.find(id); known != source.chosen_before_.end())
        return known->second;
    return *named.rbegin();
  }

  Families list_families() {
    Families families;
    for (const auto& [id, named] : parents_) {
      const std::string parent = parent_of(id);
      if (!parent.empty()) chosen_.emplace(id, parent);
      families[parent.empty() ? id : parent].insert(id);
    }
    return families;
  }

  // The host of a volume counts its I/O, and the member that has the volume tells whose it is.
  Result<std::vector<Series>> series_elsewhere(const std::vector<std::string>& ids) const {
    std::vector<Series> all;
    for (const Bookkeeper& other : all_) {
      if (&other == this) continue;
      std::vector<std::string> known = ids;
      std::erase_if(known, [&other](const auto& id) { return !other.parents_.contains(id); });
      SP_TRY(auto series, other.digest_.series_of(known));
      std::ranges::move(series, std::back_inserter(all));
    }
    return all;
  }

  Status read_families(const Families& families) {
    std::vector<std::string> wanted;
    for (const auto& [head, ids] : families) {
      wanted.insert(wanted.end(), ids.begin(), ids.end());
      if (!ids.contains(head)) wanted.push_back(head);
    }
    SP_TRY(const auto here, digest_.series_of(wanted));
    SP_TRY(const auto elsewhere, series_elsewhere(wanted));
    std::map<std::string, std::vector<const Series*>> by_id, with_others;
    for (const Series& series : here) by_id[series.label("id")].push_back(&series);
    for (const Series& series : elsewhere) {
      const std::string id = series.label("id");
      with_others.try_emplace(id, by_id[id]).first->second.push_back(&series);
    }
    for (const auto& [head, ids] : families) {
      const bool is_shared = with_others.contains(head);
      const Timeline volume(window(), (is_shared ? with_others : by_id)[head]);
      for (const auto& id : ids) {
        if (id == head && !is_shared) {
          book(head, volume, id, volume, volume);
          continue;
        }
        const Timeline own(window(), by_id[id]);
        if (with_others.contains(id))
          book(head, volume, id, own, Timeline(window(), with_others[id]));
        else
          book(head, volume, id, own, own);
      }
      if (report_.grouping.by != By::volume) continue;
      // Nothing else adds to these minutes of its rows, and a day of sums takes 46 kB.
      for (auto own = accounts_.lower_bound({head, ""});
           own != accounts_.end() && own->first.first == head; ++own)
        own->second.close_day();
    }
    return {};
  }

  // A snapshot without the tag has that of its volume, while that exists. That does not hold for
  // the tenant: a snapshot without one was released, or is from before its volume had one.
  const std::string& key_of(const std::string& head, const Timeline::Minute& volume,
                            const Labels& labels, const std::string& tag) const {
    if (report_.grouping.by == By::volume) return head;
    if (report_.grouping.by == By::template_name) return labels.template_name;
    return tag.empty() && volume.tag != nullptr ? *volume.tag : tag;
  }

  Account& account_of(const std::string& key, const std::string& tenant) {
    const Grouping& grouping = report_.grouping;
    const auto [at, is_new] = accounts_.try_emplace({key, grouping.has_tenants() ? tenant : ""});
    if (!is_new) return at->second;
    Row& row = at->second.row;
    std::tie(grouping.by == By::volume ? row.id : row.name, row.tenant) = at->first;
    return at->second;
  }

  // `own` has the series of this source, and `labelled` those of all sources.
  void book(const std::string& head, const Timeline& volume, const std::string& id,
            const Timeline& own, const Timeline& labelled) {
    Carried& carried = carried_[id];
    const auto done = own.operations(carried.readings, period_.begin - minutes_a_day, day_.end);
    if (in_period()) {
      book_space(head, volume, id, own, carried);
      for (const auto& [minute, counts] : done) {
        auto known = labelled.last_by(minute);
        if (!known) known = carried.labels ? carried.labels : labelled.first_after(minute);
        const Labels labels = known.value_or(Labels{});
        if (!counts_for_report(labels.tenant)) continue;
        Account& account =
            account_of(key_of(head, volume.at(minute), labels, labels.tag), labels.tenant);
        if (!labels.is_snapshot) account.volumes.insert(id);
        if (account.row.name.empty()) name(account, labels, false, minute);
        for (size_t i = 0; i < counts.size(); ++i) account.row.counts[i] += counts[i];
      }
    }
    if (auto labels = labelled.last_by(day_.end - 1)) carried.labels = std::move(labels);
    // Snapshots come and go by the million.
    if (id != head && carried.readings.empty() && carried.gaps_counted_to < day_.end)
      carried_.erase(id);
  }

  // Where only snapshots are left of a volume, the row has the name of one of them.
  void name(Account& account, const Labels& labels, bool of_volume, int64_t minute) const {
    if (report_.grouping.by != By::volume || (account.named_by_volume && !of_volume)) return;
    // Another source has had the volume later.
    if (account.named_by_volume && minute < account.named_at) return;
    account.named_at = minute;
    account.named_by_volume = of_volume;
    account.row.name = labels.name;
    account.row.template_name = labels.template_name;
  }

  void book_space(const std::string& head, const Timeline& volume, const std::string& id,
                  const Timeline& own, Carried& carried) {
    const std::string no_tag;
    const std::string *last_key = nullptr, *last_tenant = nullptr;
    const Labels* last_labels = nullptr;
    Account *account = nullptr, *account_as_volume = nullptr;
    int64_t last_as_volume = 0;
    for (int64_t minute = day_.begin; minute < day_.end; ++minute) {
      const Timeline::Minute& seen = own.at(minute);
      if (seen.labels == nullptr || !told_[index(minute)]) continue;
      const std::string& tag = seen.tag ? *seen.tag : no_tag;
      const std::string& tenant = seen.tenant ? *seen.tenant : no_tag;
      if (!counts_for_report(tenant)) continue;
      const auto& key = key_of(head, volume.at(minute), *seen.labels, tag);
      if (&key != last_key || &tenant != last_tenant || seen.labels != last_labels) {
        account = &account_of(key, tenant);
        // A tenant does not learn the name that another one has given to the volume.
        const Labels* const of_head = is_confined() ? nullptr : volume.at(minute).labels;
        name(*account, seen.labels->is_snapshot && of_head != nullptr ? *of_head : *seen.labels,
             !seen.labels->is_snapshot, minute);
        if (!seen.labels->is_snapshot) account->volumes.insert(id);
        last_key = &key;
        last_tenant = &tenant;
        last_labels = seen.labels;
      }
      if (!seen.labels->is_snapshot) {
        account_as_volume = account;
        last_as_volume = minute;
      }
      const auto at = static_cast<size_t>(minute - day_.begin);
      account->add(seen.labels->is_snapshot ? in_snapshots : stored, at, seen.stored);
      if (!seen.labels->is_snapshot) account->add(provisioned, at, seen.provisioned);
      account->row.minutes_in_gaps += gaps_around(minute, carried.gaps_counted_to);
    }
    // The volume may have been in another source in between, and have come back with these labels.
    if (account_as_volume != nullptr)
      name(*account_as_volume, *own.at(last_as_volume).labels, true, last_as_volume);
  }

  // Minutes of the gaps that touch this one, and that were not counted before.
  int64_t gaps_around(int64_t minute, int64_t& counted_to) const {
    int64_t from = minute, to = minute + 1;
    while (from > std::max(period_.begin, counted_to) && !told_[index(from - 1)]) --from;
    while (to < period_.end && !told_[index(to)]) ++to;
    counted_to = to;
    return to - from - 1;
  }

  const std::deque<Bookkeeper>& all_;
  const std::string cluster_;
  const Store& store_;
  Report& report_;
  const Period period_;
  Digest digest_;
  // Of a report for one tenant: what it had at any time, and the selector for that, if there is
  // one.
  std::set<std::string> tenant_ids_;
  std::string and_tenant_ids_;
  Period day_;
  // By the ids of that day: the parents that its samples name. A volume has none.
  std::map<std::string, std::set<std::string>> parents_;
  std::map<std::string, std::string> chosen_, chosen_before_;  // parents of this day, and the last
  std::vector<bool> told_;  // for each minute of the period: space was told
  std::map<std::string, Carried> carried_;
  Accounts& accounts_;
};

Status Bookkeeper::read_coverage(Coverage& coverage, const std::string& node_prefix) {
  told_.assign(index(period_.end), false);
  std::vector<bool> asked = told_, failed = told_;
  for (int64_t begin = period_.begin; begin < period_.end; begin += coverage_minutes_a_call) {
    const Period part{begin, std::min(begin + coverage_minutes_a_call, period_.end)};
    SP_TRY(const auto all,
           store_.read({R"(__name__="up",job=~"sp|sp-host")", R"(__name__="sp_cluster_host_up")",
                        R"(__name__="sp_part_age_seconds",part="space")"},
                       part));
    for (const Series& series : all) {
      const std::string metric = series.label("__name__");
      if (metric == "sp_cluster_host_up") continue;
      auto& seen = metric == "up" ? asked : told_;
      for (const Sample& sample : series.samples) seen[index(sample.ms / ms_a_minute)] = true;
    }
    for (const auto& [node, answers] : answers_of_nodes(all, part)) {
      for (int64_t minute = part.begin; minute < part.end; ++minute) {
        const Answer answer = answers[static_cast<size_t>(minute - part.begin)];
        if (answer != Answer::missing && answer != Answer::failed) continue;
        failed[index(minute)] = true;
        ++report_.silent_minutes[node_prefix + node];
      }
    }
  }
  if (std::ranges::count(asked, true) + std::ranges::count(told_, true) == 0)
    return Error(Code::not_found,
                 fmt::format("the series have nothing of cluster {} from {} to {}: sp-watch "
                             "enable begins them, and a report needs a whole minute",
                             cluster_, minute_text(period_.begin), minute_text(period_.end)));
  for (size_t at = 0; at < told_.size(); ++at) {
    if (told_[at])
      coverage.some_space[at] = true;
    else
      coverage.space[at] = false;
    if (!asked[at] || failed[at]) coverage.operations[at] = false;
  }
  return {};
}

Status Bookkeeper::book_backups(Coverage& coverage) {
  if (!in_period() || !report_.grouping.has_backups()) return {};
  SP_TRY(const Backups backups, read_backups(store_, day_, report_.grouping.tenant));
  for (size_t at = 0; at < backups.known.size(); ++at) {
    const size_t in_all = index(day_.begin) + at;
    if (backups.known[at] != Backups::Known::nothing) coverage.some_backups[in_all] = true;
    if (backups.known[at] != Backups::Known::all_stores) coverage.backups[in_all] = false;
  }
  for (const auto& [whose, bytes] : backups.bytes) {
    const auto& [tenant, template_name] = whose;
    Account& account = account_of(report_.grouping.by == By::tenant ? "" : template_name, tenant);
    for (size_t at = 0; at < bytes.size(); ++at)
      if (bytes[at] != 0) account.add(in_backups, at, bytes[at]);
  }
  return {};
}

// These ids are followed through the whole period, so that their counters stand where they do in a
// report of all tenants.
Status Bookkeeper::find_ids_of_tenant() {
  if (!is_confined()) return {};
  const std::string selector =
      fmt::format(R"(__name__="sp_volume_tag",{},{})", equals("tag", cli::tenant_tag),
                  equals("value", report_.grouping.tenant));
  SP_TRY(const auto all,
         store_.list({selector}, {period_.begin - minutes_a_day, period_.end + minutes_ahead}));
  for (const auto& labels : all.elements()) tenant_ids_.insert(labels["id"].text_or_empty());
  const auto of_ids = selector_of_ids(tenant_ids_);
  if (of_ids) and_tenant_ids_ = "," + *of_ids;
  digest_.confine(of_ids);
  return {};
}

Status Bookkeeper::turn_to(Period day) {
  day_ = day;
  if (is_confined() && tenant_ids_.empty()) return {};
  SP_TRY(const auto all,
         store_.list({R"(__name__="sp_volume_info")" + and_tenant_ids_,
                      R"(__name__="sp_volume_counting_since_seconds")" + and_tenant_ids_},
                     window()));
  parents_.clear();
  chosen_before_ = std::exchange(chosen_, {});
  for (const auto& labels : all.elements()) {
    const std::string id = labels["id"].text_or_empty(), parent = labels["parent"].text_or_empty();
    if (!is_wanted(id)) continue;
    auto& named = parents_[id];
    if (labels["kind"].text_or_empty() == "snapshot" && is_wanted(parent)) named.insert(parent);
    named.erase("");
  }
  parents_.erase("");
  return parents_.empty() ? Status() : digest_.turn_to(day_, window(), parents_.size());
}

Status Bookkeeper::book_day() {
  Families families = list_families();
  while (!families.empty()) {
    Families some;
    for (size_t ids = 0; ids < ids_a_call && !families.empty();)
      ids += some.insert(families.extract(families.begin())).position->second.size();
    SP_CHECK(read_families(some));
  }
  return {};
}

}  // namespace

Result<Report> make_report(const std::vector<Source>& sources, Period period,
                           const Grouping& grouping) {
  Report report{.period = period, .grouping = grouping};
  Accounts accounts;
  const std::vector<bool> all_minutes(static_cast<size_t>(period.minutes()), true);
  const std::vector<bool> no_minutes(all_minutes.size());
  Coverage coverage{all_minutes, all_minutes, all_minutes, no_minutes, no_minutes};
  std::deque<Bookkeeper> keepers;
  for (const Source& source : sources) {
    report.cluster += (keepers.empty() ? "" : ", ") + source.cluster;
    SP_CHECK(keepers.emplace_back(source, keepers, report, accounts)
                 .read_coverage(coverage, sources.size() > 1 ? source.cluster + "/" : ""));
    SP_CHECK(keepers.back().find_ids_of_tenant());
  }
  report.space_minutes = std::ranges::count(coverage.space, true);
  report.mean_minutes = std::ranges::count(coverage.some_space, true);
  report.operations_minutes = std::ranges::count(coverage.operations, true);
  // The day before tells where counters stood.
  for (int64_t day = period.begin - minutes_a_day; day < period.end; day += minutes_a_day) {
    for (Bookkeeper& keeper : keepers)
      SP_CHECK(keeper.turn_to({day, std::min(day + minutes_a_day, period.end)}));
    for (Bookkeeper& keeper : keepers) {
      SP_CHECK(keeper.book_day());
      SP_CHECK(keeper.book_backups(coverage));
    }
    for (auto& [key, account] : accounts) account.close_day();
  }
  report.backups_minutes = std::ranges::count(coverage.backups, true);
  report.backups_mean_minutes = std::ranges::count(coverage.some_backups, true);
  for (auto& [key, account] : accounts) {
    account.row.volumes = static_cast<int64_t>(account.volumes.size());
    report.rows.push_back(std::move(account.row));
  }
  std::ranges::stable_sort(report.rows, {}, grouping.splits_rows ? &Row::tenant : &Row::name);
  return report;
}

}  // namespace sp::usage
