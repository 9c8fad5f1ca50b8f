#include "backup/stores/verify.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/link.h"
#include "backup/stores/damage_record.h"
#include "platform/io/waits.h"

namespace sp::stores {

namespace {

using State = Verdict::State;

struct FaultCollector final : ReplayTarget {
  bool skips_part(const Error& error) override {
    faults.push_back(error.message());
    return true;
  }
  Names faults;
};

struct Checked {
  Index* index;
  PointName name;
  Verdict verdict;
  std::optional<Index::Copy> bad_copy{};
};

// The small objects of the points that are to be checked, in their order.
struct Upcoming {
  explicit Upcoming(ObjectStore& store) : files(store), parts(store) {}
  ReadAhead files, parts;
};

// The catalogue has no names of parts, so this reads the files of the points once more.
Task<> expect_points(Upcoming& upcoming, ObjectStore& store,
                     std::vector<const StoredPoint*> points) {
  ReadAhead files(store);
  for (const StoredPoint* const point : points) {
    point->index->expect(files, point->name.id, Index::Copy::file);
    point->index->expect(upcoming.files, point->name.id, Index::Copy::file);
    point->index->expect(upcoming.files, point->name.id, Index::Copy::spare);
  }
  for (const StoredPoint* const point : points) {
    SP_AWAIT_VALUE(const std::string text,
                   point->index->get_early(files, point->name.id, Index::Copy::file));
    const auto file = decode_point_file(text);
    if (!file.ok()) continue;
    for (const StoredSnapshot& snapshot : file->snapshots)
      expect_parts(upcoming.parts, *point->index, snapshot);
  }
}

Task<Status> check_copy(Checked& checked, Index::Copy copy, std::string early) {
  Index& index = *checked.index;
  SP_AWAIT_VALUE(const auto text,
                 index.get_copy(index.entries().at(checked.name.id), copy, std::move(early)));
  if (text.ok() || is_withheld(text.error())) co_return {};  // the other copy may serve
  if (text.error().code() != Code::damaged) co_return text.error();
  checked.verdict.state = State::degraded;
  checked.verdict.faults.push_back(text.error().message());
  checked.bad_copy = copy;
  co_return {};
}

// `damaged`: the slots of the earlier points that are, by their ids.
Task<Status> check_point(io::Reactor& reactor, Checked& checked, sites::Pairs& damaged,
                         Upcoming& upcoming, Progress progress) {
  Index& index = *checked.index;
  const std::string& own = checked.name.id;
  SP_AWAIT_VALUE(const std::string early, index.get_early(upcoming.files, own, Index::Copy::file));
  SP_AWAIT_VALUE(const std::string spare, index.get_early(upcoming.files, own, Index::Copy::spare));
  SP_AWAIT_CHECK(check_copy(checked, Index::Copy::file, early));
  SP_AWAIT_CHECK(check_copy(checked, Index::Copy::spare, spare));
  SP_AWAIT(const PointFile file, index.get_point(own, early));
  FaultCollector found;
  Status withheld;
  for (const StoredSnapshot& snapshot : file.snapshots) {
    SP_AWAIT_VALUE(const Status read,
                   replay(reactor, index, {snapshot}, {}, found, progress, &upcoming.parts));
    if (read.ok()) continue;
    if (!is_of_one_object(read.error())) co_return read;
    if (is_withheld(read.error()))
      withheld = read;
    else
      found.faults.push_back(read.error().message());
  }
  for (const std::string& id : file.chain) {
    if (index.entries().contains(id) && !damaged.contains(id)) continue;
    found.faults.push_back(damaged.contains(id)
                               ? "it builds on the damaged point " + damaged[id]
                               : fmt::format("it builds on {}*_{}.json, which is missing",
                                             points_folder(index.cluster()), id));
    break;
  }
  if (found.faults.empty()) co_return withheld;
  checked.verdict.state = State::damaged;
  std::ranges::copy(found.faults, std::back_inserter(checked.verdict.faults));
  damaged[checked.name.id] = checked.verdict.slot;
  co_return {};
}

void sort_newest_chain_first(std::vector<const StoredPoint*>& points) {
  std::map<std::string, size_t> last_of_chain;
  for (size_t i = 0; i < points.size(); ++i) last_of_chain[points[i]->full_id()] = i;
  std::ranges::stable_sort(points, std::greater(), [&](const StoredPoint* point) {
    return last_of_chain.at(point->full_id());
  });
}

bool is_newest_of_entity(const Index& index, const PointName& name) {
  return std::ranges::none_of(index.entries(), [&name](const auto& other) {
    return other.second.name.entity == name.entity && other.second.name.serial > name.serial;
  });
}

// Whether the store withholds a part of the point or of its chain. `withheld`: the slots of such
// points, by their ids.
bool note_unreadable(Checked& checked, const StoredPoint& point, const Status& read,
                     const sites::Pairs& withheld) {
  const auto base = std::ranges::find_if(
      point.file.chain, [&withheld](const std::string& id) { return withheld.contains(id); });
  if (checked.verdict.state == State::damaged || (read.ok() && base == point.file.chain.end()))
    return false;
  checked.verdict.state = State::unreadable;
  checked.verdict.is_newest = is_newest_of_entity(*point.index, point.name);
  checked.verdict.faults.push_back(read.ok()
                                       ? "it builds on the unreadable point " + withheld.at(*base)
                                       : read.error().message());
  return true;
}

// `done` gets each point at once, so that an interruption loses no finding.
Task<Result<Verdicts>> check_all(io::Reactor& reactor, Catalogue& catalogue, std::string entity,
                                 Progress progress, std::function<Task<Status>(Checked&)> done) {
  Verdicts verdicts;
  sites::Pairs damaged, withheld;
  for (const Catalogue::Unreadable& one : catalogue.unreadable()) {
    const State state = is_withheld(one.why) ? State::unreadable : State::damaged;
    Checked checked{
        one.index,
        one.name,
        {one.index->cluster(), one.name.entity, one.name.slot, 0, state, {one.why.message()}}};
    checked.verdict.is_newest = is_newest_of_entity(*one.index, one.name);
    if (state == State::damaged) {
      damaged[one.name.id] = one.name.slot;
      SP_AWAIT_CHECK(done(checked));
    } else {
      withheld[one.name.id] = one.name.slot;
    }
    verdicts.push_back(checked.verdict);
  }
  auto points = catalogue.find(entity, "");
  if (!points.ok() && verdicts.empty()) co_return points.error();
  if (!points.ok() || points->empty()) co_return verdicts;
  sort_newest_chain_first(*points);
  ObjectStore& store = points->front()->index->store();
  Upcoming upcoming(store);
  SP_AWAIT_DONE(expect_points(upcoming, store, *points));
  for (const StoredPoint* const point : *points) {
    Checked checked{point->index,
                    point->name,
                    {point->index->cluster(), point->entity(), point->slot(), point->stored_bytes}};
    SP_AWAIT_VALUE(const Status read, check_point(reactor, checked, damaged, upcoming, progress));
    if (!read.ok() && !is_withheld(read.error())) co_return read.error();
    if (!read.ok()) withheld[point->name.id] = point->slot();
    if (!note_unreadable(checked, *point, read, withheld)) SP_AWAIT_CHECK(done(checked));
    verdicts.push_back(checked.verdict);
    SP_AWAIT_DONE(io::next_turn(reactor));  // hundreds of points may need no request
  }
  co_return verdicts;
}

// The points can be read without the marker, but no run uploads more.
Task<Result<Verdicts>> with_marker(ObjectStore& objects, Verdicts verdicts) {
  SP_AWAIT_VALUE(const auto marker, get_checked(objects, marker_name, sizeof marker_text - 1,
                                                [](auto text) { return text == marker_text; }));
  if (marker.ok() || is_withheld(marker.error())) co_return verdicts;  // a run only lists it
  if (marker.error().code() != Code::damaged) co_return marker.error();
  const std::string fault = marker.error().message() + ": 'sp-backup store set --yes' writes it";
  verdicts.push_back({.state = State::degraded, .faults = {fault}});
  co_return verdicts;
}

Task<Status> record_in_store(Checked& checked, int64_t now_s) {
  Index& index = *checked.index;
  const bool is_damaged = checked.verdict.state == State::damaged;
  if (is_damaged != index.is_damaged(checked.name.id))
    SP_AWAIT_CHECK(index.add_note(
        checked.name.id, is_damaged ? NoteName::Kind::damaged : NoteName::Kind::intact, now_s));
  if (!checked.bad_copy) co_return {};
  SP_AWAIT_CHECK(index.restore_copy(index.entries().at(checked.name.id), *checked.bad_copy));
  if (!is_damaged) checked.verdict.state = State::repaired;
  co_return {};
}

struct Recorder {
  Task<Status> record(Checked& checked) {
    if (checked.index->cluster() != home.id()) co_return {};
    const bool is_damaged = found[checked.name.id] = checked.verdict.state == State::damaged;
    SP_AWAIT_VALUE(const Status noted, record_in_store(checked, home.now_s()));
    if (!noted.ok()) checked.verdict.faults.push_back(noted.error().message());
    if (is_damaged) SP_AWAIT_CHECK(record_damage(home, store, *checked.index, found));
    const std::string& key = checked.name.key;
    if (!by_key.contains(key) || checked.index->with_key(key)->name.id != checked.name.id)
      co_return {};
    SP_AWAIT_RETURN(
        tag_as_sent(home, by_key.at(key)->point, store, is_damaged ? sent::damaged : sent::stored));
  }

