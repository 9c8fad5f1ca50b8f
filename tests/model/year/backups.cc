#include "model/year/backups.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stores/fetch.h"
#include "backup/stores/in_use.h"

namespace sp::year {

namespace {

constexpr size_t model_part_bytes = 1024;  // about four blocks
constexpr size_t model_frame_bytes = 2 * limits::block_bytes;
constexpr uint32_t blocks_read_in_place = 64;

struct ContentTarget final : stores::ReplayTarget {
  Task<Status> write(const stores::Record& record) override {
    for (uint64_t at = 0; at < record.size; at += limits::block_bytes) {
      const auto block = static_cast<uint32_t>((record.offset + at) / limits::block_bytes);
      if (record.type == replicate::RecordType::data)
        content[block] = {load<uint64_t>(record.content.bytes().subspan(at))};
      else
        content.erase(block);
    }
    return Status();
  }
  Content content;
};

Error killed() { return {Code::interrupted, "killed"}; }

}  // namespace

Backups::Backups(Calendar& calendar, const std::string& settings)
    : store(calendar),
      config(care::parse_store(store_name, "[store:vault]\npath = /\n" + settings, "test").value()),
      calendar_(calendar) {
  store.objects[stores::marker_name] = {stores::marker_text};
}

Status Backups::set_store(ModelSite& site) {
  SP_TRY(const vcctl::Bucket seen, site.read(care::stores_bucket));
  return site.write(care::stores_bucket, seen, {{store_name, care::text_of(config.section)}});
}

bool Backups::finishes(AnyTask& task) {
  const uint64_t last_step = store.steps + std::exchange(steps_left, UINT32_MAX);
  const bool has_ended = calendar_.world.run_until(
      [&] { return task.is_done() || store.steps > last_step; }, std::chrono::hours(1));
  SP_ASSERT(has_ended);
  if (task.is_done()) return true;
  task.cancel();
  calendar_.world.run_for(std::chrono::milliseconds(10));  // its last call takes effect
  return false;
}

sites::Report Backups::run(ModelSite& site, stores::RunOptions options) {
  const map::Map& map = site.cluster.map();
  for (const auto& [id, row] : map.volumes)
    if (row.tags.contains(care::tag::slot) && !taken_.contains(api::identity_of(map, row)))
      taken_[api::identity_of(map, row)] = site.cluster.content_of(id);
  options.parts.part_bytes = model_part_bytes;
  options.parts.frame_bytes = model_frame_bytes;
  const auto home = site.home();
  auto task = stores::upload_due_points(*home, store, config, std::move(options));
  if (!finishes(task)) return {.trouble = killed()};
  return {task.value().outcomes, task.value().trouble};
}

sites::Report Backups::prune(ModelSite& site, stores::PruneOptions options) {
  const auto home = site.home();
  auto task = stores::prune_store(*home, store, config, std::move(options));
  return finishes(task) ? task.take() : sites::Report{.trouble = killed()};
}

Result<stores::Verdicts> Backups::verify(ModelSite& site) {
  const auto home = site.home();
  auto task = stores::verify_and_record(*home, store, store_name, {home->id()}, {});
  return finishes(task) ? task.take() : killed();
}

Result<const stores::StoredPoint*> Backups::find(stores::Catalogue& catalogue,
                                                 const std::string& id) {
  SP_CHECK(calendar_.wait(catalogue.read({})));
  const auto point = std::ranges::find(catalogue.points(), id,
                                       [](const stores::StoredPoint& one) { return one.name.id; });
  if (point == catalogue.points().end()) return Error(Code::not_found, "it is not listed");
  return &*point;
}

Result<std::vector<Content>> Backups::fetch(ModelSite& site, const std::string& id, bool full) {
  stores::Catalogue catalogue(store);
  SP_TRY(const stores::StoredPoint* const point, find(catalogue, id));
  const auto home = site.home();
  const stores::FetchOptions options{store_name, site.cluster.map().templates.begin()->first, full};
  auto task = stores::fetch_point(*home, catalogue, point, options);
  SP_CHECK(finishes(task) ? task.take() : killed());
  std::vector<Content> contents;
  for (const VolumeId snapshot : present_snapshots(*home, *point, options))
    contents.push_back(site.cluster.content_of(snapshot));
  return contents;
}

std::vector<ListedPoint> Backups::listed() {
  stores::Catalogue catalogue(store);
  const Status read = calendar_.wait(catalogue.read({}));
  SP_ASSERT(read.ok());
  std::vector<ListedPoint> all;
  for (const stores::StoredPoint& point : catalogue.points()) {
    all.push_back({point.index->cluster(), point.entity(), point.slot(), point.name.id,
                   point.tag(care::tag::policy), point.is_full(),
                   point.is_damaged() || point.builds_on_unreadable});
    for (const stores::StoredSnapshot& snapshot : point.file.snapshots)
      all.back().contents.push_back(taken_.at(snapshot.identity));
  }
  return all;
}

Task<Status> Backups::check_point(const stores::StoredPoint* point) {
  SP_AWAIT(const auto chains, get_chains(*point->index, point->name.id));
  for (const stores::Chain& chain : chains) {
    ContentTarget target;
    SP_AWAIT_CHECK(replay(calendar_.host, *point->index, chain, {}, target, {}));
    if (target.content != taken_.at(chain.back().identity))
      co_return Error(Code::failed, fmt::format("the backup of {} differs", chain.back().name));
  }
  co_return {};
}

std::map<std::string, Status> Backups::restores() {
  stores::Catalogue catalogue(store);
  if (const Status read = calendar_.wait(catalogue.read({})); !read.ok()) return {{"", read}};
  std::map<std::string, Status> outcomes;
  for (const auto& one : catalogue.unreadable()) outcomes[one.name.id] = one.why;
  for (const stores::StoredPoint& point : catalogue.points())
    outcomes[point.name.id] = calendar_.wait(check_point(&point));
  return outcomes;
}

Status Backups::check_restores() {
  Status damage;
  for (const auto& [id, status] : restores()) {
    if (status.ok()) continue;
    if (status.error().code() != Code::damaged) return status;
    damage = status;
  }
  return damage;
}

Result<size_t> Backups::read_in_place(const std::string& id) {
  stores::Catalogue catalogue(store);
  SP_TRY(const stores::StoredPoint* const point, find(catalogue, id));
  SP_TRY(const auto chains, calendar_.wait(get_chains(*point->index, id)));
  stores::MemoryCache cache;
  stores::PartSource source(calendar_.host, *point->index, cache);
  size_t lost = 0;
  for (const stores::Chain& chain : chains) {
    stores::ChainReader reader(source, chain);
    const Content& taken = taken_.at(chain.back().identity);
    for (uint32_t block = 0; block < blocks_read_in_place; ++block) {
      std::array<std::byte, limits::block_bytes> bytes{};
      SP_TRY(const auto losses, calendar_.wait(reader.read(block * bytes.size(), bytes)));
      if (!losses.empty())
        ++lost;
      else if (load<uint64_t>(bytes) != (taken.contains(block) ? taken.at(block).stamp : 0))
        return Error(Code::failed, fmt::format("block {} of {} differs", block, chain.back().name));
    }
  }
  return lost;
}

Status Backups::restore_during_prune(ModelSite& site, const std::string& id,
                                     sites::Report& pruned) {
  stores::Catalogue catalogue(store);
  SP_TRY(const stores::StoredPoint* const point, find(catalogue, id));
  stores::UseMark mark(calendar_.host.host(), *point);
  SP_CHECK(calendar_.wait(mark.put()));
  Task<Status> early = check_point(point);
  pruned = prune(site, {.past_brake = true});
  SP_CHECK(calendar_.wait(std::move(early)));
  Status late = calendar_.wait(check_point(point));
  calendar_.wait(mark.remove());
  return late;
}

}  // namespace sp::year
