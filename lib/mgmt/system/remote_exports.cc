// The jobs for exports and shares whose volumes are in another member (map/remote_export.h).
//
// For the exports of this cluster, one job asks the member that has the volume to grant each choice
// of a service, and notes the grant with the volume's name and size. It asks at once after a
// change, and every two seconds. For the marks in this cluster, another job asks the exporter once
// a minute whether the export still exists. All of this follows from the map, so the next active
// service goes on with it.
#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/peers.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

struct ExportQuestion {
  map::RemoteExport row;
  ClientId service = 0;
  bool may_write = false;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, ExportQuestion>
void fields(V& v, R& question) {
  v("row", question.row);
  v("service", question.service);
  v("may_write", question.may_write);
}

constexpr auto export_tick = std::chrono::milliseconds(250);
constexpr auto exports_asked_every = std::chrono::seconds(2);
constexpr auto marks_checked_every = std::chrono::seconds(60);
constexpr size_t exports_asked_max = 1024;  // those that wait for a grant come first
constexpr size_t export_searches_max = 16;

enum class MarkState : uint8_t { absent = 1, moving, unmarked, ahead, current };
constexpr bool is_valid(MarkState state) {
  return state >= MarkState::absent && state <= MarkState::current;
}

struct ExportAnswer {
  MarkState state = MarkState::absent;
  map::RemoteExport row;  // `generation` is that of the mark
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, ExportAnswer>
void fields(V& v, R& answer) {
  v("state", answer.state);
  v("row", answer.row);
}

struct ExportsStep {
  static constexpr std::string_view step = "exports";
  using Answer = Packed<std::vector<ExportAnswer>>;
  Packed<std::vector<ExportQuestion>> exports{};
  void fields(Schema& v) {
    v("exports", exports);
    v.check(exports.value.size() <= exports_asked_max, "too many exports");
  }
};

std::string id_of_export(const map::RemoteExport& row) {
  return "~" + global_id(row.born_in, row.born_as);
}

const map::Volume* volume_asked(Core& core, const ExportQuestion& question) {
  return find_any_row(core.map(), core.names, id_of_export(question.row));
}

ExportAnswer answer_about(Core& core, ClusterId from, const ExportQuestion& question) {
  const map::Map& map = core.map();
  const map::Volume* const volume = volume_asked(core, question);
  if (volume == nullptr || map::has_departed(map, *volume)) return {MarkState::absent};
  if (volume->transit != 0 || map::is_in_doubt(map, volume->id)) return {MarkState::moving};
  const auto found = map.export_marks.find(volume->id);
  if (found == map.export_marks.end() || found->second.exporter != from ||
      found->second.key != question.row.key)
    return {MarkState::unmarked};
  const map::ExportMark& mark = found->second;
  map::RemoteExport row = question.row;
  row.generation = mark.generation;
  if (mark.generation < question.row.generation) return {MarkState::moving};
  if (mark.generation > question.row.generation || mark.service != question.service)
    return {MarkState::ahead, row};
  const map::Attachment* const attachment =
      map.attachment(volume->id, map::owner_of(map, volume->id));
  row.granted = attachment != nullptr ? attachment->generation_of_device() : 0;
  row.at = map.cluster.id;
  row.moves = volume->moves;
  row.name = volume->name;
  row.size_bytes = volume->size_bytes;
  row.tenant = volume->tenant;
  return {MarkState::current, row};
}

Step::Reply answer_exports(Core& core, ClusterId from, ExportsStep asked) {
  map::GrantExports grant;
  for (const ExportQuestion& question : asked.exports.value) {
    const map::Volume* const volume = volume_asked(core, question);
    // A grant for a volume in doubt would fence nobody at its real owner.
    if (volume == nullptr || map::is_in_doubt(core.map(), volume->id)) continue;
    const map::RemoteExport& row = question.row;
    const map::GrantExports::Item item{
        {volume->id, from, row.key, row.generation, question.service},
        question.may_write,
        row.is_ended};
    if (map::is_news(core.map(), item)) grant.items.push_back(item);
  }
  if (!grant.items.empty()) SP_AWAIT_CHECK(core.propose(grant));

  std::vector<ExportAnswer> answers;
  bool has_new_grant = false;
  for (const ExportQuestion& question : asked.exports.value) {
    const ExportAnswer& answer = answers.emplace_back(answer_about(core, from, question));
    has_new_grant |= answer.state == MarkState::current
                         ? answer.row.granted != question.row.granted
                         : answer.state == MarkState::unmarked && question.row.is_ended;
  }
  if (has_new_grant && !SP_PLANTED_BUG(export_noted_unconfirmed))
    SP_AWAIT_CHECK(core.confirm(core.map().index, limits::api_confirm_timeout));
  co_return encode(ExportsStep::Answer{std::move(answers)});
}

void note_no_mark(map::NoteRemoteExports& note, const map::RemoteExport& row) {
  if (row.is_ended)
    note.unmarked.push_back(row.key);
  else if (row.granted != 0)
    note.rows.emplace_back(row).granted = 0;
}

bool waits_for_owner(const ExportQuestion& question) {
  return question.row.is_ended || (question.service != 0 && question.row.granted == 0);
}

class ExportGrants {
 public:
  static Task<Status> run(Job& job);

