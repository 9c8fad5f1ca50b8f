#include "sim/actor/administrators.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "api/calls/attachments.h"
#include "api/calls/buckets.h"
#include "api/calls/templates.h"
#include "api/calls/volumes.h"
#include "api/volume_names.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "sim/actor/actions.h"
#include "sim/check/success.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;
using Answer = Management::Answer;
using Call = Management::Call;
using Outcome = Success::Outcome;

constexpr const char* template_name = "work";
constexpr const char* bucket_name = "control";
constexpr uint32_t tries_max = 6;
constexpr size_t volumes_max = 3;
constexpr uint64_t size_first = 8u << 20;
// Other actors make volumes from the template. Its limit must not hold back their requests.
constexpr uint64_t bandwidth_first = uint64_t{1} << 33;
constexpr auto clear_pause = milliseconds(200);

Outcome outcome_of(const Answer& answer) {
  switch (answer.kind) {
    case Answer::Kind::success: return Outcome::success;
    case Answer::Kind::refused: return Outcome::refused;
    case Answer::Kind::unknown: return Outcome::unknown;
  }
  SP_UNREACHABLE();
}

// 0 for what is no number, such as "-".
uint64_t number_in(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

class Administrators final : public Actor {
 public:
  Administrators(Cluster& cluster, uint32_t count, io::Duration pause_mean)
      : cluster_(cluster),
        pause_mean_(pause_mean),
        random_(mix64(cluster.world.seed() ^ 0xad31u)),
        processes_(count) {
    pair_ = success_.add("the pair of the bucket");
    template_size_ = success_.add("the size of the template");
    template_limit_ = success_.add("the limit of the template");
    for (size_t i = 0; i < count; ++i) processes_[i] = i % cluster.management.count();
  }

  void start() override {
    cluster_.management.call(call_of(api::BucketCreate{bucket_name}), tries_max,
                             [](const Answer&) {});
    if (!processes_.empty()) task_ = run();
  }
  void clear() override { clearing_ = true; }
  bool cleared() const override { return !task_.is_pending(); }
  std::string waits_for() const override { return waits_for_; }
  std::string check() override {
    return success_.failure().empty() ? "" : "success: " + success_.failure();
  }

 private:
  struct Volume {
    uint32_t number = 0;
    Success::Register there = 0, size = 0, mark = 0, name = 0;
    std::string id;      // "~" and the global id; empty: not known
    bool clean = false;  // made once, for certain
    bool over = false;   // its deletion was asked for
    bool lent = false;   // perhaps
  };
  struct TimedAnswer : Answer {
    uint64_t sent = 0;  // the last try, by Success::now()
  };

  // Each administrator is a *lane*, which makes one call at a time.
  Task<> run() {
    std::vector<Task<>> lanes;
    for (size_t lane = 0; lane < processes_.size(); ++lane) lanes.push_back(run_lane(lane));
    for (Task<>& lane : lanes) co_await lane;
    cluster_.end_guests();
    SP_AWAIT_DONE(delete_all());
    for (uint64_t draw = 0; draw < 3; ++draw) SP_AWAIT_DONE(look(0, draw));
  }

  Task<> run_lane(size_t lane) {
    while (!clearing_) {
      SP_AWAIT_DONE(world_delay(cluster_, io::Duration(random_.below(2 * pause_mean_.count()))));
      if (!clearing_) SP_AWAIT_DONE(act(lane));
    }
  }

  Task<TimedAnswer> send(size_t lane, Call call) {
    bool was_unknown = false;
    for (uint32_t tries = 1;; ++tries) {
      const uint64_t sent = success_.now();
      const io::Duration patience = milliseconds(1000 + random_.below(6000));
      SP_AWAIT_VALUE(Answer answer, Task<Answer>::from_callback([&](Resolver<Answer> done) {
                       cluster_.management.ask(processes_[lane], call, patience, done);
                     }));
      cluster_.note("administrator " + std::to_string(lane) + ": " + call.path + " " + call.json +
                    ": " + (answer.ok() ? "done" : answer.error));
      if (answer.ok()) success_.generation(answer.generation, sent);
      // What one leader had no room for another one may have taken before.
      if (was_unknown && !answer.ok()) answer.kind = Answer::Kind::unknown;
      if (tries == tries_max || !may_succeed_later(answer))
        co_return TimedAnswer{std::move(answer), sent};
      was_unknown = answer.kind == Answer::Kind::unknown;
      processes_[lane] = (processes_[lane] + 1) % cluster_.management.count();
      SP_AWAIT_DONE(world_delay(cluster_, milliseconds(20 + random_.below(300))));
    }
  }

  Task<Answer> write(size_t lane, Success::Register reg, uint64_t value, Call call) {
    success_.started(reg, value);
    SP_AWAIT_VALUE(Answer answer, send(lane, std::move(call)));
    success_.ended(reg, value, outcome_of(answer));
    co_return answer;
  }

  // What they do

  Task<> act(size_t lane) {
    const uint64_t draw = random_.below(100);
    if (draw < 14) return create(lane);
    if (draw < 42) return change_volume(lane, draw);
    if (draw < 48) return remove(lane);
    if (draw < 54) return lend();
    if (draw < 58) return take_any_back(lane);
    if (draw < 65) return set_pair(lane, std::nullopt);
    if (draw < 74) return set_pair_on_condition(lane);
    if (draw < 79) return change_template(lane);
    return look(lane, draw);
  }

  Volume* any_volume() {
    std::vector<Volume*> known;
    for (Volume& volume : volumes_) {
      if (!volume.id.empty() && !volume.over) known.push_back(&volume);
    }
    return known.empty() ? nullptr : known[random_.below(known.size())];
  }

  Task<> create(size_t lane) {
    const auto count = std::count_if(volumes_.begin(), volumes_.end(),
                                     [](const Volume& volume) { return !volume.over; });
    if (static_cast<size_t>(count) >= volumes_max) co_return;
    Volume& volume = volumes_.emplace_back();
    volume.number = static_cast<uint32_t>(volumes_.size());
    api::VolumeCreate request{.name = "c" + std::to_string(volume.number), .size = size_first};
    request.placement.template_name = template_name;
    request.tags["n"] = std::to_string(volume.number);
    volume.there = success_.add("whether volume " + request.name + " is there");
    for (bool first = true, again = true; again; first = false) {
      const uint64_t value = ++value_last_;
      request.tags["made"] = std::to_string(value);
      SP_AWAIT_VALUE(const Answer answer, write(lane, volume.there, value, call_of(request)));
      volume.clean = first && answer.ok();
      if (answer.ok()) know(volume, "~" + data_of<api::VolumeCreate>(answer).global_id);
      if (answer.kind == Answer::Kind::refused && first) volume.over = true;
      // Once it was seen, others may have deleted it: then it would be another one.
      again = volume.id.empty() && answer.kind == Answer::Kind::unknown && first &&
              random_.below(2) == 0;
    }
  }

  // An id that is new has registers of its own.
  void know(Volume& volume, const std::string& id) {
    if (volume.id == id) return;
    volume.id = id;
    volume.size = success_.add("the size of volume " + id);
    volume.mark = success_.add("the tag of volume " + id);
    volume.name = success_.add("the name of volume " + id);
  }

  Task<> change_volume(size_t lane, uint64_t draw) {
    const Volume* const volume = any_volume();
    if (volume == nullptr) co_return;
    const uint64_t value = ++value_last_;
    api::VolumeUpdate update{volume->id};
    if (draw < 26)
      update.size = size_first + value * limits::block_bytes;
    else if (draw < 36 || !volume->clean)
      update.tags["mark"] = std::to_string(value);
    else
      update.rename = "c" + std::to_string(volume->number) + "x" + std::to_string(value);
    const auto reg = update.size ? volume->size : update.rename ? volume->name : volume->mark;
    SP_AWAIT_VALUE(const Answer answer, write(lane, reg, value, call_of(update)));
    if (answer.ok() && update.size) check_size_in_force(update.volume, *update.size);
  }

  // A guest takes it by force: from another one, too, while that one writes.
  Task<> lend() {
    Volume* const volume = any_volume();
    const size_t guest = random_.below(cluster_.setup.guests);
    const map::Map* const map = cluster_.newest_map();
    const map::Volume* const row =
        volume == nullptr || map == nullptr ? nullptr : volume_by(*map, volume->id);
    if (row != nullptr) {
      volume->lent = true;
      cluster_.lend(guest, row->id);
    }
    return Nothing();
  }

  Task<> take_any_back(size_t lane) {
    std::vector<std::string> lent;
    for (const Volume& volume : volumes_)
      if (volume.lent && !volume.over) lent.push_back(volume.id);
    if (lent.empty()) return Nothing();
    return take_back(lane, lent[random_.below(lent.size())]);
  }

  // From whoever has it, by force, while it is written to.
  Task<> take_back(size_t lane, std::string id) {
    const uint64_t asked = cluster_.history.next();
    api::VolumesReassign request;
    request.reassign.push_back({.volume = id, .detach_all = true, .force = true});
    SP_AWAIT_VALUE(const Answer answer, send(lane, call_of(request)));
    const map::Map* const map = cluster_.newest_map();
    const map::Volume* const row = map == nullptr ? nullptr : volume_by(*map, id);
    if (answer.ok() && row != nullptr) cluster_.detached(row->id, asked);
  }

  Task<> remove(size_t lane) {
    Volume* const volume = any_volume();
    if (volume == nullptr) co_return;
    volume->over = true;
    if (volume->lent) SP_AWAIT_DONE(take_back(lane, volume->id));
    const std::string id = volume->id;  // later there may be a new one of that name
    SP_AWAIT_VALUE(const Answer answer, delete_volume(lane, volume->there, id));
    if (answer.ok()) check_gone(id);
  }

  Task<Answer> delete_volume(size_t lane, Success::Register there, std::string id) {
    const uint64_t value = ++value_last_;
    success_.removal_started(there, value);
    SP_AWAIT_VALUE(Answer answer, send(lane, call_of(api::VolumeDelete{id})));
    success_.ended(there, value, outcome_of(answer));
    co_return answer;
  }

  Task<> change_template(size_t lane) {
    if (cluster_.newest_map() == nullptr) return Nothing();
    const uint64_t value = ++value_last_;
    const bool size = random_.below(2) == 0;
    api::VolumeTemplateUpdate update{template_name};
    if (size)
      update.settings.size_bytes = value * limits::block_bytes;
    else
      update.settings.limits.bandwidth = api::Fields::Limit{bandwidth_first + value};
    return io::best_effort(
        write(lane, size ? template_size_ : template_limit_, value, call_of(update)));
  }

  // The bucket

  Task<> set_pair(size_t lane, std::optional<uint64_t> version) {
    const uint64_t value = ++value_last_;
    const std::map<std::string, std::string> pairs{{"k", std::to_string(value)}};
    const api::BucketSet request{bucket_name, pairs, version};
    SP_AWAIT_VALUE(const Answer answer, write(lane, pair_, value, call_of(request)));
    success_.set_ended(value, version, outcome_of(answer));
    if (answer.error != "versionMismatch") co_return;
    SP_AWAIT_VALUE(const auto now, read_pair(lane));
    if (now) success_.mismatch_confirmed(*version, *now);
  }

  Task<> set_pair_on_condition(size_t lane) {
    SP_AWAIT_VALUE(const auto version, read_pair(lane));
    if (!version) co_return;
    // So that others come in between.
    SP_AWAIT_DONE(world_delay(cluster_, milliseconds(random_.below(100))));
    SP_AWAIT_DONE(set_pair(lane, version));
  }

  // Yields the version of the bucket.
  Task<std::optional<uint64_t>> read_pair(size_t lane) {
    SP_AWAIT_VALUE(const auto answer, send(lane, call_of(api::BucketList{bucket_name})));
    if (!answer.ok()) co_return std::nullopt;
    api::Bucket bucket = data_of<api::BucketList>(answer);
    const uint64_t value = number_in(bucket.pairs["k"]);
    success_.found(pair_, value, answer.sent);
    success_.bucket_found(bucket.version, value, answer.sent);
    co_return bucket.version;
  }

  // What they see

  Task<> look(size_t lane, uint64_t draw) {
    if (draw % 3 == 0) return io::best_effort(read_pair(lane));
    if (draw % 3 == 2) return read_template(lane);
    return io::best_effort(read_volumes(lane, draw % 6 == 4 ? "VolumesSpace" : "VolumesList"));
  }

  Task<> read_template(size_t lane) {
    const Call call = Management::get(std::string("VolumeTemplateDescribe/") + template_name);
    SP_AWAIT_VALUE(const auto answer, send(lane, call));
    if (!answer.ok()) co_return;
    const uint64_t size = number_in(answer.data["size"].text_or_empty());
    success_.found(template_size_, size / limits::block_bytes, answer.sent);
    const uint64_t bandwidth = number_in(answer.data["bw"].text_or_empty());
    success_.found(template_limit_, bandwidth == 0 ? 0 : bandwidth - bandwidth_first, answer.sent);
  }

  Task<TimedAnswer> read_volumes(size_t lane, const char* call) {
    SP_AWAIT_VALUE(auto answer, send(lane, Management::get(call)));
    if (answer.ok()) found_volumes(answer.data, answer.sent);
    co_return answer;
  }

  // 0: the volume is not of an administrator.
  static uint64_t number_of(const api::Value& row) {
    return number_in(row["tags"]["n"].text_or_empty());
  }

  void found_volumes(const api::Value& list, uint64_t sent) {
    std::map<uint64_t, const api::Value*> rows;
    for (const api::Value& row : list.elements()) rows[number_of(row)] = &row;
    for (Volume& volume : volumes_) {
      const auto at = rows.find(volume.number);
      if (at == rows.end()) {
        success_.found(volume.there, 0, sent);
        continue;
      }
      const api::Value& row = *at->second;
      success_.found(volume.there, number_in(row["tags"]["made"].text_or_empty()), sent);
      const std::string id = "~" + row["globalId"].text_or_empty();
      if (volume.id.empty()) know(volume, id);
      if (volume.id != id) continue;
      const auto size = static_cast<uint64_t>(row["size"].integer_or_zero());
      success_.found(volume.size, (size - size_first) / limits::block_bytes, sent);
      success_.found(volume.mark, number_in(row["tags"]["mark"].text_or_empty()), sent);
      const std::string name = row["name"].text_or_empty();
      const size_t x = name.find('x');
      success_.found(volume.name, x == name.npos ? 0 : number_in(name.substr(x + 1)), sent);
    }
  }

  // In force, which whoever cannot be reached is waited for by clocks.

  void check_size_in_force(const std::string& id, uint64_t size) {
    if (!cluster_.setup.leases_hold) return;
    cluster_.each_serving([&](const std::string& server, const map::Map& map) {
      const map::Volume* const row = volume_by(map, id);
      if (row != nullptr && row->size_bytes < size)
        success_.fail(id + " was made larger with success, and " + server +
                      " serves it with its old size");
    });
  }

  void check_gone(const std::string& id) {
    if (!cluster_.setup.leases_hold) return;
    cluster_.each_serving([&](const std::string& server, const map::Map& map) {
      if (volume_by(map, id) != nullptr)
        success_.fail(id + " was deleted with success, and " + server + " serves it");
    });
  }

  static const map::Volume* volume_by(const map::Map& map, const std::string& id) {
    api::VolumeNames names;
    const auto found = api::find_volume(map, names, id);
    return found.ok() ? *found : nullptr;
  }

  Task<> delete_all() {
    while (true) {
      waits_for_ = "the list of volumes";
      SP_AWAIT_VALUE(Answer answer, read_volumes(0, "VolumesList"));
      if (answer.ok()) {
        const auto row = std::ranges::find_if(answer.data.elements(), number_of);
        if (row == answer.data.elements().end()) co_return;
        const std::string id = "~" + (*row)["globalId"].text_or_empty();
        waits_for_ = "the deletion of volume " + id;
        SP_AWAIT_VALUE(answer, delete_volume(0, volumes_[number_of(*row) - 1].there, id));
        waits_for_ += ": " + answer.error + " " + answer.text;
      }
      if (!answer.ok()) SP_AWAIT_DONE(world_delay(cluster_, clear_pause));
    }
  }

  Cluster& cluster_;
  io::Duration pause_mean_;
  io::SeededRandom random_;
  Success success_;
  std::vector<size_t> processes_;  // by lane: the management service that it asks first
  std::deque<Volume> volumes_;     // [number - 1]
  Success::Register pair_, template_size_, template_limit_;
  uint64_t value_last_ = 0;
  bool clearing_ = false;
  std::string waits_for_ = "an administrator";
  Task<> task_;
};

}  // namespace

std::unique_ptr<Actor> make_administrators(Cluster& cluster, uint32_t count,
                                           io::Duration pause_mean) {
  return std::make_unique<Administrators>(cluster, count, pause_mean);
}

}  // namespace sp::sim
