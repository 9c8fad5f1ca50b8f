#include "backup/stores/damage_record.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stores/byte_count.h"
#include "backup/volumecare/store_config.h"
#include "backup/volumecare/times.h"

namespace sp::stores {

namespace {

constexpr size_t record_lines_max = 20;

bool tells_loss(const std::string& line) { return line.ends_with("(lost)"); }

Task<Result<Names>> read_lines(sites::Home& home, std::string store) {
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  co_return care::parse_store_state(states[care::store_state_key(store, "damage")]).lines;
}

Task<Status> change_lines(sites::Home& home, std::string store,
                          std::function<void(Names&)> change) {
  SP_AWAIT(const Names before, read_lines(home, store));
  care::StoreState state{.time_s = home.now_s(), .lines = before};
  change(state.lines);
  state.lines.resize(std::min(state.lines.size(), record_lines_max));
  if (state.lines == before) co_return {};
  const sites::Pairs record{{care::store_state_key(store, "damage"), api::encode(state)}};
  SP_AWAIT_RETURN(home.write_bucket(care::store_state_bucket, record));
}

Task<Status> add_loss(sites::Home& home, std::string store, std::string what) {
  return change_lines(home, std::move(store), [line = what + " (lost)"](Names& lines) {
    std::erase(lines, line);
    lines.insert(lines.begin(), line);
  });
}

// A listing can leave objects out, so it takes a second one to believe that.
Task<Result<std::string>> missing_object_of(Index& index, const StoredPoint* point) {
  for (const std::string& id : point->file.chain)
    if (!index.entries().contains(id))
      co_return fmt::format("{}*_{}.json", points_folder(index.cluster()), id);
  if (!point->seems_to_lack_data) co_return std::string();
  SP_AWAIT(const PointFile file, index.get_point(point->name.id));
  DataListing listing;
  for (const StoredSnapshot& snapshot : file.snapshots)
    SP_AWAIT_CHECK(
        listing.add_folder(index.store(), data_folder(index.cluster(), snapshot.identity)));
  SP_AWAIT_CHECK(check_marker(index.store()));
  co_return listing.first_missing(index.cluster(), file);
}

struct Census {
  uint64_t serial = 0, points = 0;
  void fields(api::Schema& v) {
    v("serial", serial);
    v("points", points);
  }
};

Census parse_census(const std::string& text) {
  const auto json = api::parse_json(text);
  const auto census = json.ok() ? api::decode<Census>(*json, "the count") : json.error();
  return census.ok() ? *census : Census();
}

uint64_t points_missing(const Index& index, const Census& before) {
  uint64_t left = 0;
  for (const auto& [id, entry] : index.entries())
    left += entry.name.serial <= before.serial ? 1 : 0;
  return before.points - std::min(left, before.points);
}

}  // namespace

// A point that has come from another member has the tags of that member's store.
bool is_lost(const LocalPoint& local, const sites::Home& home, const std::string& store,
             const Catalogue& catalogue) {
  return local.point.is_at(store) && local.identities.front().starts_with(home.id() + ".") &&
         !catalogue.has_key(local.key);
}

Task<Status> record_loss(sites::Home& home, std::string store, LocalPoint local) {
  SP_AWAIT_CHECK(add_loss(home, store, local.point.entity + " " + local.point.slot));
  SP_AWAIT_RETURN(tag_as_sent(home, local.point, store, ""));
}

Task<Status> count_points(sites::Home& home, std::string store, Index& index, size_t leaving) {
  const std::string key = care::store_state_key(store, "count");
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  const Census before = parse_census(states[key]);
  Census census{.points = index.entries().size() - leaving};
  for (const auto& [id, entry] : index.entries())
    census.serial = std::max(census.serial, entry.name.serial);
  if (const uint64_t missing = points_missing(index, before); missing != 0)
    SP_AWAIT_CHECK(add_loss(home, store,
                            fmt::format("of {} points that were stored until {}", missing,
                                        care::time_text(static_cast<int64_t>(before.serial)))));
  const sites::Pairs record{{key, api::encode(census)}};
  if (record.at(key) == states[key]) co_return {};
  SP_AWAIT_RETURN(home.write_bucket(care::store_state_bucket, record));
}

// A listing can leave objects out, and a store that is not mounted lists none.
Task<Status> count_listed_points(sites::Home& home, std::string store, ObjectStore& objects) {
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  Index index(objects, home.id());
  SP_AWAIT_CHECK(index.read());
  if (points_missing(index, parse_census(states[care::store_state_key(store, "count")])) != 0) {
    SP_AWAIT_CHECK(index.read());
    SP_AWAIT_CHECK(check_marker(objects));
  }
  SP_AWAIT_CHECK(count_points(home, store, index, 0));
  SP_AWAIT_RETURN(count_bytes(home, store, index));
}

Task<Result<Names>> recorded_losses(sites::Home& home, std::string store) {
  SP_AWAIT(Names lines, read_lines(home, std::move(store)));
  std::erase_if(lines, std::not_fn(tells_loss));
  co_return lines;
}

Task<Status> accept_losses(sites::Home& home, std::string store) {
  return change_lines(home, std::move(store),
                      [](Names& lines) { std::erase_if(lines, tells_loss); });
}

Task<Result<Names>> mark_missing_data(Index& index, Catalogue& catalogue, int64_t now_s,
                                      bool dry_run) {
  Names faults;
  for (const StoredPoint& point : catalogue.points()) {
    if (index.is_damaged(point.name.id)) continue;
    SP_AWAIT(const std::string missing, missing_object_of(index, &point));
    if (missing.empty()) continue;
    faults.push_back(fmt::format("point {} of {} lacks {}", point.slot(), point.entity(), missing));
    const NoteName note = index.assume_note(point.name.id, NoteName::Kind::damaged, now_s);
    if (!dry_run) SP_AWAIT_DONE(io::best_effort(index.put_note(note)));
  }
  co_return faults;
}

Task<Status> record_known_damage(sites::Home& home, std::string store, Catalogue& catalogue,
                                 std::map<uint64_t, LocalPoint> locals) {
  Index& index = catalogue.indexes().at(home.id());
  std::set<std::string> damaged_keys;
  for (const StoredPoint& point : catalogue.points())
    if (point.is_damaged() && index.with_key(point.name.key)->name.id == point.name.id)
      damaged_keys.insert(point.name.key);
  for (const auto& [serial, local] : locals)
    if (local.sent == sent::stored && damaged_keys.contains(local.key))
      SP_AWAIT_CHECK(tag_as_sent(home, local.point, store, sent::damaged));
  std::map<std::string, bool> found;
  for (const Catalogue::Unreadable& one : catalogue.unreadable())
    if (one.why.code() == Code::damaged) found[one.name.id] = true;
  SP_AWAIT_RETURN(record_damage(home, store, index, found));
}

Task<Status> record_damage(sites::Home& home, std::string store, Index& index,
                           std::map<std::string, bool> found) {
  return change_lines(home, std::move(store), [&index, found = std::move(found)](Names& lines) {
    const Names before = lines;
    std::erase_if(lines, std::not_fn(tells_loss));
    for (const auto& [id, entry] : index.entries()) {
      std::string line = fmt::format("{} {} ({})", entry.name.entity, entry.name.slot, id);
      if (found.contains(id) ? found.at(id)
                             : index.is_damaged(id) || std::ranges::count(before, line) != 0)
        lines.push_back(std::move(line));
    }
  });
}

}  // namespace sp::stores