 private:
  struct Round {
    io::Instant ask_at;
    bool is_outdated = false;  // an export has changed since the question
    Task<io::Duration> task{};
  };
  // Where a search has found a volume that has moved more often than its row says.
  struct Found {
    ClusterId at = 0;
    uint32_t moves = 0;  // of the row
  };

  explicit ExportGrants(Job& job) : job_(job) {}
  const map::Map& map() const { return job_.map(); }
  void ask_owners();
  Task<io::Duration> ask_for_grants(ClusterId owner, std::vector<ExportQuestion> asked,
                                    bool is_periodic);
  void begin_search(const map::RemoteExport& row);
  Task<> search(map::RemoteExport row);

  Job& job_;
  Core& core_ = job_.core();
  io::Wakeup wakeup_{core_.host.reactor};
  std::map<VolumeId, Found> found_;
  std::map<ClusterId, Round> rounds_;
  std::map<VolumeId, Task<>> searches_;
};

Task<Status> ExportGrants::run(Job& job) {
  ExportGrants grants(job);
  const io::AtExit following = job.core().follow([&](const std::vector<map::Change>& changes) {
    if (std::ranges::count(changes, map::Table::remote_export, &map::Change::table) == 0) return;
    for (auto& [owner, round] : grants.rounds_) round.is_outdated = true;
    grants.wakeup_.signal();
  });
  while (true) {
    if (job.core().active()) grants.ask_owners();
    report_if_recovered(job);
    SP_AWAIT_DONE(grants.wakeup_.wait(export_tick));
  }
}

void ExportGrants::ask_owners() {
  std::erase_if(found_, [this](const auto& entry) {
    const auto row = map().remote_exports.find(entry.first);
    return row == map().remote_exports.end() || row->second.moves != entry.second.moves;
  });
  std::map<ClusterId, std::vector<ExportQuestion>> by_owner;
  for (const auto& [key, row] : map().remote_exports) {
    if (row.serial != 0) continue;
    const auto exported = map().exports.find(key);
    const auto found = found_.find(key);
    by_owner[found != found_.end() ? found->second.at : row.at].push_back(
        {row, row.is_ended ? ClientId{0} : map::owner_of(map(), key),
         exported == map().exports.end() || !exported->second.read_only});
  }
  for (auto& [owner, asked] : by_owner) {
    Round& round = rounds_.try_emplace(owner, Round{core_.now()}).first->second;
    if (round.task.is_pending() || (core_.now() < round.ask_at && !round.is_outdated)) continue;
    const bool is_periodic = !round.is_outdated && std::ranges::none_of(asked, waits_for_owner);
    round.is_outdated = false;
    round.task = ask_for_grants(owner, std::move(asked), is_periodic);
    round.task.when_done([this, &round] {
      round.ask_at = core_.now() + round.task.value();
      if (round.is_outdated) wakeup_.signal();
    });
  }
}

// Yields the pause before the next question to this owner.
Task<io::Duration> ExportGrants::ask_for_grants(ClusterId owner, std::vector<ExportQuestion> asked,
                                                bool is_periodic) {
  // Only so many are asked or searched for at a time, and each must get its turn.
  const auto first = static_cast<ptrdiff_t>(core_.host.random.below(asked.size()));
  std::rotate(asked.begin(), asked.begin() + first, asked.end());
  if (asked.size() > exports_asked_max) {
    std::stable_partition(asked.begin(), asked.end(), waits_for_owner);
    asked.resize(exports_asked_max);
  }
  SP_AWAIT_VALUE(const auto answers, ask_peer(core_, owner, ExportsStep{{asked}}, is_periodic));
  if (!answers.ok() || answers->value.size() != asked.size()) {
    job_.report(answers.ok() ? malformed_step() : answers.error());
    // The volumes may have left a member that does not answer, or is no member any more.
    for (const ExportQuestion& question : asked)
      if (waits_for_owner(question)) begin_search(question.row);
    co_return 2 * export_tick;
  }
  map::NoteRemoteExports note;
  io::Duration pause = exports_asked_every;
  for (size_t i = 0; i < asked.size(); ++i) {
    const map::RemoteExport& row = asked[i].row;
    const ExportAnswer& answer = answers->value[i];
    if (answer.state == MarkState::moving) {
      pause = io::Duration::zero();
    } else if (answer.state == MarkState::absent) {
      begin_search(row);
    } else if (answer.state == MarkState::unmarked) {
      note_no_mark(note, row);
    } else if (answer.state == MarkState::ahead) {
      note.behind.push_back(row.key);
      note.generation_seen = std::max(note.generation_seen, answer.row.generation);
    } else if (answer.row != row && answer.row.key == row.key) {
      note.rows.push_back(answer.row);
    }
  }
  if (!core_.active() || (note.rows.empty() && note.behind.empty() && note.unmarked.empty()))
    co_return pause;
  SP_AWAIT_VALUE(const Result<uint64_t> index, core_.propose(note));
  if (!index.ok()) job_.report(index.error());
  co_return index.ok() ? pause : io::Duration::zero();
}

void ExportGrants::begin_search(const map::RemoteExport& row) {
  std::erase_if(searches_, [](const auto& entry) { return entry.second.is_done(); });
  if (searches_.size() < export_searches_max && !searches_.contains(row.key))
    searches_[row.key] = search(row);
}

// An export whose volume is missing stays, so that a person sees it.
Task<> ExportGrants::search(map::RemoteExport row) {
  SP_AWAIT_VALUE(const Result<ClusterId> owner, locate(core_, {id_of_export(row)}));
  // A cluster that is no member any more finds everything in itself.
  const bool is_missing = owner.ok()
                              ? *owner == map().cluster.id && !is_here(core_, id_of_export(row))
                              : owner.error().code() == Code::not_found;
  if (is_missing) {
    map::NoteRemoteExports note;
    note_no_mark(note, row);
    if (core_.active() && !(note.rows.empty() && note.unmarked.empty()))
      SP_AWAIT_DONE(job_.propose_or_report(note));
  } else if (owner.ok()) {
    Found& known = found_.try_emplace(row.key, Found{row.at, row.moves}).first->second;
    if (std::exchange(known.at, *owner) == *owner) co_return;
    rounds_[*owner].is_outdated = true;
    wakeup_.signal();
  } else {
    job_.report(owner.error());
  }
}

struct MarksStep {
  static constexpr std::string_view step = "marks";
  using Answer = Value;  // whether each export exists, for flags_in()
  Packed<std::vector<VolumeId>> keys{};
  void fields(Schema& v) { v("keys", keys); }
};

Step::Reply answer_marks(Core& core, ClusterId, MarksStep question) {
  const map::Map& map = core.map();
  Json json;
  json.begin_array();
  for (const VolumeId key : question.keys.value)
    json.boolean(map.remote_exports.contains(key) || map.exports.contains(key) ||
                 map.shares.contains(key));
  return json.end_array().take();
}

// A mark without its export is left by a rebuild of either state.
Task<Status> end_stray_marks(Job& job, ClusterId exporter) {
  Core& core = job.core();
  SP_AWAIT_DONE(core.delay(marks_checked_every));
  std::vector<map::ExportMark> marks;
  MarksStep question;
  for (const auto& [volume, mark] : core.map().export_marks) {
    if (mark.exporter != exporter) continue;
    marks.push_back(mark);
    question.keys.value.push_back(mark.key);
  }
  if (marks.empty() || !core.active()) co_return {};
  SP_AWAIT(const Value answer, ask_peer(core, exporter, std::move(question), true));
  SP_CO_TRY(const std::vector<bool> exists, flags_in(answer, marks.size()));
  map::GrantExports ended;
  for (size_t i = 0; i < marks.size() && ended.items.size() < exports_asked_max; ++i)
    if (!exists[i]) ended.items.push_back({marks[i], false, true});
  if (!ended.items.empty() && core.active()) SP_AWAIT_CHECK(core.propose(ended));
  co_return {};
}

}  // namespace

StepRows export_steps() { return {answer_exports, answer_marks}; }

JobSpec export_grants_job() {
  return {.name = "export-grants", .run = ExportGrants::run, .has_work = [](Core& core) {
            return is_in_system(core) && !core.map().remote_exports.empty();
          }};
}

JobSpec export_marks_job() {
  return {.name = "export-marks",
          .run = [](Job& job) { return run_for_each(job, active_peers, end_stray_marks); },
          .has_work =
              [](Core& core) { return is_in_system(core) && !core.map().export_marks.empty(); }};
}

}  // namespace sp::mgmt
