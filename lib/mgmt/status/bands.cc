// SpStatus: the bands and stripes of templates with erasure coding.
#include <fmt/format.h>

#include <algorithm>

#include "mgmt/planning/band_state.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/planning/stop_text.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

// "disk 3", "disks 3, 4"
template <class Numbers>
std::string numbered(std::string_view word, const Numbers& numbers) {
  std::vector<std::string> names;
  for (const auto number : numbers) names.push_back(std::to_string(number));
  return fmt::format("{}{} {}", word, names.size() == 1 ? "" : "s", some_of(names));
}

// Bands of one template with one trouble.
struct BandTrouble {
  std::vector<uint16_t> bands;
  std::set<DiskId> away, filling;
  uint64_t lost = 0, homeless = 0;

  void add(const map::Band& band, const BandState& state) {
    bands.push_back(band.id.index);
    away.insert(state.away.begin(), state.away.end());
    filling.insert(state.filling.begin(), state.filling.end());
    lost += state.lost;
    homeless += state.homeless;
  }
};

class BandFindings {
 public:
  BandFindings(const map::Map& map, const map::Coding& coding,
               const std::map<DiskId, ColumnTask>& tasks, int64_t now_ms)
      : map_(map), coding_(coding), tasks_(tasks), now_ms_(now_ms) {}

  void add(const map::Band& band, const BandState& state) {
    ++all_;
    if (state.down)
      down_.add(band, state);
    else if (state.lacks > 0 && !is_expected(state))
      lacking_[{state.stands, state.lacks}].add(band, state);
    else if (state.crowded)
      crowded_[state.stands].add(band, state);
  }

  void find(const CodedFigures& figures, Findings& findings) const {
    if (!down_.bands.empty()) find_down(findings);
    for (const auto& [how, trouble] : lacking_)
      findings
          .warn(FindingCode::columns_missing,
                fmt::format("{} {} column{}, and {}{}", subject(trouble, "lacks", "lack"),
                            how.second, how.second == 1 ? "" : "s", stands_text(trouble, how.first),
                            causes(trouble)))
          .of_disks(trouble.away)
          .is_urgent = how.first == 0;
    for (const auto& [stands, trouble] : crowded_)
      findings.warn(FindingCode::columns_crowded,
                    fmt::format("{} two columns in one node or fault set, and {}{}",
                                subject(trouble, "has", "have"), stands_text(trouble, stands),
                                trouble.filling.empty() ? "; add disks of another fault set"
                                                        : causes(trouble)));
    if (figures.stripes_lost > 0)
      findings.critical(FindingCode::stripes_lost,
                        fmt::format("template {}: more is gone of {} than can be computed", name(),
                                    stripes_text(figures.stripes_lost)));
    if (figures.stripes_wrong > 0)
      findings.warn(FindingCode::stripes_wrong,
                    fmt::format("template {}: the parity of {} is not that of the data", name(),
                                stripes_text(figures.stripes_wrong)));
  }

 private:
  const std::string& name() const { return map_.groups.at(coding_.group).template_name; }
  void find_down(Findings& findings) const {
    const std::vector<std::string> names = volumes_in(down_);
    const std::string harm =
        names.empty()
            ? causes(down_) + "; no volume or snapshot has pieces there"
            : fmt::format(", and reads of what the others held wait{}; pieces of {} are there",
                          causes(down_), some_of(names, 3));
    findings
        .add(names.empty() ? Severity::warning : Severity::critical, FindingCode::bands_down,
             fmt::format("{} fewer than {} columns{}", subject(down_, "has", "have"), coding_.data,
                         harm))
        .of_disks(down_.away);
  }
  bool is_expected(const BandState& state) const {
    return state.lost == 0 && std::ranges::all_of(state.away, [this](DiskId disk) {
             const auto row = map_.disks.find(disk);
             return row != map_.disks.end() &&
                    is_expected_down(map_, row->second.server.node, now_ms_);
           });
  }
  std::string subject(const BandTrouble& trouble, const char* one, const char* more) const {
    return fmt::format("template {}: {} of {} bands ({}) {}", name(), trouble.bands.size(), all_,
                       numbered("band", trouble.bands), trouble.bands.size() == 1 ? one : more);
  }
  static std::string stands_text(const BandTrouble& trouble, uint32_t stands) {
    return fmt::format("stand{} {} more loss", trouble.bands.size() == 1 ? "s" : "",
                       stands == 0 ? "no" : std::to_string(stands));
  }
  static std::string stripes_text(uint64_t count) {
    return fmt::format("at least {} stripe{}", count, count == 1 ? "" : "s");
  }
  std::string causes(const BandTrouble& trouble) const {
    std::string text;
    if (!trouble.away.empty())
      text += fmt::format("; {} {} offline", numbered("disk", trouble.away),
                          trouble.away.size() == 1 ? "is" : "are");
    if (trouble.homeless > 0) text += "; no disk is there to take a column: add one";
    if (trouble.filling.empty()) return text;
    text += "; columns are filled on " + numbered("disk", trouble.filling);
    for (const DiskId disk : trouble.filling)
      if (const auto task = tasks_.find(disk);
          task != tasks_.end() && !task->second.waits_for.empty())
        return text + fmt::format(" (disk {} waits: {})", disk, task->second.waits_for);
    return text;
  }
  std::vector<std::string> volumes_in(const BandTrouble& trouble) const {
    std::vector<SetId> sets;
    for (const uint16_t band : trouble.bands)
      for (uint32_t position = 0; position < coding_.data; ++position)
        sets.push_back(map::set_of_band({coding_.group, band}, coding_.data, position));
    return volumes_on(map_, sets);
  }

  const map::Map& map_;
  const map::Coding& coding_;
  const std::map<DiskId, ColumnTask>& tasks_;
  const int64_t now_ms_;
  uint64_t all_ = 0;
  BandTrouble down_;
  std::map<std::pair<uint32_t, uint32_t>, BandTrouble> lacking_;  // by stands, lacks
  std::map<uint32_t, BandTrouble> crowded_;                       // by stands
};

}  // namespace

void put_bands(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms,
               Findings& findings) {
  const auto tasks = column_tasks(map, reports);
  BandCounts counts;
  uint64_t lost = 0, wrong = 0;
  for (const auto& [group, figures] : codings_of(map, reports)) {
    BandFindings found(map, map.codings.at(group), tasks, now_ms);
    for_each_band(map, group, [&](const map::Band& band) {
      const BandState state = state_of(map, band);
      counts.add(state);
      found.add(band, state);
    });
    found.find(figures, findings);
    lost += figures.stripes_lost;
    wrong += figures.stripes_wrong;
  }
  json.key("bands").begin_object().put_number("all", counts.all);
  json.put_number("degraded", counts.degraded).put_number("noSpare", counts.no_spare);
  json.put_number("down", counts.down).put_number("crowded", counts.crowded);
  json.put_number("filling", counts.filling).put_number("stands", counts.stands);
  json.put_number("stripesLost", lost).put_number("stripesWrong", wrong).end_object();
}

}  // namespace sp::mgmt
