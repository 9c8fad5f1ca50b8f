#include "mgmt/system/export_keeper.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/peers.h"
#include "platform/base/planted.h"

namespace sp::api {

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

namespace {

constexpr auto export_tick = std::chrono::milliseconds(250);
constexpr auto exports_asked_every = std::chrono::seconds(2);
constexpr uint64_t ticks_per_look_at_marks = 240;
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

std::string id_of_export(const map::RemoteExport& row) {
  return "~" + global_id(row.born_in, row.born_as);
}

const map::Volume* volume_asked(const PeerStep& step, const ExportQuestion& question) {
  return find_any_row(step.map(), step.core->names, id_of_export(question.row));
}

ExportAnswer answer_about(const PeerStep& step, const ExportQuestion& question) {
  const map::Map& map = step.map();
  const map::Volume* const volume = volume_asked(step, question);
  if (volume == nullptr || map::has_departed(map, *volume)) return {MarkState::absent};
  if (volume->transit != 0 || map::is_in_doubt(map, volume->id)) return {MarkState::moving};
  const auto found = map.export_marks.find(volume->id);
  if (found == map.export_marks.end() || found->second.exporter != step.from ||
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

void reply_about_exports(const PeerStep& step, const std::vector<ExportQuestion>& asked) {
  std::vector<ExportAnswer> answers;
  bool has_new_grant = false;
  for (const ExportQuestion& question : asked) {
    const ExportAnswer& answer = answers.emplace_back(answer_about(step, question));
    has_new_grant |= answer.state == MarkState::current
                         ? answer.row.granted != question.row.granted
                         : answer.state == MarkState::unmarked && question.row.is_ended;
  }
  const auto json = std::make_shared<std::string>(fmt::format(R"("{}")", packed(answers)));
  if (!has_new_grant || SP_PLANTED_BUG(export_noted_unconfirmed)) return step.done(*json);
  step.core->member.confirm(step.map().index, limits::api_confirm_timeout,
                            [kept = std::make_shared<PeerStep>(step), json](const Status& status) {
                              if (kept->core->closed) return;
                              status.ok() ? kept->done(*json) : kept->done(status.error());
                            });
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

}  // namespace

void answer_exports(const PeerStep& step) {
  const auto asked = unpacked<std::vector<ExportQuestion>>(step.json["exports"]);
  if (!asked || asked->size() > exports_asked_max) return step.done(malformed_step());
  map::GrantExports grant;
  for (const ExportQuestion& question : *asked) {
    const map::Volume* const volume = volume_asked(step, question);
    // A grant for a volume in doubt would fence nobody at its real owner.
    if (volume == nullptr || map::is_in_doubt(step.map(), volume->id)) continue;
    const map::RemoteExport& row = question.row;
    const map::GrantExports::Item item{
        {volume->id, step.from, row.key, row.generation, question.service},
        question.may_write,
        row.is_ended};
    if (map::is_news(step.map(), item)) grant.items.push_back(item);
  }
  if (grant.items.empty()) return reply_about_exports(step, *asked);
  step.propose(grant, [step, all = *asked](uint64_t) { reply_about_exports(step, all); });
}

void answer_marks(const PeerStep& step) {
  const auto keys = unpacked<std::vector<VolumeId>>(step.json["keys"]);
  if (!keys) return step.done(malformed_step());
  const map::Map& map = step.map();
  Json json;
  json.begin_array();
  for (const VolumeId key : *keys)
    json.boolean(map.remote_exports.contains(key) || map.exports.contains(key) ||
                 map.shares.contains(key));
  step.done(json.end_array().take());
}

ExportKeeper::ExportKeeper(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor), soon_(core_->host.reactor) {}

// Most clusters have no such exports, and then nothing wakes up.
void ExportKeeper::follow(const std::vector<map::Change>& changes) {
  if (!core_->options.access.links || (map().remote_exports.empty() && map().export_marks.empty()))
    return;
  if (!timer_.armed()) timer_.arm(export_tick, [this] { tick(); });
  if (std::ranges::count(changes, map::Table::remote_export, &map::Change::table) == 0) return;
  for (auto& [owner, round] : rounds_) round.is_outdated = true;
  if (!soon_.armed()) soon_.arm(io::Duration::zero(), [this] { ask_owners(); });
}

void ExportKeeper::tick() {
  if (map().remote_exports.empty() && map().export_marks.empty()) return found_.clear();
  timer_.arm(export_tick, [this] { tick(); });
  ask_owners();
  if (++ticks_ % ticks_per_look_at_marks == 0 && core_->active()) ask_exporters();
}

void ExportKeeper::ask_owners() {
  if (!core_->active()) return;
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
  const io::Instant now = core_->host.clock.now();
  for (auto& [owner, asked] : by_owner) {
    Round& round = rounds_.try_emplace(owner, Round{now}).first->second;
    if (round.is_asked || (now < round.ask_at && !round.is_outdated)) continue;
    const bool is_periodic = !round.is_outdated && std::ranges::none_of(asked, waits_for_owner);
    round = {now, true, false};
    // Only so many are asked or searched for at a time, and each must get its turn.
    const auto first = static_cast<ptrdiff_t>(core_->host.random.below(asked.size()));
    std::rotate(asked.begin(), asked.begin() + first, asked.end());
    if (asked.size() > exports_asked_max) {
      std::stable_partition(asked.begin(), asked.end(), waits_for_owner);
      asked.resize(exports_asked_max);
    }
    const std::string json = fmt::format(R"({{"exports":"{}"}})", packed(asked));
    const auto answered = [this, at = owner, all = std::move(asked)](const Result<Value>& answer) {
      if (answer.ok()) return take_answers(at, all, *answer);
      // The volumes may have left a member that does not answer, or is no member any more.
      for (const ExportQuestion& question : all) {
        if (waits_for_owner(question)) search(question.row);
      }
      round_over(at, 2 * export_tick);
    };
    ask_peer(*core_, owner, "exports", json, lifetime_.guard(answered), is_periodic);
  }
}

void ExportKeeper::take_answers(ClusterId owner, const std::vector<ExportQuestion>& asked,
                                const Value& json) {
  const auto answers = unpacked<std::vector<ExportAnswer>>(json);
  if (!answers || answers->size() != asked.size()) return round_over(owner, exports_asked_every);
  map::NoteRemoteExports note;
  io::Duration pause = exports_asked_every;
  for (size_t i = 0; i < asked.size(); ++i) {
    const map::RemoteExport& row = asked[i].row;
    const ExportAnswer& answer = (*answers)[i];
    if (answer.state == MarkState::moving) {
      pause = io::Duration::zero();
    } else if (answer.state == MarkState::absent) {
      search(row);
    } else if (answer.state == MarkState::unmarked) {
      note_no_mark(note, row);
    } else if (answer.state == MarkState::ahead) {
      note.behind.push_back(row.key);
      note.generation_seen = std::max(note.generation_seen, answer.row.generation);
    } else if (answer.row != row && answer.row.key == row.key) {
      note.rows.push_back(answer.row);
    }
  }
  if (!core_->active() || (note.rows.empty() && note.behind.empty() && note.unmarked.empty()))
    return round_over(owner, pause);
  core_->member.command(note, lifetime_.guard([this, owner, pause](const Result<uint64_t>& index) {
    round_over(owner, index.ok() ? pause : io::Duration::zero());
  }));
}

void ExportKeeper::round_over(ClusterId owner, io::Duration pause) {
  Round& round = rounds_[owner];
  round.is_asked = false;
  round.ask_at = core_->host.clock.now() + pause;
  if (round.is_outdated) ask_owners();
}

// An export whose volume is missing stays, so that a person sees it.
void ExportKeeper::search(const map::RemoteExport& row) {
  if (sought_.size() >= export_searches_max || !sought_.insert(row.key).second) return;
  locate(*core_, {id_of_export(row)}, lifetime_.guard([this, row](const Result<ClusterId>& owner) {
    sought_.erase(row.key);
    // A cluster that is no member any more finds everything in itself.
    const bool is_missing = owner.ok()
                                ? *owner == map().cluster.id && !is_here(*core_, id_of_export(row))
                                : owner.error().code() == Code::not_found;
    if (owner.ok() && !is_missing) {
      const auto [known, is_new] = found_.try_emplace(row.key, Found{row.at, row.moves});
      if (std::exchange(known->second.at, *owner) == *owner) return;
      rounds_[*owner].is_outdated = true;
      return ask_owners();
    }
    map::NoteRemoteExports note;
    if (is_missing) note_no_mark(note, row);
    if (core_->active() && !(note.rows.empty() && note.unmarked.empty()))
      core_->member.command(note, [](const Result<uint64_t>&) {});
  }));
}

// A mark without its export is left by a rebuild of either state.
void ExportKeeper::ask_exporters() {
  std::map<ClusterId, std::vector<map::ExportMark>> by_exporter;
  for (const auto& [volume, mark] : map().export_marks) {
    if (mark.exporter != map().cluster.id) by_exporter[mark.exporter].push_back(mark);
  }
  for (const auto& [exporter, marks] : by_exporter) {
    std::vector<VolumeId> keys;
    keys.reserve(marks.size());
    for (const map::ExportMark& mark : marks) keys.push_back(mark.key);
    const auto answered = [this, all = marks](const Result<Value>& answer) {
      if (!answer.ok() || answer->elements().size() != all.size() || !core_->active()) return;
      map::GrantExports ended;
      for (size_t i = 0; i < all.size() && ended.items.size() < exports_asked_max; ++i) {
        if (!answer->elements()[i].boolean_or_false()) ended.items.push_back({all[i], false, true});
      }
      if (!ended.items.empty()) core_->member.command(ended, [](const Result<uint64_t>&) {});
    };
    ask_peer(*core_, exporter, "marks", fmt::format(R"({{"keys":"{}"}})", packed(keys)),
             lifetime_.guard(answered), true);
  }
}

}  // namespace sp::api
