#include "backup/stores/catalogue.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "backup/volumecare/lookup.h"
#include "backup/volumecare/sections.h"

namespace sp::stores {

namespace {

constexpr size_t batch_files_max = 256, batch_bytes_max = 8U << 20, batches_at_once = 4;

std::vector<std::vector<IndexEntry>> batches_of(const Index& index, const std::string& entity,
                                                uint64_t serial_least = 0) {
  const bool is_label = entity.find('=') != std::string::npos;
  std::vector<std::vector<IndexEntry>> batches;
  uint64_t bytes = 0;
  for (const auto& [id, entry] : index.entries()) {
    if (entry.name.serial < serial_least) continue;
    if (is_label && entry.name.entity != name_label(entity)) continue;
    bytes += entry.file_bytes.value_or(0);
    if (batches.empty() || batches.back().size() == batch_files_max || bytes > batch_bytes_max) {
      batches.emplace_back();
      bytes = entry.file_bytes.value_or(0);
    }
    batches.back().push_back(entry);
  }
  return batches;
}

std::map<std::string, std::string_view> lines_by_hash(std::string_view text) {
  std::map<std::string, std::string_view> lines;
  for (size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    lines.emplace(short_hash(text.substr(0, end + 1)), text.substr(0, end + 1));
    text.remove_prefix(end + 1);
  }
  return lines;
}

}  // namespace

std::string StoredPoint::tag(const char* key) const {
  const auto& tags = file.snapshots.front().tags;
  return tags.contains(key) ? tags.at(key) : "";
}

bool StoredPoint::is_damaged() const {
  return index->is_damaged(name.id) ||
         std::ranges::any_of(file.chain, [this](const auto& id) { return index->is_damaged(id); });
}

Task<Status> Catalogue::read_indexes() {
  SP_AWAIT(const Names clusters, list_clusters(store_));
  for (const std::string& cluster : clusters)
    SP_AWAIT_CHECK(indexes_.try_emplace(cluster, store_, cluster).first->second.read());
  co_return {};
}

Task<Status> Catalogue::read(Filter filter) {
  SP_AWAIT_CHECK(read_indexes());
  std::deque<Task<Status>> reading;
  for (auto& [cluster, index] : indexes_) {
    if (!filter.cluster.empty() && cluster != filter.cluster) continue;
    if (filter.compares_data) SP_AWAIT_CHECK(list_data(cluster));
    auto batches = batches_of(index, filter.entity);
    for (std::vector<IndexEntry>& batch : batches) {
      reading.push_back(read_files(index, std::move(batch)));
      if (reading.size() < batches_at_once) continue;
      SP_AWAIT_CHECK(std::move(reading.front()));
      reading.pop_front();
    }
  }
  for (Task<Status>& task : reading) SP_AWAIT_CHECK(std::move(task));
  data_.reset();
  sort_points();
  std::set<std::string> unread;
  for (const Unreadable& one : unreadable_) unread.insert(one.name.id);
  for (StoredPoint& point : points_)
    point.builds_on_unreadable = std::ranges::any_of(
        point.file.chain, [&unread](const std::string& id) { return unread.contains(id); });
  co_return {};
}

Task<Status> Catalogue::read_above(Index& index, uint64_t serial) {
  auto batches = batches_of(index, "", serial + 1);
  for (std::vector<IndexEntry>& batch : batches)
    SP_AWAIT_CHECK(read_files(index, std::move(batch)));
  co_return {};
}

// After the index, because the data of a point is complete before its file.
Task<Status> Catalogue::list_data(std::string cluster) {
  if (!data_) data_.emplace();
  SP_AWAIT_RETURN(data_->add_cluster(store_, std::move(cluster)));
}

// One request brings many files, as each is one line. Those that it lacks are read one by one.
Task<Status> Catalogue::read_files(Index& index, std::vector<IndexEntry> entries) {
  Names names;
  for (const IndexEntry& entry : entries) names.push_back(entry.name.to_text());
  SP_AWAIT_VALUE(const auto all,
                 store_.get(points_folder(index.cluster()), names, batch_bytes_max));
  const auto lines = lines_by_hash(all.ok() ? *all : std::string_view());
  for (const IndexEntry& entry : entries) {
    const auto line = lines.find(entry.name.id);
    auto file = decode_point_file(line == lines.end() ? "" : line->second);
    if (!file.ok()) {
      SP_AWAIT_VALUE(file, index.get_point(entry.name.id));
    }
    if (file.ok()) {
      const uint64_t bytes = file->stored_bytes();
      const bool lacks_data = data_ && !data_->first_missing(index.cluster(), *file).empty();
      StoredPoint& point = points_.emplace_back(
          StoredPoint{&index, entry.name, std::move(file).value(), bytes, lacks_data});
      for (StoredSnapshot& snapshot : point.file.snapshots) {
        point.snapshot_bytes.push_back(snapshot.stored_bytes());
        snapshot.parts = std::vector<PartName>();
      }
    } else if (is_of_one_object(file.error())) {
      unreadable_.push_back({&index, entry.name, file.error()});
    } else {
      co_return file.error();
    }
  }
  co_return {};
}

// Serials order the points of a cluster. Clocks only merge those of different clusters.
void Catalogue::sort_points() {
  std::ranges::sort(points_, {}, [](const StoredPoint& point) {
    return std::tie(point.name.serial, point.name.id);
  });
  std::map<std::string, int64_t> earliest_s, rank;  // by cluster; by id
  for (auto point = points_.rbegin(); point != points_.rend(); ++point) {
    int64_t& time_s = earliest_s.try_emplace(point->index->cluster(), INT64_MAX).first->second;
    rank[point->name.id] = time_s = std::min(time_s, point->file.stored_s);
  }
  std::ranges::stable_sort(points_, {},
                           [&rank](const StoredPoint& point) { return rank.at(point.name.id); });
}

bool Catalogue::has_key(const std::string& key) const {
  return std::ranges::any_of(indexes_,
                             [&](const auto& one) { return one.second.with_key(key) != nullptr; });
}

care::Estate Catalogue::estate(care::Config config, bool only_full_copies) const {
  std::map<std::string, size_t> chosen;  // by key
  for (size_t i = 0; i < points_.size(); ++i) {
    if (only_full_copies && !points_[i].is_full()) continue;
    if (!points_[i].is_damaged() || !chosen.contains(points_[i].name.key))
      chosen[points_[i].name.key] = i;
  }
  std::vector<care::Row> rows;
  for (const auto& [key, place] : chosen) {
    const StoredPoint& point = points_[place];
    const NoteName* const ending = point.index->ending(point.full_id(), point.name.serial);
    for (const StoredSnapshot& snapshot : point.file.snapshots) {
      care::Row& row = rows.emplace_back(snapshot.row());
      row.serial = place + 1;
      row.created_s = point.file.stored_s;
      row.older_than_loss = point.is_damaged() || point.builds_on_unreadable;
      row.tags[care::tag::from] = stored_site;
      if (ending == nullptr) continue;
      row.tags[care::tag::ended] = "1";
      if (ending->kind == NoteName::Kind::gone)
        row.tags[care::tag::gone] = std::to_string(ending->time_s);
    }
  }
  return care::estate_of(std::move(config), {}, std::move(rows));
}

const StoredPoint& Catalogue::stored(const care::Point& of_estate) const {
  return points_.at(of_estate.serial - 1);
}

Result<std::vector<const StoredPoint*>> Catalogue::find(const std::string& entity,
                                                        const std::string& point) const {
  const auto explained = [&](const Error& error) {
    if (error.code() != Code::not_found) return error;
    return Error(Code::not_found,
                 fmt::format("the store has no point {}of {}: see 'sp-backup list'",
                             point.empty() || point == "latest" ? "" : care::in_quotes(point) + " ",
                             care::in_quotes(entity)));
  };
  const care::Estate all = entity.empty() ? care::Estate() : estate({});
  const auto name = entity.empty() ? entity : care::find_entity(all, entity);
  if (!name.ok()) return explained(name.error());
  std::vector<const StoredPoint*> found;
  if (point.empty()) {
    for (const StoredPoint& one : points_)
      if (entity.empty() || one.entity() == *name || one.entity() == entity) found.push_back(&one);
    return found;
  }
  const auto named = care::find_points(all, *name, point, entity);
  if (!named.ok()) return explained(named.error());
  for (const care::Point* const one : *named) found.push_back(&stored(*one));
  return found;
}

}  // namespace sp::stores