  sites::Home& home;
  const std::string& store;
  std::map<std::string, const LocalPoint*> by_key{};
  std::map<std::string, bool> found{};  // whether each point is damaged, by id
};

}  // namespace

Task<Result<Verdicts>> verify_points(io::Reactor& reactor, ObjectStore& objects,
                                     Catalogue::Filter filter, Progress progress) {
  Catalogue catalogue(objects);
  SP_AWAIT_CHECK(catalogue.read(filter));
  SP_AWAIT(Verdicts verdicts, check_all(reactor, catalogue, filter.entity, std::move(progress),
                                        [](Checked&) { return Task<Status>(Status()); }));
  SP_AWAIT_RETURN(with_marker(objects, std::move(verdicts)));
}

Task<Result<Verdicts>> verify_and_record(sites::Home& home, ObjectStore& objects, std::string store,
                                         Catalogue::Filter filter, Progress progress) {
  const auto locals = local_points(home.map(), store);  // before the listing, as a run may add one
  Catalogue catalogue(objects);
  SP_AWAIT_CHECK(catalogue.read(filter));
  Recorder recorder{home, store};
  for (const auto& [serial, local] : locals) {
    recorder.by_key[local.key] = &local;
    if (is_lost(local, home, store, catalogue)) SP_AWAIT_CHECK(record_loss(home, store, local));
  }
  SP_AWAIT(Verdicts verdicts,
           check_all(home.host().reactor, catalogue, filter.entity, std::move(progress),
                     [&recorder](Checked& one) { return recorder.record(one); }));
  Index& own = catalogue.indexes().try_emplace(home.id(), objects, home.id()).first->second;
  SP_AWAIT_CHECK(record_damage(home, store, own, recorder.found));
  SP_AWAIT(const Names losses, recorded_losses(home, store));
  for (const std::string& point : losses) {
    const std::string fault = fmt::format("{} has vanished from {}; --accept-loss ends this report",
                                          point, points_folder(home.id()));
    verdicts.push_back({.cluster = home.id(), .state = State::damaged, .faults = {fault}});
  }
  SP_AWAIT_RETURN(with_marker(objects, std::move(verdicts)));
}

}  // namespace sp::stores
